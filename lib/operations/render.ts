import { DEFAULT_RELEASE } from "../cluster/etcd-release";
import { UsageError } from "../common/errors";
import { printNotice } from "../common/print";
import { loadCluster, type DefinitionOptions } from "../project/definition-file";
import { targetOf } from "../targets";

export interface RenderOptions extends DefinitionOptions {
  /** Path or name of the member's file to render. @default - the user data on AWS, otherwise etcd.env */
  readonly file?: string | undefined;
}

/**
 * Returns the content of one of a member's generated files, such as etcd.env, as a deploy would write it.
 *
 * @throws {UsageError} for an unknown member or file
 */
export async function renderMember(name: string, options: RenderOptions): Promise<string> {
  const { file } = options;
  const cluster = await loadCluster(options);
  const names = cluster.members.map((member) => member.name);
  if (!names.includes(name)) {
    throw new UsageError(`member "${name}" not found; members are ${names.join(", ")}`);
  }
  const files = (await targetOf(cluster)).memberFiles(name);
  const chosen = files.find(({ path }) => file === undefined || path === file || path.endsWith(`/${file}`));
  if (chosen !== undefined) {
    if (cluster.etcd.release === undefined) printNotice(`no release pinned, using etcd ${DEFAULT_RELEASE}`);
    return chosen.content;
  }
  throw new UsageError(`file "${file}" not found; files are ${files.map(({ path }) => path).join(", ")}`);
}
