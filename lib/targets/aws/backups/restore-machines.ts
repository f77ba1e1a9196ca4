/**
 * Restores members on AWS through requests and replies in the bucket, which templates/scripts/etcd-restore.py.hbs
 * answers. Members keep the program that they got at their launch, and `roll` needs a healthy cluster, so a restore
 * must work with the programs of earlier releases. Steps and fields may only be added: never rename or remove one, or
 * change its meaning. An older program does not know a new step, and omits a new field.
 */
import { randomUUID } from "node:crypto";
import { statSync } from "node:fs";
import { parseRevision, stopStateOf, type Restore, type RestoreMachines } from "../../../backups/backup";
import { isPending } from "../../../backups/restore-record";
import { parseRestore } from "../../../backups/restore-schema";
import { withCompressed, type Snapshot } from "../../../backups/snapshot-file";
import { UndoError } from "../../../backups/undo-error";
import { stopLeaderLast } from "../../../changes/stop-all";
import { WAIT_LONGER } from "../../../changes/time-limit";
import { replyKeys, RESTORE_KEYS, RESTORE_POLL_SECONDS } from "../../../cluster/bucket";
import { initialCluster } from "../../../cluster/cluster";
import type { ClusterOutputs } from "../../../cluster/outputs";
import { ExternalError } from "../../../common/errors";
import { joinAnd } from "../../../common/messages";
import { pollUntil } from "../../../common/poll";
import type { Progress } from "../../../common/print";
import { humanizeDuration } from "../../../common/time";
import { MACHINE } from "../../../rendering/machine-layout";
import type { OpenOptions } from "../../target";
import { consoleCommand } from "../deployed";
import { BucketClient } from "./bucket-client";
import { objectOf } from "./bucket-store";

interface AwsRestoreOptions extends Pick<OpenOptions, "timeoutMs"> {
  readonly checkLock: () => Promise<void>;
  /** Recreates the members' missing EC2 instances and volumes, and returns the updated Terraform outputs. */
  readonly recreateLost: () => Promise<ClusterOutputs>;
  /** Returns the client URL of etcd's leader, so that the restore can stop it last; undefined if none is found. */
  readonly findLeader?: (() => Promise<string | undefined>) | undefined;
}

/** The success message for each restore step that an EC2 instance runs (templates/scripts/etcd-restore.py.hbs). */
const STEPS = {
  ping: "its machine responds",
  prepare: "prepared the new data",
  stop: "stopped",
  upload: "uploaded its database",
  start: "started",
  cancel: "keeps its present data",
} as const;

interface Request {
  readonly id: string;
  readonly step: keyof typeof STEPS;
  readonly members: readonly string[];
}

interface Reply {
  readonly id: string;
  readonly error?: string;
  /** Whether the restore step failed because the member's disk has no room for a safety backup of its old data. */
  readonly isAboutUndo?: unknown;
  readonly databaseBytes?: unknown;
  /** Whether etcd runs, in the reply to `ping`. */
  readonly isRunning?: unknown;
  /** Latest etcd revision in a member's database, if it has one. Reported when the member is stopped for a restore. */
  readonly revision?: unknown;
  /** Revision of the users in that database, if authentication is enabled. */
  readonly authRevision?: unknown;
  /** Paths of the files of a stopped member's write-ahead log. */
  readonly logFiles?: unknown;
}

const POLL_MS = 1000;
const PING_TIMEOUT_MS = (RESTORE_POLL_SECONDS + 15) * 1000;

export async function readRestore(bucket: BucketClient): Promise<Restore | undefined> {
  const found = await bucket.readJson(RESTORE_KEYS.record);
  return found && parseRestore(found.value, bucket.url(RESTORE_KEYS.record));
}

/**
 * Restores a backup on the members' EC2 instances. Each step is written as a request to the cluster's S3 bucket, which
 * the instances poll, and to which they write their replies.
 */
