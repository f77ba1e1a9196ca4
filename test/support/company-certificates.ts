/** The user's own certificates, as a company has them: with an intermediate CA, and with names of its own. */
import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import { TestAuthority, type CertificateFiles, type IssueOptions } from "./certificates";
import type { TlsFiles } from "./load/etcd-connection";

/** The value of `tls.client.commonName` that fits the members' certificates. */
export const MEMBER_COMMON_NAME = "{member}.corp.example";

/** Common names by the name of their files. The stranger never gets a user. */
export const COMMON_NAMES = {
  operator: "ops@corp.example",
  apiserver: "system:apiserver",
  billing: "Billing Service",
  stranger: "printer.corp.example",
} as const;

export const MACHINE_FOLDER = "/etc/corp";

export const commonNameOf = (member: string): string => MEMBER_COMMON_NAME.replace("{member}", member);

const read = (file: string): Promise<string> => readFile(file, "utf8");

export class CompanyCertificates {
  private constructor(
    private readonly folder: string,
    private readonly root: TestAuthority,
    private readonly intermediate: TestAuthority,
    private readonly peers: TestAuthority,
  ) {}

  /** Creates the CAs, and a client certificate for each of {@link COMMON_NAMES}. */
  static async create(projectFolder: string): Promise<CompanyCertificates> {
    const folder = join(projectFolder, "corp", "issuing");
    const root = await TestAuthority.create(join(projectFolder, "corp", "root"), "Corp Root CA");
    const intermediate = await TestAuthority.create(folder, "Corp Issuing CA", { issuer: root });
    const peers = await TestAuthority.create(join(projectFolder, "corp", "peers"), "Corp etcd Peer CA");

    const company = new CompanyCertificates(folder, root, intermediate, peers);
    for (const [name, commonName] of Object.entries(COMMON_NAMES))
      await company.issue(name, { commonName, usages: ["clientAuth"] });
    return company;
  }

  /** Returns the files of a client on this machine. */
  filesOf(name: keyof typeof COMMON_NAMES): TlsFiles {
    const path = join(this.folder, name);
    return { caFile: this.root.caFile, certFile: `${path}.crt`, keyFile: `${path}.key` };
  }

  /** Returns the key `tls` of a definition, without `tls.client.commonName`. */
  get tls(): { client: TlsFiles; peer: TlsFiles; operator: TlsFiles } {
    const onMachine = (name: string): TlsFiles => ({
      caFile: `${MACHINE_FOLDER}/${name}-ca.crt`,
      certFile: `${MACHINE_FOLDER}/${name}.crt`,
      keyFile: `${MACHINE_FOLDER}/${name}.key`,
    });
    return { client: onMachine("server"), peer: onMachine("peer"), operator: this.filesOf("operator") };
  }

  /** Issues the certificates of a member, and returns the files for its machine. */
  async machineFiles(member: string, address: string): Promise<{ path: string; content: string }[]> {
    const options = { commonName: commonNameOf(member), names: [address, "127.0.0.1", "localhost"] };
    const server = { ...(await this.issue(member, options)), caFile: this.root.caFile };
    const peer = { ...(await this.peers.issue(member, options)), caFile: this.peers.caFile };

    const { tls } = this;
    const files = (["caFile", "certFile", "keyFile"] as const).flatMap((key) => [
      { path: tls.client[key], source: server[key] },
      { path: tls.peer[key], source: peer[key] },
    ]);
    return Promise.all(files.map(async ({ path, source }) => ({ path, content: await read(source) })));
  }

  /** Issues a certificate whose file also has the intermediate CA, because the CA files have only the root. */
  private async issue(name: string, options: IssueOptions): Promise<CertificateFiles> {
    const files = await this.intermediate.issue(name, options);
    await appendFile(files.certFile, await read(this.intermediate.caFile));
    return files;
  }
}
