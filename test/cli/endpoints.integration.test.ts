/** Where commands take endpoints, certificates and the user from. */
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import type { Target } from "../../lib/cluster/cluster";
import type { ClusterOutputs } from "../../lib/cluster/outputs";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, writeState, type InProcessResult } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";

const CA = "pki/demo.local/client-ca.crt";
const OPERATOR = {
  certFile: "pki/demo.local/clients/operator.crt",
  keyFile: "pki/demo.local/clients/operator.key",
} as const;

let etcd: RawCluster;
let endpoint: string;
let shell: Record<string, string>;
beforeAll(async () => {
  etcd = await RawCluster.start({ binaries: await defaultEtcd(), size: 1, tls: {} });
  endpoint = etcd.endpoints[0]!;
  const { clientAuthority, operator } = etcd.secrets!;
  shell = {
    ETCDCTL_ENDPOINTS: endpoint,
    ETCDCTL_CACERT: clientAuthority.caFile,
    ETCDCTL_CERT: operator.certFile,
    ETCDCTL_KEY: operator.keyFile,
  };
});
afterAll(() => etcd?.stop());

/** The project folder of a deployed cluster. */
beforeEach(() => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\nmembers: 1\nauth: keep\n");
  mkdirSync("pki/demo.local/clients", { recursive: true });
  const { clientAuthority, operator } = etcd.secrets!;
  copyFileSync(clientAuthority.caFile, CA);
  copyFileSync(operator.certFile, OPERATOR.certFile);
  copyFileSync(operator.keyFile, OPERATOR.keyFile);
  writeState("local", outputs("local", endpoint));
});

test.each(["status", "grant", "services list"])(
  "%s: says how to start the stopped members of a local cluster",
  async (command) => {
    writeState("local", { ...outputs("local", "http://127.0.0.1:1"), tls: undefined });
    const { code, stdout, stderr } = await cli(...command.split(" "));
    expect(code).not.toBe(EXIT.ok);
    expect(stdout + stderr).toContain("Run `cdktf-etcd up`, which starts stopped members.");
  },
);

function outputs(target: Target, address: string): ClusterOutputs {
  const peerUrl = etcd.members[0]!.peerUrl;
  const members = [{ name: "etcd-1", endpoint: address, peerUrl, address: "127.0.0.1" }];
  return { schemaVersion: 2, name: "demo", target, members, learners: [], tls: { caFile: CA, ...OPERATOR } };
}

const setUpShell = (variables: Record<string, string>): void =>
  Object.entries(variables).forEach(([name, value]) => vi.stubEnv(name, value));

interface Asked extends InProcessResult {
  readonly endpoints: string[];
}

/** Members may respond slowly on a busy machine. */
const LONG_TIMEOUT = ["--call-timeout", "20s"];

async function status(...options: string[]): Promise<Asked> {
  const result = await cli("status", "--output", "json", ...LONG_TIMEOUT, ...options);
  const { endpoints } = JSON.parse(result.stdout || '{ "endpoints": [] }') as {
    endpoints: { endpoint: string }[];
  };
  return { ...result, endpoints: endpoints.map((each) => each.endpoint) };
}

test("status: uses the operator's certificate", async () => {
  expect(await status()).toMatchObject({ code: EXIT.ok, stderr: "", endpoints: [endpoint] });
});

test("status and verify: fail if an endpoint does not respond", async () => {
  const unreachable = ["--endpoints", "http://127.0.0.1:1", "--output", "json"];
  expect(await status(...unreachable)).toMatchObject({
    code: EXIT.unhealthy,
    endpoints: ["http://127.0.0.1:1"],
  });
  const { code, stdout } = await cli("verify", ...unreachable);
  expect(code).toBe(EXIT.unhealthy);
  expect(JSON.parse(stdout)).toMatchObject({ verdict: "unhealthy" });
});

