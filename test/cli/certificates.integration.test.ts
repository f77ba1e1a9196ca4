/** Certificates, keys and CAs from files and from the system. */
import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { startCaptured } from "../support/captured-program";
import { TestAuthority, type CertificateFiles, type IssueOptions } from "../support/certificates";
import { CLI } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, type InProcessResult } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";
import { succeeds } from "../support/succeeds";
import { temporaryFolder } from "../support/temporary-folder";

let folder: string;
let root: TestAuthority;
let etcd: RawCluster;
let operator: CertificateFiles;
/** The member's certificate is signed by an intermediate CA, which the member does not send. */
beforeAll(async () => {
  folder = temporaryFolder("certificates");
  root = await TestAuthority.create(join(folder, "root"), "root CA");
  const clientAuthority = await TestAuthority.create(join(folder, "intermediate"), "intermediate CA", {
    issuer: root,
  });
  etcd = await RawCluster.start({ binaries: await defaultEtcd(), size: 1, tls: { clientAuthority } });
  ({ operator } = etcd.secrets!);
  const [, lease = ""] = /^lease (\w+)/.exec(await etcd.etcdctl(["lease", "grant", "3600"]))!;
  await etcd.etcdctl(["put", "/micro/login/1", '{"endpoint":"http://h"}', `--lease=${lease}`]);
});
afterAll(async () => {
  await etcd?.stop();
  rmSync(folder, { recursive: true, force: true });
});
beforeEach(() => void inEmptyFolder());

const intermediateFile = (): string => etcd.secrets!.clientAuthority.caFile;

