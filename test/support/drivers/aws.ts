import { stringify } from "yaml";
import { PARALLEL } from "../aws/aws-project";
import { boundaryArn } from "../aws/deploy-policy";
import type { Lab } from "../lab/lab";
import { labDefinition } from "../lab/lab-definition";
import { HANG_MS } from "../timeouts";
import { indexOf, type Driver, type Member } from "./driver";
import { systemdDriver } from "./systemd";

const ZONES = 3;

const nameOf = (member: Member): string => `etcd-${indexOf(member)}`;

/** The default address of this position. */
function addressOf(member: Member): string {
  const index = indexOf(member);
  return `10.40.${index % ZONES}.${10 + Math.floor(index / ZONES)}`;
}

export function awsDriver(lab: Lab): Driver {
  const { project, mirror } = lab;
  const checksums = new Map([[mirror.release, mirror.sha256]]);
  return {
    ...systemdDriver(
      (member) => lab.machine(nameOf(member)),
      () => lab.machines,
    ),
    target: "aws",
    folder: project.folder,
    tls: lab.tls,
    wrap: (words) => project.namespace.command(words, "/"),
    timeout: `${HANG_MS / 2000}s`,
    nameOf,
    async define({ members, settings, etcd, auth, clients }) {
      const { release } = etcd;
      if (!checksums.has(release)) checksums.set(release, await mirror.add(etcd));
      const base = labDefinition(mirror);
      const definition = {
        ...base,
        auth,
        clients,
        aws: { ...base.aws, permissionsBoundary: boundaryArn() },
        members: members.map((member) => ({ name: nameOf(member), address: addressOf(member) })),
        etcd: {
          ...base.etcd,
          release,
          sha256: { [mirror.architecture]: checksums.get(release) },
          settings: { ...base.etcd?.settings, ...settings },
        },
      };
      await project.write("cluster.yaml", stringify(definition));
    },
    start(words) {
      const running = project.start(words, PARALLEL);
      return { ...running, result: lab.syncDuring(running.result) };
    },
    async fingerprint() {
      const { instances, volumes, vpcs, buckets, roles } = await project.readBack();
      return [
        [...instances, ...volumes, ...vpcs].map(({ id }) => id),
        [...buckets, ...roles].map(({ name }) => name),
      ];
    },
  };
}
