/** `pki issue --no-common-name` for an SSH cluster that is not deployed. Its `ssh` stays on the same machine. */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CLI } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { NetworkNamespace } from "../support/network/network-namespace";
import { isRoot, PrivateMachine } from "../support/private-machine";
import { WAIT } from "../support/timeouts";

const ADDRESS = "192.0.2.1";
const SSH = '#!/bin/sh\nfor command; do :; done\nexec sh -c "$command"\n';

describe.skipIf(!isRoot)("pki issue --no-common-name", () => {
  let namespace: NetworkNamespace;
  let machine: PrivateMachine;

  const run = (line: string) =>
    machine.run(`cd "$MACHINE"; "${[process.execPath, ...CLI].join('" "')}" ${line} 2>&1`);
  const certificateOf = (name: string): string => join(machine.folder, `pki/old/clients/${name}.crt`);

  beforeAll(async () => {
    namespace = await NetworkNamespace.create();
    machine = await PrivateMachine.create({ namespace });
    await machine.run(`ip address add ${ADDRESS}/32 dev lo`);
    const members = [{ name: "etcd01", address: ADDRESS }];
    await machine.write(
      "cluster.yaml",
      JSON.stringify({ name: "old", target: "ssh", members, auth: "keep" }),
    );
    const { failure, stdout } = await run("pki init");
    expect(failure, stdout).toBeUndefined();
  });
  afterAll(async () => {
    await namespace?.remove();
    await machine?.remove();
  });

  test("refuses if a machine cannot be inspected, because it may have a member", async () => {
    await machine.install("/usr/local/bin/ssh", "#!/bin/sh\necho 'ssh: No route to host' >&2\nexit 255\n");
    const { stdout } = await run("pki issue --client early --no-common-name");
    expect(stdout).toMatch(/^error: [^]*No route to host/m);
    expect(existsSync(certificateOf("early"))).toBe(false);
  });

  test("creates the certificate while the old etcd still serves", async () => {
    await machine.install("/usr/local/bin/ssh", SSH);
    const { etcd } = await defaultEtcd();
    const url = `http://${ADDRESS}:2379`;
    let log = "";
    const flags = `--data-dir /var/lib/old --listen-client-urls ${url} --advertise-client-urls ${url}`;
    await machine.start(`exec "${etcd}" ${flags}`, {}, (text) => (log += text));
    await expect.poll(() => log, WAIT).toContain("ready to serve client requests");

    const { failure, stdout } = await run("pki issue --client patroni --no-common-name");
    expect(failure, stdout).toBeUndefined();
    expect(new X509Certificate(readFileSync(certificateOf("patroni"))).subject).toBe("OU=patroni");
  });
});
