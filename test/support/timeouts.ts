/**
 * These limits only end tests and programs that hang, so they are long enough for a busy machine. A limit that says how
 * fast something must be is part of an assertion, and stays in its test.
 */

/** The default for a test, a hook and a command. */
export const TEST_MS = 180_000;
/** Several commands on a local cluster, a run of Terraform, or a small download. */
export const SLOW_MS = 300_000;
/** One action that can take minutes, such as a boot, a build or a large download. */
export const HANG_MS = 600_000;
/** A long test or installation. It outlasts the write load, which reports a lost quorum after `HANG_MS`. */
export const LONG_MS = 900_000;
/** A test or a hook that boots machines or deploys to the emulator. */
export const STEP_MS = 3 * HANG_MS;
/** Longer than any drill, for programs that run until its end. */
export const LIFETIME_MS = 3_600_000;

/** Polls for something that takes a second or two, such as the start of a process. */
export const SOON = { timeout: 30_000, interval: 50 };
/** Polls for a state of a local cluster, whose members can lose their leader on a busy machine. */
export const WAIT = { timeout: 120_000, interval: 100 };
/** Retries a change of the member list, which etcd rejects until all members have been connected for some seconds. */
export const MEMBER_CHANGE = { timeout: 60_000, interval: 200 };
