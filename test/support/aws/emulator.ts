import { spawn } from "node:child_process";
import { join } from "node:path";
import { firstLine, unref } from "../background-program";
import type { NetworkNamespace } from "../network/network-namespace";
import { BotoSession, type AwsAnswer, type AwsCall, type Credentials } from "./boto-session";
import { pythonWithMoto } from "./python";

const PROGRAM = join(__dirname, "emulator");

/** The default account of moto. */
export const ACCOUNT_ID = "123456789012";

export interface RoleCredentials extends Credentials {
  readonly sessionToken: string;
  readonly expiresAt: Date;
}

/** Credentials with all permissions. */
const ADMINISTRATOR: Credentials = { accessKeyId: "testing", secretAccessKey: "testing" };

/** Credentials of a project's commands. They have all permissions, unless an IAM user `deployer` exists. */
export const DEPLOYER: Credentials = { accessKeyId: "deployer", secretAccessKey: "testing" };

/** An emulated AWS API in a network namespace. */
export class Emulator {
  private boto: BotoSession | undefined;

  private constructor(
    private readonly python: string,
    private readonly namespace: NetworkNamespace,
    readonly region: string,
    /** URL, which is only reachable from the namespace. */
    readonly endpoint: string,
  ) {}

  /**
   * Starts the emulator. It exits with the namespace or this process.
   * @param options see `emulator/__main__.py`
   */
  static async start(
    namespace: NetworkNamespace,
    region: string,
    options: readonly string[] = [],
  ): Promise<Emulator> {
    const python = await pythonWithMoto();
    const [file, ...args] = namespace.command([python, PROGRAM, ...options], __dirname);
    const program = spawn(file, args, {
      // This machine may have its own metadata service.
      env: { ...process.env, PYTHONDONTWRITEBYTECODE: "1", AWS_EC2_METADATA_DISABLED: "true" },
      stdio: ["pipe", "pipe", "inherit"],
    });
    const { port } = JSON.parse(await firstLine(program)) as { port: number };
    unref(program);
    return new Emulator(python, namespace, region, `http://127.0.0.1:${port}`);
  }

  /**
   * All that programs need to take this for AWS, and nothing of this machine's AWS configuration.
   * @see https://docs.aws.amazon.com/sdkref/latest/guide/feature-ss-endpoints.html
   */
  env(credentials: Credentials = ADMINISTRATOR): NodeJS.ProcessEnv {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("AWS_"));
    return {
      ...Object.fromEntries(inherited),
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_REGION: this.region,
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      ...(credentials.sessionToken === undefined ? {} : { AWS_SESSION_TOKEN: credentials.sessionToken }),
      AWS_CONFIG_FILE: "/dev/null",
      AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
      AWS_EC2_METADATA_DISABLED: "true",
      // Errors of the emulator are permanent, so more attempts would only delay them.
      AWS_MAX_ATTEMPTS: "2",
    };
  }

  /**
   * Like {@link env}, with what the AWS provider needs for S3 Control. It prepends the account ID to the endpoint's
   * host. With the emulator as its proxy, it does not have to resolve that name.
   */
  providerEnv(): NodeJS.ProcessEnv {
    const withoutProxies = Object.entries(this.env(DEPLOYER)).filter(([name]) => !/_proxy$/i.test(name));
    return {
      ...Object.fromEntries(withoutProxies),
      AWS_ENDPOINT_URL_S3_CONTROL: "http://s3-control.test",
      HTTP_PROXY: this.endpoint,
      NO_PROXY: "127.0.0.1",
    };
  }

  /** Sends a request. Returns errors instead of throwing them. */
  call(call: AwsCall): Promise<AwsAnswer> {
    this.boto ??= new BotoSession(this.python, this.region, this.pythonEnv(), (words) =>
      this.namespace.command(words, __dirname),
    );
    return this.boto.call(call);
  }

  /**
   * The same as the administrator, for a request that has to be granted.
   * @throws Error with the refusal
   */
  async response(
    service: string,
    operation: string,
    parameters: Readonly<Record<string, unknown>> = {},
  ): Promise<Readonly<Record<string, unknown>>> {
    const answer = await this.call({ service, operation, parameters });
    if (!answer.ok) throw new Error(`${operation}: ${answer.code}: ${answer.message}`);
    return answer.response;
  }

  /**
   * Compares an IAM policy with the permissions that AWS would have checked for all requests of Terraform.
   *
   * @param requests other requests to compare it with. Their condition keys are in lower case.
   * @returns the permissions that the policy lacks, and its actions that no request needed
   */
  async comparePolicy(
    policy: object,
    requests?: readonly (readonly [action: string, resource: string, context: object])[],
  ): Promise<{ missing: string[]; unused: string[] }> {
    return (await this.response("emulator", "compare_policy", { policy, requests })) as never;
  }

  /** EC2 refuses to stop or delete anything in this availability zone from now on. `undefined` ends that. */
  async loseZone(zone: string | undefined): Promise<void> {
    await this.response("emulator", "lose_zone", { zone: zone ?? "" });
  }

  /**
   * Returns the credentials of an instance with this role. The emulator checks the role's policies for all requests.
   */
  async roleCredentials(roleName: string, sessionName = "test"): Promise<RoleCredentials> {
    const parameters = {
      RoleArn: `arn:aws:iam::${ACCOUNT_ID}:role/${roleName}`,
      RoleSessionName: sessionName,
    };
    const answer = await this.call({ service: "sts", operation: "assume_role", parameters });
    if (!answer.ok) throw new Error(`no credentials for ${roleName}: ${JSON.stringify(answer)}`);
    const credentials = answer.response["Credentials"] as Record<string, string>;
    return {
      accessKeyId: credentials["AccessKeyId"]!,
      secretAccessKey: credentials["SecretAccessKey"]!,
      sessionToken: credentials["SessionToken"]!,
      expiresAt: new Date(credentials["Expiration"]!),
    };
  }

  private pythonEnv(): NodeJS.ProcessEnv {
    return { ...this.env(), PYTHONDONTWRITEBYTECODE: "1" };
  }
}
