import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { runProgram } from "../../../../lib/common/run-program";
import type { AwsState } from "../../../support/aws/aws-state";
import { temporaryFolder } from "../../../support/temporary-folder";
import type { Terraform } from "../../../support/terraform";
import type { Evidence } from "./private-keys";

const PLAN_AS_JSON = "plan as JSON";

/** Creates a plan, and returns it and the state in all formats of Terraform. */
export async function evidenceOfPlan(
  terraform: Terraform,
  folder: string,
  planArguments: readonly string[] = [],
): Promise<Evidence[]> {
  const scratch = temporaryFolder("plan");
  try {
    const file = join(scratch, "plan");
    const commands: readonly [kind: string, args: readonly string[]][] = [
      ["plan as it is printed", ["plan", "-input=false", "-no-color", `-out=${file}`, ...planArguments]],
      [PLAN_AS_JSON, ["show", "-json", file]],
      ["state as JSON", ["show", "-json"]],
      ["outputs", ["output", "-json"]],
    ];
    const printed: Evidence[] = [];
    for (const [kind, args] of commands) {
      const { stdout } = await terraform.run(folder, args);
      printed.push({ kind, place: args.join(" "), content: Buffer.from(stdout) });
    }
    return [...printed, ...(await zipEntries(file, scratch))];
  } finally {
    await rm(scratch, { recursive: true });
  }
}

/** The changes in a plan, e.g. `update aws_vpc.network_vpc`. */
export function plannedActions(evidence: readonly Evidence[]): string[] {
  const json = evidence.find(({ kind }) => kind === PLAN_AS_JSON)?.content.toString() ?? "";
  const { resource_changes: changes } = JSON.parse(json) as {
    resource_changes: { address: string; change: { actions: string[] } }[];
  };
  return changes
    .map(({ address, change }) => `${change.actions.join(" and ")} ${address}`)
    .filter((action) => !/^(no-op|read) /.test(action));
}

/** A plan file is a zip archive. */
async function zipEntries(file: string, scratch: string): Promise<Evidence[]> {
  const content = await readFile(file);
  const folder = join(scratch, "entries");
  const { failure } = await runProgram("python3", ["-m", "zipfile", "--extract", file, folder]);
  if (failure !== undefined) throw new Error(`cannot unpack ${file}: ${failure}`);
  const entries = await filesBelow(folder, () => "plan file");
  return [{ kind: "plan file", place: file, content }, ...entries];
}

/** Types of files in a project. Other files belong to the user. */
const KINDS: readonly [pattern: RegExp, kind: string][] = [
  [/\.tf\.json$/, "synthesized JSON"],
  [/\.tfstate$/, "state file"],
  [/\.tfstate\.backup$/, "backup of the state"],
];

/** Returns all files in a project's folder, except private keys and the etcd release. */
export async function evidenceInProject(folder: string): Promise<Evidence[]> {
  return filesBelow(folder, (path) => {
    if (path.startsWith("pki/") || path.endsWith(".tar.gz")) return undefined;
    return KINDS.find(([pattern]) => pattern.test(path))?.[1] ?? "another file of the project";
  });
}

/** Returns files, without following links to providers. */
async function filesBelow(
  root: string,
  kindOf: (path: string) => string | undefined,
  folder = "",
): Promise<Evidence[]> {
  const evidence: Evidence[] = [];
  for (const entry of await readdir(join(root, folder), { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) evidence.push(...(await filesBelow(root, kindOf, path)));
    const kind = entry.isFile() ? kindOf(path) : undefined;
    if (kind !== undefined) evidence.push({ kind, place: path, content: await readFile(join(root, path)) });
  }
  return evidence;
}

/** Returns the user data of all instances. */
export function evidenceOfUserData({ instances }: AwsState): Evidence[] {
  return instances.map(({ id, userData }) => ({
    kind: "user data",
    place: id,
    content: Buffer.from(userData ?? ""),
  }));
}
