/**
 * Locks and observes a cluster as `up` does, before and after an instance is replaced, and prints the results as JSON.
 * It is a program, because it first tries the members' private addresses, and so must run in a network namespace.
 *
 * Arguments: the cluster's outputs before and after the replacement, as JSON.
 */
import { ChangeLock } from "../../../lib/changes/lock";
import { ask } from "../../../lib/changes/membership";
import type { ClusterOutputs } from "../../../lib/cluster/outputs";
import { AwsAccess } from "../../../lib/operations/connection/aws-access";
import { printLine, printNotice } from "../../../lib/print";
import { AwsMachines } from "../../../lib/targets/aws/machines";
import { plannedMembers, type PlannedOutput } from "../../../lib/targets/aws/planned-members";
import { Terraform } from "../../../lib/terraform/terraform";

async function main(before: ClusterOutputs, after: ClusterOutputs): Promise<void> {
  const options = { signal: new AbortController().signal, onLine: printNotice, user: undefined };
  const access = new AwsAccess(before, { ...options, readOutputs: () => Promise.resolve(after) });
  const lock = new ChangeLock({ ...options, withClient: access.withClient });
  const machines = new AwsMachines(plannedMembers({}, before as PlannedOutput), {
    ...{ ...options, access, lock },
    ...{
      terraform: new Terraform({ ...options, folder: "." }),
      requested: [],
      timeoutMs: 0,
      rollCommand: "",
    },
  });
  const observe = async (): Promise<object> => {
    const { hasQuorum, actual } = await machines.observe();
    const { kvs } = await access.withClient((client) =>
      ask(client, ({ kv }, call) => kv.range({ key: Buffer.from("/cdktf-etcd/lock") }, call)),
    );
    return { hasQuorum, running: actual.map(({ isRunning }) => isRunning), isLocked: kvs.length > 0 };
  };
  try {
    await access.connect();
    await lock.hold();
    const connected = await observe();
    await access.reconnect();
    await lock.hold();
    const reconnected = await observe();
    await lock.release();
    printLine(JSON.stringify({ connected, reconnected, released: await observe() }));
  } finally {
    await access.close();
  }
}

const [before, after] = process.argv.slice(2).map((json) => JSON.parse(json) as ClusterOutputs);
void main(before!, after!);
