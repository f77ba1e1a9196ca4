/** Certificates for tests. They do not use lib/pki. */
import "reflect-metadata";
import { generateKeyPair, randomBytes, webcrypto, type KeyObject } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import * as x509 from "@peculiar/x509";

x509.cryptoProvider.set(webcrypto as unknown as Parameters<typeof x509.cryptoProvider.set>[0]);

/** Long enough to avoid expiry warnings. */
const LIFETIME_MS = 90 * 24 * 60 * 60 * 1000;

/** PEM files of a certificate and its key. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface IssueOptions {
  /** DNS names and IP addresses in the certificate. @default - loopback */
  readonly names?: readonly string[];
  /** @default - now */
  readonly notBefore?: Date;
  /** @default - 90 days after `notBefore` */
  readonly notAfter?: Date;
  /** @default "P-256" */
  readonly key?: keyof typeof newKeys;
  /** Digest of the signature. @default "SHA-256" */
  readonly digest?: "SHA-1" | "SHA-256" | "SHA-512";
  /** @default - the file's name */
  readonly commonName?: string;
  /** Extended key usages. @default - for servers and clients, as required for peers and etcd's gateway */
  readonly usages?: readonly ("serverAuth" | "clientAuth")[];
}

interface AuthorityOptions {
  /** @default - self-signed */
  readonly issuer?: TestAuthority;
  /** @default - now */
  readonly notBefore?: Date;
  /** @default - 90 days after `notBefore` */
  readonly notAfter?: Date;
}

const create = promisify(generateKeyPair);
const newKeys = {
  "P-256": () => create("ec", { namedCurve: "P-256" }),
  "P-224": () => create("ec", { namedCurve: "secp224r1" }),
  "RSA 1024": () => create("rsa", { modulusLength: 1024 }),
  "RSA 2048": () => create("rsa", { modulusLength: 2048 }),
  Ed25519: () => create("ed25519"),
} as const;

/** A CA for tests in its own folder. */
export class TestAuthority {
  private constructor(
    private readonly folder: string,
    readonly caFile: string,
    readonly commonName: string,
    private readonly signingKey: webcrypto.CryptoKey,
    private readonly certificate: x509.X509Certificate,
  ) {}

  /** @param commonName common name of the CA */
  static async create(
    folder: string,
    commonName = "test CA",
    { issuer, notBefore = new Date(), notAfter }: AuthorityOptions = {},
  ): Promise<TestAuthority> {
    await mkdir(folder, { recursive: true });
    const { publicKey, privateKey } = await newKeys["P-256"]();
    const signingKey = await webcrypto.subtle.importKey(
      "pkcs8",
      privateKey.export({ type: "pkcs8", format: "der" }),
      { name: "ECDSA", namedCurve: "P-256" },
      false,
      ["sign"],
    );
    const spki = publicKey.export({ type: "spki", format: "der" });
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: newSerialNumber(),
      subject: [{ CN: [commonName] }],
      issuer: [{ CN: [issuer?.commonName ?? commonName] }],
      notBefore,
      notAfter: notAfter ?? new Date(notBefore.getTime() + LIFETIME_MS),
      signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
      publicKey: spki,
      signingKey: issuer?.signingKey ?? signingKey,
      extensions: [
        new x509.BasicConstraintsExtension(true, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(new x509.PublicKey(spki)),
      ],
    });
    const files = await write(join(folder, "ca"), certificate, privateKey);
    return new TestAuthority(folder, files.certFile, commonName, signingKey, certificate);
  }

  async issue(name: string, options: IssueOptions = {}): Promise<CertificateFiles> {
    const { names = ["localhost", "127.0.0.1"], key = "P-256", digest = "SHA-256" } = options;
    const { notBefore = new Date(), commonName = name, usages = ["serverAuth", "clientAuth"] } = options;
    const { publicKey, privateKey } = await newKeys[key]();
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: newSerialNumber(),
      subject: [{ CN: [commonName] }],
      issuer: this.certificate.subjectName,
      notBefore,
      notAfter: options.notAfter ?? new Date(notBefore.getTime() + LIFETIME_MS),
      signingAlgorithm: { name: "ECDSA", hash: digest },
      publicKey: publicKey.export({ type: "spki", format: "der" }),
      signingKey: this.signingKey,
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.ExtendedKeyUsageExtension(usages.map((usage) => x509.ExtendedKeyUsage[usage])),
        new x509.SubjectAlternativeNameExtension(
          names.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value })),
        ),
        await x509.AuthorityKeyIdentifierExtension.create(this.certificate.publicKey),
      ],
    });
    return write(join(this.folder, name), certificate, privateKey);
  }
}

async function write(
  path: string,
  certificate: x509.X509Certificate,
  privateKey: KeyObject,
): Promise<CertificateFiles> {
  const files = { certFile: `${path}.crt`, keyFile: `${path}.key` };
  await writeFile(files.certFile, `${certificate.toString("pem")}\n`);
  await writeFile(files.keyFile, privateKey.export({ type: "pkcs8", format: "pem" }));
  return files;
}

/** The first byte is less than 0x80, so that the number is positive. */
const newSerialNumber = (): string => `40${randomBytes(15).toString("hex")}`;
