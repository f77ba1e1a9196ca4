import { Lazy, LocalBackend, S3Backend, TerraformOutput, TerraformStack, type TerraformElement } from "cdktf";
import { Construct } from "constructs";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { initialCluster, stackId, stateFileName, type Cluster } from "../cluster/cluster";
import { CLUSTER_OUTPUT, type ClusterOutputs } from "../cluster/outputs";
import { TRAITS } from "../cluster/traits";
import { commandFor, IN_ANY_SHELL } from "../common/advice";
import { authReminder, uncheckedWarning } from "../project/deploy-warnings";
import { unescapedProjectFolder } from "./cli-command";

/** Construct ID of the cluster. */
export const CLUSTER_ID = "cluster";

/**
 * Leading parts of construct paths, such as `cluster/members`, that are dropped to shorten Terraform resource names.
 */
const OMITTED_SCOPES = [[CLUSTER_ID, "members"], [CLUSTER_ID]];

/** A valid Terraform name. https://developer.hashicorp.com/terraform/language/syntax/configuration#identifiers */
const IDENTIFIER = /^[A-Za-z_][A-Za-z0-9_-]*$/;

type BlocksByType = Record<string, Record<string, { "//"?: unknown }>>;

/**
 * Base class of the Terraform stacks that deploy a `cluster.yaml`. Configures the state backend, and gives resources
 * short names without CDKTF's hash.
 */
export abstract class EtcdStack extends TerraformStack {
  constructor(scope: Construct, cluster: Cluster) {
    super(scope, stackId(cluster));
    addStateBackend(this, cluster);
  }

  /**
   * Writes Terraform's `required_version` to a `versions.tf` next to the synthesized JSON. The file is separate because
   * the security scanner checkov cannot parse JSON with that setting, and would then report no findings.
   */
  protected requireTerraform(versions: string): void {
    afterSynthesis(this, (folder) =>
      writeFileSync(join(folder, "versions.tf"), `terraform {\n  required_version = "${versions}"\n}\n`),
    );
  }

  /** Skips CDKTF's slow search for references to other stacks. This stack has none. */
  override prepareStack(): void {
    // Nothing to prepare.
  }

  /**
   * Returns the stack's JSON without the `//` metadata that CDKTF adds to each resource and data source. The metadata
   * only repeats the construct path, which the block's name already shows.
   */
  override toTerraform(): unknown {
    const json = super.toTerraform() as Partial<Record<"resource" | "data", BlocksByType>>;
    for (const blocks of [json.resource, json.data].flatMap((byType) => Object.values(byType ?? {}))) {
      for (const block of Object.values(blocks)) delete block["//"];
    }

    // CDKTF also lists the names of all overrides, which tell a reviewer nothing.
    delete (json as { "//": { metadata: { overrides?: unknown } } })["//"].metadata.overrides;
    return json;
  }

  /**
   * Returns the Terraform name of a resource or other element, without CDKTF's hash suffix where possible. For example,
   * the construct `cluster/members/etcd-0/instance` is named `etcd-0_instance`.
   */
  protected override allocateLogicalId(element: TerraformElement | Construct["node"]): string {
    const node = "node" in element ? element.node : element;
    const scopes = node.path.split("/").slice(1);
    const omitted =
      OMITTED_SCOPES.find((prefix) => prefix.every((scope, index) => scopes[index] === scope)) ?? [];
    const id = scopes.slice(omitted.length).join("_");
    // Member names can start with a digit or contain a dot.
    return IDENTIFIER.test(id) ? id : super.allocateLogicalId(element);
  }
}

/**
 * Returns the `--stack` value for CLI commands suggested in messages: `cdktf.out/stacks/NAME`. Returns undefined for a
 * stack generated from `cluster.yaml`, because only user-written CDKTF stacks need that option.
 */
export function stackOption(scope: Construct): string | undefined {
  const stack = TerraformStack.of(scope);
  return stack instanceof EtcdStack ? undefined : `cdktf.out/stacks/${stack.node.id}`;
}

