import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ProblemKind, TlsOptions } from "../../../../lib/client";
import { DAY_MS } from "../../../../lib/common/time";
import { foreignCertificate } from "../../../../lib/verification/probes/tls-handshake";
import { TestAuthority, type CertificateFiles, type IssueOptions } from "../../../support/certificates";
import type { RawCluster } from "../../../support/raw-cluster";
import type { Fault } from "../fault";
import type { ExpectedFinding, InjectedFault } from "../support/findings";
import type { FaultSetup } from "../support/setup";

/** Whether the TLS handshake already fails with RSA 1024, as with OpenSSL's security level 2. */
const REFUSES_WEAK_KEYS = parseInt(process.versions.node, 10) >= 24;

const inDays = (days: number): Date => new Date(Date.now() + days * DAY_MS);

/** Replaces the server certificate of one member. */
async function serverCertificate(
  setup: FaultSetup,
  issued: CertificateFiles,
  expectedFinding: Omit<ExpectedFinding, "member">,
): Promise<InjectedFault> {
  const [member] = await setup.followers();
  const undo = await setup.replaceCertificate(member, "client", issued);
  return { expected: [{ ...expectedFinding, member: member.name }], undo };
}

const issue = (setup: FaultSetup, name: string, options: IssueOptions): Promise<CertificateFiles> =>
  setup.secrets.clientAuthority.issue(name, options);

async function foreignAuthority(setup: FaultSetup): Promise<TestAuthority> {
  return TestAuthority.create(await setup.newFolder(), "foreign CA");
}

async function clientTls(
  { certFile, keyFile }: CertificateFiles,
  own: TlsOptions | undefined,
): Promise<TlsOptions> {
  return { ...own, cert: await readFile(certFile), key: await readFile(keyFile) };
}

/** A cluster whose members accept clients or peers that they should reject. */
const withOpenPorts = (open: RawCluster, expectedFinding: ExpectedFinding): InjectedFault => ({
  options: { expectation: open.expectation, tls: open.tls },
  expected: open.members.map(({ name }) => ({ ...expectedFinding, member: name })),
  undo: () => open.stop(),
});

/** Problems with the client certificate are reported for all members. */
const everyMember = ({ cluster }: FaultSetup, reason: RegExp, kind: ProblemKind): ExpectedFinding[] =>
  cluster.members.map(({ name }) => ({ check: "member-answers", member: name, reason, kind }));

