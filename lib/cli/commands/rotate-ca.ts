import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../cluster/cluster";
import { ExternalError, UsageError } from "../../errors";
import { loadForAllTargets } from "../../operations/certificates";
import { commandFor, loadCluster } from "../../operations/definition-file";
import { alsoDeployedOn } from "../../operations/deployed";
import { up as planUp, type UpOptions } from "../../operations/up";
import { contextOf } from "../../pki/examine";
import { planPki, type PkiPlan } from "../../pki/plan";
import { endRotation, hasExpiredCa, nextStep, rotateCas } from "../../pki/rotate";
import { rotationOf, type Rotation } from "../../pki/rotation-state";
import { printLine } from "../../print";
import { targetOf } from "../../targets/target";
import { EXIT } from "../exit-codes";
import { ask, type ConfirmOptions } from "../output/confirm-plan";
import { up } from "./up";

export type RotateCaOptions = UpOptions & ConfirmOptions;

/** Writes and deploys the next step of a CA rotation, or finishes the present one. */
export async function rotateCa(options: RotateCaOptions, signal: AbortSignal): Promise<number> {
  const cluster = await loadCluster(options, "local");
  const plan = planPki(cluster);
  const context = contextOf({});
  const rotation = rotationOf(plan, context);
  // A run that fails after the last member has not told the user what applications need before the next step.
  const doneFile = join(plan.layout.folder, "finished-rotation-step");
  const done = existsSync(doneFile) ? Number(readFileSync(doneFile, "utf8")) : undefined;
  const isExpired = hasExpiredCa(plan, context);
  await checkTarget(cluster, options, isExpired ? plan.layout.folder : undefined);
  if (isExpired && options.allowDowntime !== true)
    throw new UsageError("a CA has expired, so all members have to restart at once; nothing was changed", {
      remedy: `to accept this, run \`${commandFor(rotateCommand(true), options)}\``,
    });
  const isUnfinished =
    !isExpired &&
    rotation !== undefined &&
    (!rotation.isWritten || rotation.step !== done || (await hasPendingMembers(options, signal)));
  const step = isUnfinished ? rotation.step : isExpired ? 3 : nextStep(rotation);
  const again = `run \`${commandFor(rotateCommand(options.allowDowntime), options)}\` again`;
  const isAtOnce = isExpired || (isUnfinished && hasSkippedSteps(rotation, plan));
  const { title, question, next } = stepTexts(plan, again)[isAtOnce ? "expired" : step];
  printLine(`${isUnfinished ? "continuing " : ""}step ${step} of 3: ${title}`);
  if (!isUnfinished) await ask(question, options, signal);
  await rotateCas(await loadForAllTargets(options), { step, signal });
  printLine(`updated ${plan.layout.folder}; if the deploy does not finish, ${again}`);

  const exitCode = await up(options, signal);
  if (exitCode !== EXIT.ok) return exitCode;
  // On AWS, `up` can succeed without replacing the members, if it cannot reach them.
  if (await hasPendingMembers(options, signal))
    throw new ExternalError(`step ${step} of 3 has not reached all members`, {
      remedy: `${again} on a machine that can reach them`,
    });
  rmSync(doneFile, { force: true });
  if (step === 3) endRotation(plan, context);
  else writeFileSync(doneFile, `${step}\n`);
  printLine(`step ${step} of 3 is done`);
  printLine(`next: ${next}`);
  return EXIT.ok;
}

/** Whether the CA files went from the old CAs directly to the new ones. */
function hasSkippedSteps({ step, newCas }: Rotation, { layout: { previousCasFile } }: PkiPlan): boolean {
  return (
    step === 3 &&
    existsSync(previousCasFile) &&
    !readFileSync(previousCasFile, "utf8").includes(newCas.peer.toString())
  );
}

const rotateCommand = (allowDowntime = false): string =>
  `pki rotate-ca${allowDowntime ? " --allow-downtime" : ""}`;

function stepTexts({ clusterName, layout: { folder, clientCa } }: PkiPlan, again: string) {
  return {
    1: {
      title: "create new CAs, and trust both the old and the new ones",
      question: `Start replacing the CAs of ${clusterName}?`,
      next: `back up ${folder}, give all applications the new ${clientCa.certFile}, then ${again}`,
    },
    2: {
      title: "issue all certificates with the new CAs",
      question: `Do all applications use the new ${clientCa.certFile}?`,
      next: `back up ${folder}, give all applications their new certificates and keys from ${folder}/clients, then ${again}`,
    },
    3: {
      title: "remove the old CAs",
      question: "Members will reject the old certificates. Do all clients use new ones?",
      next: `back up ${folder}, and give all applications ${clientCa.certFile}, which no longer contains the old CA`,
    },
    expired: {
      title: "replace the CAs and all certificates at once, because a CA has expired",
      question: "All members will restart at once, and all clients will need new certificates. Continue?",
      next: `back up ${folder}, and give all applications ${clientCa.certFile} and their new certificates and keys from ${folder}/clients`,
    },
  };
}

/** Advancing before all members have the present step would lock them out. */
async function hasPendingMembers(options: UpOptions, signal: AbortSignal): Promise<boolean> {
  const quiet = { signal, onLine: () => undefined, confirm: () => Promise.resolve() };
  const { steps } = await planUp({ ...options, dryRun: true }, quiet);
  return steps.length > 0;
}

/** All targets share the certificates, so a rotation on the wrong target would leave the real cluster behind. */
async function checkTarget(cluster: Cluster, options: UpOptions, expiredFolder?: string): Promise<void> {
  const others = cluster.target === "local" ? await alsoDeployedOn(cluster, options) : [];
  for (const { target, state } of others) {
    if ((await state.readOutput()) === undefined) continue;
    throw new UsageError(`cluster ${cluster.name} uses these CAs on the target ${target} (${state.name})`, {
      remedy: `run \`${commandFor(rotateCommand(options.allowDowntime), { ...options, target })}\``,
    });
  }
  const { state } = await targetOf(cluster);
  const moveFirst = expiredFolder === undefined ? "" : `, after you have moved ${expiredFolder} away`;
  if ((await state.readOutput()) === undefined)
    throw new UsageError(`cluster ${cluster.name} is not deployed (no ${state.name})`, {
      remedy: `select its target with --target, or run \`${commandFor("up", options)}\` first${moveFirst}`,
    });
}
