/** A jump host whose key has a passphrase. With OpenSSH's default PerSourcePenalties, four failed logins block us. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { answerPrompt, fails, UP } from "../../support/lab/ssh/expectations";
import { USER } from "../../support/lab/ssh/machine-setup";
import { CLI, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { succeeds } from "../../support/succeeds";
import { STEP_MS, WAIT } from "../../support/timeouts";

const FIVE = [...THREE, "etcd04", "etcd05"];
const PASSPHRASE = "correct horse";
const PLAN = ["up", "--dry-run"];
/** Connects at once, but lets each login take longer than the head start of the first one. */
const SLOW_LINK = `ProxyCommand bash -c 'exec 3<>/dev/tcp/%h/%p; sleep 2; cat <&3 & trap "kill $!" EXIT; cat >&3'`;

describe("a jump host with a passphrase", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  let lab: SshLab;
  beforeAll(async () => {
    lab = await SshLab.create([...FIVE, "jump"]);
    await lab.define({ members: FIVE });
    const key = await succeeds(
      lab.shell('ssh-keygen -q -t ed25519 -a 1 -N "$1" -f jump-key; cat jump-key.pub', PASSPHRASE),
    );
    await lab.on("jump", `echo "$1" >~${USER}/.ssh/authorized_keys`, key);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  /** Routes SSH through the jump host, and restarts its sshd to clear the penalties of earlier tests. */
  async function useJumpHost(option = ""): Promise<void> {
    await lab.on("jump", "systemctl restart ssh; /usr/sbin/sshd -T | grep 'penalties .*authfail:5'");
    const jump = `Host jump\nHostName ${lab.address("jump")}\nUser ${USER}\nIdentityFile ${lab.folder}/jump-key`;
    await lab.configureSsh([jump, option, "Host * !jump", "ProxyJump jump"].join("\n"));
  }

  const inTerminal = (args: readonly string[]): Promise<string> =>
    answerPrompt(lab, [...CLI, ...args], /Enter passphrase/, PASSPHRASE, FIVE.length);

  test.each([
    ["a fast link", ""],
    ["a slow link", SLOW_LINK],
  ])("up --dry-run: reaches five machines twice in a row, over %s", async (_, option) => {
    await useJumpHost(option);
    expect(await inTerminal(PLAN)).toContain("etcd05: create");
    expect(await inTerminal(PLAN)).toContain("etcd05: create");
  });

  test("up: creates the cluster, and finds no changes right afterwards", async () => {
    await useJumpHost();
    expect(await inTerminal(UP)).toContain("is healthy");
    expect(await inTerminal(UP)).toContain("no changes");
  });

  test("up: without a terminal, advises ssh-add, and to wait while the jump host blocks logins", async () => {
    await useJumpHost("IdentityAgent SSH_AUTH_SOCK");
    expect(await fails(lab, ...UP)).toMatch(/login denied.*ssh-add/);
    await expect.poll(() => fails(lab, ...UP), WAIT).toMatch(/etcd01 .*wait a minute/);
    expect(await fails(lab, ...UP)).not.toContain("remove");

    await lab.write("askpass", `#!/bin/sh\necho ${PASSPHRASE}\n`);
    const addKey = "chmod +x askpass; SSH_ASKPASS=./askpass SSH_ASKPASS_REQUIRE=force ssh-add jump-key";
    const withAgent = ["ssh-agent", "sh", "-ec", `${addKey}; "$@"`, "sh", ...CLI, ...UP];
    await expect.poll(async () => (await lab.start(withAgent).result).output, WAIT).toContain("no changes");
  });
});