export const certificateFaults: readonly Fault[] = [
  {
    title: "a member's certificate has expired",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(
        setup,
        await issue(setup, "expired", { notBefore: inDays(-10), notAfter: inDays(-2) }),
        {
          check: "member-answers",
          reason: /certificate (?:has )?expired/,
          kind: "server-certificate-expired",
        },
      ),
  },
  {
    title: "a member's certificate is not yet valid",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(setup, await issue(setup, "early", { notBefore: inDays(2), notAfter: inDays(60) }), {
        check: "member-answers",
        reason: /not (?:yet )?valid/,
        kind: "server-certificate-not-yet-valid",
      }),
  },
  {
    title: "a member's certificate is signed by another CA",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(setup, await (await foreignAuthority(setup)).issue("server"), {
        check: "member-answers",
        reason: /foreign CA/,
        kind: "server-certificate-unknown-ca",
      }),
  },
  {
    title: "a member's certificate is for another host",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(setup, await issue(setup, "elsewhere", { names: ["etcd.example.com", "10.0.0.1"] }), {
        check: "member-answers",
        reason: /etcd\.example\.com/,
        kind: "server-certificate-wrong-name",
      }),
  },
  {
    title: "a member's certificate is signed with SHA-1",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(setup, await issue(setup, "broken", { digest: "SHA-1" }), {
        check: "member-answers",
        reason: /is signed with SHA-1$/,
        kind: "server-certificate-invalid",
      }),
  },
  {
    title: "a member's certificate has a weak key",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(setup, await issue(setup, "weak", { key: "RSA 1024" }), {
        ...(REFUSES_WEAK_KEYS
          ? { check: "member-answers", kind: "server-certificate-invalid" }
          : { check: "server-certificate" }),
        reason: /has a key that is too short: RSA 1024/,
      }),
  },
  {
    title: "a member's certificate expires in a week",
    transport: "mTLS",
    inject: async (setup) =>
      serverCertificate(
        setup,
        await issue(setup, "soon", { notBefore: inDays(-60), notAfter: inDays(7.5) }),
        {
          check: "server-certificate",
          outcome: "warned",
          reason: /\b7 days\b/,
        },
      ),
  },
  {
    title: "a member's peer certificate expires in a week",
    transport: "mTLS",
    inject: async (setup) => {
      const [member] = await setup.followers();
      const issued = await setup.secrets.peerAuthority.issue("soon-peer", {
        notBefore: inDays(-60),
        notAfter: inDays(7.5),
      });
      const undo = await setup.replaceCertificate(member, "peer", issued);
      return {
        expected: [
          { check: "peer-certificate", outcome: "warned", member: member.name, reason: /\b7 days\b/ },
        ],
        undo,
      };
    },
  },
  {
    title: "a member's peer certificate is for servers only",
    transport: "mTLS",
    inject: async (setup) => {
      const [member] = await setup.followers();
      const issued = await setup.secrets.peerAuthority.issue("server-peer", { usages: ["serverAuth"] });
      const undo = await setup.replaceCertificate(member, "peer", issued);
      return {
        expected: [{ check: "peer-certificate", member: member.name, reason: /clientAuth/ }],
        undo,
      };
    },
  },
  {
    title: "a member has the peer certificate of another cluster",
    transport: "mTLS",
    inject: async (setup) => {
      const [member] = await setup.followers();
      const issued = await (await foreignAuthority(setup)).issue("foreign-peer");
      const restore = await setup.replaceCertificate(member, "peer", issued);
      await member.kill();
      member.start();
      await setup.waitForPort(member);
      return {
        expected: [
          { check: "member-answers", member: member.name, reason: /peer/, kind: "foreign-peer-certificate" },
        ],
        allowed: [{ check: "peer-certificate", member: member.name, reason: /foreign CA/ }],
        undo: async () => {
          await restore();
          await member.kill();
        },
      };
    },
  },
  {
    title: "no client certificate is given",
    transport: "mTLS",
    inject: (setup) =>
      Promise.resolve({
        options: { tls: { ca: setup.tls?.ca } },
        expected: everyMember(setup, /client certificate/, "client-certificate-missing"),
      }),
  },
  {
    title: "the client certificate is signed by another CA",
    transport: "mTLS",
    inject: async (setup) => ({
      options: {
        tls: await clientTls(await (await foreignAuthority(setup)).issue("unknown-client"), setup.tls),
      },
      expected: everyMember(setup, /CA/, "client-certificate-unknown-ca"),
    }),
  },
  {
    title: "the client certificate has expired",
    transport: "mTLS",
    inject: async (setup) => {
      const expired = await issue(setup, "expired-operator", {
        notBefore: inDays(-10),
        notAfter: inDays(-2),
      });
      return {
        options: { tls: await clientTls(expired, setup.tls) },
        expected: everyMember(setup, /expired/, "client-certificate-expired"),
      };
    },
  },
  {
    title: "the wrong CA is given",
    transport: "mTLS",
    inject: async (setup) => {
      const foreign = await foreignAuthority(setup);
      return {
        options: { tls: { ...setup.tls, ca: await readFile(foreign.caFile) } },
        expected: everyMember(setup, /client CA/, "server-certificate-unknown-ca"),
      };
    },
  },
  {
    title: "an http:// endpoint, but the members use TLS",
    transport: "mTLS",
    inject: (setup) =>
      Promise.resolve({
        options: { expectation: inScheme(setup, "http:") },
        expected: everyMember(setup, /TLS/, "speaks-tls"),
      }),
  },
  {
    title: "an https:// endpoint, but the members use plain text",
    transport: "plain text",
    inject: async (setup) => ({
      options: {
        expectation: inScheme(setup, "https:"),
        tls: { ca: await readFile((await foreignAuthority(setup)).caFile) },
      },
      expected: everyMember(setup, /does not use TLS/, "speaks-plain-text"),
    }),
  },
  {
    title: "clients can connect without a certificate",
    transport: "mTLS",
    inject: async (setup) => {
      const open = await setup.startCluster({ tls: { clientCertAuth: false } });
      return withOpenPorts(open, { check: "client-access", outcome: "warned", reason: /certificate/ });
    },
  },
  {
    title: "peers can connect without a certificate",
    transport: "mTLS",
    inject: async (setup) => {
      // Without a peer CA, members use the CAs of the system.
      const peerAuthority = await TestAuthority.create(await setup.newFolder(), "public CA");
      const open = await setup.startCluster({
        tls: { peerCertAuth: false, peerAuthority },
        binaries: await trustingAsSystem(setup, peerAuthority),
      });
      return withOpenPorts(open, { check: "peer-access", reason: / accepts peers without a certificate: / });
    },
  },
  {
    title: "clients can connect as peers",
    transport: "mTLS",
    inject: async (setup) => {
      const folder = await setup.newFolder();
      const peerAuthority = await TestAuthority.create(folder, "peer CA");
      const both = await bundle(folder, [setup.secrets.clientAuthority, peerAuthority]);
      const open = await setup.startCluster({
        tls: { clientAuthority: setup.secrets.clientAuthority, peerAuthority },
        // The last flag takes effect.
        flags: [`--peer-trusted-ca-file=${both}`],
      });
      return withOpenPorts(open, {
        check: "peer-access",
        reason: / accepts peers with a client certificate: /,
      });
    },
  },
  {
    title: "a self-signed certificate is trusted for peers",
    transport: "mTLS",
    inject: async (setup) => {
      const folder = await setup.newFolder();
      const peerAuthority = await TestAuthority.create(folder, "peer CA");
      const selfSigned = join(folder, "self-signed.crt");
      await writeFile(selfSigned, foreignCertificate.cert);
      const both = await bundle(folder, [peerAuthority, { caFile: selfSigned }]);
      const open = await setup.startCluster({
        tls: { peerAuthority },
        flags: [`--peer-trusted-ca-file=${both}`],
      });
      return withOpenPorts(open, {
        check: "peer-access",
        reason: / accepts peers with a self-signed certificate: /,
      });
    },
  },
];

/** An etcd that uses this CA instead of those of the operating system. */
async function trustingAsSystem(
  setup: FaultSetup,
  { caFile }: TestAuthority,
): Promise<FaultSetup["binaries"]> {
  const etcd = join(await setup.newFolder(), "etcd");
  const script = `#!/bin/sh\nSSL_CERT_FILE='${caFile}' exec '${setup.binaries.etcd}' "$@"\n`;
  await writeFile(etcd, script, { mode: 0o755 });
  return { ...setup.binaries, etcd };
}

async function bundle(
  folder: string,
  authorities: readonly Pick<TestAuthority, "caFile">[],
): Promise<string> {
  const file = join(folder, "bundle.crt");
  const texts = await Promise.all(authorities.map(({ caFile }) => readFile(caFile, "utf8")));
  await writeFile(file, texts.join(""));
  return file;
}

function inScheme({ expectation }: FaultSetup, scheme: string): FaultSetup["expectation"] {
  const members = expectation.members.map((member) => ({
    ...member,
    endpoint: member.endpoint.replace(/^https?:/, scheme),
  }));
  return { ...expectation, members };
}
