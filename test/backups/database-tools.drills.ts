import { chmodSync, closeSync, copyFileSync, openSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { drill } from "../../lib/backups/drill";
import { unpack } from "../../lib/backups/snapshot-file";
import { ClusterClient } from "../../lib/client";
import * as deadlines from "../../lib/client/deadline";
import * as programs from "../../lib/common/run-program";
import { BackupProject } from "../support/backup-project";
import { fill } from "../support/fill";
import { sh } from "../support/private-machine";
import { temporaryFolder } from "../support/temporary-folder";
import { LONG_MS } from "../support/timeouts";
import { lastRevision } from "./support/last-revision";

const { withTimeout } = deadlines;
const { runProgram } = programs;

test(
  "last_revision: agrees with etcd, and prints nothing for a damaged file",
  { timeout: LONG_MS },
  async () => {
    const project = await BackupProject.create({ members: 1, auth: false });
    const file = join(project.cli.folder, "copy.db");
    await project.run("up");
    const client = ClusterClient.open({ ...project.connection(), callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const member = client.all[0]!;
    const revision = async () =>
      Number((await member.call(({ maintenance }, call) => maintenance.status(call))).header.revision);
    const authRevision = async () => {
      const status = await member.call(({ auth }, call) => auth.authStatus(call));
      return status.enabled ? Number(status.authRevision) : undefined;
    };
    const expectSame = async (): Promise<void> => {
      await project.etcdctl(`snapshot save ${file}`);
      expect(await lastRevision(file)).toBe(await revision());
      expect(await lastRevision(file, "auth")).toBe(await authRevision());
    };

    await project.etcdctl("put a 1");
    await expectSame();

    // Small buckets are stored in their parent, which then needs several pages.
    await member.call(async ({ auth, leaseClient }, call) => {
      await auth.roleAdd({ name: "r".repeat(480) }, call);
      await auth.userAdd({ name: "u".repeat(480), options: { no_password: true } }, call);
      for (let count = 0; count < 25; count += 1) await leaseClient.leaseGrant({ TTL: 3600 }, call);
    });
    await expectSame();

    await member.call(async ({ auth }, call) => {
      for (const name of ["root", "operator"]) {
        await auth.userAdd({ name, options: { no_password: true } }, call);
        await auth.userGrantRole({ user: name, role: "root" }, call);
      }
    });
    for (const change of ["enable", "disable", "enable"]) {
      await member.call<unknown>(({ auth }, call) =>
        change === "enable" ? auth.authEnable(call) : auth.authDisable(call),
      );
      await expectSame();
    }

    await fill(member, 5000, 1000);
    await project.etcdctl("del a");
    await expectSame();

    const [last, lastOfUsers] = [await revision(), await authRevision()];
    expect(lastOfUsers).toBeGreaterThan(1);
    await project.run("down");
    copyFileSync(join(project.cli.memberFolder("etcd-0").dataDir, "member/snap/db"), file);
    expect(await lastRevision(file)).toBe(last);
    expect(await lastRevision(file, "auth")).toBe(lastOfUsers);
    for (const bytes of [8192, 2 ** 24, 10, 0, 2 ** 24]) {
      truncateSync(file, bytes);
      expect(await lastRevision(file)).toBeUndefined();
      expect(await lastRevision(file, "auth")).toBeUndefined();
    }
  },
);

test("last_revision: prints nothing for a FIFO, and does not wait for a writer", async () => {
  const folder = temporaryFolder("fifo");
  const file = join(folder, "db");
  await sh(`mkfifo '${file}'`);
  onTestFinished(() => {
    // If the test fails, this releases the reader that is still waiting.
    const writer = openSync(file, "r+");
    rmSync(folder, { recursive: true });
    closeSync(writer);
  });

  expect(await lastRevision(file)).toBeUndefined();
});

test("backups: a tool that times out neither proves a backup nor calls it damaged", async () => {
  const project = await BackupProject.create({ members: 1 });
  const { folder, etcd } = project.cli;
  await project.run("up");
  const backup = project.pathOf(await project.take());
  const hanging = join(folder, "hanging");
  await project.cli.write("hanging", "#!/bin/sh\nexec sleep 600\n");
  chmodSync(hanging, 0o755);
  const workspace = (tool: object) => ({
    tools: { ...etcd, etcdutl: etcd.etcdutl!, ...tool },
    folder,
    signal: new AbortController().signal,
    onLine: () => undefined,
  });
  // The real limit is an hour.
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(programs, "runProgram").mockImplementation((file, args, options) =>
    runProgram(file, args, file === hanging ? { ...options, timeoutMs: 100 } : options),
  );
  vi.spyOn(deadlines, "withTimeout").mockImplementation((signal) => withTimeout(signal, 100));

  await expect(unpack(backup, "it", workspace({ etcdutl: hanging }))).rejects.toThrow(
    /^cannot check it .*timed out/,
  );
  const snapshot = await unpack(backup, "it", workspace({}));
  await expect(drill(snapshot, workspace({ etcdutl: hanging }))).rejects.toThrow(
    /^cannot restore it: timed out/,
  );
  await expect(drill(snapshot, workspace({ etcd: hanging }))).rejects.toThrow(/^cannot load it: timed out/);
});
