/**
 * Edits, commands that must refuse, and repairs. All targets share the guards, so most rows only run locally. The field
 * `on` decides where a row runs.
 */
import { expect } from "vitest";
import { TRAITS } from "../../../lib/cluster/traits";
import type { Member } from "../../support/drivers/driver";
import { newestRelease } from "../../support/etcd";
import type { Testbed } from "../../support/testbed";
import { ACCESS } from "./access";
import { AUTHENTICATION } from "./authentication";
import { CLIENT_LOGINS } from "./client-logins";
import { CLIENTS } from "./clients";
import { RESTORES } from "./restore";
import { PREFIX_RESTORES } from "./restore-prefix";
import type { Scenario } from "./scenario";
import { WATCHES } from "./watches";

const ONE = { members: ["a"] } as const;
const THREE = { members: ["a", "b", "c"] } as const;

/** etcd does not start with it. */
const BAD_SETTING = { authToken: "jwt,pub-key=/missing.pub,sign-method=RS256" };
const DELETE_DATA = "rm -r member";

/** `up` issues the certificates of new members before it checks the edit, so even a refusal leaves them in `pki/`. */
const ISSUE_CERTIFICATES = ["pki", "init"];

const MOVED = "addresses have changed";
const LOCKED = /is being changed by/;
const TOO_LARGE = /quotaBackendBytes is .*, but the database of \S+ is larger/;

const stepsFor = ({ driver }: Testbed, kind: string, ...members: Member[]): string[] =>
  members.map((member) => `${kind} ${driver.nameOf(member)}`);

/** Adds about this much to the database. */
const fill = (bed: Testbed, megabytes: number): Promise<string> =>
  bed.shell(`head -c 1000000 /dev/zero | tr '\\0' x >value
             for key in $(seq ${megabytes}); do etcdctl put "large/$key" <value; done`);

const EDITS: readonly Scenario[] = [
  {
    title: "up: changes 1 → 3 members",
    on: { local: "integration" },
    from: ONE,
    async run(bed) {
      await bed.edit(THREE);
      expect(await bed.steps()).toEqual(stepsFor(bed, "add", "b", "c"));
      expect(await bed.converges()).toContain(MOVED);
    },
  },
  {
    title: "up: changes nothing without an edit, and gives a member a new name",
    on: { local: "integration" },
    from: THREE,
    async run(bed) {
      const { output } = await bed.changesNothing(() => bed.succeeds(bed.up));
      expect(output).toMatch(/^no changes\.?$/im);
      for (const steps of [MOVED, "for production"]) expect(output).not.toContain(steps);

      await bed.edit({ members: ["a", "b", "c2"] });
      expect(await bed.steps()).toEqual([...stepsFor(bed, "add", "c2"), ...stepsFor(bed, "remove", "c")]);
      expect(await bed.converges()).toContain(MOVED);
    },
  },
];

