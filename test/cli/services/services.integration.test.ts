/** The `services` commands with a cluster that uses mutual TLS and whose members fail. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { CLI, CliProject, STACK, type RunningCli } from "../../support/cli";
import { defaultEtcd } from "../../support/etcd";
import { silentListener } from "../../support/network/listeners";
import { RawCluster } from "../../support/raw-cluster";
import { SLOW_MS, SOON } from "../../support/timeouts";

let etcd: RawCluster;
let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  etcd = await RawCluster.start({ binaries: await defaultEtcd(), tls: {} });
});
afterAll(async () => {
  await etcd.stop();
  await project.dispose();
});

const services = (name: string, ...more: string[]): string[] => [
  "services",
  name,
  ...etcd.cliOptions,
  ...more,
];
const start = (name: string, ...more: string[]): RunningCli => project.start(services(name, ...more));
const run = (name: string, ...more: string[]) => project.run(services(name, ...more));
const keys = async (service: string): Promise<string[]> => {
  const text = await etcd.etcdctl(["get", "--prefix", "--keys-only", `/micro/${service}/`]);
  return text.split("\n").filter((line) => line !== "");
};
const isPrinted = (running: RunningCli, words: string | RegExp): Promise<void> =>
  vi.waitFor(() => expect(running.output()).toMatch(words), SOON);

/** Signals only this process, like a service manager. */
const signal = ({ child }: RunningCli, name: NodeJS.Signals): boolean => process.kill(child.pid!, name);
/** Signals the process group, like a terminal. */
const ctrlC = ({ child }: RunningCli): boolean => process.kill(-child.pid!, "SIGINT");

interface WatchLine {
  readonly schemaVersion: number;
  readonly at: string;
  readonly type: string;
  readonly instance?: { readonly service: string; readonly instance: string; readonly endpoint: string };
  readonly reason?: string;
}
const records = (running: RunningCli): WatchLine[] =>
  running
    .output()
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as WatchLine);
const typesAndNames = (running: RunningCli): string[] =>
  records(running).map(({ type, instance }) => [type, instance?.instance].join(" ").trimEnd());

