import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { whileCompressing } from "../../lib/backups/compress";
import { temporaryFolder } from "../support/temporary-folder";
import { WAIT } from "../support/timeouts";

const NO_INTERRUPT = new AbortController().signal;
/** The size of a sparse file that no test could compress within its timeout. */
const ENDLESS_BYTES = 2 ** 40;

let folder: string;
let file: string;
beforeEach(() => {
  folder = temporaryFolder("compress");
  file = join(folder, "db");
  writeFileSync(file, "");
});
afterEach(() => rmSync(folder, { recursive: true }));

test("whileCompressing: compresses a growing file into one private gzip member, and deletes it", async () => {
  const compressed = await whileCompressing(file, NO_INTERRUPT, async ({ finish }) => {
    for (const bytes of [1_500_000, 300_000]) {
      appendFileSync(file, randomBytes(bytes));
      await expect
        .poll(() => statSync(`${file}.gz`).size, WAIT)
        .toBeGreaterThan(statSync(file).size - 100_000);
    }
    appendFileSync(file, randomBytes(32));

    const copy = await finish();
    expect(statSync(copy).mode & 0o777).toBe(0o600);
    return readFileSync(copy);
  });

  expect(gunzipSync(compressed).equals(readFileSync(file))).toBe(true);
  expect(compressed.readUInt32LE(compressed.length - 4)).toBe(1_800_032);
  expect(readdirSync(folder)).toEqual(["db"]);
});

test("whileCompressing: keeps every byte of a file that is read faster than it is compressed", async () => {
  const content = randomBytes(8_000_000);
  writeFileSync(file, content);

  const compressed = await whileCompressing(file, NO_INTERRUPT, async ({ finish }) =>
    readFileSync(await finish()),
  );
  expect(gunzipSync(compressed).equals(content)).toBe(true);
});

test("whileCompressing: stops if the work fails, or does not need the copy", async () => {
  truncateSync(file, ENDLESS_BYTES);
  const error = new Error("damaged");

  await expect(whileCompressing(file, NO_INTERRUPT, () => Promise.reject(error))).rejects.toBe(error);
  expect(readdirSync(folder)).toEqual(["db"]);

  expect(await whileCompressing(file, NO_INTERRUPT, () => Promise.resolve("unneeded"))).toBe("unneeded");
  expect(readdirSync(folder)).toEqual(["db"]);
});

test("whileCompressing: stops when it is interrupted", async () => {
  truncateSync(file, ENDLESS_BYTES);
  const interrupt = new AbortController();

  const compressing = whileCompressing(file, interrupt.signal, ({ finish }) => finish());
  await expect.poll(() => statSync(`${file}.gz`).size, WAIT).toBeGreaterThan(0);
  interrupt.abort();

  await expect(compressing).rejects.toMatchObject({ name: "AbortError" });
  expect(readdirSync(folder)).toEqual(["db"]);
});

test.runIf(existsSync("/dev/full"))(
  "whileCompressing: interrupts the work, and reports a full disk",
  async () => {
    writeFileSync(file, randomBytes(100_000));
    symlinkSync("/dev/full", `${file}.gz`);

    const compressing = whileCompressing(file, NO_INTERRUPT, async ({ signal }) => {
      await once(signal, "abort");
      throw new Error("interrupted");
    });

    await expect(compressing).rejects.toMatchObject({ code: "ENOSPC", syscall: "write" });
    expect(readdirSync(folder)).toEqual(["db"]);
  },
);