const REFUSALS: readonly Scenario[] = [
  {
    title: "up: refuses a quota below the size of the database",
    on: { local: "integration", ssh: ["three members", 4] },
    from: THREE,
    async run(bed) {
      await fill(bed, 20);
      await bed.edit({ settings: { quotaBackendBytes: "2MiB" } });
      expect(await bed.refuses(bed.up)).toMatch(TOO_LARGE);
      await bed.undo();
      await bed.expectAsDefined();
    },
  },
  {
    title: "up: refuses the default quota if the key is deleted, and the database is larger",
    on: { local: "drills" },
    from: { ...ONE, settings: { quotaBackendBytes: "4GiB" } },
    async run(bed) {
      await fill(bed, 2200);
      await bed.edit({ settings: {} });
      expect(await bed.refuses(bed.up)).toMatch(TOO_LARGE);
      await bed.undo();
      await bed.expectAsDefined();
    },
  },
  {
    title: "roll: restarts a member, and meanwhile restore, defrag and pki rotate-ca are refused",
    on: { local: "integration", ssh: ["new cluster", 3] },
    from: THREE,
    async run(bed) {
      const { driver } = bed;
      await bed.succeeds(["backup", "take", "--call-timeout", "60s"]);
      const [backups, machines] = [await bed.backups(), await driver.fingerprint()];
      const others = [["restore", "--yes"], ["defrag"], ["pki", "rotate-ca", "--yes"]];
      await bed.during(["roll", driver.nameOf("b"), "--timeout", driver.timeout], async () => {
        const outputs = await bed.changesNothing(() => Promise.all(others.map((args) => bed.fails(args))));
        for (const output of outputs) expect(output).toMatch(LOCKED);
      });
      expect(await driver.fingerprint()).not.toEqual(machines);
      const added = (await bed.backups()).filter((name) => !backups.includes(name));
      expect(added.filter((name) => name.startsWith("before-"))).toEqual([]);
      await bed.expectAsDefined();
    },
  },
  {
    title: "up: changes 4 → 2 → 1 members; with two, each outage needs --allow-downtime",
    on: { local: "integration" },
    from: { members: ["a", "b", "c", "d"] },
    async run(bed) {
      await bed.edit({ members: ["a", "b"], settings: { snapshotCount: 5000 } });
      const output = await bed.converges();
      expect(output).toContain(MOVED);
      expect(output).toMatch(/warning: \S+ has 2 members/);
      expect(output).not.toContain("the cluster is down");

      const { asks } = TRAITS[bed.driver.target];
      for (const line of ["roll --all --yes", "defrag", "pki rotate-ca --yes"]) {
        const args = line.split(" ");
        if (asks) expect(await bed.refuses(args)).toContain("the same command with --allow-downtime");
        const accepted = await bed.succeeds([...args, ...(asks ? ["--allow-downtime"] : [])]);
        expect(accepted.output).toContain("the cluster is down");
      }
      await bed.expectAsDefined();

      await bed.edit(ONE);
      await bed.interrupt(bed.up, "SIGKILL", /removed from the member list/);
      await bed.succeeds(["down", "--yes"]);
      await bed.converges();
    },
  },
  {
    title: "up --dry-run: leaves nothing behind in a new folder",
    on: { local: "integration", ssh: ["one member", 1] },
    from: ONE,
    isNew: true,
    async run(bed) {
      const { steps, resources } = await bed.changesNothing(() => bed.plan());
      expect([...steps, ...resources]).not.toEqual([]);
      expect(bed.pki()).toBeUndefined();
    },
  },
  {
    title: "up: lists renewed certificates in its plan, and asks before it installs them",
    // Locally, members read their certificates from the project's folder.
    on: { ssh: ["three members", 2] },
    from: THREE,
    async run(bed) {
      await bed.succeeds(["pki", "renew", bed.driver.nameOf("a")]);
      const { work, resources } = await bed.changesNothing(() => bed.plan());
      expect(JSON.stringify([work, resources])).toMatch(/certificate/);
      expect(await bed.refuses(["up"])).toContain("--yes");
      await bed.converges();
    },
  },
  {
    title: "pki rotate-ca: reports what it has changed if the machines are unreachable",
    // Locally, the members are on the operator's machine.
    on: { ssh: ["three members", 3] },
    from: THREE,
    async run(bed) {
      const rotate = ["pki", "rotate-ca", "--yes"];
      await bed.driver.setReachable!(false);
      await bed.refuses(rotate);
      await bed.driver.setReachable!(true);
      await bed.expectAsDefined();
    },
  },
  {
    title: "up: refuses to replace members if the others have no quorum",
    on: { local: "integration", ssh: ["three members", 6] },
    from: THREE,
    async run(bed) {
      for (const member of ["b", "c"] as const) await bed.driver.damage(member, DELETE_DATA);
      await bed.edit({ members: ["a", "d", "e"] });
      await bed.succeeds(ISSUE_CERTIFICATES);
      expect(await bed.refuses(bed.up)).toMatch(/quorum|data of .* is missing/);
    },
  },
  {
    title: "up: refuses etcd 3.5 → 3.7, even if all members get new names",
    on: { local: "drills" },
    from: { ...ONE, release: newestRelease("3.5") },
    async run(bed) {
      for (const members of [["a"], ["a2"]] as const) {
        await bed.edit({ members, release: "3.7.3" });
        await bed.succeeds(ISSUE_CERTIFICATES);
        expect(await bed.refuses(bed.up)).toMatch(/\b3\.6\b.*then to 3\.7\.5\b/);
        await bed.undo();
      }
      await bed.expectAsDefined();
    },
  },
];

/** An edit with which new members cannot start. */
const undoneEdit = (
  title: string,
  from: readonly Member[],
  members: readonly Member[],
): Omit<Scenario, "on"> => ({
  title: `up: repairs the cluster after ${title} failed, and the edit was undone`,
  from: { members: from },
  async run(bed) {
    await bed.edit({ members, settings: BAD_SETTING });
    const output = await bed.fails(bed.up);
    expect(output).toContain("/missing.pub");
    await bed.undo();
    await bed.converges();
  },
});

const replacedMember = (title: string, fault: (bed: Testbed) => Promise<void>): Omit<Scenario, "on"> => ({
  title: `up: puts a new member in the place of one that ${title}`,
  from: THREE,
  async run(bed) {
    await fault(bed);
    await bed.edit({ members: ["a", "b", "d"] });
    await bed.converges();
  },
});

