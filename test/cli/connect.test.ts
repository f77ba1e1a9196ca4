/** The output of `connect`. connect.drills.ts uses it with real clients. */
import { execFileSync } from "node:child_process";
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import type { ClusterOutputs } from "../../lib/cluster/outputs";
import { ensurePki } from "../../lib/pki/issue";
import { TestAuthority } from "../support/certificates";
import { cli, inEmptyFolder, writeState } from "../support/in-process";
import { onLocal } from "../support/pki-project";

const FORMATS = ["shell", "json"] as const;
/** Names with characters that the output formats have to escape. */
const TLS = {
  caFile: "it's $HOME's/ca.crt",
  certFile: '"app" \\u00e9 é.crt',
  keyFile: "`id` %s {x}.key",
};
const page = readFileSync(join("docs", "applications.md"), "utf8");

let folder: string;
beforeEach(async () => {
  folder = inEmptyFolder();
  mkdirSync("it's $HOME's");
  const authority = await TestAuthority.create("files");
  const { certFile, keyFile } = await authority.issue("app");
  copyFileSync(authority.caFile, TLS.caFile);
  copyFileSync(certFile, TLS.certFile);
  copyFileSync(keyFile, TLS.keyFile);
  // A downloaded etcdctl would add a line for PATH.
  vi.stubEnv("CDKTF_ETCD_CACHE_DIR", "cache");
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
});

function deployed(scheme: "http" | "https", tls?: ClusterOutputs["tls"]): void {
  const members = ["10.40.0.10", "[fd00::10]"].map((address, index) => ({
    name: `etcd-${index}`,
    endpoint: `${scheme}://${address}:2379`,
    peerUrl: `${scheme}://${address}:2380`,
    address,
  }));
  writeState("local", { schemaVersion: 2, name: "demo", target: "local", members, learners: [], tls });
}

async function connect(...options: string[]): Promise<string> {
  const { code, stdout, stderr } = await cli("connect", ...options);
  expect(code, stderr).toBe(EXIT.ok);
  return stdout.replaceAll(folder, "/srv");
}

test.each(FORMATS)("connect: %s with certificates and a user", async (format) => {
  deployed("https", TLS);
  expect(await connect("--client", "operator", "--user", "my-app", "--output", format)).toMatchSnapshot();
});

