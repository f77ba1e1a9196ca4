/** Writes the keys of a plan. Each write requires that its key is still as the plan saw it. */
import type { MemberClient } from "../client";
import { counted } from "../common/messages";
import type { Progress } from "../common/print";
import { compareKeys, type ComparedKey, type PrefixPlan } from "./prefix-plan";
import { batchAt, transact, type Session, type Transaction } from "./prefix-session";
import { SpaceGuard } from "./prefix-space";
import { readValues } from "./stored-keys";

const REPORT_EVERY_MS = 10_000;

interface WriteContext extends Pick<Progress, "onLine"> {
  readonly session: Session;
  /** The database that has the values. */
  readonly file: string;
  readonly quotaBytes: number;
}

/** @returns the keys that were not written, because they have changed since the plan */
export async function writeKeys(
  { writes, limits }: PrefixPlan,
  context: WriteContext,
): Promise<ComparedKey[]> {
  const guard = new SpaceGuard(context.session, context.quotaBytes);
  const changed: ComparedKey[] = [];
  let reportedMs = performance.now();

  for (let done = 0; done < writes.length;) {
    if (performance.now() - reportedMs >= REPORT_EVERY_MS) {
      context.onLine(`${counted(writes.length - done, "key")} left to write`);
      reportedMs = performance.now();
    }

    const batch = batchAt(writes, done, limits);
    await guard.admit(batch);
    changed.push(...(await writeBatch(batch, context)));
    done += batch.length;
  }
  return changed;
}

/** @returns the keys that have changed since the plan */
async function writeBatch(
  batch: readonly ComparedKey[],
  { session, file }: WriteContext,
): Promise<ComparedKey[]> {
  const values = readValues(file, batch);
  const transactions = batch.map((key, index) => conditionalPut(key, values[index]!));
  let attempts = 0;
  const isWritten = await session.send((member) => {
    attempts += 1;
    return transactEach(member, transactions);
  });

  const refused = batch.filter((_, index) => isWritten[index] !== true);
  if (attempts === 1) return refused;

  // An attempt without a response may have written them.
  const present = await compareKeys(session, file, refused, batch.length);
  return refused.filter((_, index) => present[index]!.state !== "equal");
}

/** In a comparison, a missing key has the revision 0. */
const conditionalPut = ({ key, modRevision }: ComparedKey, value: Buffer): Transaction => ({
  compare: [{ key, target: "Mod", result: "Equal", mod_revision: modRevision }],
  success: [{ request_put: { key, value } }],
});

/** Sends independent transactions in one request, and returns whether the condition of each was true. */
async function transactEach(member: MemberClient, transactions: readonly Transaction[]): Promise<boolean[]> {
  // A single transaction is not nested, so that it works with any `--max-txn-ops`.
  if (transactions.length === 1) return [(await transact(member, transactions[0]!)).succeeded];

  const { responses } = await transact(member, {
    success: transactions.map((transaction) => ({ request_txn: transaction })),
    // Without a condition, this branch never runs. It makes etcd apply its quota and the alarm NOSPACE, which ignore
    // nested writes: `costTxn` in https://github.com/etcd-io/etcd/blob/main/server/storage/quota.go
    failure: [{ request_put: { key: Buffer.of(0) } }],
  });
  return responses.map(({ response_txn }) => response_txn.succeeded);
}
