import { generateKeyPairSync, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { vi } from "vitest";
import { kubernetesFolder } from "../../../support/application-programs";
import { endGroup } from "../../../support/captured-program";
import type { CliProject, RunningCli } from "../../../support/cli";
import { freePortRange } from "../../../support/free-ports";
import { LIFETIME_MS, WAIT } from "../../../support/timeouts";
import { send } from "./https";
import type { Store } from "./workload";

const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";

/** A real kube-apiserver on the loopback interface, in which tests store ConfigMaps. */
export class ApiServer implements Store {
  private readonly token = randomUUID();
  private running: RunningCli | undefined;
  private port = 0;

  constructor(private readonly project: CliProject) {}

  /** Starts or restarts it, and waits until it is ready. @param etcdFlags one flag per line */
  async start(etcdFlags: string): Promise<void> {
    await this.stop();
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    await this.project.write("api/accounts.key", privateKey.export({ type: "pkcs1", format: "pem" }));
    await this.project.write("api/tokens.csv", `${this.token},admin,1,system:masters\n`);
    this.port = await freePortRange(1);
    const command = [
      join(await kubernetesFolder(), "kube-apiserver"),
      ...etcdFlags.split("\n"),
      "--bind-address=127.0.0.1",
      `--secure-port=${this.port}`,
      "--advertise-address=127.0.0.1",
      // The other reconcilers reject a loopback address.
      "--endpoint-reconciler-type=none",
      "--service-cluster-ip-range=127.96.0.0/24",
      "--cert-dir=api",
      "--token-auth-file=api/tokens.csv",
      "--authorization-mode=RBAC",
      "--service-account-issuer=https://localhost",
      "--service-account-key-file=api/accounts.key",
      "--service-account-signing-key-file=api/accounts.key",
    ];
    this.running = this.project.startProgram(command, { timeoutMs: LIFETIME_MS });
    await this.untilReady();
  }

  async untilReady(): Promise<void> {
    for (const path of ["/readyz", "/api/v1/namespaces/default"])
      await vi.waitFor(() => this.request("GET", path), WAIT);
  }

  async stop(): Promise<void> {
    if (this.running === undefined) return;
    endGroup(this.running.child, "SIGKILL");
    await this.running.result;
  }

  /** The end of the log. */
  log(): string {
    return this.running?.output().slice(-5000) ?? "";
  }

  async create(name: string): Promise<void> {
    await this.request("POST", CONFIG_MAPS, { metadata: { name } });
  }

  async delete(name: string): Promise<void> {
    await this.request("DELETE", `${CONFIG_MAPS}/${name}`);
  }

  async list(query = ""): Promise<string[]> {
    const { items } = JSON.parse(await this.request("GET", CONFIG_MAPS + query)) as {
      items: { metadata: { name: string } }[];
    };
    return items.map(({ metadata }) => metadata.name);
  }

  /** Lists the content of the watch cache, like a controller when it starts. */
  listCached(): Promise<string[]> {
    return this.list("?resourceVersion=0");
  }

  private async request(method: string, path: string, content?: object): Promise<string> {
    const ca = readFileSync(join(this.project.folder, "api", "apiserver.crt"));
    const headers = { authorization: `Bearer ${this.token}`, "content-type": "application/json" };
    const { status, body } = await send(
      `https://127.0.0.1:${this.port}${path}`,
      { method, ca, headers },
      content,
    );
    if (status !== 200 && status !== 201) throw new Error(`${method} ${path}: ${status} ${body}`);
    return body;
  }
}
