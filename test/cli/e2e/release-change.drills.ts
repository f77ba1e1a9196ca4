/** An upgrade from etcd 3.5 with data of the v2 API. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { APP, CliProject, STACK, type CliResult, type RunOptions } from "../../support/cli";
import { etcdBinaries, type TestEtcd } from "../../support/etcd";
import { freePortRange } from "../../support/free-ports";
import { stopAfterFailure } from "../../support/stop-after-failure";

const STEP_MS = 240_000;

let project: CliProject;
let [etcd35, etcd36]: TestEtcd[] = [];
/** Folder with etcd and etcdctl 3.5, but without etcdutl, like packages of distributions. */
let bin: string;
/** A URL that does not respond, so that etcd is not downloaded. */
let downloadBaseUrl: string;

beforeAll(async () => {
  [etcd35, etcd36] = await etcdBinaries();
  downloadBaseUrl = `http://127.0.0.1:${await freePortRange(1)}`;
  project = await CliProject.createKept({ name: "leftovers", members: 1, tls: false });
  const manifest = { language: "typescript", app: ["node", ...APP].join(" "), projectId: "releases" };
  await project.write("cdktf.json", JSON.stringify({ ...manifest, sendCrashReports: "false" }));
  bin = join(project.folder, "bin");
  mkdirSync(bin);
  for (const program of ["etcd", "etcdctl"] as const) symlinkSync(etcd35![program], join(bin, program));
  await createDataWithV2Key();
}, STEP_MS);
afterAll(() => project.dispose(), STEP_MS);

const pin = ({ release }: TestEtcd): Promise<void> =>
  project.define({ members: 1, tls: false, etcd: { release, downloadBaseUrl } });

/** Returns a PATH that starts with these folders. */
const pathWith = (...folders: string[]): RunOptions => ({
  env: { PATH: [...folders, process.env["PATH"]].join(delimiter) },
});

describe("a member on etcd 3.5 with data of the v2 API", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  test("keeps running, because the upgrade to 3.6 is rejected", async () => {
    await pin(etcd35!);
    const up = await project.run(["up"], pathWith(bin));
    expect(up.code, up.output).toBe(0);
    expect((await project.etcdctl(["put", "foo", "bar"])).code).toBe(0);

    const before = project.pids();
    const run = pathWith(dirname(etcd36!.etcd), dirname(etcd35!.etcd));
    await pin(etcd36!);
    const expectRejection = ({ code, output }: CliResult): void => {
      expect(code, output).not.toBe(0);
      expect(output).not.toMatch(STACK);
      // Terraform wraps lines and adds a frame.
      expect(stripVTControlCharacters(output).replaceAll(/[\s│╷╵]+/g, " ")).toMatch(
        /found data of the v2 API, which etcd 3\.6\.\d+ does not support, on etcd-0/,
      );
      expect(project.pids()).toEqual(before);
    };
    expectRejection(await project.run(["up"], run));
    expectRejection(await project.cdktf(["deploy", "--auto-approve"], run));
  });

  test("can be downgraded again if etcdutl was not available to check the data", async () => {
    const failed = await project.run(["up"], pathWith(dirname(etcd36!.etcd)));
    expect(failed.output).toMatch(/saved before-upgrade_\S+\.db\.gz/);
    expect(failed.code, failed.output).not.toBe(0);
    expect(failed.output).toContain("cannot check for data of the v2 API");
    expect(failed.output).toContain(`set etcd.release to "${etcd35!.release}" again`);

    await pin(etcd35!);
    const back = await project.run(["up"], pathWith(bin));
    expect(back.code, back.output).toBe(0);
    expect((await project.etcdctl(["get", "foo"])).stdout, "lost write").toBe("foo\nbar\n");
  });
});

/** Writes v2 data. Our clusters disable the v2 API, but restored data can contain it. */
async function createDataWithV2Key(): Promise<void> {
  const [clientUrl, peerUrl] = [0, 1].map((step) => `http://127.0.0.1:${project.firstPort + step}`);
  const flags = {
    name: "etcd-0",
    "data-dir": project.memberFolder("etcd-0").dataDir,
    "listen-client-urls": clientUrl,
    "advertise-client-urls": clientUrl,
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `etcd-0=${peerUrl}`,
    "enable-v2": "true",
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const member = spawn(etcd35!.etcd, args, { stdio: "ignore" });
  const put = (): Promise<boolean> =>
    fetch(`${clientUrl}/v2/keys/foo`, { method: "PUT", body: new URLSearchParams({ value: "bar" }) }).then(
      ({ ok }) => ok,
      () => false,
    );
  try {
    await vi.waitUntil(put, { timeout: 60_000, interval: 200 });
  } finally {
    member.kill();
    await once(member, "exit");
  }
}
