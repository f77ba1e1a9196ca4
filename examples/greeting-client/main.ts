/** Requests a greeting from the registered services four times a second. README.md describes how to run it. */
import { setTimeout as sleep } from "node:timers/promises";
import { roundRobin, type Discovery, type Picker } from "cdktf-etcd/discovery";
import { openRegistry } from "../greeting-service/open-registry";

/** A service that hangs accepts requests and never responds. */
const ANSWER_TIMEOUT_MS = 2000;

async function main(): Promise<void> {
  const greeters = openRegistry().discover("greeting");
  greeters.on("change", ({ type, instance }) => console.log(type, instance.endpoint));
  greeters.on("stale", () => console.log("etcd does not respond; using the last known services"));
  greeters.on("problem", ({ message }) => console.error(`etcd: ${message}`));
  await greeters.ready();

  const pick = roundRobin();
  for (;;) {
    console.log((await greeting(greeters, pick)) ?? "no service available");
    await sleep(250);
  }
}

/** Retries a failed request with another service. This is safe only for requests that may be processed twice. */
async function greeting(greeters: Discovery, pick: Picker): Promise<string | undefined> {
  for (let tries = greeters.snapshot.instances.length; tries > 0; tries--) {
    // The list may have changed since the last attempt.
    const greeter = pick(greeters.snapshot.instances);
    if (greeter === undefined) return undefined;
    try {
      const response = await fetch(greeter.endpoint, { signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) });
      if (response.ok) return await response.text();
    } catch {
      // A service that has crashed stays listed until its lease expires.
    }
  }
  return undefined;
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
});
