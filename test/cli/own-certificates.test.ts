/** `up` with certificates that the definition names. All errors are reported before a member starts. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { EXIT } from "../../lib/cli/exit-codes";
import { TestAuthority, type CertificateFiles, type IssueOptions } from "../support/certificates";
import { skipWithout } from "../support/skip";
import { cli, inEmptyFolder, namesHere } from "./in-process";

let folder: string;
let ca: TestAuthority;
let good: CertificateFiles;

beforeEach(async () => {
  folder = inEmptyFolder();
  ca = await TestAuthority.create(folder);
  good = await ca.issue("good");
});

interface Case {
  readonly members?: number;
  readonly address?: string;
  readonly client?: Partial<CertificateFiles & { caFile: string }>;
  readonly peer?: Partial<CertificateFiles & { caFile: string }>;
  readonly operator?: Partial<CertificateFiles & { caFile: string }>;
  readonly settings?: object;
}

/** Runs `up` and returns the lines after the first one, without the folder. */
async function problemsOf({ members = 1, address, client, peer, operator, settings }: Case): Promise<string> {
  const files = { caFile: ca.caFile, ...good };
  const tls = {
    client: { ...files, ...client },
    peer: { ...files, ...peer },
    operator: { ...files, ...operator },
  };
  writeFileSync(
    "cluster.yaml",
    stringify({ name: "demo", members, tls, etcd: { settings }, ...(address && { local: { address } }) }),
  );
  const { code, stderr } = await cli("up");
  expect(code, stderr).toBe(EXIT.external);
  expect(namesHere()).not.toContain("cdktf.out");
  const [first, ...rest] = stderr.replaceAll(`${folder}/`, "").split("\n");
  expect(first).toBe("error: the certificates in the definition cannot be used:");
  return rest.join("\n");
}

const DAY_MS = 24 * 60 * 60 * 1000;
const inDays = (days: number): Date => new Date(Date.now() + days * DAY_MS);

