/** Applies a sequence to a real member, and checks the properties of `clients` after each change that etcd makes. */
import { expect } from "vitest";
import type { MemberClient } from "../../../lib/client";
import { defineCluster } from "../../../lib/cluster/define";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { applyAccess } from "../../../lib/users/access";
import type { AccessLab, HandChange, UserState } from "./access-lab";
import { allowedBy, markOf, NAMES, REQUESTS, type Edit, type Round } from "./sequences";

class Killed extends Error {}

type Users = Readonly<Record<string, UserState>>;

interface Run {
  readonly isKilled: boolean;
  readonly hasAsked: boolean;
}

export class History {
  /** The rounds and the output so far. */
  readonly trace: string[] = [];
  private readonly definitions: Clients[] = [{}];
  /** The users that a run may delete, because a definition has declared them since they were last deleted. */
  private readonly deletable = new Set<string>();
  /** The users that a run must delete when their entry is gone. A killed takeover need not have marked its user. */
  private readonly owned = new Set<string>();

  /** @param covered gets the events that the sequence reaches */
  constructor(
    private readonly lab: AccessLab,
    private readonly covered: Set<string>,
  ) {}

  async play(round: Round): Promise<void> {
    this.trace.push(JSON.stringify(round));
    for (const change of round.byHand ?? []) await this.changeByHand(change);
    for (const edit of round.edits ?? []) this.edit(edit);
    this.trace.push(`clients: ${JSON.stringify(this.clients)}`);
    for (const name of Object.keys(this.clients)) this.deletable.add(name);

    // A `roll` would have deleted the mark, so each run has to leave it again.
    await this.lab.deleteMark();
    const before = await this.users();
    const run = await this.run(round.killAfter, () => this.checkStep(before));
    const after = await this.users();

    for (const name of NAMES) this.checkUser(name, before[name]!, after[name]!, run);
    if (!run.isKilled) await this.checkFinished(after);
    this.noteOwners(before, after, run);
  }

  /** Sends each request by itself, which also shows that the reported permissions mean what the other checks assume. */
  async checkRealAccess(): Promise<void> {
    for (const [name, { allowed }] of Object.entries(await this.users())) {
      expect(await this.lab.allowed(name, REQUESTS), `real access of ${name}`).toEqual(allowed);
    }
  }

  private get clients(): Clients {
    return this.definitions.at(-1)!;
  }

  private edit(edit: Edit): void {
    if (edit.kind === "undo") {
      if (this.definitions.length > 1) this.definitions.pop();
      return;
    }

    const { [edit.name]: old, ...others } = this.clients;
    if (edit.kind === "set") this.definitions.push({ ...others, [edit.name]: edit.entry });
    else if (edit.kind === "delete") this.definitions.push(others);
    else if (old?.readWrite !== undefined) {
      this.definitions.push({ ...others, [edit.name]: { read: [...(old.read ?? []), ...old.readWrite] } });
    }
  }

  private async changeByHand(change: HandChange): Promise<void> {
    const { roles } = await this.lab.names();
    // An administrator can change the role of a declared client, but does not create one.
    const isNewMark = change.kind === "permit" && change.role.includes(":") && !roles.includes(change.role);
    if (isNewMark) return;

    await this.lab.change(change);
    for (const name of NAMES) {
      if (change.kind === "delete role" && change.role === markOf(name)) this.owned.delete(name);
    }
  }

  private async users(): Promise<Users> {
    const { users } = await this.lab.names();
    const states = NAMES.map(async (name): Promise<[string, UserState]> => {
      if (!users.includes(name)) return [name, { roles: undefined, allowed: [] }];
      return [name, await this.lab.describe(name, REQUESTS)];
    });
    return Object.fromEntries(await Promise.all(states));
  }

