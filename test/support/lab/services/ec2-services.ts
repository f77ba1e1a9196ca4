import type { AwsInstance, AwsRole, AwsState } from "../../aws/aws-state";
import type { Emulator, RoleCredentials } from "../../aws/emulator";
import { shell } from "../../network/namespace-shell";
import type { NetworkNamespace } from "../../network/network-namespace";
import { instanceIdentity, instanceMetadata, roleMetadata, roleOf, trustsEc2 } from "./instance-metadata";
import { METADATA_ADDRESS, type MetadataInstance } from "./metadata-service";
import { ProgramSession } from "./program-session";
import { s3AddressIn } from "./s3-address";
import { s3Certificate } from "./s3-certificate";
import type { S3Connectivity } from "./s3-endpoint";

export type { S3Connectivity } from "./s3-endpoint";

/** Metadata that differs from the emulator's. */
interface InstanceOverrides {
  /** ID of the replacement instance. */
  readonly instanceId?: string;
  /** `null` for no role. */
  readonly profileArn?: string | null;
}

interface Replacement {
  /** The emulator's instance that was replaced. */
  readonly instanceId: string | undefined;
  readonly overrides: InstanceOverrides;
}

/**
 * The metadata service and S3 for the machines. Both run in the emulator's namespace, with their
 * addresses on its loopback interface, and use the emulator's data.
 */
export class Ec2Services {
  private state: AwsState | undefined;
  private readonly replacements = new Map<string, Replacement>();
  /** By instance and role. They are valid for an hour, which is longer than any test. */
  private readonly credentials = new Map<string, RoleCredentials>();
  private pendingUpdate: Promise<unknown> = Promise.resolve();

  private constructor(
    private readonly program: ProgramSession,
    private readonly emulator: Emulator,
    readonly s3Address: string,
    /** Certificate of the CA that machines must trust. */
    readonly caPem: string,
  ) {}

  /** They exit with the namespace or with this process. */
  static async start(namespace: NetworkNamespace, emulator: Emulator): Promise<Ec2Services> {
    const address = await s3AddressIn(emulator);
    for (const own of [METADATA_ADDRESS, address])
      await shell(namespace, 'ip addr replace "$1/32" dev lo', own);
    const { caPem, certPem, keyPem } = await s3Certificate(emulator.region);
    const program = ProgramSession.start(namespace);
    const emulatorPort = Number(new URL(emulator.endpoint).port);
    try {
      await program.send({ kind: "start", s3: { address, certPem, keyPem, emulatorPort } });
    } catch (error) {
      await program.stop();
      throw error;
    }
    return new Ec2Services(program, emulator, address, caPem);
  }

  /** Updates the services with this state. Only running instances get responses. */
  async update(state: AwsState): Promise<void> {
    this.state = state;
    await this.sendUpdate();
  }

  /**
   * Overrides the metadata of the instance at an address, until the emulator has another instance there.
   * @param overrides undefined to use the emulator's data again
   */
  async setInstance(address: string, overrides: InstanceOverrides | undefined): Promise<void> {
    const instanceId = this.state?.instances.find(({ privateIp }) => privateIp === address)?.id;
    if (overrides === undefined) this.replacements.delete(address);
    else this.replacements.set(address, { instanceId, overrides });
    await this.sendUpdate();
  }

  setS3Connectivity(connectivity: S3Connectivity): Promise<void> {
    return this.program.send({ kind: "S3 connectivity", connectivity });
  }

  /** Secrets of all credentials that instances have received, for tests that search for leaks. */
  get secrets(): string[] {
    return [...this.credentials.values()].flatMap((one) => [one.secretAccessKey, one.sessionToken]);
  }

  async stop(): Promise<void> {
    await this.pendingUpdate;
    await this.program.stop();
  }

  /** Runs updates in order, so that the last one takes effect. */
  private sendUpdate(): Promise<void> {
    const update = this.pendingUpdate.then(async () => {
      const { state } = this;
      if (state === undefined) return;
      const running = state.instances.filter((instance) => instance.state === "running");
      const instances = await Promise.all(running.map((instance) => this.describe(instance, state)));
      await this.program.send({ kind: "update", instances });
    });
    this.pendingUpdate = update.catch(() => undefined);
    return update;
  }

  private async describe(emulated: AwsInstance, state: AwsState): Promise<MetadataInstance> {
    const address = emulated.privateIp ?? "";
    const instance = this.withOverrides(emulated, address);
    const role = roleOf(instance, state);
    const iam = role === undefined ? {} : { iam: roleMetadata(role, await this.assume(role, instance)) };
    return {
      address,
      metadata: { ...instanceMetadata(instance, state), ...iam },
      dynamic: { "instance-identity": { document: instanceIdentity(instance) } },
      userDataBase64: instance.userDataBase64,
    };
  }

  private async assume(role: AwsRole, { id }: AwsInstance): Promise<RoleCredentials | undefined> {
    if (!trustsEc2(role)) return undefined;
    const key = `${id} ${role.name}`;
    const credentials = this.credentials.get(key) ?? (await this.emulator.roleCredentials(role.name, id));
    this.credentials.set(key, credentials);
    return credentials;
  }

  private withOverrides(instance: AwsInstance, address: string): AwsInstance {
    const replacement = this.replacements.get(address);
    if (replacement === undefined) return instance;
    if (replacement.instanceId !== undefined && replacement.instanceId !== instance.id) {
      this.replacements.delete(address);
      return instance;
    }
    const { instanceId = instance.id, profileArn = instance.profileArn } = replacement.overrides;
    return { ...instance, id: instanceId, profileArn };
  }
}
