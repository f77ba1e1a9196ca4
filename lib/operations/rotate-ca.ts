import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { refuseBlocked, requireUnblocked } from "../changes/blocked";
import { downtimeError } from "../changes/guards";
import { requireAllMembers } from "../changes/unreachable";
import { labelOf, restartNeedsDowntime } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { planPki, type Pki } from "../pki/plan";
import { endRotation, hasExpiredCa, nextStep, rotateCas } from "../pki/rotate";
import { rotationOf, STEP, type Rotation } from "../pki/rotation-state";
import { loadForPki } from "../project/certificates";
import type { Io } from "../project/io";
import { requireOutput } from "../project/not-deployed";
import { targetOf } from "../targets";
import type { ChangeContext } from "./phases/phase";
import { change, planChange } from "./sequence";
import { verifyChanges, withCluster, type UpIo, type UpOptions } from "./up";
import type { Verification } from "./verify";

interface RotationResult {
  readonly step: 1 | 2 | 3;
  /** Result of the health checks after this CA rotation step. If the cluster is unhealthy, the step must be rerun. */
  readonly verification: Verification | undefined;
  /**
   * Instructions for the user after this CA rotation step, e.g. to distribute the new CA. Undefined if the step is
   * unfinished.
   */
  readonly next?: string;
}

/**
 * Runs the next of the three steps of a CA rotation: updates `pki/`, and deploys it to the members. If the previous
 * step was interrupted, finishes that step instead.
 */
export async function rotateCa(options: UpOptions, io: UpIo): Promise<RotationResult> {
  const cluster = await loadForPki(options, io.onLine);
  const pki = planPki(cluster);
  const isExpired = hasExpiredCa(pki);
  const moveFirst = isExpired
    ? [`a CA has expired, so move ${pki.layout.folder} away before you deploy`]
    : [];
  await requireOutput(cluster, (await targetOf(cluster)).state, ...moveFirst);
  if (isExpired && options.allowDowntime !== true) {
    throw new UsageError("a CA has expired, so all members have to restart at once", {
      remedy: `to accept this, run ${quotedCommand(rotateCommand(true))}`,
    });
  }

  let isQuiet = false;
  const quietIo = { ...io, onLine: (line: string) => isQuiet || io.onLine(line) };
  return withCluster(cluster, { ...options, command: "up", restart: [] }, quietIo, (context) => {
    requireAllMembers("run this command again", context.deployment.unreachable);
    // The guard of the deploy would refuse only after the files are written.
    if (restartNeedsDowntime(cluster) && options.allowDowntime !== true) {
      throw downtimeError(
        "with fewer than three members, the cluster is down while one restarts with new CAs",
      );
    }

    const dryRun = { ...context, options: { ...context.options, dryRun: true } };
    const hasPendingMembers = async (): Promise<boolean> => {
      isQuiet = true;
      const plan = await planChange(dryRun).finally(() => (isQuiet = false));
      requireUnblocked(plan.survey.clusterState);
      return plan.changes.steps.length > 0;
    };
    const deploy = async () => verifyChanges(await change(context), options, io);
    return rotate(pki, isExpired, { ...context, hasPendingMembers, deploy }, options, io);
  });
}

interface LockedCluster extends ChangeContext {
  /**
   * Whether any member still needs a change, such as a restart, according to a dry run of `up`. Throws if `up` would
   * refuse to run.
   */
  readonly hasPendingMembers: () => Promise<boolean>;
  readonly deploy: () => Promise<Verification | undefined>;
}

