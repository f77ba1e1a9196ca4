import { join } from "node:path";
import { stringify } from "yaml";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestAuthority, type CertificateFiles } from "../../support/certificates";
import { CliProject, type CliResult } from "../../support/cli";
import { SLOW_MS } from "../../support/timeouts";

describe("a local cluster with the user's own certificates", () => {
  let project: CliProject;
  let clients: TestAuthority;
  let operator: CertificateFiles;
  let up: CliResult;

  beforeAll(async () => {
    project = await CliProject.createKept();
    clients = await TestAuthority.create(join(project.folder, "tls", "clients"));
    const peers = await TestAuthority.create(join(project.folder, "tls", "peers"));
    operator = await clients.issue("operator");
    for (const member of ["etcd-0", "etcd-1", "etcd-2"]) {
      await clients.issue(member);
      await peers.issue(member);
    }
    const files = (plane: string) => ({
      caFile: join(project.folder, "tls", plane, "ca.crt"),
      certFile: join(project.folder, "tls", plane, "{member}.crt"),
      keyFile: join(project.folder, "tls", plane, "{member}.key"),
    });
    const ports = { clientPort: project.firstPort, peerPort: project.firstPort + 1, portStep: 2 };
    const tls = {
      client: files("clients"),
      peer: files("peers"),
      operator: { caFile: clients.caFile, ...operator },
    };
    await project.write(
      "cluster.yaml",
      stringify({ name: project.name, target: "local", tls, local: ports }),
    );
    up = await project.run(["up"]);
  }, SLOW_MS);
  afterAll(() => project?.dispose(), SLOW_MS);

  test("up and verify: use the certificates in the definition", async () => {
    expect(up.code, up.output).toBe(0);
    const verify = await project.run(["verify", "--wait", "30s", "--output", "json"]);
    expect(verify.code, verify.output).toBe(0);
    // Each member has a client port and a peer port.
    expect(verify.stdout.match(/rejects plain text, missing certificates and unknown CAs/g)).toHaveLength(6);
  });

  test("verify: does not use an IP address as the TLS server name, which Node 26 rejects", async () => {
    // Treats the warning DEP0123 as an error, like Node 26.
    const { code, stdout, stderr } = await project.run(["status"], {
      env: { NODE_OPTIONS: "--throw-deprecation" },
    });
    expect(stdout).toContain(`https://127.0.0.1:${project.firstPort}`);
    expect(stderr).toBe("");
    expect(code).toBe(0);
  });

  test("etcdctl and connect: use the certificates in the definition", async () => {
    expect(project.created()).not.toContain("pki");
    const list = await project.run(["etcdctl", "member", "list", "-w", "json"]);
    expect((JSON.parse(list.stdout) as { members: unknown[] }).members).toHaveLength(3);
    expect((await project.run(["etcdctl", "no-such-command"])).code).toBe(1);
    const { stdout } = await project.run(["connect", "--output", "json"]);
    expect(JSON.parse(stdout)).toMatchObject({ tls: { caFile: clients.caFile, ...operator } });
  });
});
