import type { Target } from "../../../lib/cluster/cluster";
import type { Clients } from "../../../lib/cluster/definition-clients";
import type { SettingsInput } from "../../../lib/cluster/settings";
import type { RunningCli } from "../captured-program";
import type { TestEtcd } from "../etcd";
import type { TlsFiles } from "../load/etcd-connection";
import type { Wrap } from "../load/json-program";

/** Each letter has its own machine. `a2` is a new name for `a`, on the same machine. The AWS driver cannot rename. */
export type Member = `${"a" | "b" | "c" | "d" | "e" | "f"}${"" | "2"}`;

export const indexOf = (member: Member): number => "abcdef".indexOf(member.charAt(0));

export const isRenamed = (member: Member): boolean => member.endsWith("2");

/** The part of `cluster.yaml` that scenarios edit. */
export interface Definition {
  readonly members: readonly Member[];
  readonly settings?: SettingsInput | undefined;
  readonly auth?: boolean | "keep" | undefined;
  readonly clients?: Clients | undefined;
  readonly etcd: TestEtcd;
}

/** A project folder, and the machines of one target. */
export interface Driver {
  readonly target: Target;
  readonly folder: string;
  /** The operator's certificate files. */
  readonly tls: TlsFiles;
  /** Moves a program to the operator's network. */
  readonly wrap: Wrap;
  /** For `--timeout`: long enough for a busy machine. */
  readonly timeout: string;
  nameOf(member: Member): string;
  /** Writes `cluster.yaml`, and provides the machines that the target does not create. */
  define(definition: Definition): Promise<void>;
  /** Starts a program as the operator, in its own process group. */
  start(words: readonly string[]): RunningCli;
  /** Client URLs of these members, which must have been deployed. */
  endpoints(members: readonly Member[]): string[];
  /** Number of etcd processes on all machines, whether or not the cluster knows them. */
  countProcesses(): Promise<number>;
  /** A value that changes if a member restarts, or if something is created for the cluster. */
  fingerprint(): Promise<unknown>;
  /** Stops a member, and runs shell commands in its data folder. */
  damage(member: Member, commands: string): Promise<void>;
  /** Destroys a member with all its files. Only the local driver has this. */
  destroy?(member: Member): Promise<void>;
  freeze(member: Member): Promise<void>;
  /** Separates all machines from the operator, or connects them again. Only the SSH driver has this. */
  setReachable?(isReachable: boolean): Promise<void>;
}
