/** How registrations behave when their process exits. The fault matrix covers killed and suspended processes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../../lib/common/package-root";
import { defaultEtcd } from "../support/etcd";
import { DiscoveryFixture } from "./support/discovery-fixture";

let fixture: DiscoveryFixture;
beforeAll(async () => {
  fixture = await DiscoveryFixture.start(await defaultEtcd(), { tls: {} });
});
afterAll(() => fixture?.stop());

test.each(["running", "frozen"])(
  "registry: lets the process exit after close(), with %s members",
  async (state) => {
    const { clientAuthority, operator } = fixture.cluster.secrets!;
    const files = [clientAuthority.caFile, operator.certFile, operator.keyFile];
    const program = join(__dirname, "support", "program.ts");
    const args = ["bin/run.js", program, fixture.cluster.endpoints.join(","), ...files];
    const child = spawn(process.execPath, args, { cwd: packageRoot(), stdio: ["pipe", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    const exit = once(child, "exit");
    await once(child.stdout, "data");
    const frozen = state === "frozen" ? fixture.cluster.members : [];
    frozen.forEach((member) => member.freeze());
    onTestFinished(() => frozen.forEach((member) => member.thaw()));
    child.stdin.end();
    expect(await exit).toEqual([0, null]);
  },
);
