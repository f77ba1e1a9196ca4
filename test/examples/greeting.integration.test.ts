import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { parse, stringify } from "yaml";
import { CliProject } from "../support/cli";
import { expectSuccess } from "../support/succeeds";
import { SOON } from "../support/timeouts";

const EXAMPLES = ["greeting-service", "greeting-client"];

/** Returns the command in the README that starts an example. */
function commandOf(example: string): string {
  const readme = readFileSync(`examples/${example}/README.md`, "utf8");
  const commands = new Set(readme.match(/^node bin\/run\.js examples\/\S+/gm));
  expect(commands.size).toBe(1);
  return [...commands][0] ?? "";
}

/** Returns the entries of `clients` in the first YAML block of a page. */
function clientsOf(page: string): object {
  const [block = ""] = /(?<=```yaml\n)[^`]*/.exec(readFileSync(page, "utf8")) ?? [];
  return (parse(block) as { clients: object }).clients;
}

/** Runs the lines of a page that connect an application, and returns its ETCD_CONNECTION, if they set it. */
function connect(page: string): Promise<string> {
  const lines = readFileSync(page, "utf8").match(/^.*cdktf-etcd connect .*$/gm) ?? [];
  const script = lines.join("\n").replaceAll("cdktf-etcd ", "$CLI ");
  const run = project.shell(`set -e\n{\n${script}\n} >&2\nprintf %s "$ETCD_CONNECTION"`);
  return expectSuccess(run).then(({ stdout }) => stdout);
}

let project: CliProject;
/** The value of ETCD_CONNECTION for each example. */
const connections = new Map<string, string>();
const programs: Program[] = [];
beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
  const clients = { ...clientsOf("examples/greeting-service/README.md"), ...clientsOf("docs/discovery.md") };
  const definition = readFileSync(join(project.folder, "cluster.yaml"), "utf8") + stringify({ clients });
  for (const file of ["cluster.yaml", "examples/local.yaml"]) await project.write(file, definition);
  await project.succeeds("up");
  for (const example of EXAMPLES) connections.set(example, await connect(`examples/${example}/README.md`));
});
afterAll(async () => {
  for (const { child } of programs) child.kill("SIGKILL");
  await project?.dispose();
});

class Program {
  readonly child: ChildProcess;
  readonly exit: Promise<unknown[]>;
  private text = "";

  constructor(example: string, connection = connections.get(example)) {
    // `exec`, so that the program receives signals, not the shell.
    this.child = spawn("sh", ["-c", `exec ${commandOf(example)}`], {
      env: { ...process.env, ETCD_CONNECTION: connection },
      stdio: ["ignore", "pipe", "pipe"],
    });
    programs.push(this);
    // Not `exit`: all output has been read then.
    this.exit = once(this.child, "close");
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.on("data", (chunk: Buffer) => (this.text += chunk.toString()));
  }

  get lines(): string[] {
    return this.text.split("\n").slice(0, -1);
  }

  get greeting(): string {
    return `hello from process ${this.child.pid}`;
  }
}

describe("three greeting services and a client", () => {
  let services: Program[];
  let client: Program;
  const greetings = (): string[] => client.lines.filter((line) => line.startsWith("hello "));
  /** Returns the next greetings. Skips one, which may have been sent earlier. */
  const nextGreetings = async (count: number): Promise<string[]> => {
    const from = greetings().length + 1;
    await vi.waitFor(() => expect(greetings().length).toBeGreaterThanOrEqual(from + count), SOON);
    return greetings().slice(from);
  };

  test("the client receives greetings from all instances repeatedly", async () => {
    services = ["greeting-service", "greeting-service", "greeting-service"].map((name) => new Program(name));
    for (const service of services)
      await vi.waitFor(() => expect(service.lines.join()).toContain("registered /micro/greeting/"), SOON);
    client = new Program("greeting-client");
    for (const { greeting } of services)
      await vi.waitFor(
        () => expect(greetings().filter((one) => one === greeting).length).toBeGreaterThan(1),
        SOON,
      );
  });

  test("an instance removes its registration after SIGTERM, before it exits", async () => {
    const leaving = services[0]!;
    leaving.child.kill("SIGTERM");
    const events = (): string[] => client.lines.map((line) => line.split(" ")[0] ?? "");
    await vi.waitFor(() => expect(events()).toContain("removed"), SOON);
    expect(await nextGreetings(4)).not.toContain(leaving.greeting);
    expect(await leaving.exit).toEqual([0, null]);
    expect(leaving.lines.at(-1)).toMatch(/^withdrawn /);
  });

  test("no request fails after a registered instance was killed", async () => {
    const [, killed, last] = services as [Program, Program, Program];
    killed.child.kill("SIGKILL");
    await killed.exit;
    // Skips a response that may have been sent earlier.
    const from = client.lines.length + 1;
    // Takes some seconds, in which the picker tries the killed instance again.
    await nextGreetings(12);
    const responses = client.lines.slice(from).filter((line) => !line.startsWith("removed "));
    expect(new Set(responses)).toEqual(new Set([last.greeting]));
  });

  test("the client reports that no instance is left, and exits on Ctrl-C", async () => {
    const [, , last] = services as [Program, Program, Program];
    last.child.kill("SIGINT");
    expect(await last.exit).toEqual([0, null]);
    await vi.waitFor(() => expect(client.lines.at(-1)).toBe("no service available"), SOON);
    client.child.kill("SIGINT");
    expect(await client.exit).toEqual([null, "SIGINT"]);
  });
});

test("greeting-client: its certificate cannot register a service", async () => {
  const put = await project.run(["etcdctl", "--client", "greeting-client", "put", "/micro/greeting/a", "b"]);
  expect(put.output).toContain("permission denied");
});

test("docs/discovery.md: the application registers and discovers with its own certificate", async () => {
  await connect("docs/discovery.md");
  const page = readFileSync("docs/discovery.md", "utf8");
  const lines = [...page.matchAll(/^```ts\n(.*?)^```$/gms)].flatMap(([, code = ""]) => code.split("\n"));
  // The two programs become one, which keeps its registration so that it can discover it.
  const imports = lines.filter((line) => line.startsWith("import ") && !line.includes("./registering"));
  const body = lines.filter((line) => !line.startsWith("import ") && !line.includes("registration.close()"));
  const source = [...imports, "void (async () => {", ...body, "})();"]
    .join("\n")
    .replace("export const", "const")
    .replaceAll("cdktf-etcd/discovery", resolve("lib/discovery"));
  await project.write("main.ts", source);

  const program = project.startProgram([process.execPath, resolve("bin/run.js"), "main.ts"]);
  await expect
    .poll(() => program.output(), SOON)
    .toMatch(/^added user-srv\/login \S+ http:\/\/10.0.3.7:8080$/m);

  const [register = ""] = /^cdktf-etcd services register .* -- /m.exec(page) ?? [];
  const [login = ""] = /^eval .*/m.exec(page) ?? [];
  const { stderr } = await expectSuccess(
    project.shell(`${login}; ${register} true`.replaceAll("cdktf-etcd ", "$CLI ")),
  );
  expect(stderr).toContain("using ETCDCTL_ENDPOINTS");
});

test.each(EXAMPLES)("%s: reports a missing ETCD_CONNECTION and how to set it", async (example) => {
  const program = new Program(example, "");
  expect(await program.exit).toEqual([1, null]);
  expect(program.lines).toEqual([
    'ETCD_CONNECTION is not set: export ETCD_CONNECTION="$(cdktf-etcd connect --client NAME --output json)"',
  ]);
});
