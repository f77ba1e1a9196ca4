import { ENDPOINT_STATUS, parseEndpointStatus } from "../endpoint-status";
import type { Lab } from "./lab";

/** Name of the leader, from etcdctl on the machines. */
export async function leaderOf(lab: Lab): Promise<string> {
  const statuses = lab.machines.map(async (machine) => {
    const { stdout } = await machine.exec(["bash", "-lc", ["etcdctl", ...ENDPOINT_STATUS].join(" ")]);
    return { name: machine.name, isLeader: parseEndpointStatus(stdout).some(({ isLeader }) => isLeader) };
  });
  const leader = (await Promise.all(statuses)).find(({ isLeader }) => isLeader);
  if (leader === undefined) throw new Error("no member is leader");
  return leader.name;
}
