import { randomUUID } from "node:crypto";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, inject } from "vitest";
import { Emulator } from "../../support/aws/emulator";
import { CdktfTerminal } from "../../support/interrupted-cdktf";
import { NetworkNamespace } from "../../support/network/network-namespace";
import { temporaryFolder } from "../../support/temporary-folder";

export const DEPLOY = "npx cdktf deploy STACKS --auto-approve";

export let emulator: Emulator;
let namespace: NetworkNamespace;

/** Runs the emulator in a network namespace, for all tests of a file. */
export function useTerminals(): void {
  beforeAll(async () => {
    namespace = await NetworkNamespace.create();
    emulator = await Emulator.start(namespace, "us-east-1");
  });
  afterAll(() => namespace?.remove());
}

/** Opens a terminal in a new project that has the packages of this checkout. */
export async function newTerminal(backend: "a file" | "S3" = "a file"): Promise<CdktfTerminal> {
  const folder = temporaryFolder("interrupted", inject("runFolder"));
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "package.json"), "{}");
  writeFileSync(join(folder, "cdktf.json"), readFileSync("cdktf.json"));
  if (backend === "a file") return new CdktfTerminal(folder, namespace);

  const name = randomUUID();
  await emulator.response("s3", "create_bucket", { Bucket: name });
  return new CdktfTerminal(folder, namespace, { emulator, name });
}