  /** @param onChange runs after each change of a user or role, while no other request is under way */
  private async run(killAfter?: number, onChange?: () => Promise<void>): Promise<Run> {
    const cluster = defineCluster({ name: "random-clients", target: "local", clients: this.clients });
    let hasAsked = false;
    const io = {
      signal: new AbortController().signal,
      onLine: (line: string) => {
        this.trace.push(`  ${line}`);
        this.covered.add(/^client \S+ (\S+)/.exec(line)?.[1] ?? "other");
      },
      ask: async () => {
        expect(await this.lab.revisions(), "revisions before the question").toEqual(revisions);
        hasAsked = true;
      },
    };

    const { client } = this.lab;
    const member = client.all[0]!;
    const call = member.call.bind(member);
    const revisions = await this.lab.revisions();
    await this.observe(member, killAfter, onChange);

    try {
      const { clients } = await applyAccess(client, cluster, { occasion: "change", isNew: false }, io);
      expect(clients?.problems, "problems").toEqual([]);
      return { isKilled: false, hasAsked };
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
      this.trace.push("  killed");
      this.covered.add("kill");
      return { isKilled: true, hasAsked };
    } finally {
      member.call = call;
    }
  }

  /** Sends the requests of a client one at a time. After a kill or a failed check, it sends none. */
  private async observe(
    member: MemberClient,
    killAfter: number | undefined,
    onChange: (() => Promise<void>) | undefined,
  ): Promise<void> {
    const call = member.call.bind(member);
    let revision = (await this.lab.revisions()).auth;
    let changes = 0;
    let turn: Promise<unknown> = Promise.resolve();

    const afterRequest = async (): Promise<void> => {
      const { auth } = await this.lab.revisions();
      if (auth === revision) return;
      revision = auth;
      await onChange?.();
      if (++changes === killAfter) throw new Killed();
    };
    member.call = async (request, options) => {
      const checked = turn.then(async () => {
        const results = await Promise.allSettled([call(request, options)]);
        await afterRequest();
        return results;
      });
      turn = checked;

      const [result] = await checked;
      if (result.status === "rejected") throw result.reason;
      return result.value;
    };
  }

  private async checkStep(before: Users): Promise<void> {
    const checks = NAMES.map(async (name) => {
      const { allowed } = before[name]!;
      const wanted = this.deletable.has(name) ? allowedBy(this.clients[name]) : allowed;
      const kept = allowed.filter((request) => wanted.includes(request));
      expect(await this.lab.allows(name, kept), `${name} keeps ${kept.join(", ")}`).toBe(true);

      const reads = allowed.filter((request) => request.startsWith("read") && !kept.includes(request));
      if (await this.lab.allows(name, reads)) return;
      this.covered.add("lost reading");
      expect(await this.lab.hasMark(), `${name} has lost read access, so the mark exists`).toBe(true);
    });
    await Promise.all(checks);
  }

  private checkUser(name: string, before: UserState, after: UserState, { hasAsked }: Run): void {
    if (!this.deletable.has(name)) expect(after, `the undeclared user ${name}`).toEqual(before);

    const hasLost = before.allowed.some((request) => !after.allowed.includes(request));
    if (hasLost) expect(hasAsked, `${name} has lost access, so the run has asked`).toBe(true);

    const intended = [...before.allowed, ...allowedBy(this.clients[name])];
    const extra = after.allowed.filter((request) => !intended.includes(request));
    expect(extra, `access that ${name} neither had nor should have`).toEqual([]);
  }

  private async checkFinished(users: Users): Promise<void> {
    for (const name of NAMES) {
      const entry = this.clients[name];
      if (entry !== undefined) expect(users[name]!.allowed, `access of ${name}`).toEqual(allowedBy(entry));
      else if (this.owned.has(name)) expect(users[name]!.roles, `the deleted ${name}`).toBeUndefined();
    }
    const marks = (await this.lab.names()).roles.filter((role) => /^cdktf-etcd:[^:]+$/.test(role));
    expect(marks.toSorted(), "marks").toEqual(Object.keys(this.clients).toSorted().map(markOf));

    const [revisions, lines] = [await this.lab.revisions(), this.trace.length];
    await this.run();
    expect(this.trace.slice(lines), "output of the next run").toEqual([]);
    expect(await this.lab.revisions(), "revisions after the next run").toEqual(revisions);
  }

  private noteOwners(before: Users, after: Users, { isKilled }: Run): void {
    for (const name of NAMES) {
      const [existed, exists] = [before, after].map((users) => users[name]!.roles !== undefined);
      if (name in this.clients) {
        if (!isKilled || (exists && !existed)) this.owned.add(name);
        continue;
      }
      if (!exists) this.owned.delete(name);
      if (!isKilled) this.deletable.delete(name);
    }
  }
}