export class AwsRestoreMachines implements RestoreMachines {
  databaseBytes = 0;
  runningMembers = 0;
  private readonly bucket: BucketClient;
  private haveResponded = false;

  constructor(
    private outputs: ClusterOutputs,
    private readonly options: AwsRestoreOptions,
    private readonly io: Progress,
  ) {
    this.bucket = new BucketClient(outputs.aws!, io.signal);
  }

  get members(): ClusterOutputs["members"] {
    return this.outputs.members;
  }

  async write(restore: Restore): Promise<void> {
    await this.options.checkLock();
    if (restore.phase === "done") await this.deleteCopiesAnd(RESTORE_KEYS.request);
    await this.bucket.writeJson(RESTORE_KEYS.record, restore);
  }

  async prepare(restore: Restore, snapshot: Snapshot): Promise<void> {
    await this.ensureMachines(restore);
    await this.options.checkLock();

    // Members cannot read the backups, which contain keys that have been deleted since.
    if (snapshot.isChanged === true) {
      await withCompressed(snapshot, this.io.signal, (file) => this.bucket.upload(file, RESTORE_KEYS.backup));
    } else await this.bucket.copy(objectOf(restore.backup), RESTORE_KEYS.backup);

    try {
      await this.complete(await this.send("prepare", restore, { sizeBytes: statSync(snapshot.file).size }));
    } catch (error) {
      // If this fails too, the next restore deletes the prepared data.
      await this.discardPrepared(restore).catch(() => undefined);
      throw error;
    }
  }

  async stop(restore: Restore): ReturnType<RestoreMachines["stop"]> {
    const { members } = this.outputs;
    const endpoint = await this.options.findLeader?.();
    const leader = members.find((member) => member.endpoint === endpoint);

    const replies = await stopLeaderLast(members, leader, async (group) => {
      const request = await this.send("stop", restore, { members: group.map(({ name }) => name) });
      return [...(await this.complete(request))];
    });

    return replies.map(([member, { logFiles, revision, authRevision }]) => ({
      state: stopStateOf([logFiles].flat().map(String)),
      database: revision === undefined ? undefined : { member, revision: parseRevision(revision) },
      authRevision: parseRevision(authRevision),
    }));
  }

  oldDataOf({ token }: Restore): string {
    return `${MACHINE.dataDir}.before-${token} on each machine`;
  }

  async copyOldDatabase(restore: Restore, { member: name }: { member: string }, file: string): Promise<void> {
    await this.ensureMachines(restore);
    const request = await this.send("upload", restore, { members: [name] });
    try {
      await this.complete(request);
      await this.bucket.download({ key: replyKeys({ name }).database }, file, { decompress: true });
    } finally {
      // The machine would repeat the request after each boot. This client also works after Ctrl-C.
      if (restore.phase === "done") {
        await this.options.checkLock();
        await this.deleteCopiesAnd(RESTORE_KEYS.request, new BucketClient(this.outputs.aws!));
      }
    }
  }

  async start(restore: Restore): Promise<void> {
    await this.ensureMachines(restore);
    await this.complete(await this.send("start", restore));
  }

  /**
   * Cancels an unfinished restore: starts the members with their old data, and saves the given record. Call this only
   * if no member has switched to the restored data yet.
   */
  async cancel(restore: Restore): Promise<void> {
    const { silent } = await this.collect(await this.send("cancel", restore), PING_TIMEOUT_MS);
    await this.options.checkLock();
    // Machines that are down need the request when they come back. The next `up` checks them again.
    if (silent.length > 0) return;
    await this.deleteCopiesAnd(RESTORE_KEYS.request);
    await this.bucket.writeJson(RESTORE_KEYS.record, restore);
  }

  private async discardPrepared(restore: Restore): Promise<void> {
    // Canceling also starts members, which an unfinished restore may have stopped.
    if (isPending(await readRestore(this.bucket))) return;

    await this.collect(await this.send("cancel", restore), PING_TIMEOUT_MS);
    await this.options.checkLock();
    await this.deleteCopiesAnd(RESTORE_KEYS.request);
  }

