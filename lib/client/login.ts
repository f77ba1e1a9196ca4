import type { Etcd3 } from "etcd3";
import { classify, endpointProblem } from "./classify";
import type { EndpointProblem } from "./problem";

/** A user of etcd's authentication. */
export interface UserCredentials {
  readonly name: string;
  readonly password: string;
}

/** A private part of etcd3, which provides the metadata of every call. */
interface Authenticator {
  getMetadata(): Promise<{ set(key: string, value: string): void }>;
  invalidateMetadata(): void;
}

/** The token from a login; `undefined` if authentication is not enabled. */
type Token = Promise<string | undefined>;

/**
 * Logs in to one member, and keeps the token. It replaces etcd3's login, which uses `http_proxy` instead of tunnels,
 * fails if authentication is not enabled, and retries forever if a token is rejected.
 */
export class Login {
  private token: Token | undefined;

  /** Adds the token to every call of `etcd`. */
  constructor(
    etcd: Etcd3,
    /** A client for the same member without a user. */
    readonly anonymous: Etcd3,
    private readonly user: UserCredentials,
    private readonly callTimeoutMs: () => number,
  ) {
    const { pool } = etcd as unknown as { pool: { authenticator: Authenticator } };
    const original = pool.authenticator;
    pool.authenticator = {
      getMetadata: async () => {
        const [metadata, token] = await Promise.all([original.getMetadata(), this.get()]);
        if (token !== undefined) metadata.set("token", token);
        return metadata;
      },
      // Without an error, etcd3 would retry forever.
      invalidateMetadata: () => {
        throw endpointProblem("invalid-token", "the member has rejected the token");
      },
    };
  }

  /** The token of calls that are sent now. */
  get current(): Token | undefined {
    return this.token;
  }

  /**
   * Discards the token if a new one may help, unless another call has already done so.
   *
   * @param used the value of `current` before the failed call
   * @returns whether to retry the call
   */
  discardRejected({ kind }: EndpointProblem, used: Token | undefined): boolean {
    // A user is required: authentication was enabled after the login.
    if (kind !== "invalid-token" && kind !== "user-required") return false;
    if (this.token === used) this.token = undefined;
    return true;
  }

  private get(): Token {
    if (this.token === undefined) {
      const token = this.logIn();
      this.token = token;
      token.catch(() => {
        if (this.token === token) this.token = undefined;
      });
    }
    return this.token;
  }

  /** Requests a new token. A login needs a quorum, and the member takes about 60 ms to check the password. */
  private async logIn(): Token {
    const { name, password } = this.user;
    const callTimeoutMs = this.callTimeoutMs();
    try {
      return (await this.anonymous.auth.authenticate({ name, password })).token;
    } catch (error) {
      const problem = classify(error, { callTimeoutMs, needsQuorum: true });
      if (problem.kind === "auth-not-enabled") return undefined;
      throw problem;
    }
  }
}
