import { readFileSync } from "node:fs";
import { join } from "node:path";

type ByName = Readonly<Record<string, unknown>>;

/** The parts of `cdk.tf.json` that are read: https://developer.hashicorp.com/terraform/language/syntax/json */
interface StackJson {
  readonly resource?: Readonly<Record<string, ByName>>;
  readonly data?: Readonly<Record<string, ByName>>;
  readonly module?: ByName;
  readonly locals?: ByName;
}

/** Matches names with dots, such as `aws_iam_role.app.name` in an expression, or an entry of `depends_on`. */
const REFERENCE = /\b[\w-]+(\.[\w-]+)+/g;

/** Whether `reference` is the block at `address`, or one of its attributes, instances or nested resources. */
export const isPartOf = (reference: string, address: string): boolean =>
  reference === address || reference.startsWith(`${address}.`) || reference.startsWith(`${address}[`);

/** The dependencies in a synthesized stack. The JSON of a plan cannot replace it, because it omits the locals. */
export class Configuration {
  /** The references in each resource, data source, module and local, by its address. */
  private readonly references = new Map<string, readonly string[]>();

  constructor(folder: string) {
    const json = JSON.parse(readFileSync(join(folder, "cdk.tf.json"), "utf8")) as StackJson;
    for (const [type, blocks] of Object.entries(json.resource ?? {})) this.add(type, blocks);
    for (const [type, blocks] of Object.entries(json.data ?? {})) this.add(`data.${type}`, blocks);
    this.add("module", json.module);
    this.add("local", json.locals);
  }

  /** Addresses of the resources, data sources and modules. */
  get addresses(): string[] {
    return [...this.references.keys()].filter((address) => !address.startsWith("local."));
  }

  /** Returns `address`, and the addresses of all blocks that depend on it, directly or indirectly. */
  withDependents(address: string): string[] {
    const found = new Set([address]);
    // The loop also visits the addresses that it adds.
    for (const dependency of found) {
      for (const [dependent, references] of this.references) {
        if (references.some((reference) => isPartOf(reference, dependency))) found.add(dependent);
      }
    }
    return [...found];
  }

  private add(prefix: string, blocks: ByName = {}): void {
    for (const [name, block] of Object.entries(blocks)) {
      this.references.set(`${prefix}.${name}`, JSON.stringify(block).match(REFERENCE) ?? []);
    }
  }
}
