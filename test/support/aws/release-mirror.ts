/** A mirror of etcd's releases in a namespace, with real tarballs. */
import { createHash } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { hostArchitecture } from "../../../lib/binaries/etcd-source";
import { tarballName, type Architecture } from "../../../lib/cluster/etcd-release";
import { defaultEtcd, type TestEtcd } from "../etcd";
import type { NetworkNamespace } from "../network/network-namespace";
import { Reaper } from "../reaper";
import { createTarball } from "../release-server";
import { temporaryFolder } from "../temporary-folder";
import { serveFolder, type FolderServer } from "./folder-server";

export interface ReleaseMirror {
  readonly release: string;
  /** Architecture of the etcd in the tarball. */
  readonly architecture: Architecture;
  readonly sha256: string;
  /** Path of the tarball, relative to the mirror's URL. */
  readonly path: string;
  /** Key of the tarball in the cluster's bucket. */
  readonly key: string;
  readonly server: FolderServer;
  /** Adds another release. @returns the SHA-256 of its tarball */
  add(etcd: TestEtcd): Promise<string>;
  remove(): Promise<void>;
}

/** @param etcd binaries for the tarball. @default - `defaultEtcd()` */
export async function releaseMirror(namespace: NetworkNamespace, etcd?: TestEtcd): Promise<ReleaseMirror> {
  const architecture = etcd?.architecture ?? hostArchitecture()!;
  etcd ??= await defaultEtcd();
  const pathOf = ({ release }: TestEtcd): string => `/v${release}/${tarballName(release, architecture)}`;
  const folder = temporaryFolder("mirror");
  const reaper = new Reaper(folder);
  const add = async (added: TestEtcd): Promise<string> => {
    const tarball = await createTarball(added);
    await mkdir(join(folder, `v${added.release}`));
    await writeFile(join(folder, pathOf(added)), tarball);
    return createHash("sha256").update(tarball).digest("hex");
  };
  const sha256 = await add(etcd);
  return {
    release: etcd.release,
    architecture,
    sha256,
    path: pathOf(etcd),
    add,
    key: `etcd/${sha256.slice(0, 12)}/${tarballName(etcd.release, architecture)}`,
    server: await serveFolder(namespace, folder),
    remove: () => reaper.reap(),
  };
}
