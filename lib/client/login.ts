import type { Etcd3 } from "etcd3";
import { classify, endpointProblem } from "./classify";
import type { EndpointProblem } from "./problem";

/** Name and password of an etcd user. */
export interface UserCredentials {
  readonly name: string;
  readonly password: string;
}

/** The etcd3 library's private object that supplies the gRPC metadata of every call, including the auth token. */
interface Authenticator {
  getMetadata(): Promise<{ set(key: string, value: string): void }>;
  invalidateMetadata(): void;
}

/** The token from a login; `undefined` if authentication is not enabled. */
type Token = Promise<string | undefined>;

/**
 * Logs in to one member with a password, and caches the auth token. This replaces the etcd3 library's login, which uses
 * `http_proxy` instead of tunnels, fails if authentication is not enabled, and retries forever if a token is rejected.
 */
export class Login {
  private token: Token | undefined;

  /** Patches the client `etcd` to send an auth token for `user` with every call. The first call logs in. */
  constructor(
    etcd: Etcd3,
    /** A second client for the same member that sends no auth token, e.g. for the login request itself. */
    readonly anonymous: Etcd3,
    private readonly user: UserCredentials,
    private readonly callTimeoutMs: number,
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

  /** The cached auth token that new calls use; undefined if the next call has to log in first. */
  get current(): Token | undefined {
    return this.token;
  }

  /**
   * Handles a failed etcd call: if the auth token was invalid or missing, clears the cached token so that the next call
   * logs in again.
   *
   * @param used the token that was cached when the failed call began. If a newer token has replaced it, that is kept.
   * @returns true if the token caused the failure, so the call should be retried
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

  /** Logs in with the password, and returns a new auth token, or undefined if authentication is not enabled. */
  private async logIn(): Token {
    const { name, password } = this.user;
    try {
      // A login needs a quorum, and the member takes about 60 ms to check the password.
      return (await this.anonymous.auth.authenticate({ name, password })).token;
    } catch (error) {
      const problem = classify(error, { callTimeoutMs: this.callTimeoutMs, needsQuorum: true });
      if (problem.kind === "auth-not-enabled") return undefined;
      throw problem;
    }
  }
}
