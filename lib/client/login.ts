import type { Etcd3 } from "etcd3";
import { classify, endpointProblem } from "./classify";
import type { MemberClient } from "./member-client";
import { isAboutUser, settle, type EndpointProblem } from "./problem";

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

/** `undefined` if authentication is not enabled. */
type Token = Promise<string | undefined>;

/**
 * Replaces the login of etcd3, which does not use tunnels but the proxy in `http_proxy`, fails if authentication is not
 * enabled, and retries forever if a token is rejected.
 */
export class Login {
  private token: Token | undefined;

  private constructor(
    /** A client for the same member without a user. */
    readonly anonymous: Etcd3,
    private readonly user: UserCredentials,
    private readonly callTimeoutMs: () => number,
  ) {}

  /** Adds the token to every call of `etcd`. */
  static attach(etcd: Etcd3, anonymous: Etcd3, user: UserCredentials, callTimeoutMs: () => number): Login {
    const login = new Login(anonymous, user, callTimeoutMs);
    const { pool } = etcd as unknown as { pool: { authenticator: Authenticator } };
    const own = pool.authenticator;
    pool.authenticator = {
      getMetadata: async () => {
        const [metadata, token] = await Promise.all([own.getMetadata(), login.get()]);
        if (token !== undefined) metadata.set("token", token);
        return metadata;
      },
      // Without an error, etcd3 would retry forever.
      invalidateMetadata: () => {
        throw endpointProblem("invalid-token", "the member has rejected the token");
      },
    };
    return login;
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

  /** A login needs a quorum, and the member takes about 60 ms to check the password. */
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

/**
 * Whether authentication is enabled. This tries to log in without a user name: the error shows the status. A request
 * for the status would go through the Raft log, where it makes members with 3.4 panic (`applierV3backend.Apply` in
 * their etcdserver/apply.go).
 *
 * @throws EndpointProblem
 */
export async function isAuthEnabled(member: MemberClient): Promise<boolean> {
  const noUser = { name: "", password: "" };
  const login = await settle(
    member.call((etcd, options) => etcd.auth.authenticate(noUser, options), { isAnonymous: true }),
  );
  if (login.ok || isAboutUser(login.problem.kind)) return true;
  if (login.problem.kind === "auth-not-enabled") return false;
  throw login.problem;
}

/**
 * Whether an existing user can log in with a password. etcd reports this only in the error of a login, and only if
 * authentication is enabled.
 *
 * @throws EndpointProblem
 */
export async function hasPassword(member: MemberClient, name: string): Promise<boolean> {
  const login = await settle(
    member.call((etcd, options) => etcd.auth.authenticate({ name, password: "" }, options), {
      isAnonymous: true,
    }),
  );
  if (!login.ok && login.problem.detail.includes("no password user")) return false;
  if (login.ok || isAboutUser(login.problem.kind)) return true;
  throw login.problem;
}