test.each([
  ["[127.0.0.1:1; [::1]:2]"],
  ["127.0.0.1:1 [::1]:2,"],
  ['["http://127.0.0.1:1", "http://[::1]:2/"]'],
  ["- http://127.0.0.1:1\n- http://[::1]:2\n"],
  ["etcd-0=http://127.0.0.1:1,etcd-1=http://[::1]:2"],
])("status: accepts the list of endpoints %j", async (list) => {
  const endpoints = ["http://127.0.0.1:1", "http://[::1]:2"];
  expect(await status("--endpoints", list)).toMatchObject({ stderr: "", endpoints });
  vi.stubEnv("ETCDCTL_ENDPOINTS", list);
  expect((await status()).endpoints).toEqual(endpoints);
});

test("status: --endpoints can be repeated", async () => {
  const { endpoints } = await status("--endpoints", "127.0.0.1:1", "--endpoints", "127.0.0.1:2");
  expect(endpoints).toEqual(["http://127.0.0.1:1", "http://127.0.0.1:2"]);
});

test("status: does not print passwords in endpoints", async () => {
  setUpShell({ ETCDCTL_ENDPOINTS: "http://root:secret@127.0.0.1:1,127.0.0.1:2" });
  const { code, stdout, stderr } = await status();
  expect(code).toBe(EXIT.usage);
  expect(stderr).toContain("use --user NAME");
  expect(stdout + stderr).not.toContain("secret");
});

describe("ETCDCTL_* variables", () => {
  test("provide endpoints and certificates", async () => {
    rmSync("pki", { recursive: true });
    const withoutScheme = endpoint.replace("https://", "");
    for (const given of [endpoint, withoutScheme]) {
      setUpShell({ ...shell, ETCDCTL_ENDPOINTS: given });
      expect(await status()).toMatchObject({
        code: EXIT.ok,
        stderr: `using ETCDCTL_ENDPOINTS: ${given}\n`,
        endpoints: [endpoint],
      });
    }
    expect(await status("--endpoints", withoutScheme)).toMatchObject({ code: EXIT.ok, stderr: "" });
  });

  test("ETCDCTL_INSECURE_TRANSPORT=false selects TLS", async () => {
    setUpShell({ ETCDCTL_ENDPOINTS: "127.0.0.1:1,http://127.0.0.1:2", ETCDCTL_INSECURE_TRANSPORT: "false" });
    expect((await status()).endpoints).toEqual(["https://127.0.0.1:1", "http://127.0.0.1:2"]);
    // Mistakes are printed as they were written.
    setUpShell({ ETCDCTL_ENDPOINTS: "https//h:1;2379", ETCDCTL_INSECURE_TRANSPORT: "false" });
    expect((await status()).stderr).toContain('"https//h:1" is not an endpoint; "2379" is not an endpoint');
  });

  test("are ignored with --cluster", async () => {
    const options = ["--cluster", "cluster.yaml"];
    setUpShell({ ...shell, ETCDCTL_ENDPOINTS: "http://127.0.0.1:1", ETCDCTL_USER: "a" });
    expect(await status(...options)).toMatchObject({ code: EXIT.ok, stderr: "", endpoints: [endpoint] });
  });

  test.each<[Record<string, string>, string]>([
    [
      { CDKTF_ETCD_CLUSTER: "cluster.yaml", ETCDCTL_ENDPOINTS: "127.0.0.1:1" },
      "using the cluster in cluster.yaml, because CDKTF_ETCD_CLUSTER is set; ignoring ETCDCTL_ENDPOINTS\n",
    ],
    [
      {
        CDKTF_ETCD_CLUSTER: "cluster.yaml",
        ETCDCTL_DISCOVERY_SRV: "a.example",
        ETCDCTL_CACERT: "ca.crt",
      },
      "using the cluster in cluster.yaml, because CDKTF_ETCD_CLUSTER is set; ignoring ETCDCTL_DISCOVERY_SRV and ETCDCTL_CACERT\n",
    ],
    [{ ETCDCTL_USER: "a" }, "using the cluster in cluster.yaml; ignoring ETCDCTL_USER\n"],
  ])("are reported if they are ignored: %j", async (variables, stderr) => {
    setUpShell(variables);
    expect(await status()).toMatchObject({ code: EXIT.ok, stderr, endpoints: [endpoint] });
  });

  test("are ignored by the check at the end of a deploy", async () => {
    setUpShell({ ETCDCTL_ENDPOINTS: "http://127.0.0.1:1" });
    const { code, stderr } = await cli("verify", "--post-deploy", "--checks", "raft-term");
    expect(code, stderr).toBe(EXIT.ok);
  });

  test("ETCDCTL_USER applies to a deployed cluster without TLS", async () => {
    writeState("local", { ...outputs("local", "http://127.0.0.1:1"), tls: undefined });
    setUpShell({ ETCDCTL_USER: "root" });
    expect((await status()).stderr).toContain("no password for the user root (from ETCDCTL_USER)");
  });

  describe("cannot turn off the verification of certificates", () => {
    const refused = { code: EXIT.usage, stdout: "" };
    const commands = ["status", "verify", "connect", "etcdctl get a", "services list", "grant"];

    test.each(commands)("of %s", async (command) => {
      const words = command.split(" ");
      const position = words[0] === "etcdctl" ? 1 : words.length;
      for (const value of ["true", "1"]) {
        vi.stubEnv("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", value);
        for (const endpoints of [[], ["--endpoints", endpoint]]) {
          const result = await cli(...words.toSpliced(position, 0, ...endpoints));
          expect(result).toMatchObject(refused);
          expect(result.stderr).toContain("certificates are always verified");
        }
      }
    });

    test("by a flag of etcdctl", async () => {
      for (const flag of ["--insecure-skip-tls-verify", "--insecure-skip-tls-verify=true"]) {
        const result = await cli("etcdctl", flag, "get", "a");
        expect(result).toMatchObject(refused);
        expect(result.stderr).toContain(`${flag.split("=")[0]} is not supported`);
      }
    });
  });

  test.each([
    [{ ETCDCTL_USER: "root" }, "no password for the user root (from ETCDCTL_USER)"],
    [{ ETCDCTL_DISCOVERY_SRV: "a.example" }, "ETCDCTL_DISCOVERY_SRV is not supported"],
    [{ ETCDCTL_USER: ":secret" }, "ETCDCTL_USER has no user name"],
    [{ ETCDCTL_CACERT: "nowhere.crt" }, "ETCDCTL_CACERT nowhere.crt does not exist"],
    [{ ETCDCTL_KEY: "" }, "ETCDCTL_CERT and ETCDCTL_KEY must be used together"],
    [{ ETCDCTL_COMMAND_TIMEOUT: "soon" }, "ETCDCTL_COMMAND_TIMEOUT "],
  ])("are rejected with %j", async (variables, message) => {
    setUpShell({ ...shell, ...variables });
    const { code, stderr } = await cli("status");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain(message);
  });
});

