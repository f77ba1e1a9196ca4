import { rm, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { temporaryFolder } from "../support/temporary-folder";

/** Starts a command in a network that drops all packets. */
const DROP_PACKETS = `
  ip link set lo up
  ip link add near type veth peer name far
  ip link set near up
  ip link set far up
  ip addr add 192.0.2.2/24 dev near
  ip route add default via 192.0.2.1
  ip neigh add 192.0.2.1 lladdr 02:00:00:00:00:01 dev near nud permanent
  exec "$@"`;

test("up: does not try all sources of etcd if the network drops packets", async () => {
  const folder = temporaryFolder("dead");
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "cluster.yaml"), "name: demo\ntarget: local\ntls: false\n");
  const PATH = `${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin`;
  const env = { PATH, HOME: folder, XDG_CACHE_HOME: folder, TERRAFORM_BINARY_NAME: "true" };
  const namespace = process.getuid?.() === 0 ? "-n" : "-rn";
  const up = [process.execPath, resolve("bin/cdktf-etcd"), "up"];
  const { exitCode, stderr } = await runProgram(
    "unshare",
    [namespace, "sh", "-euc", DROP_PACKETS, "sh", ...up],
    { cwd: folder, env },
  );
  expect(exitCode, stderr).toBe(4);
  expect(stderr).toMatch(/- release: .*: no response within/);
  expect(stderr.match(/- package: .*/g)).toHaveLength(1);
  expect(stderr).toContain("install etcd in PATH");
});
