import { EndpointProblem, isOutOfReach } from "../client";
import { CdktfEtcdError, DefinitionError, ExternalError, UsageError } from "../common/errors";
import { counted, reasonOf } from "../common/messages";
import { printNotice } from "../common/print";
import { EXIT, type ExitCode } from "./exit-codes";

const UNCHANGED = {
  nothing: "nothing was changed",
  certificates: "no member was changed",
  cluster: undefined,
};

/** Prints the error to stderr, with a stack trace only for bugs of this program, and returns the exit code. */
export function reportError(error: unknown): ExitCode {
  if (error instanceof Error && error.name === "AbortError") {
    printNotice("interrupted");
    return EXIT.interrupted;
  }

  if (error instanceof DefinitionError) {
    const count = `${counted(error.issues.length, "error")} in the definition`;
    const unchanged = UNCHANGED[error.changed ?? "nothing"];
    const summary = unchanged === undefined ? count : `${count}; ${unchanged}`;
    printNotice(`${error.message}\n${summary}`);
    return EXIT.usage;
  }

  const known = error instanceof CdktfEtcdError ? error : (missingPackage(error) ?? systemError(error));
  if (known !== undefined) {
    printNotice(`error: ${known.message}`);
    if (known.remedy !== undefined) printNotice(`  ${known.remedy.replaceAll("\n", "\n  ")}`);
    const unchanged = known.changed && UNCHANGED[known.changed];
    if (unchanged !== undefined) printNotice(unchanged);

    if (known instanceof UsageError) return EXIT.usage;
    if (known instanceof EndpointProblem) return isOutOfReach(known.kind) ? EXIT.unreachable : EXIT.external;
    return known instanceof ExternalError ? EXIT.external : EXIT.bug;
  }

  const details = error instanceof Error ? (error.stack ?? error.message) : String(error);
  printNotice(`internal error in cdktf-etcd, please report it:\n${details}`);
  return EXIT.bug;
}

/**
 * Converts "Cannot find module" for a CDKTF package into an error that says what to install, else returns undefined.
 * The packages can be missing because they are optional peer dependencies: they take 400 MB, and only deploys use them.
 */
function missingPackage(error: unknown): ExternalError | undefined {
  if (!(error instanceof Error && "code" in error && error.code === "MODULE_NOT_FOUND")) return undefined;
  const name = /^Cannot find module '(cdktf|constructs|@cdktf\/provider-aws)\b/.exec(error.message)?.[1];
  if (name === undefined) return undefined;
  return new ExternalError(`the npm package ${name} is not installed, which deploys need`, {
    remedy: "run `npm install cdktf constructs @cdktf/provider-aws`",
  });
}

const NOT_PERMITTED = "check the owner and the permissions of the file and its folder";
const NO_PARENT = "check that the parent folder exists and is not read-only";
const TOO_MANY_FILES = "close other programs, or raise the limit of open files (ulimit -n)";

/** Maps the errno codes of common file system errors, such as a full disk, to advice for the user. */
const SYSTEM_ERRORS: Readonly<Record<string, string>> = {
  ENOSPC: "free some disk space, then run the same command again",
  EROFS: "run the command in a folder that you can write to",
  EACCES: NOT_PERMITTED,
  EPERM: NOT_PERMITTED,
  EMFILE: TOO_MANY_FILES,
  ENFILE: TOO_MANY_FILES,
  EIO: "check the disk",
};

function systemError(error: unknown): ExternalError | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, syscall, path } = error as NodeJS.ErrnoException;
  // On a read-only file system, Node's recursive mkdir fails with ENOENT.
  const remedy = code === "ENOENT" && syscall === "mkdir" ? NO_PARENT : SYSTEM_ERRORS[code ?? ""];
  // Other codes should be handled where they occur, and otherwise count as bugs.
  if (remedy === undefined || syscall === undefined) return undefined;

  const call = path === undefined ? syscall : `${syscall} ${path}`;
  return new ExternalError(`${call}: ${reasonOf(error)}`, { remedy });
}
