import { spawn } from "node:child_process";
import { once } from "node:events";
import { vi } from "vitest";
import { runProgram } from "../../../lib/common/run-program";

/** Debian does not assign group IDs from 65000 to 65533. */
const firstGroup = 65_000;

/** Why this machine cannot drop packets; `undefined` if it can. */
export const filterProblem: string | undefined =
  process.platform === "linux" && process.getuid?.() === 0
    ? undefined
    : "dropping packets with nftables needs Linux and root: run this with sudo";

/** The group of a member's process, which identifies its packets. */
export function groupOf(name: string): number | undefined {
  return filterProblem === undefined ? firstGroup + Number(/\d+$/.exec(name)?.[0] ?? 0) : undefined;
}

let tables = 0;

/**
 * Drops all packets between a member and its peers, also on existing connections. Clients can still reach it.
 *
 * @returns a function that removes the rules
 */
export function cutOffFromPeers(
  { name, peerUrl }: { readonly name: string; readonly peerUrl: string },
  allPeerUrls: readonly string[],
): Promise<() => Promise<void>> {
  const ports = allPeerUrls.map((url) => new URL(url).port).join(", ");
  const { port } = new URL(peerUrl);
  const group = groupOf(name) ?? -1;
  return drop([
    `output tcp dport ${port} drop`,
    `output tcp sport ${port} drop`,
    `output meta skgid ${group} tcp dport { ${ports} } drop`,
    // Packets from the peers on connections that the member opened.
    `input meta skgid ${group} tcp sport { ${ports} } drop`,
  ]);
}

/**
 * Drops all packets between a member and its clients, also on existing connections. Its peers can still reach it.
 *
 * @returns a function that removes the rules
 */
export function cutOffFromClients({ endpoint }: { readonly endpoint: string }): Promise<() => Promise<void>> {
  const { port } = new URL(endpoint);
  return drop([`output tcp dport ${port} drop`, `output tcp sport ${port} drop`]);
}

/**
 * The table is removed when `nft` exits (`flags owner` in https://manpages.debian.org/bookworm/nftables/nft.8.en.html),
 * and `nft` exits when its standard input is closed. So the rules are removed even if this process is killed.
 */
async function drop(rules: readonly string[]): Promise<() => Promise<void>> {
  const table = `cdktf_etcd_${process.pid}_${(tables += 1)}`;
  const nft = spawn("nft", ["--interactive"], { stdio: ["pipe", "ignore", "pipe"] });
  let errors = "";
  nft.stderr.on("data", (chunk: Buffer) => (errors += chunk.toString()));
  nft.stdin.write(`add table inet ${table} { flags owner; }\n`);
  nft.stdin.write(`add chain inet ${table} output { type filter hook output priority 0; }\n`);
  nft.stdin.write(`add chain inet ${table} input { type filter hook input priority 0; }\n`);
  for (const rule of rules) nft.stdin.write(`add rule inet ${table} ${rule}\n`);
  await vi.waitFor(async () => {
    const { stdout } = await runProgram("nft", ["list", "table", "inet", table]);
    if (stdout.split(" drop\n").length <= rules.length) throw new Error(`no rules: ${errors}`);
  });
  return async () => {
    const exit = once(nft, "exit");
    nft.stdin.end();
    await exit;
  };
}
