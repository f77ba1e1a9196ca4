import { defaultEtcd } from "../support/etcd";
import { blackHole } from "../support/network/listeners";
import { RawCluster } from "../support/raw-cluster";
import { medianTimes, row } from "./measure";
import { connectionTo, cdktfEtcd, etcdctl } from "./same-facts";

/** Two of five members are behind a firewall that drops packets. */
export async function benchDeadMembers(rounds: number): Promise<string[][]> {
  const binaries = await defaultEtcd();
  const cluster = await RawCluster.start({ binaries });
  const holes = await Promise.all([blackHole(), blackHole()]);
  try {
    const { endpoints } = connectionTo(cluster, binaries);
    const connection = { binaries, endpoints: [...endpoints, ...holes.map(({ endpoint }) => endpoint)] };
    const times = medianTimes(
      [
        { ...etcdctl(connection, "endpoint", "status"), label: "etcdctl", mayFail: true },
        { ...cdktfEtcd("verify", connection, "verify"), mayFail: true },
      ],
      rounds,
    );
    const of = (label: string): number => times.get(label) ?? 0;
    return [
      row("two of five members behind a firewall: etcdctl endpoint status", of("etcdctl")),
      row("– verify", of("verify"), { label: "etcdctl", tookMs: of("etcdctl") }),
    ];
  } finally {
    await Promise.all([cluster.stop(), ...holes.map((hole) => hole.stop())]);
  }
}
