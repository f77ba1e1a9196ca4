import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { CliProject } from "../../support/cli";
import { SLOW_MS } from "../../support/timeouts";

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
    await project.write("aws.yaml", "name: e2e\ntarget: aws\ntls: false\naws: { region: eu-central-1 }\n");
    const onAws = await project.run(["up", "--cluster", "aws.yaml"], { env });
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
  SLOW_MS,
);
