/** Ways to reach the machines. The tests share one cluster and run in this order. */
import { cp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { labProblem } from "../../support/lab/image/requirements";
import { answerPrompt, expectVoters, problemRow, refuses, up, UP } from "../../support/lab/ssh/expectations";
import { SUDOERS_FILE, USER } from "../../support/lab/ssh/machine-setup";
import { CLI, OPERATOR_ADDRESS, SshLab, THREE, type LabDefinition } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { terraformBinary } from "../../support/terraform";
import { STEP_MS } from "../../support/timeouts";

describe("logins", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  let lab: SshLab;
  beforeAll(async () => {
    lab = await SshLab.create([...THREE, "jump"]);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: rejects an unknown host key, a wrong hostKey and an unreachable machine", async () => {
    await lab.setKnownHost("etcd01", undefined);
    const wrong = { name: "etcd02", address: lab.address("etcd02"), hostKey: await lab.hostKey("etcd01") };
    await lab.define({ members: ["etcd01", wrong, "etcd03"] });
    await lab.firewall("etcd03", "tcp dport 22 drop");
    const output = await refuses(lab, UP);
    for (const name of ["etcd01", "etcd02"]) expect(output).toMatch(problemRow(name, "host key"));
    expect(output).toMatch(problemRow("etcd03", "(reach|timed out)"));
    await lab.acceptHostKey("etcd01");
  });

  test("up: uses the jump host, aliases and user of the SSH configuration", async () => {
    const hosts = THREE.map(
      (name) => `Host inner-${name}\nHostName ${lab.address(name)}\nProxyJump ${lab.address("jump")}`,
    );
    await lab.configureSsh([`User ${USER}`, ...hosts].join("\n"));
    const members = THREE.map((name) => ({ name, address: lab.address(name), sshHost: `inner-${name}` }));
    await lab.define({ members, ssh: {} });
    for (const name of THREE) await lab.firewall(name, `ip saddr ${OPERATOR_ADDRESS} drop`);
    expect(await up(lab)).toContain("is healthy");
    // The command reuses one connection for each machine.
    for (const name of THREE)
      expect(await lab.on(name, "journalctl | grep -c 'Accepted publickey'"), name).toBe("1");
    for (const name of THREE) await lab.firewall(name);
    await lab.configureSsh();
  });

  test("up: takes members and host keys from the outputs of the Terraform example", async () => {
    const example = "examples/terraform-machines";
    await cp(join(example, "main.tf"), join(lab.folder, "main.tf"));
    const machines: Record<string, unknown> = {};
    for (const name of THREE) {
      machines[name] = { address: lab.address(name), host_key: await lab.hostKey(name) };
      await lab.setKnownHost(name, undefined);
    }
    await lab.write("terraform.tfvars.json", JSON.stringify({ machines }));
    const applied = await lab.shell(
      '"$1" init; "$1" apply -auto-approve; "$1" output -json >outputs.json',
      terraformBinary(),
    );
    expect(applied.code, applied.output).toBe(0);
    const { ssh = {} } = parse(await readFile(join(example, "cluster.yaml"), "utf8")) as LabDefinition;
    await lab.define({ members: undefined, ssh });
    await up(lab);
    await expectVoters(lab, THREE);

    // `cdktf deploy --outputs-file` writes plain values below the name of the stack.
    const { stdout } = await lab.shell('"$1" output -json etcd_members', terraformBinary());
    await lab.write("outputs.json", `{ "machines": { "etcd_members": ${stdout} } }`);
    expect(await up(lab)).toContain("no changes");
  });

  test("up: asks for the sudo password once, and does not reveal it", async () => {
    const password = `correct 'horse' $battery\\`;
    for (const name of THREE)
      await lab.on(
        name,
        `printf '%s\\n' "$1" | chpasswd; sed -i s/NOPASSWD:// ${SUDOERS_FILE}`,
        `${USER}:${password}`,
      );
    await lab.define({ settings: { snapshotCount: 20_000 } });
    expect(await refuses(lab, UP)).toContain("sudo");
    // A second prompt would get no answer.
    const output = await answerPrompt(lab, [...CLI, ...UP], /sudo password/, password);
    expect(output).toContain("is healthy");
    expect(output).not.toContain("horse");
    for (const name of THREE) expect(await lab.on(name, "journalctl --all")).not.toContain("horse");
  });
});
