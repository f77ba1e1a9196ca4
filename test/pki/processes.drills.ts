/** Concurrent `pki` processes, and folders without write permission. */
import { chmodSync, existsSync, readdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { renewCertificates } from "../../lib/pki/issue";
import { startCaptured, type CliResult } from "../support/captured-program";
import { CLI } from "../support/cli";
import { onLocal, PkiProject } from "../support/pki-project";

const CLUSTER = onLocal({ members: 1 });

/** Pauses after the first server key, until the file `resume` exists. */
const PAUSER = `
const fs = require("node:fs");
const real = fs.renameSync;
fs.renameSync = (from, to) => {
  real(from, to);
  if (!String(to).endsWith("server.key") || fs.existsSync("paused")) return;
  fs.writeFileSync("paused", String(process.pid));
  while (!fs.existsSync("resume")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
};
`;

function start(
  project: PkiProject,
  command: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<CliResult> {
  return startCaptured([...command], {
    cwd: project.folder,
    env: { ...process.env, CDKTF_ETCD_CLUSTER: "", ...env },
  }).result;
}

const pki = (project: PkiProject, args: readonly string[], env?: NodeJS.ProcessEnv) =>
  start(project, [process.execPath, ...CLI, "pki", ...args], env);

test("pki init: concurrent processes create one CA and matching certificates", async () => {
  const project = PkiProject.create();
  project.write("cluster.yaml", "name: demo\ntarget: local\nmembers: 1\n");
  const results = await Promise.all(Array.from({ length: 3 }, () => pki(project, ["init"])));
  for (const { code, output } of results) expect(code, output).toBe(EXIT.ok);
  for (const ca of ["client-ca", "peer-ca"]) {
    const makers = results.filter(({ stdout }) => stdout.includes(`created pki/demo.local/${ca}.crt`));
    expect(makers).toHaveLength(1);
  }
  expect(project.issues(CLUSTER)).toEqual([]);
});

test.each(["finishes", "is killed"])("pki renew: waits until another run %s", async (end) => {
  const project = await PkiProject.withCertificates(CLUSTER);
  project.write("cluster.yaml", "name: demo\ntarget: local\nmembers: 1\n");
  project.write("pauser.cjs", PAUSER);
  const env = { NODE_OPTIONS: `--require ${project.path("pauser.cjs")}` };
  const paused = pki(project, ["renew", "etcd-0"], env);
  await vi.waitUntil(() => existsSync(project.path("paused")), { timeout: 60_000 });
  expect(project.issues(CLUSTER)).toHaveLength(1);
  const renew = (signal?: AbortSignal) =>
    renewCertificates(CLUSTER, { all: true }, { projectDir: project.folder, signal });
  const before = project.contents();
  await expect(renew(AbortSignal.timeout(500))).rejects.toThrow(/abort/);
  expect(project.contents()).toEqual(before);
  const waiting = renew();
  if (end === "finishes") project.write("resume", "");
  else process.kill(Number(project.read("paused")), "SIGKILL");
  const [{ code, output }] = await Promise.all([paused, waiting]);
  expect(code === EXIT.ok, output).toBe(end === "finishes");
  expect(project.issues(CLUSTER)).toEqual([]);
});

/** Wraps a command, so that it runs in its own mount namespace after `mount`. */
const mounted = (mount: string) => [
  ...["unshare", process.getuid?.() === 0 ? "-m" : "-rm", "--propagation", "private"],
  ...["/bin/sh", "-ec", `${mount}\ncd "$PWD"; "$@"; code=$?; find . -name '*.part'; exit $code`, "sh"],
];

test.each([
  [
    "a read-only file system",
    mounted('mount --bind . .; mount -o remount,bind,ro "$PWD"'),
    "read-only file system",
  ],
  [
    "a full disk",
    mounted(
      'cat cluster.yaml >/dev/shm/$$; mount -t tmpfs -o size=8k tmpfs "$PWD"; mv /dev/shm/$$ "$PWD/cluster.yaml"',
    ),
    "no space left on device",
  ],
  [
    "a folder of another user",
    process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--clear-groups"] : [],
    "permission denied",
  ],
])("%s: is reported, and nothing is left behind", async (_, prefix, reason) => {
  const project = PkiProject.create();
  project.write("cluster.yaml", "name: demo\ntarget: local\nmembers: 1\n");
  chmodSync(project.folder, 0o555);
  const { code, stdout, stderr } = await start(project, [...prefix, process.execPath, ...CLI, "pki", "init"]);
  expect(stderr).toMatch(new RegExp(`^error: cannot save the certificates: \\w+( .*)?: ${reason}\\n$`));
  expect({ code, stdout }).toEqual({
    code: EXIT.external,
    stdout: "using pki/demo.local (demo on this machine)\n",
  });
  expect(readdirSync(project.folder)).toEqual(["cluster.yaml"]);
});

test("pki init: accepts valid certificates in a read-only folder", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  project.write("cluster.yaml", "name: demo\ntarget: local\nmembers: 1\n");
  const readOnly = mounted('mount --bind . .; mount -o remount,bind,ro "$PWD"');
  const { code, output } = await start(project, [...readOnly, process.execPath, ...CLI, "pki", "init"]);
  expect(code, output).toBe(EXIT.ok);
});
