import { quoteForShell } from "../../common/messages";
import { splitClusterName } from "../../project/outputs-file";
import type { ChangeableCluster, Openable } from "../target";
import { initOwnStack } from "./run-terraform";
import { AwsSession } from "./session";
import { readOutputs, surveyStack } from "./survey";

/**
 * An `EtcdCluster` in a stack that the user's own app has synthesized. Only `roll` changes it.
 *
 * @param source `[NAME=]FOLDER`
 */
export function ownStack(source: string): Openable<ChangeableCluster> {
  const { name: clusterName, path } = splitClusterName(source);
  const rollCommand = `npx cdktf-etcd roll --stack ${quoteForShell(source)}`;
  return {
    open: (mode, options, use) =>
      AwsSession.with(options, async (session) => {
        const stack = { terraform: await initOwnStack(path, session), clusterName, rollCommand };
        await session.open(mode, await readOutputs(stack));
        const { backups, readRestore, cancelRestore } = session;
        return use({
          backups,
          readRestore,
          cancelRestore,
          preflight: () => Promise.resolve(),
          survey: (request) => surveyStack(stack, request, session),
        });
      }),
  };
}
