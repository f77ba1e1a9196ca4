/** The key `clients` in an own stack, on a booted machine. The tests share one member, and run in this order. */
import { transform } from "esbuild";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { useOwnStack } from "../../support/aws/aws-project";
import { DEPLOY } from "../../support/aws/shared-steps";
import { Lab } from "../../support/lab/lab";
import { Terminal } from "../../support/lab/terminal";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import {
  BASE,
  BILLING,
  cli,
  clientUsers,
  labProps,
  pending,
  SEARCH,
  STACK_FOLDER,
  writeApp,
} from "./support/clients";
import { etcdctl, IN_LAB, instanceIds, shell, WAIT } from "./support/shared-lab";

const HEALTHY = "cluster shop on AWS is healthy";
const ONLY_THE_CHECK = [expect.stringMatching(/^replace terraform_data\..*verify_endpoints/)];

let lab: Lab;
let terminal: Terminal;

const deploy = (): Promise<string> => terminal.succeeds(`${DEPLOY} --no-color`);
const put = (client: string, key: string): string => `${cli("etcdctl")} --client ${client} put ${key} 1`;

/** Synthesizes the example's stack without its application, and with these clients. */
async function synth(clients: Clients): Promise<void> {
  await writeApp(lab, clients);
  await terminal.succeeds("node main.js");
}

/** Replaces the example's `Instance`, because the lab boots only members. It saves the user data in the project. */
const INSTANCE = `const { DataResource } = require("cdktf");
exports.Instance = function (scope, id, { userData, iamInstanceProfile }) {
  const environment = { SCRIPT: userData, PROFILE: iamInstanceProfile };
  const command = 'printf %s "$SCRIPT" >new && mv new ../../../user-data.sh';
  new DataResource(scope, id, { provisioners: [{ type: "local-exec", command, environment }] });
};`;

/** Runs the example's user data on the member's machine. Debian lacks `aws`, so curl downloads with the given role. */
async function startApplication(userData: string, role: string): Promise<void> {
  const { accessKeyId, secretAccessKey, sessionToken } = await lab.project.emulator.roleCredentials(role);
  const aws = `#!/bin/bash
    path=\${5#s3://}
    exec curl -fsS -O --aws-sigv4 aws:amz:$4:s3 --user '${accessKeyId}:${secretAccessKey}' \\
      -H 'x-amz-security-token: ${sessionToken}' "https://s3.$4.amazonaws.com/$path"`;
  const script = `mkdir -p /opt/application && cd /opt/application
    printf %s "$1" >aws && printf %s "$2" >user-data.sh && chmod +x aws user-data.sh
    systemd-run --unit=application --setenv=PATH=$PWD:$PATH $PWD/user-data.sh`;
  await vi.waitFor(() => lab.machine("etcd-0").run(["sh", "-ec", script, "sh", aws, userData]), WAIT);
}

/** Logs in with the files that the application has downloaded, and writes a key. Returns etcd's last response. */
function putAsApplication(key: string): Promise<string> {
  const post = `curl -sS --cacert ca.crt --cert client.crt --key client.key ${lab.endpoint("etcd-0")}/v3`;
  const script = `cd /etc/checkout
    login=$(${post}/auth/authenticate -d '{"name":"checkout","password":"'$(cat password)'"}')
    token=$(echo "$login" | grep -oP '"token":"\\K[^"]+') || { echo "$login"; exit 0; }
    ${post}/kv/put -H "Authorization: $token" -d '{"key":"${btoa(key)}"}'`;
  return shell(lab, "etcd-0", script);
}