  private async deleteCopiesAnd(last: string, bucket = this.bucket): Promise<void> {
    const databases = this.outputs.members.map((member) => replyKeys(member).database);
    for (const key of [RESTORE_KEYS.backup, ...databases, last]) await bucket.delete(key);
  }

  private async ensureMachines(restore: Restore): Promise<void> {
    if (this.haveResponded) return;

    const { onLine } = this.io;
    onLine(`waiting for the machines, which check the bucket every ${RESTORE_POLL_SECONDS} s`);
    const { replies, silent } = await this.collect(await this.send("ping", restore), PING_TIMEOUT_MS);
    this.runningMembers = [...replies.values()].filter(({ isRunning }) => isRunning === true).length;
    if (silent.length > 0) {
      onLine(`no response from ${joinAnd(silent)}; checking for lost instances and volumes`);
      this.outputs = await this.options.recreateLost();
      onLine(`waiting for ${joinAnd(silent)}`);
      await this.complete(await this.send("ping", restore, { members: silent }));
    }
    this.haveResponded = true;
  }

  private async send(
    step: Request["step"],
    { token, bumpRevision, withoutUndo }: Restore,
    details: { members?: readonly string[]; sizeBytes?: number } = {},
  ): Promise<Request> {
    const { members } = this.outputs;
    const request = {
      id: randomUUID(),
      step,
      token,
      bumpRevision,
      withoutUndo,
      initialCluster: initialCluster(members),
      members: members.map(({ name }) => name),
      ...details,
    };

    await this.options.checkLock();
    await this.bucket.writeJson(RESTORE_KEYS.request, request);
    return request;
  }

  /** Waits until the machines have run a restore step, and returns their replies. Throws on failure or timeout. */
  private async complete(request: Request): Promise<ReadonlyMap<string, Reply>> {
    const { outputs, options } = this;
    const { replies, silent } = await this.collect(request, options.timeoutMs);
    const [first] = silent;
    if (first === undefined) return replies;

    const instanceId = outputs.members.find(({ name }) => name === first)?.aws?.instanceId;
    throw new ExternalError(
      `timed out after ${humanizeDuration(options.timeoutMs)} waiting for ${joinAnd(silent)} (step ${request.step})`,
      {
        remedy: [
          `to see why, run: ${consoleCommand(outputs, first)}`,
          WAIT_LONGER,
          `if the instance is broken, terminate it; its data volume is kept: aws ec2 terminate-instances --region ${outputs.aws?.region} --instance-ids ${instanceId}`,
          "then continue the restore, which creates missing instances",
        ].join("\n"),
      },
    );
  }

  /**
   * Waits until the EC2 instances report, through S3, that they have finished one step of a restore. Returns their
   * replies, and the names of the members that did not reply in time.
   *
   * @throws {ExternalError} if an instance reports an error
   */
  private async collect({ id, step, members }: Request, timeoutMs: number) {
    const { signal, onLine } = this.io;
    const replies = new Map<string, Reply>();
    const silent = (): string[] => members.filter((name) => !replies.has(name));

    const haveAllReplied = async (): Promise<boolean> => {
      for (const name of silent()) {
        const reply = (await this.bucket.readJson(replyKeys({ name }).reply))?.value as Reply | undefined;
        if (reply?.id !== id) continue;
        if (reply.error !== undefined) {
          const Failure = reply.isAboutUndo === true ? UndoError : ExternalError;
          throw new Failure(`${name}: step ${step} failed: ${reply.error}`);
        }

        replies.set(name, reply);
        this.databaseBytes = Math.max(this.databaseBytes, Number(reply.databaseBytes) || 0);
        onLine(`${name}: ${STEPS[step]}`);
      }
      return silent().length === 0;
    };

    await pollUntil(haveAllReplied, { signal, timeoutMs, intervalMs: POLL_MS });
    return { replies, silent: silent() };
  }
}