const REPAIRS: readonly Scenario[] = [
  { ...undoneEdit("3 → 5 members", THREE.members, ["a", "b", "c", "d", "e"]), on: { local: "integration" } },
  {
    ...undoneEdit("a new name for the only member", ["a"], ["a2"]),
    on: { local: "integration", ssh: ["one member", 3] },
  },
  {
    ...undoneEdit("a new machine for the only member", ["a"], ["b"]),
    // Locally, this is the same as a new name.
    on: { ssh: ["one member", 4] },
  },
  {
    title: "up: starts the last member after 3 → 1 was interrupted, and the cluster was stopped",
    on: { local: "integration" },
    from: THREE,
    async run(bed) {
      await bed.edit(ONE);
      expect(await bed.steps()).toEqual(stepsFor(bed, "remove", "b", "c"));
      await bed.interrupt(bed.up, "SIGINT", /(removed from the member list[^]*){2}/);
      await bed.succeeds(["down", "--yes"]);
      await bed.converges();
    },
  },
  ...(["up", "down"] as const).map((command): Scenario => ({
    title: `${command}: finds the member that a killed command had just spawned`,
    on: { local: "integration" },
    from: ONE,
    isNew: true,
    async run(bed) {
      await bed.interrupt(bed.up, "SIGKILL", "spawn");
      if (command === "down") {
        await bed.succeeds(["down", "--yes"]);
        expect(await bed.driver.countProcesses()).toBe(0);
      }
      await bed.converges();
    },
  })),
  {
    title: "up: keeps the data of a first deploy that was killed, if the member gets a new name",
    on: { local: "integration", ssh: ["one member", 2] },
    // The client writes before the killed run has enabled authentication.
    from: { ...ONE, auth: true },
    isNew: true,
    async run(bed) {
      await bed.interrupt(bed.up, "SIGKILL", /: started/);
      await bed.startWriting();
      await bed.succeeds(["down", "--yes"]);
      await bed.edit({ members: ["a2"] });
      await bed.converges();
    },
  },
  {
    title: "up: starts no empty members if the first deploy was killed, and a majority loses its files",
    on: { local: "integration" },
    from: THREE,
    isNew: true,
    async run(bed) {
      await bed.interrupt(bed.up, "SIGKILL", /(: started[^]*){3}/);
      await bed.startWriting();
      await bed.stopWriting();
      for (const member of ["b", "c"] as const) await bed.driver.destroy!(member);
      expect(await bed.refuses(bed.up)).toMatch(/data of .* is missing/);
    },
  },
  {
    ...replacedMember("has lost its data", ({ driver }) => driver.damage("c", DELETE_DATA)),
    on: { local: "integration" },
  },
  {
    ...replacedMember("has lost all its files", ({ driver }) => driver.destroy!("c")),
    on: { local: "integration" },
  },
  {
    ...replacedMember("is frozen", ({ driver }) => driver.freeze("c")),
    on: { local: "integration", ssh: ["three members", 5], aws: ["drills", 1] },
  },
  {
    title: "up: cancels a downgrade that was killed and undone; until then, verify reports it",
    on: { local: "integration" },
    from: THREE,
    async run(bed) {
      const isEnabled = async () => (await bed.statuses()).some((one) => one.downgradeInfo?.enabled);
      await bed.edit({ release: newestRelease("3.6") });
      await bed.interrupt(bed.up, "SIGKILL", /: (process \d+ stopped|restarting)/);
      await bed.undo();
      expect((await bed.run(["verify"])).stdout).toMatch(/downgrade/);
      await bed.converges();
      expect(await isEnabled()).toBe(false);
      await bed.edit({ members: ["a", "b", "d"] });
      await bed.converges();
    },
  },
  {
    title: "up: waits for the first leader of a cluster with slow elections",
    on: { local: "integration" },
    from: {
      ...THREE,
      settings: { electionTimeout: "5s", heartbeatInterval: "1s", initialElectionTickAdvance: false },
    },
    isNew: true,
    async run(bed) {
      await bed.converges();
    },
  },
  {
    title: "up: names the latest backup if the only member's database is empty",
    on: { local: "integration", ssh: ["one member", 5] },
    // Without a snapshot of its log, etcd would build the database again.
    from: { ...ONE, settings: { snapshotCount: 1 } },
    async run(bed) {
      await bed.succeeds(["backup", "take", "--call-timeout", "60s"]);
      await bed.stopWriting();
      await bed.etcdctl("put colour green");
      await bed.succeeds(["backup", "take", "--call-timeout", "60s"]);
      const latest = (await bed.backups()).at(-1);
      await bed.driver.damage("a", ": >member/snap/db");
      const output = await bed.fails(bed.up);
      expect(output).not.toMatch(/other members|snap\/db`/);
      const [, advice = ""] = /`cdktf-etcd (restore [^`]*)`/.exec(output) ?? expect.fail(output);
      expect(advice).toContain(`--from ${latest}`);
      // There is no terminal for the question.
      await bed.succeeds([...advice.split(" "), "--yes"]);
      await bed.expectAsDefined();
      expect(await bed.etcdctl("get colour --print-value-only"), "lost write").toBe("green\n");
    },
  },
];

/** The rows by topic. CI runs the topics side by side, so each needs a file `local/TOPIC.integration.test.ts`. */
export const TOPICS = {
  edits: [...EDITS, ...REFUSALS],
  restore: RESTORES,
  "restore-prefix": PREFIX_RESTORES,
  repairs: REPAIRS,
  authentication: AUTHENTICATION,
  access: ACCESS,
  watches: WATCHES,
  clients: CLIENTS,
  "client-logins": CLIENT_LOGINS,
} satisfies Record<string, readonly Scenario[]>;

export const SCENARIOS: readonly Scenario[] = Object.values(TOPICS).flat();
