/** The second distribution of the SSH lab: a small Debian 12 server, with bash as /bin/sh. */
import { rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { CHANGES, type ImageChange } from "./changes";
import { MMDEBSTRAP_OPTIONS } from "./recipe";

/** Few packages, because CI builds the image for each run. Tests need `ss` of iproute2. */
const PACKAGES = ["systemd-sysv", "dbus", "iproute2", "openssh-server", "sudo"];

const OWN_CHANGES: readonly ImageChange[] = [
  {
    title: "bash is /bin/sh",
    why: "As on Red Hat's distributions. Scripts must not depend on dash.",
    apply: async (root) => {
      await rm(join(root, "usr/bin/sh"));
      await symlink("bash", join(root, "usr/bin/sh"));
    },
  },
];

const SHARED_CHANGES = ["no identity", "no sshd and no SSH host keys", "no calendar timers"];

export const DEBIAN_12 = {
  suite: "bookworm",
  files: ["changes.ts", "recipe.ts", "debian-12.ts"],
  options: [
    ...MMDEBSTRAP_OPTIONS.filter((option) => !/^--(include|variant)=/.test(option)),
    "--variant=apt",
    `--include=${PACKAGES.join(",")}`,
    // Otherwise the package usrmerge does this, which needs all of Perl.
    "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr",
  ],
  changes: [...OWN_CHANGES, ...CHANGES.filter(({ title }) => SHARED_CHANGES.includes(title))],
};
