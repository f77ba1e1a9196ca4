import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { medianTimes, row } from "./measure";
import { connectionTo, cdktfEtcd, sameFacts } from "./same-facts";

/** Compares `verify` with the calls that get the same facts, one after another, on three members. */
export async function benchVerify(rounds: number, tls: boolean): Promise<string[][]> {
  const binaries = await defaultEtcd();
  // Nobody reads the members' output during the measurement, so warnings about rejected connections would block them.
  const flags = ["--log-level=error"];
  const cluster = await RawCluster.start({ binaries, flags, ...(tls ? { tls: {} } : {}) });
  try {
    const connection = connectionTo(cluster, binaries);
    const calls = sameFacts(
      connection,
      cluster.members.map(({ peerUrl }) => peerUrl),
    );
    const times = medianTimes([...calls, cdktfEtcd("all", connection, "verify")], rounds);
    const of = (label: string): number => times.get(label) ?? 0;
    const sumMs = calls.reduce((sum, { label, times: count }) => sum + count * of(label), 0);
    const count = calls.reduce((sum, { times: each }) => sum + each, 0);
    const kind = tls ? "with mutual TLS" : "without TLS";
    const label = "the calls";
    return [
      row(`three members ${kind}: ${count} calls of etcdctl, curl${tls ? " and openssl" : ""}`, sumMs),
      row("– verify", of("all"), { label, tookMs: sumMs }),
    ];
  } finally {
    await cluster.stop();
  }
}
