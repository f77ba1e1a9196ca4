import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { rootFileSystem } from "./root-file-system";
import { writeMachineFile } from "./write-file";

/** The CA bundle of OpenSSL, Python and curl on Debian 13: /usr/lib/ssl/cert.pem links to it. */
const BUNDLE = "etc/ssl/certs/ca-certificates.crt";
/** Input of update-ca-certificates(8), which rebuilds the bundle. */
const LOCAL_CERTIFICATE = "usr/local/share/ca-certificates/test-machines.crt";

/**
 * Makes a machine trust an additional certificate authority.
 * @param root folder with the machine's own files, which replace those of the image
 */
export async function trustCa(root: string, caPem: string): Promise<void> {
  const certificate = `${caPem.trim()}\n`;
  const bundle = await readFile(join(await rootFileSystem(), BUNDLE), "utf8");
  await writeMachineFile(root, BUNDLE, bundle + certificate);
  await writeMachineFile(root, LOCAL_CERTIFICATE, certificate);
}
