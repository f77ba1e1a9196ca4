import { TerraformStack, Testing } from "cdktf";
import type { IConstruct } from "constructs";
import { relative, resolve } from "node:path";
import { parse } from "yaml";
import { hasManagedPki, type Cluster } from "../../lib/cluster/cluster";
import { ensurePki } from "../../lib/pki/issue";
import { buildApp } from "./build-app";

const REPOSITORY = resolve(".");

export type Attributes = Readonly<Record<string, unknown>>;

interface TerraformJson {
  readonly terraform: Attributes;
  readonly locals?: Attributes;
  readonly moved?: readonly { readonly from: string; readonly to: string }[];
  readonly resource?: Readonly<Record<string, Readonly<Record<string, Attributes>>>>;
  readonly data?: Readonly<Record<string, Readonly<Record<string, Attributes>>>>;
  readonly output?: Readonly<Record<string, { readonly value: unknown }>>;
  readonly check?: Readonly<Record<string, { readonly assert: readonly Assertion[] }>>;
}

interface Assertion {
  readonly condition: string;
  readonly error_message: string;
}

/** The Terraform JSON of a stack. */
export class Synthesized {
  readonly json: TerraformJson;

  private constructor(
    /** Without CDKTF's metadata, and with the paths that it would have in the repository. */
    readonly text: string,
  ) {
    this.json = JSON.parse(text) as TerraformJson;
  }

  /** Synthesizes and validates the stack in memory. */
  static of(stack: TerraformStack): Synthesized {
    const text = Testing.synth(stack, true);
    const toRepository = relative(process.cwd(), REPOSITORY);
    const short = toRepository === "" ? text : text.replaceAll(`${toRepository}/`, "");
    // The paths were quoted if that of the repository has spaces.
    return new Synthesized(short.replaceAll(/'(bin\/[\w.-]+)'/g, "$1"));
  }

  /** All resources of a type, by name. */
  resources(type: string): Readonly<Record<string, Attributes>> {
    return this.json.resource?.[type] ?? {};
  }

  all(type: string): Attributes[] {
    return Object.values(this.resources(type));
  }

  /** All data sources of a type, by name. */
  data(type: string): Readonly<Record<string, Attributes>> {
    return this.json.data?.[type] ?? {};
  }

  get types(): string[] {
    return Object.keys(this.json.resource ?? {});
  }

  /** User data, in the order of the members. */
  get userData(): string[] {
    return this.all("aws_instance").map(({ user_data }) => this.joined(user_data));
  }

  /** The text of an attribute whose lines are in a local. */
  private joined(attribute: unknown): string {
    const [, name = ""] = /^\$\{sensitive\(join\("\\n", local\.([\w-]+)\)\)\}$/.exec(String(attribute)) ?? [];
    const lines = this.json.locals?.[name];
    if (!Array.isArray(lines)) throw new TypeError(`no lines: ${String(attribute)}`);
    return lines.join("\n");
  }
}

/** Synthesizes the stack of a cluster in a project with certificates. */
export async function synthesize(cluster: Cluster): Promise<Synthesized> {
  await addCertificates(cluster);
  return Synthesized.of(onlyStack(await buildApp(cluster)));
}

/** Creates the certificates in the working directory, like `cdktf-etcd pki init`. */
export async function addCertificates(cluster: Cluster): Promise<void> {
  // For local clusters, the deploy creates the certificates.
  if (cluster.target === "local" || !hasManagedPki(cluster)) return;
  if (process.cwd() === REPOSITORY)
    throw new Error("do not create keys in the repository: call useProject()");
  await ensurePki(cluster);
}

export function onlyStack(app: IConstruct): TerraformStack {
  const stacks = app.node.children.filter((child) => TerraformStack.isStack(child));
  const [stack] = stacks;
  if (stack === undefined || stacks.length !== 1) throw new Error(`expected one stack, got ${stacks.length}`);
  return stack;
}

/** Returns a variable of etcd.env in user data. */
export function environmentOf(userData: string, variable: string): string | undefined {
  const { write_files: files } = parse(userData) as { write_files: { path: string; content: string }[] };
  const lines = files.find(({ path }) => path === "/etc/etcd/etcd.env")?.content.split("\n") ?? [];
  return lines.find((line) => line.startsWith(`${variable}=`))?.slice(variable.length + 1);
}

/** Lines of a `cdk.tf.json` that are too long for a review. Those of user data do not count. */
export function longLines(text: string): string[] {
  const withoutUserData = text.replaceAll(/^ {4}"[\w-]+_user_data\w*": \[$[^]*?^ {4}\]/gm, "");
  return withoutUserData.split("\n").filter((line) => line.length > 400 && !/^ +"user_data":/.test(line));
}