describe("services register", { timeout: SLOW_MS }, () => {
  test("registers an instance until Ctrl-C", async () => {
    const registering = start(
      "register",
      ...["login", "--instance", "a", "--endpoint", "http://10.0.3.7:8080"],
      ...["--metadata", "zone=eu-1a", "--metadata", '{"weight":3}', "--ttl", "5s"],
    );
    await isPrinted(registering, "registered as /micro/login/a\n");
    // On a busy machine, starting several processes delays the members.
    const patient = ["--call-timeout", "20s"];
    const [listed, json] = await Promise.all([
      run("list", ...patient),
      run("list", "log", "--output", "json", ...patient),
    ]);
    expect(listed).toMatchObject({ code: 0, stderr: "" });
    const lease = (await etcd.etcdctl(["lease", "list"])).trim().split("\n").at(-1)!;
    expect(listed.stdout).toBe(
      [
        "SERVICE  INSTANCE  ENDPOINT              LEASE             METADATA",
        `login    a         http://10.0.3.7:8080  ${lease}  {"zone":"eu-1a","weight":3}`,
        "",
      ].join("\n"),
    );
    expect(JSON.parse(json.stdout)).toMatchObject({ schemaVersion: 1, instances: [] });

    await etcd.etcdctl(["put", "/micro/login/dead", '{"endpoint":"http://10.0.3.8:8080"}']);
    expect((await run("list", "login", ...patient)).stderr).toContain(
      "warning: /micro/login/dead has no lease",
    );
    await etcd.etcdctl(["del", "/micro/login/dead"]);

    await etcd.etcdctl(["lease", "revoke", lease]);
    await isPrinted(registering, "registered again as /micro/login/a\n");
    ctrlC(registering);
    const { code, stdout, stderr } = await registering.result;
    expect({ code, stdout }).toEqual({ code: 0, stdout: "" });
    const expectedLog = (...problems: string[]): string =>
      [
        "registered as /micro/login/a",
        ...problems.map((problem) => `${problem}; retrying`),
        "registered again as /micro/login/a",
        "registration removed\n",
      ].join("\n");
    expect(stderr).toBeOneOf([
      expectedLog("registration interrupted: its lease had expired or was revoked"),
      // The revocation can arrive between a renewal and the read of the key.
      expectedLog(
        "registration interrupted: its key was deleted",
        "not registered: lease not found: it has expired or was revoked",
      ),
    ]);
    expect(await keys("login")).toEqual([]);
  });

  test("refuses a number that it would change, and stores it in quotes", async () => {
    const list = [process.execPath, ...CLI, ...services("list", "id")];
    const register = (metadata: string) =>
      run("register", "id", "--endpoint", "a:1", "--metadata", metadata, "--", ...list);

    for (const number of ["1234567890.123456789", "1e-400", "1e999"])
      expect((await register(`{"a":${number}}`)).stderr).toContain(`the number ${number} `);
    const refused = await register('{"share":0.250,"size":1.5e3,"id":12345678901234567890}');
    expect(refused.code).toBe(2);
    const [, quoted] = /write it as a string: (.*)/.exec(refused.stderr) ?? [];
    expect((await register(`{"id":${quoted}}`)).stdout).toContain('{"id":"12345678901234567890"}');
  });

  test("exits with 4 when another process registers the same name", async () => {
    const words = ["twice", "--instance", "a", "--endpoint", "x", "--ttl", "5s"];
    const first = start("register", ...words);
    await isPrinted(first, "registered as ");
    const second = start("register", ...words);
    expect((await first.result).code).toBe(4);
    expect(first.output()).toContain("error: another process has taken over /micro/twice/a");
    expect(await keys("twice")).toHaveLength(1);
    signal(second, "SIGTERM");
    expect((await second.result).code).toBe(0);
    expect(await keys("twice")).toEqual([]);
  });

  test("runs a command, forwards signals, and removes the registration before the command exits", async () => {
    const script = `
      trap 'echo reloaded' HUP
      trap 'while test -e waiting; do sleep 0.05; done; exit 7' TERM
      echo up; while :; do sleep 0.05; done`;
    await project.write("waiting", "");
    const registering = start("register", "wrapped", "--endpoint", "x", "--", "sh", "-c", script);
    await isPrinted(registering, /^up$/m);
    await isPrinted(registering, "registered as ");
    signal(registering, "SIGHUP");
    await isPrinted(registering, /^reloaded$/m);
    expect(await keys("wrapped")).toHaveLength(1);
    signal(registering, "SIGTERM");
    await isPrinted(registering, "registration removed\n");
    expect(await keys("wrapped")).toEqual([]);
    expect(registering.child.exitCode).toBeNull();
    await project.shell("rm waiting");
    expect((await registering.result).code).toBe(7);
  });

  test("exits like a shell if a signal ends the command, or if it is not found", async () => {
    const [killed, missing] = await Promise.all([
      run("register", "k", "--endpoint", "x", "--", "sh", "-c", "kill -KILL $$"),
      run("register", "m", "--endpoint", "x", "--", "./nowhere"),
    ]);
    expect(killed.code, killed.output).toBe(137);
    expect(missing.code).toBe(2);
    expect(missing.stderr).toContain("error: cannot run ./nowhere: no such file or directory");
    expect(missing.stderr).not.toMatch(STACK);
    expect(await keys("m")).toEqual([]);
  });

  test("supports the key layout of etcd's Go package", async () => {
    const go = ["--layout", "go", "--prefix", "go/"];
    const registering = start(
      "register",
      "greeter",
      "--instance",
      "g",
      "--endpoint",
      "10.0.3.7:50051",
      ...go,
    );
    await isPrinted(registering, "registered as go/greeter/g\n");
    expect((await run("list", "greeter", ...go)).stdout).toContain("10.0.3.7:50051");
    expect(await etcd.etcdctl(["get", "go/greeter/g", "--print-value-only"])).toContain(
      '"Addr":"10.0.3.7:50051"',
    );
    ctrlC(registering);
    expect((await registering.result).code).toBe(0);
  });
});

test("services list: reports an entry that it cannot read", async () => {
  const [key, reason] = ["/micro/user-srv/loginService", "the value is not JSON"];
  await etcd.etcdctl(["put", key, "10.0.0.1:80"]);
  expect(await run("list")).toMatchObject({ code: 0, stderr: `warning: invalid ${key}: ${reason}\n` });
  const json = await run("list", "user-srv", "--output", "json");
  expect(JSON.parse(json.stdout)).toMatchObject({ instances: [], invalid: [{ key, reason }] });
});

test("services list: reports metadata that is too deeply nested to print", async () => {
  const nested = `${"[".repeat(20_000)}${"]".repeat(20_000)}`;
  await etcd.etcdctl(["put", "/micro/deep/a", `{"endpoint":"a:1","metadata":{"a":${nested}}}`]);
  const stderr = "warning: invalid /micro/deep/a: the metadata has more than 100 levels\n";
  expect(await run("list", "deep")).toMatchObject({ code: 0, stderr });
});

test("services list: prints a number that JavaScript would change as a string", async () => {
  const others = '"text":"\\"12345678901234567890","exact":100000000000000000000,"share":0.25';
  const value = `{"endpoint":"a:1","metadata":{"ids":[-9007199254740993,1e999],${others}}}`;
  await etcd.etcdctl(["put", "/micro/large/a", value]);
  expect((await run("list", "large")).stdout).toContain(`{"ids":["-9007199254740993","1e999"],${others}}`);
});

