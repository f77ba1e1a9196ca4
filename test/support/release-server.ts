/** A local mirror of etcd releases with a real tarball. */
import { createHash } from "node:crypto";
import { copyFile, mkdir, readFile, rm } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { create } from "tar";
import { hostArchitecture } from "../../lib/binaries/etcd-source";
import { tarballName } from "../../lib/cluster/etcd-release";
import type { TestEtcd } from "./etcd";
import { temporaryFolder } from "./temporary-folder";

export type Answer = (request: IncomingMessage, response: ServerResponse, tarball: Buffer) => void;

export interface ReleaseServer {
  readonly baseUrl: string;
  readonly sha256: string;
  readonly tarball: Buffer;
  /** Requested paths since the last call of `answerWith`. */
  readonly requests: string[];
  answerWith(answer: Answer): void;
  close(): Promise<void>;
}

export const sendTarball: Answer = (_request, response, tarball) => void response.end(tarball);

export async function releaseServer(etcd: TestEtcd): Promise<ReleaseServer> {
  const tarball = await createTarball(etcd);
  let answer = sendTarball;
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(request.url ?? "");
    answer(request, response, tarball);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    baseUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    sha256: createHash("sha256").update(tarball).digest("hex"),
    tarball,
    requests,
    answerWith(next) {
      requests.length = 0;
      answer = next;
    },
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Creates a tarball with the layout of etcd's releases, for this machine's architecture. */
export async function createTarball({
  release,
  etcd,
  etcdctl,
  etcdutl,
  architecture,
}: TestEtcd): Promise<Buffer> {
  const folder = temporaryFolder("tarball");
  try {
    const top = tarballName(release, architecture ?? hostArchitecture()!).replace(".tar.gz", "");
    await mkdir(join(folder, top));
    await copyFile(etcd, join(folder, top, "etcd"));
    await copyFile(etcdctl, join(folder, top, "etcdctl"));
    if (etcdutl !== undefined) await copyFile(etcdutl, join(folder, top, "etcdutl"));
    // Level 1 is fast.
    await create({ cwd: folder, file: join(folder, "out.tar.gz"), gzip: { level: 1 } }, [top]);
    return await readFile(join(folder, "out.tar.gz"));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