describe("certificates", () => {
  test("from options override those of the cluster", async () => {
    const { certFile, keyFile } = await etcd.secrets!.peerAuthority.issue("stranger");
    const { code, stdout } = await status("--cert", certFile, "--key", keyFile);
    expect(code).toBe(EXIT.unhealthy);
    expect(stdout).toContain("certificate");
    expect((await status("--cacert", etcd.secrets!.peerAuthority.caFile)).code).toBe(EXIT.unhealthy);
  });

  test("that expire soon cause a warning", async () => {
    const notAfter = new Date(Date.now() + 10.5 * 24 * 60 * 60 * 1000);
    const { certFile, keyFile } = await etcd.secrets!.clientAuthority.issue("old", {
      notBefore: new Date(0),
      notAfter,
    });
    const { code, stderr } = await status("--cert", certFile, "--key", keyFile);
    expect(code).toBe(EXIT.ok);
    const day = notAfter.toISOString().slice(0, 10);
    expect(stderr).toBe(`warning: ${certFile} expires in 10 days, on ${day}\n`);
  });

  test("that are missing cause an error with a remedy", async () => {
    rmSync("pki/demo.local/clients", { recursive: true });
    const { code, stderr } = await status();
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain(`the client certificate ${OPERATOR.certFile} does not exist\n`);
    expect(stderr).toContain("run `cdktf-etcd pki issue --client operator` on the machine with the CA keys");
    rmSync("pki", { recursive: true });
    expect((await status()).stderr).toContain(
      "copy the cluster's folder in pki/ from the machine that deployed it",
    );
  });
});