describe("clients in an own stack", IN_LAB, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await Lab.create({ base: BASE });
    terminal = new Terminal(lab, "package");
    await useOwnStack(lab.project);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("examples/application.ts: after one deploy, the application writes its own prefix and no other", async () => {
    const example = (await readFile("examples/application.ts", "utf8"))
      .replace("@cdktf/provider-aws/lib/instance", "./instance.js")
      .replace('name: "shop",', `...${JSON.stringify(labProps(lab))},`)
      .replace('"role", {', '"role", { name: "checkout",');
    await lab.project.write("main.js", (await transform(example, { loader: "ts", format: "cjs" })).code);
    await lab.project.write("instance.js", INSTANCE);
    await terminal.succeeds(`node main.js && ${cli("pki init")}`);

    const userData = () => readFile(join(lab.project.folder, "user-data.sh"), "utf8");
    const started = vi.waitFor(userData, WAIT).then((script) => startApplication(script, "checkout"));
    const [output] = await Promise.all([deploy(), started]);
    expect(output).toMatch(/\+ checkout = \{\s+\+ password += true\s+\+ readWrite = \[\s+\+ "\/checkout\/"/);
    expect(output).toContain(HEALTHY);

    await expect.poll(() => etcdctl(lab, "get /checkout/status --print-value-only"), WAIT).toBe("started");
    await expect
      .poll(() => shell(lab, "etcd-0", "systemctl is-active application || :"), WAIT)
      .toBe("inactive");
    expect(await putAsApplication("/checkout/a")).toContain('"revision"');
    expect(await putAsApplication("/other/a")).toContain("permission denied");
    expect(await pending(lab)).toEqual([]);
  });

  test("cdktf deploy: the state does not contain the password", async () => {
    const read = (file: string) => readFile(join(lab.project.folder, file), "utf8");
    const password = (await read("pki/shop/clients/checkout.password")).trim();
    expect(await read("terraform.shop.tfstate")).not.toContain(password);
  });

  test("cdktf deploy: denies the key of a deleted entry, and creates the certificate of a new one", async () => {
    await synth(SEARCH);
    const output = await deploy();
    expect(output).toMatch(/- checkout = \{/);
    expect(output).toContain("client checkout: delete its user");
    expect(await putAsApplication("/checkout/a")).toContain("authentication failed");
    await terminal.succeeds(put("search", "/search/a"));
  });

  test("terraform apply: applies the clients of its plan, even after a later synthesis", async () => {
    await synth({ ...SEARCH, ...BILLING });
    expect(await pending(lab)).toEqual(ONLY_THE_CHECK);
    await terminal.succeeds(`terraform -chdir=${STACK_FOLDER} plan -out=../../../saved`);

    await synth({ later: { root: true } });
    expect(await terminal.succeeds(`terraform -chdir=${STACK_FOLDER} apply ../../../saved`)).toContain(
      HEALTHY,
    );
    expect(await clientUsers(lab)).toEqual(["billing", "search"]);
  });

  test("pki rotate-ca: keeps the user of a deleted entry with a warning, and the next deploy deletes it", async () => {
    await synth(SEARCH);
    const output = await terminal.succeeds(cli("pki rotate-ca --yes --allow-downtime"));
    expect(output).toContain("not applied: client billing: delete its user");
    expect(output).toContain("step 1 of 3 is done");
    expect(await clientUsers(lab)).toEqual(["billing", "search"]);

    expect(await deploy()).toContain("client billing: delete its user");
    expect(await clientUsers(lab)).toEqual(["search"]);
    expect(await pending(lab)).toEqual([]);
  });

  test("roll: applies the clients only without a member's name", async () => {
    await synth({ ...SEARCH, ...BILLING });
    const output = await terminal.succeeds(cli("roll etcd-0 --yes --allow-downtime"));
    expect(output).toContain("not applied: client billing: create its user");
    expect(await clientUsers(lab)).toEqual(["search"]);

    const before = instanceIds(lab);
    expect(await terminal.succeeds(cli("roll --yes"))).toContain("updated 1 client");
    await terminal.succeeds(put("billing", "/billing/a"));
    expect(instanceIds(lab)).toEqual(before);
  });

  test("cdktf deploy: undoes an edit that roll has applied", async () => {
    await synth(SEARCH);
    await deploy();
    expect(await clientUsers(lab)).toEqual(["search"]);
  });
});
