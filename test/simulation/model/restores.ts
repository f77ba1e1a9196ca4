/** The part of the model that outlives a run of `restore`. */
import type { Authentication } from "../../../lib/backups/auth-buckets";
import type { RestoreContext } from "../../../lib/backups/restore-context";
import { Violation, type Cluster, type Data } from "./cluster";
import type { Project } from "./machines";

/** A database, as a member has it, or as a file. */
export interface Database {
  readonly revision: number;
  readonly users: Authentication;
}

/** Follows what a restore can know, and what it decides. */
export interface RestoreObserver {
  /** A running member has sent its database. */
  onShow(database: Database, hasQuorum: boolean): void;
  /** The members have their new data directories. */
  onPrepare(): void;
  onStop(): void;
  /** From now on, the members may have the data of this cluster. */
  onSwitch(cluster: Cluster): void;
  onDone(): void;
}

/** What can become of the snapshot from which the plan reads the users. Only a kept one is the live undo. */
export const DOWNLOADS = ["kept", "no room", "too old"] as const;

/** A write of the record that fails. Over SSH, enough machines may have got it, so that the next run reads it. */
interface BrokenWrite {
  /** How many writes succeed before it. */
  readonly after: number;
  readonly isStored: boolean;
}

/** What restores leave on the machines, and the invariants that span several runs. */
export class Restores {
  /** The new data directories, by token and member. */
  prepared = new Map<string, Data>();
  /** The old data directories, by token and member. */
  readonly oldData = new Map<string, Data>();
  /** The name of the backup from which each cluster was restored. */
  readonly sources = new Map<Cluster, string>();
  /** For each restore that has moved data aside, the highest revision on the members' disks before that. */
  readonly replaced: { readonly token: string; readonly revision: number }[] = [];
  /** Whether a restore has moved data, and its members have not served since. */
  isMixed = false;
  /** It applies to each run. */
  brokenWrite: BrokenWrite | undefined;
  /** Whether the store has no room for an undo. */
  isStoreFull = false;
  /** The key `auth` of the definition. */
  auth: RestoreContext["cluster"]["auth"];
  download: (typeof DOWNLOADS)[number] = "kept";
  observer: RestoreObserver | undefined;

  constructor(readonly project: Project) {
    const { network } = project;
    network.onNewCluster = (cluster) => {
      if (network.current === undefined) return;
      // Until a later restore moves data, it can still save these writes in its undo, which `setAside` checks.
      if (cluster.token !== this.replaced.at(-1)?.token)
        throw new Violation(`lost write: ${cluster.key} serves, but is not the latest restore`);
      if (cluster.revision <= network.current.revision)
        throw new Violation(`the revision goes back from ${network.current.revision} to ${cluster.revision}`);
      this.isMixed = false;
    };
  }
}
