import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterClient, type TlsOptions } from "../../../lib/client";
import { CliProject } from "../../support/cli";
import { WriteLoad } from "../../support/load/write-load";
import { userCommands } from "../../support/manual-users";
import { succeeds } from "../../support/succeeds";
import { LONG_MS } from "../../support/timeouts";

/** Allows for a call that times out and an election on a busy machine. */
const MAX_GAP_MS = 10_000;
const ROTATE = ["pki", "rotate-ca", "--yes"];

/** A client that reads its CA and certificate only when it starts, like most applications. */
class Application {
  private tls: TlsOptions = {};

  constructor(
    private readonly folder: string,
    private readonly endpoints: readonly string[],
  ) {
    this.restart();
  }

  restart(): void {
    const read = (file: string): Buffer => readFileSync(join(this.folder, file));
    this.tls = { ca: read("client-ca.crt"), cert: read("clients/app.crt"), key: read("clients/app.key") };
  }

  /** Reads a key on a new connection, because an open one survives a change of certificates. */
  async read(): Promise<void> {
    const client = ClusterClient.open({ endpoints: this.endpoints, tls: this.tls, callTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    await client.all[0]!.call(({ kv }, call) => kv.range({ key: Buffer.from("/app") }, call));
  }
}

test("pki rotate-ca: replaces the CAs under write load", { timeout: LONG_MS }, async () => {
  const project = await CliProject.create();
  const pki = join(project.folder, "pki/e2e.local");
  const run = (args: readonly string[]): Promise<string> => succeeds(project.run(args));
  const killHalfway = async (): Promise<void> => {
    const killed = project.start(ROTATE);
    await vi.waitUntil(() => killed.output().includes(": started as") || killed.child.exitCode !== null, {
      timeout: LONG_MS,
      interval: 5,
    });
    killed.child.kill("SIGKILL");
    await killed.result;
  };
  const acceptsOldCertificate = async (): Promise<boolean> => {
    const tls = ["--cert=before-1/clients/operator.crt", "--key=before-1/clients/operator.key"];
    const health = ["endpoint", "health", "--command-timeout=3s", `--cacert=${pki}/client-ca.crt`];
    return (await project.etcdctl([...health, ...tls])).output.includes("is healthy");
  };
  await run(["up"]);
  await run(["pki", "issue", "--client", "app"]);
  for (const words of userCommands("app", { read: [""] })) await succeeds(project.etcdctl(words));

  const appFiles = join(project.folder, "app");
  const give = (name: string): void => cpSync(join(pki, name), join(appFiles, name), { recursive: true });
  ["client-ca.crt", "clients"].forEach(give);
  const application = new Application(appFiles, project.endpoints());
  const neverRestarted = new Application(appFiles, project.endpoints());
  const [, section = ""] = readFileSync("docs/certificates.md", "utf8").split("\n## Replace the CAs\n");
  const stepsOnPage = section.split(/^\d\. /m);

  for (const step of [1, 2, 3]) {
    // Like an application, the load has the files of the previous step.
    const copy = join(project.folder, `before-${step}`);
    cpSync(pki, copy, { recursive: true });
    const operator = `${copy}/clients/operator`;
    const tls = { caFile: `${copy}/client-ca.crt`, certFile: `${operator}.crt`, keyFile: `${operator}.key` };
    const load = new WriteLoad({ endpoints: project.endpoints(), tls });
    onTestFinished(() => load.stop());
    const fromMs = await load.acknowledgedAfter(Date.now());

    // Local members load new certificates without a restart, so step 2 has nothing to interrupt.
    if (step !== 2) await killHalfway();
    const output = await run(ROTATE);
    expect(output).toContain(`step ${step} of 3 is done`);

    const toMs = await load.acknowledgedAfter(Date.now());
    await load.stop();
    expect(load.longestGapMs(fromMs, toMs), "lost quorum").toBeLessThan(MAX_GAP_MS);
    expect((await load.check()).problems).toEqual([]);
    expect(await acceptsOldCertificate()).toBe(step < 3);

    // The application must work both before and after the user follows the next steps.
    await application.read();
    const [next = ""] = /^next: .*/m.exec(output) ?? [];
    next.match(/(?<=\/)(client-ca\.crt|clients)\b/g)?.forEach(give);
    if (next.includes("restart them")) application.restart();
    await application.read();
    expect(/restart\s+them/.test(stepsOnPage[step]!), "page and command").toBe(next.includes("restart them"));
  }
  await expect(neverRestarted.read()).rejects.toThrow(/certificate/);
  expect(readdirSync(pki).filter((name) => /^(old|new)-/.test(name))).toEqual([]);
});