interface Files {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

function list(files: Files): Promise<InProcessResult> {
  const { cacert = intermediateFile(), cert = operator.certFile, key = operator.keyFile } = files;
  const options = ["--cacert", cacert, "--cert", cert, ...(key === "" ? [] : ["--key", key])];
  return cli("services", "list", "login", "--endpoints", etcd.endpoints[0]!, ...options);
}

test("--cert: reports a certificate after that of its CA, and files joined without a line break", async () => {
  const chain = [intermediateFile(), operator.certFile].map((file) => readFileSync(file, "utf8")).join("");
  writeFileSync("chain.crt", chain);
  expect((await list({ cert: "chain.crt" })).stderr).toContain(
    'begins with the certificate of "intermediate CA"',
  );
  writeFileSync("joined.crt", chain.replaceAll("-\n-", "--"));
  expect((await list({ cert: "joined.crt" })).stderr).toMatch(
    /joined.crt has a block .* a line of their own\n/,
  );
});

describe("--cacert", () => {
  test("accepts an intermediate CA", async () => {
    expect(await list({})).toEqual({
      code: EXIT.ok,
      stdout: expect.stringContaining("http://h") as string,
      stderr: "",
    });
    expect((await cli("verify", ...etcd.cliOptions)).stdout).toContain("is healthy");
  });

  test("reports an intermediate CA whose certificate the member does not send", async () => {
    const { code, stderr } = await list({ cacert: root.caFile });
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain(`is signed by "intermediate CA", not by the CA in ${root.caFile}\n`);
    expect(stderr).toContain(
      "If it is an intermediate CA, append its certificate to the member's certificate",
    );
  });

  test("reports that the endpoint may be the peer port", async () => {
    const { peerUrls } = etcd.expectation.members[0]!;
    const files = ["--cacert", intermediateFile(), "--cert", operator.certFile, "--key", operator.keyFile];
    const { stderr } = await cli("services", "list", "--endpoints", peerUrls.join(), ...files);
    expect(stderr).toContain('is signed by "peer CA", not by the CA in ');
    expect(stderr).toContain("If the endpoint is the member's peer port, use its client port");
  });

  test("accepts a bundle with expired CAs without a warning", async () => {
    const notBefore = new Date("2020-01-01");
    const expired = await TestAuthority.create(join(folder, "expired"), "expired CA", { notBefore });
    const files = [expired.caFile, intermediateFile(), expired.caFile];
    writeFileSync("bundle.crt", files.map((file) => readFileSync(file, "utf8")).join(""));
    expect(await list({ cacert: "bundle.crt" })).toEqual({
      code: EXIT.ok,
      stdout: expect.stringContaining("http://h") as string,
      stderr: "",
    });
    expect((await list({ cacert: expired.caFile })).stderr).toContain("ca.crt has expired");
  });
});

// In their own processes, because the CAs of the system are read once.
test.each(["SSL_CERT_FILE", "SSL_CERT_DIR", "NODE_EXTRA_CA_CERTS"])(
  "without --cacert, all connections trust the CAs in %s",
  async (variable) => {
    const file = intermediateFile();
    const env = { ...process.env, [variable]: variable === "SSL_CERT_DIR" ? join(file, "..") : file };
    const { certFile, keyFile } = operator;
    const options = ["--endpoints", etcd.endpoints[0]!, "--cert", certFile, "--key", keyFile];
    // On a busy machine, a new process can take seconds for its first request.
    options.push("--call-timeout", "60s");
    for (const command of [
      ["services", "list"],
      ["verify", "--checks", "server-certificate"],
    ])
      await succeeds(
        startCaptured([process.execPath, ...CLI, ...command, ...options], { cwd: ".", env }).result,
      );
  },
);

describe("the client certificate and its key", () => {
  test.each<[string, IssueOptions, string, string]>([
    ["expired", { notBefore: new Date("2020-01-01") }, "expired on 2020-03-31", "expired on 2020-03-31"],
    [
      "for servers only",
      { usages: ["serverAuth"] },
      "lacks the extended key usage clientAuth",
      "it lacks the extended key usage clientAuth",
    ],
  ])("%s: names the file and the command that requests a new one", async (_, options, warning, error) => {
    const { certFile: cert, keyFile: key } = await etcd.secrets!.clientAuthority.issue("app", options);
    const { code, stderr } = await list({ cert, key });
    expect(code).toBe(EXIT.external);
    const [first, remedy, last] = stderr.split("\n");
    expect(first).toContain(`warning: --cert ${cert} ${warning}`);
    expect(remedy).toContain(`have your CA sign it: openssl req -new -newkey ec `);
    expect(last).toContain(`the client certificate ${cert} ("app")`);
    expect(last).toContain(error);
  });

  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(name, content);
    return name;
  };

  test.each<[string, () => Files, string]>([
    [
      "DER",
      () => ({ cert: write("my.der", new X509Certificate(readFileSync(operator.certFile)).raw) }),
      '--cert my.der is not a PEM certificate\n  see "File formats" in docs/certificates.md',
    ],
    [
      "a byte order mark, which etcd rejects",
      () => ({ cert: write("my.crt", `\ufeff${readFileSync(operator.certFile, "utf8")}`) }),
      "--cert my.crt has a block in line 1 that etcd cannot read: a byte order mark is before it",
    ],
    [
      "an encrypted key",
      () => {
        const encryption = { cipher: "aes-256-cbc", passphrase: "secret" };
        const key = createPrivateKey(readFileSync(operator.keyFile));
        return { key: write("my.key", key.export({ type: "pkcs8", format: "pem", ...encryption })) };
      },
      "--key my.key is encrypted with a passphrase, which etcd does not support",
    ],
    [
      "the key of another certificate",
      () => {
        const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
        return { key: write("other.key", privateKey.export({ type: "pkcs8", format: "pem" })) };
      },
      "--key other.key does not belong to --cert ",
    ],
    ["swapped files", () => ({ cert: operator.keyFile, key: operator.certFile }), "is not a PEM private key"],
    [
      "a file with both, without --key",
      () => ({
        cert: write(
          "both.pem",
          readFileSync(operator.certFile, "utf8") + readFileSync(operator.keyFile, "utf8"),
        ),
        key: "",
      }),
      "both.pem also contains the key: set --key to the same file",
    ],
    ["an empty file", () => ({ cert: write("my.crt", "") }), "--cert my.crt is not a PEM certificate"],
    ["a folder", () => ({ key: "." }), "cannot read --key .: it is a folder"],
  ])("%s: reports the file, the problem and the remedy", async (_, make, message) => {
    const { code, stderr } = await list(make());
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain(message);
  });
});
