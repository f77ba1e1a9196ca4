import { isUtf8 } from "node:buffer";
import { prefixRange, type KeyRange } from "../../client";
import { allOf, UsageError } from "../../common/errors";
import type { Layout } from "../layouts";
import type { Selection } from "./changes";

/** The instance that a key belongs to. */
export interface InstanceName {
  readonly service: string;
  readonly instance: string;
}

/** A range of keys to list and watch, and which of them are instances looked for. */
export interface Scope extends KeyRange {
  readonly prefix: string;
  /** `undefined` for any other key. */
  nameOf(key: Buffer): InstanceName | undefined;
}

/** @throws UsageError for invalid names */
export function scopesOf(selection: Selection, layout: Layout): readonly Scope[] {
  if (typeof selection === "object" && "all" in selection) return [scopeOfAll(selection.below, layout)];
  const services = [...new Set(typeof selection === "string" ? [selection] : selection)];
  if (services.length === 0) throw noService("no service given");
  allOf(Object.fromEntries(services.map((service) => [service, () => assertValidName(service, layout)])));
  const scopes = services.map((service) => scopeOf(service, layout));
  return scopes.map((scope) => withoutInner(scope, scopes));
}

/** Only the layout knows which names are valid. */
function assertValidName(service: string, layout: Layout): void {
  try {
    layout.keyOf(service, "instance");
  } catch (error) {
    throw error instanceof UsageError ? noService(error.message) : error;
  }
}

/**
 * With goNamingLayout, the keys of `a/b` are among those of `a`. If both are followed, each key is reported once, as
 * one of `a/b`.
 */
function withoutInner(scope: Scope, scopes: readonly Scope[]): Scope {
  const inner = scopes.filter((other) => other !== scope && other.prefix.startsWith(scope.prefix));
  if (inner.length === 0) return scope;
  return {
    ...scope,
    nameOf: (key) =>
      inner.some((other) => key.toString().startsWith(other.prefix) && other.nameOf(key) !== undefined)
        ? undefined
        : scope.nameOf(key),
  };
}

function scopeOf(service: string, layout: Layout): Scope {
  const prefix = layout.prefixOf(service);
  return {
    ...prefixRange(prefix),
    prefix,
    nameOf: (key) => {
      const name = parse(key, layout, service);
      return name?.service === service ? name : undefined;
    },
  };
}

function scopeOfAll(below: string | undefined, layout: Layout): Scope {
  if (below === undefined) {
    const prefix = layout.prefixOf();
    return { ...prefixRange(prefix), prefix, nameOf: (key) => parse(key, layout) };
  }
  const start = below.endsWith("/") ? below : `${below}/`;
  assertValidName(start.slice(0, -1), layout);
  const prefix = layout.prefixOf(start.slice(0, -1));
  return {
    ...prefixRange(prefix),
    prefix,
    nameOf: (key) => {
      const name = parse(key, layout);
      return name?.service.startsWith(start) === true ? name : undefined;
    },
  };
}

/** Keys are bytes, names are text: bytes that are not UTF-8 would become another key. */
function parse(key: Buffer, layout: Layout, service?: string): InstanceName | undefined {
  return isUtf8(key) ? layout.parseKey(key.toString(), service) : undefined;
}

function noService(message: string): UsageError {
  return new UsageError(message, {
    remedy: "Use one or more service names, e.g. `user-srv/loginService`, or { all: true }.",
  });
}