/** Returns the command for a rolling update, to suggest in messages: `cdktf-etcd roll`, with `--stack` if needed. */
export const rollCommand = (scope: Construct): string => commandFor("roll", { stack: stackOption(scope) });

/** Calls `write` with the stack's folder after CDKTF has synthesized the stack. */
export function afterSynthesis(stack: TerraformStack, write: (folder: string) => void): void {
  const { synthesizer } = stack;
  stack.synthesizer = {
    synthesize(session) {
      synthesizer.synthesize(session);
      write(join(session.outdir, session.manifest.forStack(stack).workingDirectory));
    },
  };
}

/**
 * Adds the cluster's Terraform outputs, such as `etcd_endpoints`.
 *
 * @returns the output with the cluster data that the cdktf-etcd CLI reads
 */
export function addOutputs(scope: Construct, cluster: Cluster, outputs: ClusterOutputs): TerraformOutput {
  const { name, members, aws } = outputs;
  // Each output prints as one line, so that the result of the post-deploy health check stays on the screen.
  const output = new TerraformOutput(scope, CLUSTER_OUTPUT, {
    // With a plain object, CDKTF 0.21 calls `util.isArray`, for which Node 24 prints a deprecation warning.
    value: Lazy.anyValue({ produce: () => outputs }),
    description:
      "Cluster data for the cdktf-etcd commands. Not secret: it is marked sensitive because it is long",
    sensitive: true,
  });
  new TerraformOutput(scope, "etcd_endpoints", { value: members.map(({ endpoint }) => endpoint).join(",") });
  if (aws !== undefined) new TerraformOutput(scope, "etcd_bucket", { value: aws.bucket });

  // A plan hides the user data, so only this output shows the peer list. It is an override, because `cdktf deploy`
  // prints each TerraformOutput a second time, which would push the verdict off the screen.
  const parent = TerraformStack.of(scope);
  const peerList = parent.getLogicalId(new Construct(scope, "etcd_initial_cluster").node);
  parent.addOverride(`output.${peerList}.value`, initialCluster(cluster.members));

  const command = (words: string): string => {
    const all = parent.node.findAll().filter(({ node }) => node.id === CLUSTER_OUTPUT);
    const folder = stackOption(scope);
    const stack = folder && all.length > 1 ? `${name}=${folder}` : folder;
    return commandFor(words, { ...IN_ANY_SHELL, stack });
  };
  new TerraformOutput(scope, "etcd_verify", {
    value: Lazy.stringValue({ produce: () => command("verify") }),
  });

  if (cluster.postDeployCheck) return output;
  // On the other targets, the deploy runs `up`, which enables authentication, or fails.
  const isDone = cluster.auth === true && !TRAITS[cluster.target].rollFinishesDeploy;
  const auth = isDone ? undefined : cluster.auth;
  const produce = (): string =>
    uncheckedWarning(cluster) + (auth === undefined ? "" : `; ${authReminder(cluster, command("roll"))}`);
  new TerraformOutput(scope, "etcd_warning", { value: Lazy.stringValue({ produce }) });
  return output;
}

/** Configures the backend: S3 with a lock file, or a file in the project's folder. */
function addStateBackend(stack: TerraformStack, cluster: Cluster): void {
  const state = cluster.target === "aws" ? cluster.aws.state : undefined;
  if (state === undefined) {
    // CDKTF's default is an absolute path, which differs between checkouts.
    new LocalBackend(stack, { path: `${unescapedProjectFolder(stack)}/${stateFileName(cluster)}` });
    return;
  }

  const { kmsKeyId, ...location } = state;
  const encryption = { encrypt: true, ...(kmsKeyId === undefined ? {} : { kmsKeyId }) };
  const backend = new S3Backend(stack, { ...location, ...encryption });
  // CDKTF 0.21 does not support this argument.
  // https://developer.hashicorp.com/terraform/language/backend/s3#state-locking
  backend.addOverride("use_lockfile", true);
}