describe("up reports a server certificate", () => {
  test.each<[string, IssueOptions, string]>([
    [
      "with DNS names only",
      { names: ["localhost", "*.example.com"] },
      "is valid for localhost and *.example.com, not for 127.0.0.1",
    ],
    ["for clients only", { usages: ["clientAuth"] }, "lacks the extended key usage serverAuth"],
  ])("%s", async (_, options, message) => {
    const text = await problemsOf({ client: await ca.issue("server", options) });
    expect(text).toContain(`tls.client.certFile server.crt ${message}`);
  });

  test("that none of the cipher suites supports", async () => {
    const rsa = await ca.issue("server", { key: "RSA 2048" });
    const settings = { cipherSuites: ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"] };
    expect(await problemsOf({ client: rsa, settings })).toBe(
      "tls.client.certFile server.crt has a key of type RSA, which none of etcd.settings.cipherSuites supports\n  add TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 to etcd.settings.cipherSuites\n",
    );
  });

  test("that the HTTP gateway cannot use, unless it is off", async () => {
    const client = await ca.issue("server", { usages: ["serverAuth"] });
    const text = await problemsOf({ client });
    expect(text).toContain("tls.client.certFile server.crt lacks the extended key usage clientAuth\n");
    expect(text).toContain("\n  or, if no client needs etcd's HTTP gateway, which uses it");
    const clients = await TestAuthority.create(join(folder, "clients"), "client CA");
    const operator = await clients.issue("operator");
    const untrusted = await problemsOf({ client: { caFile: clients.caFile }, operator });
    expect(untrusted).toContain('is signed by "test CA", not by the CA in clients/ca.crt\n');
    expect(untrusted).toContain("or, if no client needs etcd's HTTP gateway");
    // Reports another problem, so that no member starts.
    const peer = { caFile: join(folder, "nowhere.crt") };
    expect(await problemsOf({ client, peer, settings: { enableGrpcGateway: false } })).toBe(
      "tls.peer.caFile nowhere.crt does not exist\n  correct the path\n",
    );
  });

  test("with a command that requests a better one", async (context) => {
    skipWithout(context, "openssl");
    const client = await ca.issue("server", { names: ["etcd.example.com"], commonName: "my server" });
    const text = await problemsOf({ client });
    const [, command = ""] = /have your CA sign it: (.*)/.exec(text)!;
    execFileSync("sh", ["-c", command], { stdio: "ignore" });
    const request = execFileSync("openssl", ["req", "-in", "server-new.csr", "-noout", "-text"], {
      encoding: "utf8",
    });
    expect(request).toMatch(/CN ?= ?my server/);
    expect(request).toContain("IP Address:127.0.0.1, DNS:etcd.example.com");
    expect(request).toContain("TLS Web Server Authentication, TLS Web Client Authentication");
  });
});

describe("up reports CAs", () => {
  test("that did not sign the certificates", async () => {
    const intermediate = await TestAuthority.create(join(folder, "mid"), "mid", { issuer: ca });
    const client = await intermediate.issue("server");
    const text = await problemsOf({ client });
    expect(text).toContain(
      'tls.client.certFile mid/server.crt is signed by "mid", not by the CA in ca.crt\n',
    );
    expect(text).toContain("append the certificate of that CA to mid/server.crt");

    const chain = [client.certFile, intermediate.caFile].map((file) => readFileSync(file, "utf8")).join("");
    writeFileSync(client.certFile, chain);
    const other = await problemsOf({ client, operator: { caFile: join(folder, "nowhere.crt") } });
    expect(other).toBe("tls.operator.caFile nowhere.crt does not exist\n  correct the path\n");
  });

  test("that have expired", async () => {
    const old = await TestAuthority.create(join(folder, "old"), "old CA", { notBefore: inDays(-100) });
    const operator = await old.issue("operator");
    const text = await problemsOf({ operator, client: { caFile: old.caFile } });
    expect(text).toContain('tls.operator.certFile old/operator.crt is signed by "old CA", which expired on ');
  });
});

describe("up reports peer certificates", () => {
  test("without the address from which members connect", async () => {
    const peer = await ca.issue("peer", { names: ["127.0.0.2"] });
    const text = await problemsOf({ members: 3, address: "127.0.0.2", client: await client(), peer });
    expect(text).toContain("tls.peer.certFile peer.crt is valid for 127.0.0.2, not for 127.0.0.1\n");
  });

  const client = (): Promise<CertificateFiles> => ca.issue("server", { names: ["127.0.0.1", "127.0.0.2"] });

  test("for servers only", async () => {
    const peer = await ca.issue("peer", { usages: ["serverAuth"] });
    const text = await problemsOf({ members: 3, client: await client(), peer });
    // The members share the file.
    expect(text.match(/^\S.*/gm)).toEqual([
      "tls.peer.certFile peer.crt lacks the extended key usage clientAuth",
    ]);
  });
});

/** Writes the content of several files into a new one. */
function joined(name: string, ...files: string[]): string {
  const path = join(folder, name);
  writeFileSync(path, files.map((file) => readFileSync(file, "utf8")).join(""));
  return path;
}

describe("up reports", () => {
  test("a CA file with a key", async () => {
    const caFile = joined("both.crt", ca.caFile, good.keyFile);
    expect(await problemsOf({ client: { caFile } })).toContain(
      "both.crt must only contain certificates, but also contains: ",
    );
  });

  test("files that were joined without a line break", async () => {
    const certFile = joined("joined.crt", good.certFile, ca.caFile);
    writeFileSync(certFile, readFileSync(certFile, "utf8").replaceAll("-\n-", "--"));
    expect(await problemsOf({ client: { certFile } })).toContain("joined.crt is not a PEM certificate\n");
  });

  test("a certificate after the one of its CA", async () => {
    const certFile = joined("chain.crt", ca.caFile, good.certFile);
    expect(await problemsOf({ client: { certFile } })).toContain(
      'tls.client.certFile chain.crt begins with the certificate of "test CA"',
    );
  });

  test("a folder", async () => {
    mkdirSync("certificates");
    expect(await problemsOf({ client: { caFile: join(folder, "certificates") } })).toBe(
      "cannot read tls.client.caFile certificates: it is a folder\n  correct the path\n",
    );
    expect((await cli("down")).code).toBe(EXIT.ok);
  });
});
