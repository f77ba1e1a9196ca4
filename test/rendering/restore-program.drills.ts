/** A member's part of a restore on AWS, with a small volume and transfers that fail. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { rename, rm, stat, symlink } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { replyKeys, RESTORE_KEYS } from "../../lib/cluster/bucket";
import { initialCluster } from "../../lib/cluster/cluster";
import { MACHINE } from "../../lib/rendering/machine-layout";
import { aws } from "../support/definitions";
import { defaultEtcd } from "../support/etcd";
import { isRoot, sh } from "../support/private-machine";
import { temporaryFolder } from "../support/temporary-folder";
import { WAIT } from "../support/timeouts";
import { REVISIONS, saveDatabases } from "./support/databases";
import { Ec2Surroundings } from "./support/ec2-surroundings";

const cluster = aws({ members: 1 });
const member = cluster.members[0]!;

/** Wraps etcd-bucket, so that the first $FAILURES transfers of a database fail. */
const UNRELIABLE_BUCKET = `#!/bin/sh
case "$*" in *db.gz*)
  echo >>/run/attempts
  if [ "$(wc -l </run/attempts)" -le "$FAILURES" ]; then
    echo "connection reset" >&2
    exit 5
  fi
esac
exec ${MACHINE.bucketProgram}.real "$@"
`;

interface Conditions {
  readonly freeMiB?: number;
  readonly databaseMiB?: number;
  readonly failures?: number;
  readonly isRunning?: boolean;
  /** The database of a member that has prepared the restore. @default - a sparse file, and nothing is prepared */
  readonly database?: string;
}

describe.skipIf(!isRoot)("etcd-restore", () => {
  let surroundings: Ec2Surroundings;
  let folder: string;
  let databases: Awaited<ReturnType<typeof saveDatabases>>;
  let sizeBytes: number;

  beforeAll(async () => {
    surroundings = await Ec2Surroundings.create(cluster);
    folder = temporaryFolder("restore-program");
    databases = await saveDatabases(folder);
    sizeBytes = (await stat(databases.open)).size;
    await sh(`gzip --keep '${databases.open}'`);
    await surroundings.upload(RESTORE_KEYS.backup, `${databases.open}.gz`);
  });
  afterAll(async () => {
    await surroundings?.remove();
    await rm(folder, { recursive: true });
  });

  /** Starts the program on a new machine. */
  async function startProgram({
    freeMiB = 300,
    databaseMiB = 1,
    failures = 0,
    isRunning = true,
    database,
  }: Conditions) {
    const machine = await surroundings.memberMachine(member);
    onTestFinished(() => machine.remove());
    await symlink((await defaultEtcd()).etcdutl!, machine.path(MACHINE.etcdutl));
    await rename(machine.path(MACHINE.bucketProgram), machine.path(`${MACHINE.bucketProgram}.real`));
    await machine.install(MACHINE.bucketProgram, UNRELIABLE_BUCKET);
    await machine.install("/usr/local/bin/systemctl", `#!/bin/sh\n[ "$1" != is-active ] || ${isRunning}`);

    const file = `${MACHINE.dataDir}/member/snap/db`;
    const createData =
      database === undefined
        ? `truncate --size ${databaseMiB}M ${file}`
        : `cp '${database}' ${file}; mkdir ${MACHINE.dataDir}.prepared-restored`;
    let output = "";
    const child = await machine.start(
      `mkdir ${MACHINE.mountPoint}
       mount -t tmpfs -o size=${freeMiB}m tmpfs ${MACHINE.mountPoint}
       mkdir -p ${MACHINE.dataDir}/member/snap
       ${createData}
       set -a
       . ${MACHINE.envFile}
       echo $$ >/run/restore.pid
       exec ${MACHINE.restoreProgram}`,
      { ...surroundings.env, FAILURES: String(failures) },
      (text) => (output += text),
    );
    const closed = once(child, "close");
    onTestFinished(async () => {
      // nsenter does not pass on signals.
      await machine.run('kill "$(cat /run/restore.pid)"');
      await closed;
    });
    return { output: () => output };
  }

  async function replyTo(details: object, conditions: Conditions): Promise<unknown> {
    const request = {
      id: randomUUID(),
      token: "restored",
      members: [member.name],
      initialCluster: initialCluster(cluster.members),
      bumpRevision: "1000",
      sizeBytes,
      ...details,
    };
    await surroundings.put(RESTORE_KEYS.request, JSON.stringify(request));
    const program = await startProgram(conditions);

    return vi.waitFor(async () => {
      const reply: unknown = JSON.parse((await surroundings.read(replyKeys(member).reply)) ?? "{}");
      expect(reply, program.output()).toHaveProperty("id", request.id);
      return reply;
    }, WAIT);
  }

  test.each([true, false])("ping: reports whether etcd runs (%s)", async (isRunning) => {
    expect(await replyTo({ step: "ping" }, { isRunning })).toHaveProperty("isRunning", isRunning);
  });

  test.each(["prepare", "upload"])("%s: succeeds after two failed transfers", async (step) => {
    expect(await replyTo({ step }, { failures: 2 })).not.toHaveProperty("error");
  });

  test.each(["prepare", "upload"])("%s: reports the third failed transfer", async (step) => {
    expect(await replyTo({ step }, { failures: 3 })).toHaveProperty("error", "connection reset");
  });

  test.each([
    ["withAuth", `${REVISIONS.users}\n`],
    ["open", ""],
  ] as const)("stop: reports the revisions of the database %s", async (name, authRevision) => {
    const reply = await replyTo({ step: "stop" }, { database: databases[name] });

    expect(reply).toMatchObject({ revision: `${REVISIONS.keys}\n`, authRevision });
  });

  test("prepare: reports that only the undo has no room", async () => {
    expect(await replyTo({ step: "prepare" }, { databaseMiB: 100 })).toHaveProperty("isAboutUndo", true);
  });

  test("prepare: needs no room for the undo with --without-undo", async () => {
    const reply = await replyTo({ step: "prepare", withoutUndo: true }, { databaseMiB: 100 });

    expect(reply).not.toHaveProperty("error");
  });

  test.each([true, false])("prepare: needs room for the backup (--without-undo: %s)", async (withoutUndo) => {
    const reply = await replyTo({ step: "prepare", withoutUndo }, { freeMiB: 200 });

    expect(reply).toHaveProperty("error", expect.stringContaining("of free space"));
    expect(reply).toHaveProperty("isAboutUndo", false);
  });
});
