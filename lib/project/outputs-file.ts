import { parseOutputs, type ClusterOutputs } from "../cluster/outputs";
import { ExternalError, UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { isDeeperThan } from "../common/parse-json";
import { inputName, readInputText } from "../common/read-input";
import { parseOutputJson } from "../terraform/state";

/** Maximum nesting depth of a file with Terraform outputs. Real ones have about ten levels. */
const MAX_DEPTH = 50;

/**
 * Reads the Terraform output of a cluster from the file of `--outputs-file`.
 *
 * @param option `FILE`, or `NAME=FILE` for a file with several clusters; `-` is standard input
 * @throws {UsageError} if the file cannot be read, or does not contain exactly one cluster of this name
 * @throws {ExternalError} if it is not JSON, or this version cannot read the output
 */
export function readOutputsFile(option: string): ClusterOutputs {
  const { name, path: file } = splitClusterName(option);
  if (file === "") throw new UsageError("--outputs-file is empty", { remedy: "use --outputs-file FILE" });
  const origin = inputName(file);
  const json = readJson(file, "--outputs-file", "write it with `terraform output -json`");

  const clusters = withUniqueNames(clustersIn(json));
  const [first, ...others] = clusters;
  if (first === undefined) {
    throw new UsageError(`no output of an etcd cluster found in ${origin}`, {
      remedy:
        "write it with `terraform output -json` after the deploy, or with `cdktf deploy --outputs-file FILE --outputs-file-include-sensitive-outputs`",
    });
  }

  const names = joinAnd([...clusters.keys()]);
  if (name === undefined && others.length > 0) {
    throw new UsageError(`${origin} contains several clusters: ${names}`, {
      remedy: `select one, for example with --outputs-file ${first[0]}=${file}`,
    });
  }

  const value = name === undefined ? first[1] : clusters.get(name);
  if (value === undefined) {
    throw new UsageError(`cluster ${name} not found in ${origin}, which contains ${names}`);
  }
  return outputsFrom(value, origin);
}

const MEMBERS_OUTPUT = "etcd_members";

/**
 * Reads the member list for `ssh.membersFrom`: the output `etcd_members` in a JSON file of Terraform outputs. The
 * entries are not validated.
 *
 * @throws {UsageError} if the file cannot be read, or does not have the output exactly once
 */
export function readMembers(file: string): unknown {
  const remedy = `write it with \`terraform output -json\` or \`cdktf deploy --outputs-file\`, with one output ${MEMBERS_OUTPUT}: a list of { name, address }`;
  const find = (json: unknown): unknown[] =>
    Object.entries(typeof json === "object" ? (json ?? {}) : {}).flatMap(([key, value]: [string, unknown]) =>
      key === MEMBERS_OUTPUT ? [(value as { value?: unknown } | null)?.value ?? value] : find(value),
    );
  const found = find(readJson(file, "ssh.membersFrom", remedy));

  if (found.length !== 1) {
    const outputs = found.length === 0 ? "no output" : "several outputs named";
    throw new UsageError(`${file} has ${outputs} ${MEMBERS_OUTPUT}`, { remedy });
  }
  // The definition's schema would first validate each item of a long list.
  if (!Array.isArray(found[0]) || found[0].length > 7) {
    throw new UsageError(`${MEMBERS_OUTPUT} in ${file} is not a list of up to 7 members`, { remedy });
  }

  // Terraform writes null for attributes that are not set.
  return JSON.parse(JSON.stringify(found[0]), (_, value: unknown) => value ?? undefined);
}

/** Splits an option value of the form `[NAME=]PATH` into the optional cluster name and the path. */
export function splitClusterName(option: string): { name: string | undefined; path: string } {
  const [, name, path = ""] = /^(?:([\w.-]+)=)?(.*)$/s.exec(option) ?? [];
  return { name, path };
}

/** @param origin the option or key that names the file */
function readJson(file: string, origin: string, remedy: string): unknown {
  const json = parseOutputJson(readInputText(file, `${origin} ${file}`, remedy), inputName(file), remedy);
  if (!isDeeperThan(MAX_DEPTH, json)) return json;
  throw new UsageError(`${inputName(file)} is nested deeper than ${MAX_DEPTH} levels`, { remedy });
}

interface FoundCluster {
  /** The JSON keys that lead from the root of the outputs file to this cluster's Terraform output. */
  readonly path: readonly string[];
  readonly value: object;
}

/**
 * Recursively finds the etcd clusters in the JSON of Terraform outputs. They are recognized by shape, because their
 * keys vary: `terraform output -json` has generated names, and `cdktf deploy --outputs-file` nests them by stack and
 * construct.
 */
function clustersIn(json: unknown, path: readonly string[] = []): FoundCluster[] {
  if (typeof json !== "object" || json === null) return [];
  // `terraform output -json` also has the type of each output, with the same keys.
  if ("schemaVersion" in json && typeof json.schemaVersion === "number" && "members" in json) {
    return [{ path, value: json }];
  }
  return Object.entries(json).flatMap(([key, value]) => clustersIn(value, [...path, key]));
}

/** Maps each cluster's name to its Terraform output. Clusters that share a name are keyed by JSON path instead. */
function withUniqueNames(found: readonly FoundCluster[]): ReadonlyMap<string, object> {
  // A stack can repeat the output under another name.
  const different = [...new Map(found.map((cluster) => [JSON.stringify(cluster.value), cluster])).values()];
  const nameOf = ({ value }: FoundCluster): string => String((value as { name?: unknown }).name);

  const counts = new Map<string, number>();
  for (const name of different.map(nameOf)) counts.set(name, (counts.get(name) ?? 0) + 1);

  return new Map(
    different.map((cluster) => {
      const isUnique = counts.get(nameOf(cluster)) === 1;
      return [isUnique ? nameOf(cluster) : cluster.path.join("."), cluster.value];
    }),
  );
}

/**
 * Validates the Terraform output of a cluster, and returns it.
 *
 * @throws {ExternalError} if the value is not the output of a cluster
 */
export function outputsFrom(value: unknown, origin: string): ClusterOutputs {
  const outputs = parseOutputs(value);
  if (outputs === undefined) {
    throw new ExternalError(`this version of cdktf-etcd cannot read the outputs in ${origin}`, {
      remedy: "deploy the cluster again with this version",
    });
  }
  return outputs;
}
