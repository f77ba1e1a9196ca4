import { isUtf8 } from "node:buffer";
import { prefixRange, type KeyRange } from "../../client";
import { allOf, UsageError } from "../../common/errors";
import type { InstanceName, Layout } from "../layouts";
import type { Selection } from "./changes";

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
  return scopeAt(layout.prefixOf(service), (key) => {
    const name = parse(key, layout, service);
    return name?.service === service ? name : undefined;
  });
}

function scopeOfAll(below: string | undefined, layout: Layout): Scope {
  if (below === undefined) return scopeAt(layout.prefixOf(), (key) => parse(key, layout));
  const parent = below.replace(/\/$/, "");
  assertValidName(parent, layout);
  return scopeAt(layout.prefixOf(parent), (key) => {
    const name = parse(key, layout);
    return name?.service.startsWith(`${parent}/`) === true ? name : undefined;
  });
}

function scopeAt(prefix: string, nameOf: Scope["nameOf"]): Scope {
  return { ...prefixRange(prefix), prefix, nameOf };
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