describe("services watch", { timeout: SLOW_MS }, () => {
  test("prints every change exactly once while members fail", async () => {
    await etcd.etcdctl(["put", "/micro/w/before", '{"endpoint":"http://before"}']);
    const watching = start("watch", "w", "--output", "json");
    await vi.waitFor(() => expect(typesAndNames(watching)).toEqual(["added before", "fresh"]), SOON);
    const expected = ["added before"];
    for (const [index, member] of etcd.members.entries()) {
      if (index === 1) await member.kill();
      else member.freeze();
      const others = etcd.members.filter((each) => each !== member).map(({ endpoint }) => endpoint);
      const endpoints = `--endpoints=${others.join(",")}`;
      // Waits until there is a leader, because a retried put may be applied twice.
      await vi.waitFor(() => etcd.etcdctl(["get", "leader?", endpoints]), SOON);
      await etcd.etcdctl(["put", `/micro/w/n${index}`, '{"endpoint":"http://n"}', endpoints]);
      await vi.waitFor(() => expect(typesAndNames(watching)).toContain(`added n${index}`), SOON);
      expected.push(`added n${index}`);
      if (index === 1) member.start();
      else member.thaw();
      await member.ready();
    }
    await etcd.etcdctl(["del", "--prefix", "/micro/w/"]);
    for (const name of ["before", "n0", "n1", "n2"]) expected.push(`removed ${name}`);
    await vi.waitFor(() => expect(typesAndNames(watching)).toContain("removed n2"), SOON);
    ctrlC(watching);
    const { code, stderr } = await watching.result;
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    expect(typesAndNames(watching).filter((line) => /^(added|changed|removed)/.test(line))).toEqual(expected);
    for (const { schemaVersion, at } of records(watching)) {
      expect(schemaVersion).toBe(1);
      expect(new Date(at).toISOString()).toBe(at);
    }
  });

  test("exits when standard output is closed", async () => {
    await etcd.etcdctl(["put", "/micro/head/a", '{"endpoint":"http://a"}']);
    const words = services("watch", "head").join(" ");
    const watching = project.startProgram(
      ["/bin/sh", "-c", `{ $CLI ${words}; echo "exit $?" >&2; } | head -1`],
      { env: { CLI: [process.execPath, ...CLI].join(" ") } },
    );
    await isPrinted(watching, "added   head a http://a\n");
    await etcd.etcdctl(["del", "/micro/head/a"]);
    const { stdout, stderr } = await watching.result;
    expect(stdout.split("\n")).toHaveLength(2);
    expect(stderr).toBe("exit 0\n");
  });
});

describe("services while all members are frozen", { timeout: SLOW_MS }, () => {
  test("register exits after a second Ctrl-C, and watch reports the reason", async () => {
    const registering = start("register", "stuck", "--endpoint", "x");
    await isPrinted(registering, "registered as ");
    const known = start("watch", "stuck");
    await isPrinted(known, "fresh   1 instance at revision");
    etcd.members.forEach((member) => member.freeze());
    try {
      const unknown = start("watch", "stuck", "--output", "json");
      await isPrinted(known, /stale {3}(no member responds|no quorum|timed out after)/);
      await vi.waitFor(
        () => expect(records(unknown)[0]).toMatchObject({ type: "stale", confirmedAt: null }),
        SOON,
      );
      ctrlC(known);
      ctrlC(unknown);
      expect((await known.result).code).toBe(1);
      expect(await unknown.result).toMatchObject({ code: 1, stderr: "" });

      ctrlC(registering);
      // Two signals that arrive before the first one is handled count as one.
      await vi.waitFor(() => {
        if (registering.child.exitCode === null) ctrlC(registering);
        expect(registering.child.exitCode).toBe(130);
      }, SOON);
    } finally {
      etcd.members.forEach((member) => member.thaw());
    }
  });
});

test("services list: has the default timeout that --help states", async () => {
  const silent = await silentListener();
  onTestFinished(() => silent.stop());
  const { stderr } = await project.run(["services", "list", "--endpoints", silent.endpoint]);
  expect(stderr).toMatch(/ (5000 ms|5 s)\b/);
});

test("services list and grant: report a missing quorum, and the member that detected it", async () => {
  const [first, second, living] = etcd.members;
  await Promise.all([first!.kill(), second!.kill()]);
  try {
    for (const words of [["services", "list"], ["grant"]]) {
      const { code, stdout, stderr } = await project.run([...words, ...etcd.cliOptions]);
      expect({ words, code, stdout }).toEqual({ words, code: 4, stdout: "" });
      expect(stderr).toMatch(new RegExp(`${living!.endpoint}: (timed out after|no quorum|no leader)`));
      expect(stderr).toContain("A quorum needs more than half of the voting members");
    }
  } finally {
    await Promise.all([first!.restart(), second!.restart()]);
  }
});
