import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import type { AwsDefinition, ClusterDefinition } from "../../../../lib/cluster/definition";
import { CLUSTER_OUTPUT, parseOutputs } from "../../../../lib/cluster/outputs";
import type { SettingsInput } from "../../../../lib/cluster/settings";
import { AwsProject, DEPLOY_OPTIONS, SHORT_CHECK } from "../../../support/aws/aws-project";
import type { AwsInstance, AwsState } from "../../../support/aws/aws-state";
import { releaseMirror, type ReleaseMirror } from "../../../support/aws/release-mirror";
import type { CliResult } from "../../../support/cli";
import { TOPIC } from "./alarms";
import { planOf, type Plan } from "./plan";
import type { Evidence, KnownKey } from "./private-keys";

export const REGION = "eu-central-1";
export const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"] as const;
/** An instance type with this machine's architecture, because the tarball contains this machine's etcd. */
const INSTANCE_TYPE = { amd64: "m7i.large", arm64: "m7g.large" } as const;

/** The tag that the organization's policy requires. */
const REQUIRED_TAG = "cost-center";

/** Changes compared to the first definition. */
export interface Changes {
  readonly members?: ClusterDefinition["members"];
  /** An etcd release that the mirror does not have. */
  readonly release?: string;
  readonly settings?: SettingsInput;
  readonly tls?: false | undefined;
  readonly auth?: boolean | "keep";
  readonly postDeployCheck?: boolean;
  readonly aws?: Partial<AwsDefinition>;
}

/** A cluster with its project and emulated AWS. Records all output. */
export class ClusterLife {
  /** The output of all commands. */
  readonly transcripts: Evidence[] = [];
  /** All private keys that the project has ever had. */
  readonly keys: KnownKey[] = [];
  private changes: Changes = {};

  private constructor(
    readonly project: AwsProject,
    readonly mirror: ReleaseMirror,
  ) {}

  static async begin(): Promise<ClusterLife> {
    const project = await AwsProject.create({
      definition: "",
      region: REGION,
      requiredTag: REQUIRED_TAG,
    });
    try {
      const life = new ClusterLife(project, await releaseMirror(project.namespace));
      await life.define({});
      return life;
    } catch (error) {
      await project.dispose();
      throw error;
    }
  }

  /** Creates or renews the certificates. */
  async pki(...args: readonly string[]): Promise<void> {
    const { code, output } = await this.cli("pki", ...args);
    if (code !== 0) throw new Error(output);
    const files = await readdir(join(this.project.folder, "pki"), { recursive: true });
    for (const name of files.filter((file) => file.endsWith(".key")))
      this.keys.push({ name, pem: await readFile(join(this.project.folder, "pki", name), "utf8") });
  }

  /** Changes the definition. Earlier changes are kept. */
  async define({ aws, ...others }: Changes): Promise<void> {
    this.changes = {
      ...this.changes,
      ...others,
      aws: { ...this.changes.aws, ...aws },
    };
    const { architecture, server } = this.mirror;
    const { release, sha256 } =
      this.changes.release === undefined || this.changes.release === this.mirror.release
        ? this.mirror
        : { release: this.changes.release, sha256: "f".repeat(64) };
    const definition = {
      name: "demo",
      target: "aws",
      ...(this.changes.members === undefined ? {} : { members: this.changes.members }),
      etcd: {
        release,
        sha256: { [architecture]: sha256 },
        downloadBaseUrl: server.url,
        settings: { quotaBackendBytes: "2GiB", ...this.changes.settings },
      },
      ...(this.changes.tls === undefined ? {} : { tls: this.changes.tls }),
      auth: this.changes.auth,
      postDeployCheck: this.changes.postDeployCheck,
      aws: {
        region: REGION,
        instanceType: INSTANCE_TYPE[architecture],
        dns: { domain: "etcd.example.internal" },
        alarms: { topicArn: TOPIC },
        terminationProtection: true,
        sessionManager: false,
        network: { endpoints: ["ssm", "ssmmessages"] },
        ...this.changes.aws,
        tags: { [REQUIRED_TAG]: "42", ...this.changes.aws?.tags },
      },
    } satisfies ClusterDefinition;
    await this.project.write("cluster.yaml", stringify(definition));
  }

  /** Changes the definition until `use` has settled. */
  async with<T>(changes: Changes, use: () => Promise<T>): Promise<T> {
    const before = this.changes;
    await this.define(changes);
    try {
      return await use();
    } finally {
      this.changes = before;
      await this.define({});
    }
  }

  cli(...args: readonly string[]): Promise<CliResult> {
    return this.recorded(`cdktf-etcd ${args.join(" ")}`, this.project.run(args, SHORT_CHECK));
  }

  deploy(): Promise<CliResult> {
    return this.recorded("cdktf-etcd up", this.project.deploy());
  }

  destroy(): Promise<CliResult> {
    return this.recorded("cdktf-etcd down", this.project.destroy());
  }

  /** Runs a command that our output suggests, without confirmation. */
  runPrinted(line: string): Promise<CliResult> {
    const unattended = `${line} ${DEPLOY_OPTIONS.join(" ")}`;
    return this.recorded(line, this.project.shell(unattended, SHORT_CHECK));
  }

  /** Synthesizes the definition and creates a plan without refreshing the state, which is faster. */
  async synthAndPlan(...options: readonly string[]): Promise<Plan> {
    await this.project.synth();
    return this.plan("-refresh=false", ...options);
  }

  /** Creates a plan for the last synthesized stack. */
  async plan(...options: readonly string[]): Promise<Plan> {
    const { stdout, ...plan } = await planOf(this.project.terraform, this.project.stackFolder, options);
    this.transcripts.push(outputOf("terraform plan -json", stdout));
    return plan;
  }

  readBack(): Promise<AwsState> {
    return this.project.readBack();
  }

  /** The settings with which a member's instance was created, as `up` compares them. */
  async deployedSettings(member: string): Promise<Readonly<Record<string, string>>> {
    const { stdout } = await this.project.terraform.run(this.project.stackFolder, ["output", "-json"]);
    const outputs = parseOutputs(
      (JSON.parse(stdout) as Record<string, { value: unknown }>)[CLUSTER_OUTPUT]?.value,
    );
    return outputs?.members.find(({ name }) => name === member)?.aws?.settings ?? {};
  }

  async dispose(): Promise<void> {
    await this.project.dispose();
    await this.mirror.remove();
  }

  private async recorded(name: string, running: Promise<CliResult>): Promise<CliResult> {
    const result = await running;
    this.transcripts.push(outputOf(name, result.output));
    return result;
  }
}

function outputOf(command: string, text: string): Evidence {
  return { kind: "output of a command", place: command, content: Buffer.from(text) };
}

/** Returns the instance of a member. */
export function instanceOf(state: AwsState, member: string): AwsInstance {
  const found = state.instances.filter(({ tags }) => tags["etcd-member"] === member);
  if (found.length !== 1) throw new Error(`${member} has ${found.length} instances`);
  return found[0]!;
}

/** IDs of the instances, by member. */
export function instanceIds(state: AwsState): Record<string, string> {
  return Object.fromEntries(MEMBERS.map((member) => [member, instanceOf(state, member).id]));
}
