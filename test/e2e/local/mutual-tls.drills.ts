import { readFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { TestAuthority, type CertificateFiles } from "../../support/certificates";
import { CliProject, type CliResult } from "../../support/cli";
import { WriteLoad } from "../../support/load/write-load";
import { succeeds } from "../../support/succeeds";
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
      stringify({ name: project.name, target: "local", auth: false, tls, local: ports }),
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
    expect((await project.run(["connect", "--output", "json"])).stderr).toContain("--client operator");
    const { stdout } = await project.run(["connect", "--client", "operator", "--output", "json"]);
    expect(JSON.parse(stdout)).toMatchObject({ tls: { caFile: clients.caFile, ...operator } });
  });
});

test(
  "verify: fails with authentication and one CA, until the peers get their own",
  { timeout: SLOW_MS },
  async () => {
    const project = await CliProject.create();
    const shared = await TestAuthority.create(join(project.folder, "shared"), "shared CA");
    const peers = await TestAuthority.create(join(project.folder, "peers"), "peer CA");
    const member = { caFile: shared.caFile, ...(await shared.issue("member")) };
    const operator = { caFile: shared.caFile, ...(await shared.issue("root", { usages: ["clientAuth"] })) };
    const upWith = async (peer: typeof member): Promise<CliResult> => {
      const etcd = { settings: { enableGrpcGateway: false } };
      await project.define({ etcd, auth: "keep", tls: { client: member, peer, operator } });
      return project.run(["up"]);
    };
    const expectOpenPeerPort = ({ code, output }: CliResult): void => {
      expect(code, output).toBe(1);
      expect(output).toMatch(/accepts peers with a client\s+certificate/);
      expect(output).toContain("docs/certificates.md#give-the-peers-their-own-ca");
    };

    await succeeds(upWith(member));
    for (const words of ["user add root --no-password", "user grant-role root root", "auth enable"])
      await project.succeeds("etcdctl", ...words.split(" "));
    expectOpenPeerPort(await project.run(["verify"]));

    // The failure blocks neither a backup nor a repair.
    await project.signal("etcd-1", "SIGKILL");
    expectOpenPeerPort(await project.run(["up"]));
    expect(Object.keys(project.running())).toHaveLength(3);
    await project.succeeds("backup", "take");

    const load = new WriteLoad({ endpoints: project.endpoints(), tls: operator });
    onTestFinished(() => load.stop());
    await load.acknowledgedAfter(Date.now());
    /** Applies one step of the remedy, which must restart the members one at a time. */
    const step = async (peer: typeof member): Promise<CliResult> => {
      const result = await upWith(peer);
      const events = result.output.match(/(?<=^etcd-\d: .*)\b(stopped|started)\b/gm);
      expect(events?.join(" "), `lost quorum\n${result.output}`).toBe(
        "stopped started stopped started stopped started",
      );
      await load.acknowledgedAfter(Date.now());
      return result;
    };

    await project.write(
      "both.crt",
      [shared, peers].map(({ caFile }) => readFileSync(caFile, "utf8")).join(""),
    );
    const both = join(project.folder, "both.crt");
    const pair = await peers.issue("peer");
    expectOpenPeerPort(await step({ ...member, caFile: both }));
    expectOpenPeerPort(await step({ ...pair, caFile: both }));
    await succeeds(step({ ...pair, caFile: peers.caFile }));

    expect((await load.check()).problems, "lost write").toEqual([]);
    expect(await project.succeeds("verify", "--verbose")).toMatch(/unknown CAs and client\s+certificates/);
  },
);