test.each(FORMATS)("connect: %s without TLS contains only the endpoints", async (format) => {
  deployed("http");
  const text = await connect("--output", format);
  expect(text).toContain("10.40.0.10");
  expect(text).not.toMatch(/export ETCDCTL_[CKU]|"tls": \{/);
});

test("connect: rejects invalid clients and users", async () => {
  const errorOf = async (...options: string[]): Promise<string> => {
    const { code, stderr } = await cli("connect", ...options);
    return `${code} ${stderr}`;
  };
  deployed("http");
  expect(await errorOf("--client", "my-app")).toMatch(/^2 .*does not use TLS/);
  for (const user of ["", "my-app:secret"])
    expect(await errorOf("--user", user)).toMatch(/^2 .*--user must be a user name/);
  deployed("https", TLS);
  expect(await errorOf("--client", "my-app")).toMatch(/^2 .*are not managed by cdktf-etcd/);
  deployed("https", { ...TLS, caFile: "pki/demo.local/client-ca.crt" });
  expect(await errorOf("--client", "my-app")).toMatch(/^4 .*pki\/demo.local\/clients\/my-app\.crt/);
});

describe("connect: for a cluster that was deployed elsewhere", () => {
  beforeEach(async () => {
    rmSync("cluster.yaml");
    await (await TestAuthority.create(".")).issue("app");
  });
  const endpoints = ["--endpoints", "10.0.0.11,10.0.0.12:2381"];
  const pair = { certFile: "/srv/app.crt", keyFile: "/srv/app.key" };

  test("prints the endpoints and certificates of the options", async () => {
    expect(JSON.parse(await connect(...endpoints, "--output", "json"))).toEqual({
      schemaVersion: 1,
      clusterName: null,
      endpoints: ["http://10.0.0.11:2379", "http://10.0.0.12:2381"],
      tls: null,
      user: null,
      passwordFile: null,
    });
    const files = ["--cacert", "ca.crt", "--cert", "app.crt", "--key", "app.key"];
    expect(JSON.parse(await connect(...endpoints, ...files, "--output", "json"))).toMatchObject({
      endpoints: ["https://10.0.0.11:2379", "https://10.0.0.12:2381"],
      tls: { caFile: "/srv/ca.crt", ...pair },
    });
  });

  test("uses the certificates in ETCDCTL_* variables", async () => {
    vi.stubEnv("ETCDCTL_CACERT", "ca.crt");
    vi.stubEnv("ETCDCTL_USER", "someone-else:secret");
    expect(JSON.parse(await connect(...endpoints, "--output", "json"))).toMatchObject({
      tls: { caFile: "/srv/ca.crt", certFile: null, keyFile: null },
      user: null,
    });
  });

  test.each(FORMATS)("%s without a client certificate", async (format) => {
    const text = await connect(...endpoints, "--cacert", "ca.crt", "--output", format);
    expect(text).toContain("/srv/ca.crt");
    expect(text).not.toMatch(/undefined|export ETCDCTL_(CERT|KEY)/);
  });

  test.each([
    [["--endpoints", "https://h:1"], "--cacert is required for endpoints with https://"],
    [[...endpoints, "--client", "my-app"], "--client cannot be used with --endpoints"],
    [[...endpoints, "--cert", "app.crt"], "--cert and --key must be used together"],
    [[], "for a cluster that was deployed elsewhere, use --outputs-file FILE or --endpoints URL,URL"],
  ])("rejects %j", async (options, message) => {
    const { code, stderr } = await cli("connect", ...options);
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain(message);
  });

  test("a client certificate from options also works for the deployed cluster", async () => {
    writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
    deployed("https", { ...TLS, caFile: "ca.crt" });
    const text = await connect("--cert", "app.crt", "--key", "app.key", "--output", "json");
    expect(JSON.parse(text)).toMatchObject({ clusterName: "demo", tls: { caFile: "/srv/ca.crt", ...pair } });
  });
});

describe("connect --output json: the operator's key", () => {
  const json = ["--output", "json"];

  test.each([[[]], [["--user", "app"]], [["--cacert", TLS.caFile]]])(
    "is refused with %j",
    async (options) => {
      deployed("https", TLS);
      const { code, stdout, stderr } = await cli("connect", ...json, ...options);
      expect([code, stdout]).toEqual([EXIT.usage, ""]);
      expect(stderr).toContain("--output json requires --client or --cert");
      expect(stderr).toContain("--client operator");
    },
  );

  test("is refused with --outputs-file, and printed with --client operator", async () => {
    const members = [{ name: "a", endpoint: "https://h:1", peerUrl: "https://h:2", address: "h" }];
    const value = { schemaVersion: 2, name: "demo", target: "local", members, learners: [], tls: TLS };
    writeFileSync("outputs.json", JSON.stringify({ etcd: { value } }));
    const options = [...json, "--outputs-file", "outputs.json"];
    expect((await cli("connect", ...options)).stderr).toContain("requires --client or --cert");
    expect(JSON.parse(await connect(...options, "--client", "operator"))).toMatchObject({
      tls: { keyFile: `/srv/${TLS.keyFile}` },
    });
  });

  test("is not taken from the variables of an earlier connect", async () => {
    vi.stubEnv("ETCDCTL_CACERT", TLS.caFile);
    vi.stubEnv("ETCDCTL_CERT", TLS.certFile);
    vi.stubEnv("ETCDCTL_KEY", TLS.keyFile);
    const options = [...json, "--endpoints", "10.0.0.11"];
    const { code, stdout, stderr } = await cli("connect", ...options);
    expect([code, stdout]).toEqual([EXIT.usage, ""]);
    expect(stderr).toContain("requires --cert and --key");
    await connect(...options, "--cert", TLS.certFile, "--key", TLS.keyFile);
  });

  test("is still the default of the shell format", async () => {
    deployed("https", TLS);
    const { code, stdout, stderr } = await cli("connect");
    expect([code, stderr]).toEqual([EXIT.ok, ""]);
    expect(stdout).toContain(TLS.keyFile);
  });
});

describe("connect: an application does not get a key with full access", () => {
  const PKI = "pki/demo.local";
  const OPERATOR = {
    caFile: `${PKI}/client-ca.crt`,
    certFile: `${PKI}/clients/operator.crt`,
    keyFile: `${PKI}/clients/operator.key`,
  };
  const ENDPOINTS = ["--endpoints", "https://127.0.0.1:1"];
  const K3S = ["--output", "k3s"];
  const pair = (path: string): string[] => ["--cert", `${path}.crt`, "--key", `${path}.key`];

  function deployedWith(tls: ClusterOutputs["tls"]): void {
    const member = { name: "etcd-0", endpoint: "https://127.0.0.1:1", peerUrl: "", address: "127.0.0.1" };
    const value = { schemaVersion: 2, name: "demo", target: "local", members: [member], learners: [], tls };
    writeState("local", value);
    writeFileSync("outputs.json", JSON.stringify({ etcd: { value } }));
  }

  async function deployedWithPki(): Promise<void> {
    await ensurePki(onLocal({ members: 1 }));
    await cli("pki", "issue", "--client", "root", "--client", "k3s");
    deployedWith(OPERATOR);
  }

  function copyPair(from: string, to = "copy"): string[] {
    for (const suffix of [".crt", ".key"]) copyFileSync(`${from}${suffix}`, `${to}${suffix}`);
    return pair(to);
  }

  async function evalConnect(): Promise<void> {
    const { stdout } = await cli("connect");
    const variables = execFileSync("sh", ["-c", `${stdout}\nenv`], { encoding: "utf8" });
    for (const [, name = "", value] of variables.matchAll(/^(ETCDCTL_\w+)=(.*)$/gm)) vi.stubEnv(name, value);
  }

  async function refusal(...options: string[]): Promise<string> {
    const { code, stdout, stderr } = await cli("connect", ...options);
    expect([code, stdout], options.join(" ")).toEqual([EXIT.usage, ""]);
    return stderr;
  }

  test("from the variables of an earlier connect", async () => {
    await deployedWithPki();
    await evalConnect();
    for (const format of ["kubeadm", "kube-apiserver", "k3s", "patroni"]) {
      expect(await refusal(...ENDPOINTS, "--output", format)).toContain("ETCDCTL_KEY may have full access");
      expect(await refusal("--output", format)).toContain("needs its own certificate");
    }

    expect(await refusal(...ENDPOINTS, ...K3S)).toMatch(/use --client k3s .*\n.*use --cert and --key/);
    expect(await connect("--client", "k3s", ...K3S)).toContain("k3s.key");
    expect(await connect(...ENDPOINTS, ...pair(`${PKI}/clients/k3s`), ...K3S)).toContain("k3s.key");
    expect(await connect(...ENDPOINTS)).toContain("operator.key");
  });

  test("from a copy of the operator's, root's, a member's or a CA's files", async () => {
    await deployedWithPki();
    const withEndpoints = [...ENDPOINTS, "--cacert", OPERATOR.caFile];
    const ofMember = ["server", "peer", "gateway"].map((purpose) => `members/etcd-0/${purpose}`);
    for (const file of ["clients/operator", "clients/root", "client-ca", ...ofMember]) {
      for (const source of [[], ["--outputs-file", "outputs.json"], withEndpoints]) {
        const stderr = await refusal(...source, ...copyPair(`${PKI}/${file}`), ...K3S);
        expect(stderr, file).toMatch(/k3s needs its own certificate, but \S*copy.crt belongs to/);
      }
    }

    rmSync("cluster.yaml");
    for (const file of ["clients/operator", "members/etcd-0/server"]) {
      await refusal(...withEndpoints, ...copyPair(`${PKI}/${file}`), ...K3S);
    }
    const renamed = copyPair(`${PKI}/clients/k3s`, "operator");
    expect(await connect(...withEndpoints, ...renamed, ...K3S)).toContain("/srv/operator.key");
  });

  test("from --client", async () => {
    await deployedWithPki();
    for (const client of ["operator", "root", "etcd-0"]) await refusal("--client", client, ...K3S);

    copyPair(`${PKI}/clients/operator`, `${PKI}/clients/k3s`);
    expect(await refusal("--client", "k3s", ...K3S)).toContain("use --client with a new name");

    const options = ["--client", "k3s-2", ...K3S];
    const [, entry = ""] = /in clients, write `(.*?)`/.exec((await cli("connect", ...options)).stderr) ?? [];
    appendFileSync("cluster.yaml", `\nclients:\n  ${entry}\n`);
    // Like `up`, this creates the certificate.
    await cli("pki", "init");
    expect(await connect(...options)).toContain("k3s-2.key");
  });

  test("from the files in tls, or a different certificate of their user", async () => {
    const authority = await TestAuthority.create("own");
    const issue = async (name: string) => ({ caFile: authority.caFile, ...(await authority.issue(name)) });
    const tls = {
      operator: await issue("admin"),
      client: await issue("etcd-0-server"),
      peer: await issue("peer"),
    };
    await authority.issue("renewed", { commonName: "admin" });
    await authority.issue("k3s");
    const absolute = JSON.stringify(tls)
      .replaceAll('"own/', `"${folder}/own/`)
      .replaceAll("etcd-0", "{member}");
    writeFileSync("cluster.yaml", `name: demo\ntarget: local\nmembers: 1\ntls: ${absolute}\n`);
    deployedWith(tls.operator);

    for (const source of [[], [...ENDPOINTS, "--cacert", authority.caFile]]) {
      for (const name of ["admin", "renewed", "etcd-0-server", "peer"]) {
        const stderr = await refusal(...source, ...copyPair(`own/${name}`), ...K3S);
        expect(stderr, name).toMatch(/belongs to .*\n +use --cert and --key/);
      }
      expect(await connect(...source, ...pair("own/k3s"), ...K3S)).toContain("k3s.key");
    }

    await evalConnect();
    rmSync("cluster.yaml");
    await refusal("--outputs-file", "outputs.json", ...copyPair("own/admin"), ...K3S);
    expect(await refusal(...ENDPOINTS, ...K3S)).toContain("unset ETCDCTL_CERT and ETCDCTL_KEY");
    for (const name of ["ETCDCTL_CERT", "ETCDCTL_KEY"]) vi.stubEnv(name, undefined);
    expect(await connect(...ENDPOINTS, ...K3S)).not.toContain("keyfile");
  });
});

test("docs/applications.md: describes all fields of the JSON", async () => {
  deployed("https", TLS);
  const { tls, ...top } = JSON.parse(await connect("--client", "operator", "--output", "json")) as {
    tls: object;
  };
  const fields = Object.keys(tls).map((name) =>
    page.includes(`\`tls.${name}`) ? `tls.${name}` : `.${name}`,
  );
  for (const field of [...Object.keys(top), ...fields]) expect(page).toContain(`\`${field}\``);
});
