/** What the rows about the key `clients` share. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Clients } from "../../../lib/cluster/definition-clients";
import type { Testbed } from "../../support/testbed";

export const ONE = ["a"] as const;
export const THREE = ["a", "b", "c"] as const;

/** What `Application` needs. */
export const APPLICATION = { readWrite: ["/application/"], read: ["*"] };
export const SHOP = { readWrite: ["/shop/"] };
export const CART = { readWrite: ["/cart/"] };
export const PATRONI = { readWrite: ["/patroni/"], password: true };

export const OK = "OK\n";
export const DENIED = "permission denied";

export const run = async (bed: Testbed, line: string): Promise<string> =>
  (await bed.succeeds(line.split(" "))).output;
export const withoutYes = (bed: Testbed): string[] => bed.up.filter((word) => word !== "--yes");

/** Undoes the line breaks of a report. */
export const unwrapped = (output: string): string => output.replace(/\s+/g, " ");

export const fileOf = ({ driver }: Testbed, name: string): string => join(dirname(driver.tls.certFile), name);
export const passwordOf = (bed: Testbed, name: string): string =>
  readFileSync(fileOf(bed, `${name}.password`), "utf8").trim();

export const usersOf = async (bed: Testbed): Promise<string[]> =>
  (await bed.etcdctl("user list")).split("\n");
export const isEnabled = async (bed: Testbed): Promise<boolean> =>
  (await bed.etcdctl("auth status")).includes("Status: true");

/** Writes a key with a client's files, by default below its name. @returns the output of etcdctl, even if it fails */
export function write(
  bed: Testbed,
  name: string,
  { key = `/${name}/a`, password = "" } = {},
): Promise<string> {
  const files = fileOf(bed, name);
  const login = password === "" ? "" : `--user '${name}:${password}'`;
  return bed.shell(`etcdctl --cert '${files}.crt' --key '${files}.key' ${login} put ${key} 1 2>&1 || true`);
}

export const writeWithPassword = (bed: Testbed, name: string): Promise<string> =>
  write(bed, name, { key: "/patroni/a", password: passwordOf(bed, name) });

/** Edits `clients`, and runs `up`. @returns the output */
export async function declare(bed: Testbed, clients: Clients | undefined): Promise<string> {
  await bed.edit({ clients });
  return (await bed.succeeds(bed.up)).output;
}
