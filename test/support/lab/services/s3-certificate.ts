import { readFile, rm } from "node:fs/promises";
import { TestAuthority } from "../../certificates";
import { temporaryFolder } from "../../temporary-folder";
import { s3HostName } from "./aws-names";

interface S3Certificate {
  /** Certificate of the CA that the machines must trust. */
  readonly caPem: string;
  readonly certPem: string;
  readonly keyPem: string;
}

/** Creates a certificate for S3 in a region, signed by a new CA. */
export async function s3Certificate(region: string): Promise<S3Certificate> {
  const folder = temporaryFolder("s3");
  try {
    const authority = await TestAuthority.create(folder);
    const host = s3HostName(region);
    const names = [host, `*.${host}`];
    const { certFile, keyFile } = await authority.issue(host, { names });
    const [caPem, certPem, keyPem] = await Promise.all(
      [authority.caFile, certFile, keyFile].map((file) => readFile(file, "utf8")),
    );
    return { caPem: caPem!, certPem: certPem!, keyPem: keyPem! };
  } finally {
    await rm(folder, { recursive: true });
  }
}
