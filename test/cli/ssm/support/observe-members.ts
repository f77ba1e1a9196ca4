/**
 * Observes a cluster as `up` does, before and after an instance is replaced, and prints the results as JSON.
 * It is a program, because it first tries the members' private addresses, and so must run in a network namespace.
 *
 * Arguments: the cluster's outputs before and after the replacement, as JSON.
 */
import { placeholderMember } from "../../../../lib/changes/cluster-state";
import type { ClusterOutputs } from "../../../../lib/cluster/outputs";
import { printLine, printNotice } from "../../../../lib/common/print";
import { AwsAccess } from "../../../../lib/targets/aws/access";
import { AwsMachines } from "../../../../lib/targets/aws/machines";
import { plannedMembers, type PlannedOutput } from "../../../../lib/targets/aws/planned-members";
import { Terraform } from "../../../../lib/terraform/terraform";

async function main(before: ClusterOutputs, after: ClusterOutputs): Promise<void> {
  const io = { signal: new AbortController().signal, onLine: printNotice };
  const access = new AwsAccess(before, { ...io, readOutputs: () => Promise.resolve(after) });
  const terraform = new Terraform({ ...io, folder: "." });
  const options = { access, terraform, checkLock: () => Promise.resolve(), requested: [] };
  const machines = new AwsMachines(plannedMembers({}, before as PlannedOutput), options, io);
  const observe = async (): Promise<object> => {
    const { hasQuorum, actual } = await machines.observe();
    // The requests of the steps go through the same tunnels. These members advertise other URLs than the outputs have.
    const { members } = await machines.etcd.compareData(
      before.members.map(({ name, peerUrl, endpoint }) => ({
        ...placeholderMember(name, peerUrl),
        clientUrls: [endpoint],
      })),
    );
    return { hasQuorum, running: actual.map(({ isRunning }) => isRunning), compared: members.length };
  };
  try {
    await access.connect();
    const connected = await observe();
    await access.reconnect();
    printLine(JSON.stringify({ connected, reconnected: await observe() }));
  } finally {
    await access.close();
  }
}

const [before, after] = process.argv.slice(2).map((json) => JSON.parse(json) as ClusterOutputs);
void main(before!, after!);
