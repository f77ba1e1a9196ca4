import { createHash } from "node:crypto";
import { once } from "node:events";
import { readdir, rm, writeFile } from "node:fs/promises";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { installArguments } from "../../lib/rendering/programs";
import { renderTemplate } from "../../lib/rendering/template";
import { aws, REGION } from "../support/definitions";
import { defaultEtcd, type TestEtcd } from "../support/etcd";
import { isRoot, PrivateMachine } from "../support/private-machine";
import { temporaryFolder } from "../support/temporary-folder";
import { SLOW_MS } from "../support/timeouts";
import { packRelease } from "./support/release-tarball";

type Answer = (response: ServerResponse, tarball: Buffer, firstByte: number) => void;

const whole: Answer = (response, tarball, firstByte) => {
  if (firstByte > 0) {
    response.writeHead(206, {
      "content-range": `bytes ${firstByte}-${tarball.length - 1}/${tarball.length}`,
    });
  }
  response.end(tarball.subarray(firstByte));
};

const cutOff: Answer = (response, tarball) => {
  response.writeHead(200, { "content-length": tarball.length });
  response.write(tarball.subarray(0, 1_000_000), () => response.destroy());
};

describe.skipIf(!isRoot)("etcd-install", () => {
  let etcd: TestEtcd;
  let machine: PrivateMachine;
  let server: Server;
  let requests: { url: string; firstByte: number }[];
  let answers: Answer[];
  let release: Buffer;
  let tarball: Buffer;

  beforeAll(async () => {
    etcd = await defaultEtcd();
    const folder = temporaryFolder("install-script");
    release = (await packRelease(etcd, folder)).content;
    await rm(folder, { recursive: true });
  }, SLOW_MS);

  beforeEach(async () => {
    machine = await PrivateMachine.create();
    requests = [];
    answers = [];
    tarball = release;
    server = createServer((request, response) => {
      const firstByte = Number(/^bytes=(\d+)-/.exec(request.headers.range ?? "")?.[1] ?? 0);
      requests.push({ url: request.url ?? "", firstByte });
      (answers.shift() ?? whole)(response, tarball, firstByte);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
  });

  afterEach(async () => {
    server.close();
    server.closeAllConnections();
    await machine.remove();
  });

  interface Run {
    readonly sha256?: string;
    readonly afterwards?: string;
  }

  async function runScript({ sha256, afterwards = "" }: Run = {}) {
    const { port } = server.address() as AddressInfo;
    const cluster = aws({
      etcd: {
        release: etcd.release,
        source: "download",
        downloadBaseUrl: `http://127.0.0.1:${port}/mirror`,
        sha256: { amd64: sha256 ?? createHash("sha256").update(tarball).digest("hex") },
      },
      aws: { region: REGION, instanceType: "m7i.large", network: { internet: "nat" } },
    });
    const script = await machine.write("etcd-install", renderTemplate("scripts/etcd-install.sh"));
    const command = `'${script}' ${installArguments(cluster)}`;
    return machine.run(`
${command} || { STATUS=$?; ls /usr/local/bin; exit "$STATUS"; }
${afterwards.replaceAll("etcd-install", command)}
`);
  }

  test("installs etcd and etcdctl from the mirror, and does nothing if they are installed", async () => {
    const { failure, stdout } = await runScript({
      afterwards:
        "etcd-install; stat -c '%n %a %U' /usr/local/bin/*; /usr/local/bin/etcd --version; ls /var/cache/etcd",
    });
    expect(failure).toBeUndefined();
    expect(stdout).toContain(`etcd Version: ${etcd.release}\n`);
    expect(stdout).toContain("/usr/local/bin/etcd 755 root\n/usr/local/bin/etcdctl 755 root\n");
    expect(stdout).toMatch(/\ninstalled$/);
    const tarballName = `etcd-v${etcd.release}-linux-amd64.tar.gz`;
    expect(requests).toEqual([{ url: `/mirror/v${etcd.release}/${tarballName}`, firstByte: 0 }]);
  });

  test("resumes an interrupted download", async () => {
    answers = [cutOff];
    const broken = await runScript();
    expect(broken.exitCode).toBe(1);
    expect(broken.stderr).toMatch(/FAILED: download of .* failed \(curl exit status 18\)/);
    const { failure } = await runScript({ afterwards: "/usr/local/bin/etcd --version" });
    expect(failure).toBeUndefined();
    expect(requests).toHaveLength(2);
    expect(requests[1]?.firstByte).toBeGreaterThan(0);
  });

  test("cancels a download that does not end, and deletes it", async () => {
    const endless: Answer = (response) => {
      const send = (error?: Error | null): void => {
        if (!error) response.write(tarball, send);
      };
      send();
    };
    answers = [endless];
    const { exitCode, stderr } = await runScript();
    expect(exitCode, stderr).toBe(1);
    expect(await readdir(machine.path("/var/cache/etcd"))).toEqual([]);
  });

  test("rejects a tarball with a wrong sha256, and deletes it", async () => {
    const { exitCode, stdout, stderr } = await runScript({ sha256: "0".repeat(64) });
    expect(exitCode).toBe(2);
    expect(stderr).toMatch(
      new RegExp(`FAILED: the tarball has the sha256 [0-9a-f]{64}, not ${"0".repeat(64)}$`),
    );
    expect(stdout).not.toMatch(/^etcd$/m);
    expect(await readdir(machine.path("/var/cache/etcd"))).toEqual([]);
  });

  test("fails if the binary is for another architecture", async () => {
    const foreign = await machine.write("foreign", "\x7fELF\x02\x01\x01 of another machine");
    await writeFile(foreign, Buffer.from("7f454c4602010100", "hex"));
    tarball = (await packRelease(etcd, machine.folder, foreign)).content;
    const { exitCode, stdout, stderr } = await runScript();
    expect(exitCode).toBe(2);
    expect(stderr).toContain(": wrong architecture?");
    expect(stdout).not.toMatch(/^etcd$/m);
  });
});
