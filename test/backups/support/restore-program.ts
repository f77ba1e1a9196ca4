/**
 * Calls `restore()`, and prints its result as JSON. Arguments: the options as JSON, and the milliseconds by which the
 * clock advances during the question.
 */
import type { CdktfEtcdError } from "../../../lib/common/errors";
import { restore, type RestoreOptions } from "../../../lib/operations";

const [options = "", answerMs = ""] = process.argv.slice(2);

function ask(): Promise<void> {
  const now = Date.now.bind(Date);
  Date.now = () => now() + Number(answerMs);
  return Promise.resolve();
}

const io = { signal: new AbortController().signal, onLine: console.error, ask };
restore(JSON.parse(options) as RestoreOptions, io).then(
  (result) =>
    console.log(
      JSON.stringify(result, (_, value: unknown) => (typeof value === "bigint" ? String(value) : value)),
    ),
  (error: unknown) => {
    const { name, message, remedy } = error as CdktfEtcdError;
    console.error(`${name}: ${message}\n${remedy}`);
    process.exitCode = 1;
  },
);
