import type { UserCredentials } from "../../../../lib/client";
import type { Change, RegistrationState } from "../../../../lib/discovery";

/** How a client connects. Certificates and keys are in PEM. */
export interface Connection {
  readonly endpoints: readonly string[];
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string } | undefined;
  readonly user?: UserCredentials | undefined;
}

/** A command for a client process: a line of JSON on its standard input. `id` is the object that it creates or uses. */
export type Command = { readonly id: string } & (
  | {
      readonly action: "connect";
      readonly connection: Connection;
      /** Index of the member to connect to first. */
      readonly firstMember: number;
    }
  | {
      readonly action: "register";
      readonly registry: string;
      readonly options: { readonly service: string; readonly instance: string; readonly ttlSeconds: number };
    }
  | { readonly action: "discover"; readonly registry: string }
  | { readonly action: "update"; readonly metadata: Readonly<Record<string, unknown>> }
  | { readonly action: "list" }
  | {
      /** Adds, changes and removes registrations. */
      readonly action: "churn";
      readonly registry: string;
      readonly service: string;
      readonly instances: number;
      readonly perSecond: number;
    }
  | { readonly action: "close" }
);

/** A report of a client process: a line of JSON on its standard output. */
export type Report = { readonly id: string; readonly at: number } & (
  | { readonly kind: "ready"; readonly revision: string }
  | { readonly kind: "state"; readonly state: RegistrationState; readonly reason?: string | undefined }
  | ReportedChange
  | { readonly kind: "snapshot"; readonly isStale: boolean; readonly count: number }
  /** Entries have the format `key modRevision`. */
  | { readonly kind: "listed"; readonly entries: readonly string[] }
  | { readonly kind: "problem" | "failed"; readonly message: string }
  | { readonly kind: "updated" | "closed" }
);

export interface ReportedChange {
  readonly kind: "change";
  readonly type: Change["type"];
  readonly key: string;
  readonly revision: string;
  /** Revision of the instance. */
  readonly modRevision: string;
  readonly isFromList: boolean;
}

/** Milliseconds that can be compared between processes. */
export const now = (): number => performance.timeOrigin + performance.now();
