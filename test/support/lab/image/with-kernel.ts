/** Debian 12 with a kernel, for QEMU. It has the same systemd as Amazon Linux 2023. */
import { hostArchitecture } from "../../../../lib/binaries/etcd-source";
import type { Architecture } from "../../../../lib/cluster/etcd-release";
import { runProgram } from "../../../../lib/common/run-program";
import { CHANGES, type ImageChange } from "./changes";
import { MMDEBSTRAP_OPTIONS } from "./recipe";
import { rootFileSystem } from "./root-file-system";
import { writeMachineFile } from "./write-file";

const OLDER_CLOUD_INIT: ImageChange = {
  title: "settings for cloud-init 22",
  why: "It fails without the files of its default locale, and warns about an empty list of SSH key types.",
  apply: (root) =>
    writeMachineFile(
      root,
      "etc/cloud/cloud.cfg.d/92_qemu.cfg",
      "locale: 'false'\nssh_genkeytypes: [ed25519]\n",
    ),
};

const COMPLETE = `
set -o pipefail
rm -r "$2/etc" "$2/usr/lib/python3/dist-packages/cloudinit"
tar -C "$1" -c --exclude=./boot --exclude=./usr/lib/modules --exclude='./usr/lib/*-linux-gnu' --exclude=ld.so.cache . |
  tar -C "$2" -x --skip-old-files --numeric-owner
depmod --basedir "$2" "$(ls "$2/usr/lib/modules")"
`;

const COMPLETE_FROM_NATIVE: ImageChange = {
  title: "changed and generated files are from the native image",
  why: "The scripts of foreign packages cannot run here. They create users, links and Python's bytecode.",
  apply: async (root) => {
    const native = await rootWithKernel(hostArchitecture()!);
    const { failure, stderr } = await runProgram("bash", ["-euc", COMPLETE, "bash", native, root]);
    if (failure !== undefined) throw new Error(`${failure}\n${stderr}`);
  },
};

/** @returns the folder of the root file system */
export function rootWithKernel(architecture: Architecture): Promise<string> {
  const isNative = architecture === hostArchitecture();
  return rootFileSystem({
    name: `qemu-${architecture}`,
    suite: "bookworm",
    files: ["changes.ts", "recipe.ts", "with-kernel.ts"],
    options: [
      ...MMDEBSTRAP_OPTIONS.filter((option) => !option.startsWith("--variant=")),
      `--architectures=${architecture}`,
      `--include=linux-image-cloud-${architecture},udev,isc-dhcp-client,zstd,mawk,usr-is-merged`,
      "--setup-hook=/usr/share/mmdebstrap/hooks/merged-usr/setup00.sh",
      ...(isNative
        ? ["--variant=apt"]
        : ["--variant=extract", "--skip=check/qemu", "--include=?essential", "--include=apt"]),
    ],
    changes: isNative ? [...CHANGES, OLDER_CLOUD_INIT] : [COMPLETE_FROM_NATIVE],
  });
}
