import { expect, onTestFinished, test } from "vitest";
import { prefixRange } from "../../lib/client";
import { CLI, CliProject } from "../support/cli";
import { connect } from "../support/load/etcd-connection";
import { measureResources } from "../support/resource-usage";
import { LONG_MS, SLOW_MS } from "../support/timeouts";

/** The keys of the first prefix are compared with their present values, and those of the second are written. */
const [KEPT, LOST] = ["/shop/kept/", "/shop/lost/"];
const KEYS = 500;
/** 100 MB in all. With less, Node would not yet collect the garbage, and the first peak would be too low. */
const VALUE_BYTES = 100_000;
const ADDED_BYTES = 300_000_000;
/** Two such values fill a page, so memory for each record or page would show too. */
const OTHER_VALUE_BYTES = 1900;
/** The peaks of equal runs differ by tens of megabytes. */
const TOLERATED_BYTES = ADDED_BYTES / 3;

test(
  "restore --prefix: needs no more memory for a larger database, or for larger values",
  { timeout: 2 * LONG_MS },
  async () => {
    const project = await CliProject.create({ members: 1, tls: false, auth: false });
    const run = (line: string) =>
      measureResources(project, [...CLI, ...line.split(" ")], {
        env: { TMPDIR: project.folder },
        timeoutMs: LONG_MS,
      });
    await run("up --yes");
    const etcd = connect(project.endpoints(1)[0]!, undefined, SLOW_MS);
    onTestFinished(() => etcd.close());

    const put = async (prefix: string, count: number, valueBytes: number): Promise<void> => {
      const value = Buffer.alloc(valueBytes, "v");
      const puts = Array.from({ length: count }, (_, index) => ({
        request_put: { key: Buffer.from(`${prefix}${index}`), value },
      }));
      // etcd accepts 128 operations and 1.5 MiB in a transaction.
      const batchKeys = Math.min(128, Math.floor(1_400_000 / valueBytes));
      while (puts.length > 0) await etcd.kv.txn({ success: puts.splice(0, batchKeys) });
    };
    const peakBytes = async (): Promise<number> => {
      await run("backup take --call-timeout 60s");
      await etcd.kv.deleteRange(prefixRange(Buffer.from(LOST)));
      const usage = await run("restore --prefix /shop/ --yes --call-timeout 60s");
      expect(usage.output).toContain(`${KEYS} keys equal`);
      expect(usage.output).toContain(`created ${KEYS} keys`);
      console.log(`peak memory: ${(usage.peakBytes / 1e6).toFixed(0)} MB`);
      return usage.peakBytes;
    };

    for (const prefix of [KEPT, LOST]) await put(prefix, KEYS, VALUE_BYTES);
    const limitBytes = (await peakBytes()) + TOLERATED_BYTES;

    await put("/other/", Math.ceil(ADDED_BYTES / OTHER_VALUE_BYTES), OTHER_VALUE_BYTES);
    expect(await peakBytes(), "with a larger database").toBeLessThan(limitBytes);

    for (const prefix of [KEPT, LOST]) await put(prefix, KEYS, VALUE_BYTES + ADDED_BYTES / (2 * KEYS));
    expect(await peakBytes(), "with larger values").toBeLessThan(limitBytes);
  },
);
