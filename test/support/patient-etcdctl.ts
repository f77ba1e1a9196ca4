/** The defaults of 2 s and 5 s are too short on a busy machine. */
const TIMEOUTS = ["--dial-timeout=60s", "--command-timeout=60s"];
const ATTEMPTS = 5;
/** What a repeated write reports if the first attempt was applied after all. */
const APPLIED = /^Error: .*(already exists|lease not found|has been compacted)/m;

/**
 * Retries etcdctl if etcd reports an election or a timeout, as it can on a busy machine.
 *
 * @param run returns the output of etcdctl, or throws an error that contains it
 */
export async function patientEtcdctl(
  args: readonly string[],
  run: (args: readonly string[]) => Promise<string>,
): Promise<string> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await run([...args, ...TIMEOUTS]);
    } catch (error) {
      if (attempt > 1 && APPLIED.test(String(error))) return "";
      if (attempt === ATTEMPTS || !/^Error: etcdserver: .*(timed out|leader)/m.test(String(error)))
        throw error;
    }
  }
}
