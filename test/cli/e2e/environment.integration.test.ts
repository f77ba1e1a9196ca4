import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { CliProject } from "../../support/cli";

const TEST_MS = 240_000;

/** Requests /health with another host name, like a page whose DNS name resolves to the member. */
async function statusFor(endpoint: string, host: string): Promise<number | undefined> {
  const [response] = (await once(get(`${endpoint}/health`, { headers: { host } }), "response")) as [
    IncomingMessage,
  ];
  response.resume();
  return response.statusCode;
}

test(
  "up: works without a home folder or TLS, but not for web pages",
  async () => {
    const project = await CliProject.create({ members: 1, tls: false });
    const env = { TF_WORKSPACE: "staging", HOME: "/dev/null" };
    await project.write("aws.yaml", "name: e2e\ntls: false\naws: { region: eu-central-1 }\n");
    const onAws = await project.run(["up", "--target", "aws", "--cluster", "aws.yaml"], { env });
    expect(onAws.code).toBe(2);
    expect(onAws.stderr).toContain("error: TF_WORKSPACE is staging, but cdktf-etcd only uses");

    const first = await project.run(["up"], { env });
    expect(first.code, first.output).toBe(0);
    expect(first.stdout).toContain(
      "warning: e2e does not use TLS: every user of this machine can read and write",
    );
    const [endpoint = ""] = project.endpoints();
    // A simple request, which browsers send without asking the server first.
    const write = { method: "POST", body: JSON.stringify({ key: "YQ==", value: "YQ==" }) };
    expect((await fetch(`${endpoint}/v3/kv/put`, write)).status).toBe(404);
    expect(await statusFor(endpoint, "localhost")).toBe(200);
    expect(await statusFor(endpoint, "rebound.example.com")).toBe(421);

    const second = await project.run(["up"], { env });
    expect(second.code, second.output).toBe(0);
    expect(second.stdout).toContain("no changes\n");
  },
  TEST_MS,
);

test(
  "up and down: do not lose the data if the project was moved, or its files were deleted, while members run",
  async () => {
    const project = await CliProject.create();
    const run = async (line: string): Promise<string> => {
      const { code, output } = await project.shell(line);
      expect(code, output).toBe(0);
      return output;
    };
    await run("mkdir old && mv cluster.yaml old && cd old && $CLI up && $CLI etcdctl put /kept yes");

    const moved = await run("mv old new && cd new && $CLI up --timeout 5s && $CLI etcdctl get /kept");
    expect(moved).toContain(`project folder ${project.folder}/old → ${project.folder}/new`);
    expect(moved, "lost write").toContain("/kept\nyes\n");

    const down = await run("cd new && rm -r .cdktf-etcd/e2e/members && $CLI down --delete-backups");
    const [, backup = ""] = /^saved (\S+)/m.exec(down) ?? [];
    const { code, stderr } = await project.shell("cd new && $CLI up");
    expect(code).toBe(4);
    expect(stderr).toContain("the data of etcd-0, etcd-1 and etcd-2 is missing");
    expect(stderr).toContain(`run \`cdktf-etcd restore --from ${backup}\``);
    const restored = await run(`cd new && $CLI restore --yes --from ${backup} && $CLI etcdctl get /kept`);
    expect(restored, "lost write").toContain("/kept\nyes\n");
    await run("cd new && $CLI down --delete-data");
  },
  2 * TEST_MS,
);

/** The members cannot write any more, and end. */
const FULL_DISK = `
  set -e
  cat cluster.yaml >/dev/shm/$$
  mount -t tmpfs -o size=700m tmpfs "$PWD"
  mv /dev/shm/$$ "$PWD/cluster.yaml"
  cd "$PWD"
  $CLI up
  trap '$CLI down --delete-data' EXIT
  $CLI etcdctl put /kept yes
  head -c 1400000 /dev/zero | tr '\\0' x >value
  cat /dev/zero >filler || echo "the disk is full"
  while $CLI etcdctl put /large <value; do :; done
  $CLI roll --all || echo "roll: exit code $?"
  rm filler
  $CLI up
  $CLI etcdctl get /kept
`;

test(
  "up: starts the members again after the disk was full",
  async () => {
    const project = await CliProject.create();
    await project.write("full-disk.sh", FULL_DISK);
    const namespace = process.getuid?.() === 0 ? "-m" : "-rm";
    const { code, output } = await project.shell(
      `unshare ${namespace} --propagation private /bin/sh full-disk.sh`,
    );
    expect(code, output).toBe(0);
    expect(output).toMatch(/no space left on device\n {2}free some disk space.*\nroll: exit code 4\n/);
    expect(output).toContain("etcd-0: start, not running\n");
    expect(output, "lost write").toContain("/kept\nyes\n");
  },
  TEST_MS,
);