/** For clusters that are defined in TypeScript, in the user's own stack. */
describe("--outputs-file", () => {
  const [blue, green] = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
  const file = (content: object | string): string => {
    writeFileSync("out.json", typeof content === "string" ? content : JSON.stringify(content));
    return "out.json";
  };
  const named = (name: string, address: string) => ({ ...outputs("aws", address), name, tls: undefined });
  /** The output of `terraform output -json`. */
  const output = (value: unknown) => ({ sensitive: false, type: "dynamic", value });

  beforeEach(() => {
    rmSync("cluster.yaml");
    rmSync(".cdktf-etcd", { recursive: true });
    vi.stubEnv("ETCDCTL_ENDPOINTS", "http://127.0.0.1:3");
  });

  test.each<[string, (cluster: ClusterOutputs) => object]>([
    ["terraform output -json", (cluster) => ({ id: output("a"), etcd_etcd_cluster_68: output(cluster) })],
    ["terraform output -json NAME", (cluster) => cluster],
    [
      "cdktf deploy --outputs-file",
      (cluster) => ({ platform: { id: "a", etcd: { etcd_cluster: cluster } } }),
    ],
    ["a stack with a second output", (cluster) => ({ etcd_cluster: output(cluster), mine: output(cluster) })],
  ])("reads the file of: %s", async (_, contentOf) => {
    const path = file(contentOf(outputs("local", endpoint)));
    expect(await status("--outputs-file", path)).toMatchObject({
      code: EXIT.ok,
      stderr: "",
      endpoints: [endpoint],
    });
    const connect = await cli("connect", "--outputs-file", path);
    expect(connect.stdout).toContain(`export ETCDCTL_ENDPOINTS='${endpoint}'`);
  });

  test("is in the commands that grant recommends, so that they change the same cluster", async () => {
    const path = file({ a: output(outputs("local", endpoint)) });
    const recommended = async (...options: string[]): Promise<string> =>
      (await cli("grant", ...options)).stderr.split("\n").at(-2)!.trim();
    expect(await recommended("--outputs-file", path)).toBe(
      "cdktf-etcd etcdctl --outputs-file out.json auth enable",
    );
    expect(await recommended("--outputs-file", `demo=${path}`)).toBe(
      "cdktf-etcd etcdctl --outputs-file 'demo=out.json' auth enable",
    );
    setUpShell(shell);
    expect(await recommended()).toContain(`cdktf-etcd etcdctl --endpoints ${endpoint} --cacert `);
  });

  test("selects one of several clusters by name", async () => {
    const path = file({ a: output(named("blue", blue)), b: output(named("green", green)) });
    expect((await status("--outputs-file", `green=${path}`)).endpoints).toEqual([green]);
    const several = await status("--outputs-file", path);
    expect(several.stderr).toContain("out.json contains several clusters: blue and green\n");
    expect(several.stderr).toContain("--outputs-file blue=out.json");
    expect((await status("--outputs-file", `red=${path}`)).stderr).toContain(
      "cluster red not found in out.json",
    );
  });

  test("selects one of several clusters of the same name by stack", async () => {
    const stacks = { staging: { etcd: named("etcd", blue) }, production: { etcd: named("etcd", green) } };
    expect((await status("--outputs-file", `production.etcd=${file(stacks)}`)).endpoints).toEqual([green]);
  });

  test.each([
    ["{}", EXIT.usage, "no output of an etcd cluster found in out.json"],
    ["etcd_cluster = {", EXIT.external, "out.json is not JSON"],
    ['{ "platform": {} }', EXIT.usage, "--outputs-file-include-sensitive-outputs"],
    ['{ "schemaVersion": 3, "members": [] }', EXIT.external, "cannot read the outputs in out.json"],
  ])("rejects the content %j", async (content, code, message) => {
    const result = await status("--outputs-file", file(content));
    expect(result.code).toBe(code);
    expect(result.stderr).toContain(message);
  });

  test("rejects missing files, and is recommended if the definition is missing", async () => {
    expect((await status("--outputs-file", "none.json")).stderr).toContain(
      "cannot read --outputs-file none.json: no such",
    );
    expect((await status("--outputs-file", "")).stderr).toContain("--outputs-file is empty");
    expect((await status("--cluster", "cluster.yaml")).stderr).toContain(
      "for a cluster that was deployed elsewhere, use --outputs-file FILE",
    );
  });
});
