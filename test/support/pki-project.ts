/** A project folder with a definition and certificates. */
import "reflect-metadata";
import { createHash, createPrivateKey, webcrypto, X509Certificate } from "node:crypto";
import { existsSync, lstatSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as x509 from "@peculiar/x509";
import { onTestFinished } from "vitest";
import type { AwsCluster, Cluster, LocalCluster } from "../../lib/cluster/cluster";
import { defineCluster } from "../../lib/cluster/define";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { pkiLayout, type KeyPairFiles } from "../../lib/cluster/pki-layout";
import { DAY_MS } from "../../lib/common/time";
import { ensurePki, type PkiStep, type PkiWriteOptions } from "../../lib/pki/issue";
import { createLeaf, type Validity } from "../../lib/pki/make-certificate";
import type { LeafPlan, Pki } from "../../lib/pki/plan";
import { validatePki } from "../../lib/pki/validate";
import { temporaryFolder } from "./temporary-folder";

export const REGION = { region: "eu-central-1" };

export function daysFromNow(days: number): Date {
  return new Date(Date.now() + days * DAY_MS);
}

export function onLocal(definition: Partial<ClusterDefinition> = {}): LocalCluster {
  return defineCluster({ name: "demo", ...definition, target: "local" }) as LocalCluster;
}

export function onAws(definition: Partial<ClusterDefinition> = {}): AwsCluster {
  return defineCluster({ name: "demo", aws: REGION, ...definition, target: "aws" });
}

/** In memory if possible: each file is synced, which takes seconds on a busy disk. */
const FOLDER = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

export class PkiProject {
  readonly layout = pkiLayout({ name: "demo", target: "local" });

  private constructor(readonly folder: string) {}

  /** An empty folder, removed at the end of the test. */
  static create(): PkiProject {
    const project = PkiProject.createKept();
    onTestFinished(() => project.dispose());
    return project;
  }

  static createKept(): PkiProject {
    return new PkiProject(temporaryFolder("pki", FOLDER));
  }

  dispose(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** With all certificates of the cluster. */
  static async withCertificates(cluster: Cluster = onLocal()): Promise<PkiProject> {
    const project = PkiProject.create();
    await project.ensure(cluster);
    return project;
  }

  ensure(cluster: Cluster = onLocal(), options: PkiWriteOptions = {}): Promise<PkiStep[]> {
    return ensurePki(cluster, { projectDir: this.folder, ...options });
  }

  /** The problems that a deploy reports, as `FILE problem`. */
  issues(cluster: Cluster = onLocal(), now?: Date): string[] {
    return validatePki(cluster, { projectDir: this.folder, now }).map(({ message }) => message);
  }

  path(file: string): string {
    return join(this.folder, file);
  }

  read(file: string): string {
    return readFileSync(this.path(file), "utf8");
  }

  write(file: string, text: string | Buffer): void {
    writeFileSync(this.path(file), text);
  }

  mode(file: string): string {
    return (statSync(this.path(file)).mode & 0o7777).toString(8);
  }

  certificate(files: KeyPairFiles): X509Certificate {
    return new X509Certificate(this.read(files.certFile));
  }

  /** Contents of all files in `pki/`. */
  contents(): Record<string, string> {
    const names = readdirSync(this.path("pki"), { recursive: true, encoding: "utf8" }).toSorted();
    return Object.fromEntries(
      names
        .filter((name) => lstatSync(this.path(join("pki", name))).isFile())
        .map((name) => [
          name,
          createHash("sha256")
            .update(this.read(join("pki", name)))
            .digest("hex"),
        ]),
    );
  }
}

/** The same CA with a different lifetime, so that its certificates are still signed by it. */
export async function withLifetime(
  certificate: string,
  key: string,
  lifetime: { readonly notBefore: Date; readonly notAfter: Date },
): Promise<string> {
  const { subjectName, publicKey, extensions } = new x509.X509Certificate(certificate);
  const der = createPrivateKey(key).export({ type: "pkcs8", format: "der" });
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const signingKey = await webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]);
  const names = { subject: subjectName, issuer: subjectName };
  const options = { ...names, ...lifetime, publicKey, extensions, signingKey, signingAlgorithm: algorithm };
  return `${(await x509.X509CertificateGenerator.create(options, webcrypto)).toString("pem")}\n`;
}

/** Replaces certificates in a project with ones that are valid during this time. */
export async function reissueFor(validity: Validity, leaves: readonly LeafPlan[], pki: Pki, folder: string) {
  const read = (file: string): string => readFileSync(join(folder, file), "utf8");
  for (const leaf of leaves) {
    const { certFile, keyFile } = pki.authorities[leaf.plane];
    const signer = { certificate: new X509Certificate(read(certFile)), key: createPrivateKey(read(keyFile)) };
    const { certificate, key } = await createLeaf(leaf, validity, signer);
    writeFileSync(join(folder, leaf.keyFile), key, { mode: 0o600 });
    writeFileSync(join(folder, leaf.certFile), certificate);
  }
}
