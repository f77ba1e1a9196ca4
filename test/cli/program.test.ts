import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { program } from "../../lib/cli/program";
import { allChecks } from "../../lib/verification/checks";
import { STACK } from "../support/cli";
import { cli, inEmptyFolder } from "../support/in-process";

const GROUPS = {
  Deploy: ["init", "up", "down", "render"],
  Check: ["status", "verify", "logs", "monitoring"],
  Operate: ["roll", "defrag", "maintain", "backup", "restore", "pki"],
  Applications: ["connect", "etcdctl", "grant", "services"],
};
const COMMANDS = Object.values(GROUPS).flat();

test("--help: lists all commands in groups", async () => {
  const sections = (await cli("--help")).stdout.split("\n\n");
  const groups = sections.map((text) => [text.split(":")[0], text.match(/(?<=^ {2})[a-z]+(?= )/gm)]);
  expect(groups.filter(([, names]) => names !== null)).toEqual(Object.entries({ ...GROUPS, Help: ["help"] }));
});

test.each(COMMANDS)("%s --help: all examples are valid, including those of subcommands", async (name) => {
  const [command] = (await program([name], async () => {})).commands;
  for (const words of [[name], ...command!.commands.map((each) => [name, each.name()])]) {
    const { code, stdout, stderr } = await cli(...words, "--help");
    expect({ code, stderr }).toEqual({ code: EXIT.ok, stderr: "" });
    const examples = stdout.split("Examples:\n")[1]?.trim().split("\n") ?? [];
    expect(examples.length).toBeGreaterThan(0);
    for (const example of examples) {
      expect(example, "comment or pattern in zsh").not.toMatch(/[#[*?!]| =/);
      const [self, ...argv] = (example.split(/ [<>] /)[0] ?? "").trim().split(/\s+/);
      expect([self, ...argv.slice(0, words.length)]).toEqual(["cdktf-etcd", ...words]);
      const commands = await program(argv, async () => {});
      await expect(commands.parseAsync(argv, { from: "user" })).resolves.toBe(commands);
    }
  }
});

test("--help: lists all commands and exit codes", async () => {
  const { code, stdout } = await cli("--help");
  expect(code).toBe(EXIT.ok);
  for (const name of COMMANDS) expect(stdout).toContain(`\n  ${name} `);
  const exitCodes = stdout.slice(stdout.indexOf("Exit codes:"));
  for (const exit of Object.values(EXIT)) expect(exitCodes).toMatch(new RegExp(`\\b${exit}\\b`));
});

test("--version: prints the version of the package", async () => {
  const { version } = JSON.parse(readFileSync(join(__dirname, "..", "..", "package.json"), "utf8")) as {
    version: string;
  };
  expect(await cli("--version")).toEqual({ code: EXIT.ok, stdout: `${version}\n`, stderr: "" });
});

test.each<[string[], string]>([
  [["upp"], "Did you mean up?"],
  [["deploy"], "Did you mean up?"],
  [["destroy", "--auto-approve"], "Did you mean down?"],
  [["health"], "Did you mean verify?"],
  [["put", "greeting", "hello"], "Did you mean etcdctl put?"],
  [["verifi"], "Did you mean verify?"],
  [["up", "--cluter", "x"], "Did you mean --cluster?"],
  [["verify", "--endpoint", "x"], "Did you mean --endpoints?"],
  [["up", "--cluster"], "option '-c, --cluster <file>' argument missing"],
  [["render"], "missing required argument 'member'"],
  [["render", "a", "b"], "too many arguments for 'render'"],
  [["up", "now"], "too many arguments for 'up'"],
  [[], "Usage: cdktf-etcd"],
])("rejects the arguments %j: %s", async (argv, words) => {
  const { code, stdout, stderr } = await cli(...argv);
  expect(code).toBe(EXIT.usage);
  expect(stdout).toBe("");
  expect(stderr).toContain(words);
  expect(stderr).not.toMatch(STACK);
});

const ENDPOINT = ["--endpoints", "http://127.0.0.1:1"];
/** A path that uses a file as a folder. */
const BELOW_FILE = join(__filename, "x");

test.each<[string[], string]>([
  [["verify", ...ENDPOINT, "--output", "yaml"], "--output must be table, json or prometheus"],
  [["status", ...ENDPOINT, "--output", ""], '--output must be table or json, got ""'],
  [["verify", ...ENDPOINT, "--wait", "soon"], "--wait "],
  [["verify", ...ENDPOINT, "--skip", "everything"], "no such check: everything"],
  [["verify", ...ENDPOINT, "--checks", " ,"], "--checks is empty"],
  [["verify", ...ENDPOINT, "--skip", "authentication"], "cannot be skipped"],
  [["verify", ...ENDPOINT, "--report", "pdf=x"], '--report must be FORMAT=FILE, got "pdf=x"'],
  [
    ["verify", ...ENDPOINT, "--report", "json=nowhere/x"],
    "cannot write the report nowhere/x: no such file or directory",
  ],
  [["verify", ...ENDPOINT, "--report", `json=${BELOW_FILE}`], "not a directory"],
  [["verify", ...ENDPOINT, "--report", "json=/dev/null"], "not a regular file"],
  [["verify", ...ENDPOINT, "--report", "json=x", "--report", "table=./x"], "--report names ./x twice"],
  [["verify", ...ENDPOINT, "--call-timeout", "1000h"], "and at most 1h"],
  [["services", "list", ...ENDPOINT, "--call-timeout", "0"], "--call-timeout must be"],
  [["verify", "--endpoints", ","], "endpoint"],
  [["verify", "--endpoints", "ftp://127.0.0.1"], "ftp://127.0.0.1"],
  [["verify", "--endpoints", "http://256.1.1.1:2379"], '"http://256.1.1.1:2379" is not an endpoint'],
  [["status", ...ENDPOINT, "--cacert", "nowhere.pem"], "--cacert nowhere.pem does not exist"],
  [["status", ...ENDPOINT, "--cert", __filename], "--cert and --key must be used together"],
  [["verify", ...ENDPOINT, "--cacert", __filename], "program.test.ts is not a PEM certificate"],
  [
    ["verify", ...ENDPOINT, "--cert", __filename, "--key", __filename],
    "program.test.ts is not a PEM certificate",
  ],
  [["status", ...ENDPOINT, "--via", "vpn"], '--via must be ssm or ssh, got "vpn"'],
  [["status", ...ENDPOINT, "--user", "root"], "no password for the user root"],
  [["etcdctl", "--discovery-srv", "a.example", "del", "a"], "--discovery-srv is not supported"],
  [["up", "--timeout", "a while"], "--timeout "],
  [["down", "--target", "aws"], "unknown option '--target'"],
])("rejects the options %j", async (argv, words) => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
  const { code, stdout, stderr } = await cli(...argv);
  expect(code, stderr).toBe(EXIT.usage);
  expect(stdout).toBe("");
  expect(stderr).toContain(words);
  expect(stderr).not.toMatch(STACK);
});

test("verify: lists the checks if an ID is wrong", async () => {
  const { code, stderr } = await cli("verify", ...ENDPOINT, "--checks", "wrong");
  expect(code).toBe(EXIT.usage);
  for (const { id } of allChecks) expect(stderr).toContain(id);
});

test.each([
  [["--endpoints", "a:1", "--outputs-file", "a"], "--endpoints and --outputs-file cannot be combined"],
  [
    ["--endpoints", "a:1", "--via", "ssm"],
    "--via can only be used for the deployed cluster, not with --endpoints",
  ],
])("status: rejects the options %j", async (options, message) => {
  const { code, stderr } = await cli("status", ...options);
  expect(code).toBe(EXIT.usage);
  expect(stderr).toContain(message);
});

test("an option that npm took because `--` is missing is refused", async () => {
  inEmptyFolder();
  // The scripts of a user's project can run any command.
  vi.stubEnv("npm_lifecycle_event", "verify");
  vi.stubEnv("npm_config_cluster", "a.yaml");
  vi.stubEnv("npm_config_call_timeout", "5s");
  const { code, stderr } = await cli("verify");
  expect(code).toBe(EXIT.usage);
  expect(stderr).toContain("npm took --cluster a.yaml and --call-timeout 5s for itself");
  expect(stderr).toContain("npm run verify -- --cluster a.yaml --call-timeout 5s");
  vi.stubEnv("npm_config_call_timeout", undefined);
  // `npm run verify --cluster b.yaml`
  vi.stubEnv("npm_config_cluster", "true");
  expect((await cli("verify", "b.yaml")).stderr).toContain("npm run verify -- --cluster b.yaml\n");
  vi.stubEnv("npm_config_cluster", undefined);
  // `npm run verify -c prod.yaml`
  vi.stubEnv("npm_config_call", "prod.yaml");
  expect((await cli("verify")).stderr).toContain("npm took --cluster prod.yaml for itself");
  vi.stubEnv("npm_config_call", "npm run verify");
  // In .npmrc.
  vi.stubEnv("npm_config_timeout", "60000");
  vi.stubEnv("npm_config_user", "root:secret");
  expect((await cli("verify")).stderr).not.toMatch(/npm took|secret/);
  // npm always sets this.
  vi.stubEnv("npm_config_prefix", "/usr");
  expect((await cli("grant")).stderr).not.toContain("npm took");
});