async function rotate(
  pki: Pki,
  isExpired: boolean,
  { cluster, deployment, onChange, hasPendingMembers, deploy }: LockedCluster,
  options: UpOptions,
  { signal, onLine, ask }: Io,
): Promise<RotationResult> {
  const { folder } = pki.layout;
  const rotation = rotationOf(pki);
  // A run that fails after the last member has not told the user what applications need before the next step.
  const doneFile = join(folder, "finished-rotation-step");
  const done = existsSync(doneFile) ? Number(readFileSync(doneFile, "utf8")) : undefined;

  // Problems must show before the files are written. A plan needs valid certificates.
  const canPlan = !isExpired && rotation?.isWritten !== false;
  if (!canPlan) {
    await deployment.preflight();
    refuseBlocked(deployment.blocked);
  }
  // The rotation must not advance while a member has missed a step, because that member could no longer connect.
  const isPending = !canPlan || (await hasPendingMembers());
  const isUnfinished = !isExpired && rotation !== undefined && (isPending || rotation.step !== done);
  const newStep = isExpired ? STEP.removeOld : nextStep(rotation);
  const step = isUnfinished ? rotation.step : newStep;

  const again = `run ${quotedCommand(rotateCommand(options.allowDowntime))} again`;
  const isAtOnce = isExpired || (isUnfinished && hasSkippedSteps(rotation, pki));
  const { title, question, next } = stepTexts(pki, labelOf(cluster), again)[isAtOnce ? "expired" : step];
  const heading = `step ${step} of 3: ${title}`;
  onLine(isUnfinished ? `continuing ${heading}` : heading);
  if (!isUnfinished) await ask(question);

  onChange("certificates");
  await rotateCas(cluster, { step, signal });
  onLine(`updated ${folder}; if the deploy does not finish, ${again}`);

  const verification = await deploy();
  if (verification?.isHealthy === false) return { step, verification };
  // On AWS, members that were unreachable at the start of the deploy have not been replaced.
  if (await hasPendingMembers()) {
    throw new ExternalError(`step ${step} of 3 has not reached all members`, {
      remedy: `${again} on a machine that can reach them`,
    });
  }

  rmSync(doneFile, { force: true });
  if (step === STEP.removeOld) endRotation(pki);
  else writeFileSync(doneFile, `${step}\n`);
  return { step, verification, next };
}

/**
 * Whether a CA rotation went straight to its third and last step, skipping the steps in which both the old and the new
 * CAs are trusted. This happens after a CA has expired.
 */
function hasSkippedSteps({ step, newCas }: Rotation, { layout: { previousCasFile } }: Pki): boolean {
  if (step !== STEP.removeOld || !existsSync(previousCasFile)) return false;
  return !readFileSync(previousCasFile, "utf8").includes(newCas.peer.toString());
}

const rotateCommand = (allowDowntime = false): string =>
  allowDowntime ? "pki rotate-ca --allow-downtime" : "pki rotate-ca";

function stepTexts({ layout: { folder, clientCa } }: Pki, label: string, again: string) {
  return {
    [STEP.trustBoth]: {
      title: "create new CAs, and trust both the old and the new ones",
      question: `Start replacing the CAs of ${label}?`,
      next: `back up ${folder}, give all applications the new ${clientCa.certFile}, restart them, then ${again}`,
    },
    [STEP.reissue]: {
      title: "issue all certificates with the new CAs",
      question: `Have all applications of ${label} been restarted with the new ${clientCa.certFile}?`,
      next:
        `back up ${folder}, give all applications their new certificates and keys from ${folder}/clients, ` +
        `restart them, then ${again}`,
    },
    [STEP.removeOld]: {
      title: "remove the old CAs",
      question:
        `The members of ${label} will reject the old certificates. ` +
        "Have all applications been restarted with new ones?",
      next: `back up ${folder}, and give all applications ${clientCa.certFile}, which no longer contains the old CA`,
    },
    expired: {
      title: "replace the CAs and all certificates at once, because a CA has expired",
      question: `All members of ${label} will restart at once, and all clients will need new certificates. Continue?`,
      next:
        `back up ${folder}, give all applications ${clientCa.certFile} ` +
        `and their new certificates and keys from ${folder}/clients, and restart them`,
    },
  };
}
