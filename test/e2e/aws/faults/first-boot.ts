/** Missing or wrong objects in the bucket at the first boot of an instance. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { memberPrefix, tarballKey } from "../../../../lib/cluster/bucket";
import { overwriteObjects } from "../../../support/lab/bucket-objects";
import type { Lab } from "../../../support/lab/lab";
import { HANG_MS } from "../../../support/timeouts";
import type { Fault } from "./fault";

const REFUSED = /connection refused/;

export const bucketUnreachable: Fault = {
  title: "the bucket is unreachable at the first boot of a new instance, then reachable",
  async run(context) {
    const { lab, followers, causeFault, waitForReport, repair } = context;
    const [name = ""] = await followers();
    await causeFault(async () => {
      await lab.services.setS3Connectivity("closed");
      await lab.replace(name, { disk: "kept" });
    });
    await waitForReport(name, REFUSED);
    await noteConsoleLine(context, name, /etcd-bucket: GET https:\S+: .*refused/);
    await repair(() => lab.services.setS3Connectivity("open"));
  },
};

export const wrongTarball: Fault = {
  title: "the tarball in the bucket is wrong, then replaced",
  async run(context) {
    const { lab, followers, causeFault, waitForReport, repair } = context;
    const [name = ""] = await followers();
    const restore = await causeFault(async () => {
      const undo = await overwriteObjects(lab, { [tarballKey(lab.cluster)]: "not a release of etcd" });
      await lab.replace(name, { disk: "kept" });
      return undo;
    });
    await waitForReport(name, REFUSED);
    await noteConsoleLine(context, name, /etcd-install: FAILED: the tarball has the sha256 \w{8}/);
    await repair(restore);
  },
};

export const foreignCertificates: Fault = {
  title: "an instance gets another cluster's certificates; replaced with its own",
  async run({ lab, leader, followers, causeFault, waitForReport, repair, note }) {
    const [name = ""] = await followers();
    const files = await certificatesOfAnotherCluster(lab, name);
    const restore = await causeFault(async () => {
      const undo = await overwriteObjects(lab, files);
      await lab.replace(name, { disk: "kept" });
      return undo;
    });
    // Until it has joined the others, etcd accepts connections but does not respond.
    await waitForReport(name, /connects, but no response|is signed by/);
    const leaderMachine = lab.machine(await leader());
    const from = lab.machine(name).address.replaceAll(".", "\\.");
    const message = new RegExp(`rejected connection.*"${from}:\\d+".*?((?:remote error: )?tls: [^"\\\\]+)`);
    const journal = async (): Promise<string> =>
      leaderMachine.run(["journalctl", "--unit=etcd", "--output=cat", "--lines=500"]);
    await expect.poll(journal, { timeout: HANG_MS }).toMatch(message);
    note(
      `${leaderMachine.name}: etcd: rejected connection from ${name}: ${message.exec(await journal())?.[1] ?? ""}`,
    );
    await repair(async () => {
      await restore();
      await lab.replace(name, { disk: "kept" });
    });
  },
};

/** Waits for a line on the machine's console, and records it for the table. */
async function noteConsoleLine(
  { lab, note }: Pick<Parameters<Fault["run"]>[0], "lab" | "note">,
  name: string,
  line: RegExp,
): Promise<void> {
  const machine = lab.machine(name);
  const before = machine.console.length;
  const fresh = (): string => machine.console.slice(Math.max(0, before - 20_000));
  await expect.poll(fresh, { timeout: HANG_MS }).toMatch(line);
  note(`${name}: ${line.exec(fresh())?.[0] ?? ""}`);
}

/** The member's objects in the bucket of another cluster with the same definition. */
async function certificatesOfAnotherCluster(lab: Lab, member: string): Promise<Record<string, string>> {
  const { project } = lab;
  const definition = await readFile(join(project.folder, "cluster.yaml"), "utf8");
  await project.write("other.yaml", definition.replace(/^name: .*/m, "name: other"));
  const { code, output } = await project.run(["pki", "init", "--cluster", "other.yaml"]);
  if (code !== 0) throw new Error(output);
  const files = {
    "client-ca.crt": "client-ca.crt",
    "peer-ca.crt": "peer-ca.crt",
    ...Object.fromEntries(
      ["server.crt", "server.key", "peer.crt", "peer.key", "gateway.crt", "gateway.key"].map((file) => [
        file,
        `members/${member}/${file}`,
      ]),
    ),
  };
  const prefix = memberPrefix({ name: member });
  const objects = Object.entries(files).map(async ([name, file]) => [
    `${prefix}${name}`,
    await readFile(join(project.folder, "pki", "other", file), "utf8"),
  ]);
  return Object.fromEntries(await Promise.all(objects)) as Record<string, string>;
}
