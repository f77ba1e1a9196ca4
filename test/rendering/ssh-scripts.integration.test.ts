/** How the functions of the ssh target read and write files, and find ports in use. */
import { readFile } from "node:fs/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { dataPaths, MACHINE } from "../../lib/rendering/machine-layout";
import { renderTemplate } from "../../lib/rendering/template";
import { ETCD_UID, isRoot, OPEN_ACL, PrivateMachine } from "../support/private-machine";
import { REVISIONS, saveDatabases } from "./support/databases";
import { traceTo, unsyncedFiles } from "./support/sync-trace";

const { mountPoint } = MACHINE;
const VALUES = {
  ...dataPaths(mountPoint),
  packageFolder: mountPoint,
  holdSeconds: 1,
  lockedExitCode: 75,
  openConfigError: "'open folder'",
  tag: "tag",
};
const STORE = "echo secret | gzip | store_backup /var/lib/backups a.db.gz 30 true";
const LOG = `${MACHINE.dataDir}/member/wal/0.wal`;
const DATABASE = `${MACHINE.dataDir}/member/snap/db`;
const TIME_LIMIT = "timeout 20";

describe.skipIf(!isRoot)("scripts of the ssh target", () => {
  let machine: PrivateMachine;
  beforeEach(async () => {
    machine = await PrivateMachine.create();
  });
  afterEach(() => machine.remove());

  async function run(commands: string, prefix = ""): Promise<string> {
    const functions =
      renderTemplate("scripts/ssh-machine.bash", VALUES) + renderTemplate("scripts/ssh-backups.bash", VALUES);
    const script = await machine.write("script", functions + commands);
    const { failure, stdout, stderr } = await machine.run(`${prefix} bash '${script}'`);
    expect(failure, stderr).toBeUndefined();
    return stdout;
  }

  test("store_backup and put: keep files private from the start, even with a default ACL", async () => {
    const modes = await run(`${OPEN_ACL} /var/lib; chmod() { :; }
      ${STORE}; put /var/lib/command 0700 secret; stat -c %a /var/lib/backups/a.db.gz /var/lib/command`);
    expect(modes).toBe("600\n600");
  });

  test.each(["ln -s", "ln"])(
    "store_backup: does not write to a file that `%s` put in its way",
    async (link) => {
      const output = await run(`cd /var/lib; echo precious >victim
      mktemp() { ${link} /var/lib/victim .part; echo .part; }
      ${STORE}; cat victim; zcat backups/a.db.gz`);
      expect(output).toBe("precious\nsecret");
    },
  );

  test("put, put_tls and store_backup: sync each file before its rename, and its folder after it", async () => {
    for (const command of ["put /etc/etcd/a.env 0644 text", "put_tls a.key text", STORE]) {
      await run(command, traceTo(machine.path("trace")));
      const trace = await readFile(machine.path("trace"), "utf8");
      expect(unsyncedFiles(trace, /\.(new|key|part)$/), command).toEqual([]);
      expect(trace.split(/execve\("\S*\/(?:mv|ln)"/).at(-1), command).toMatch(
        /fsync\(\d+<\S*\/(etcd|backups)>/,
      );
    }
  });

  test("prepare: does not change the owner of the data, which a running etcd may need", async () => {
    const folder = MACHINE.dataDir;
    expect(
      await run(`install -d -o 700 ${folder}; create_user() { :; }; prepare; stat -c %u ${folder}`),
    ).toBe("700");
  });

  test("inspect: works with a full disk, even in bash before 5.1", async () => {
    // Those versions write each here-string to a temporary file, and so does their compatibility mode.
    const output = await run(`mount -t tmpfs -o size=4k tmpfs /var/cache; fallocate -l 4k /var/cache/filler
      TMPDIR=/var/cache BASH_COMPAT=50; inspect ${MACHINE.envFile}`);
    expect(output).toContain("tag logs 0");
  });

  test("store_backup: leaves the reserve only if asked, and only on etcd's disk", async () => {
    const output = await run(`mount -t tmpfs -o size=600m tmpfs /var/lib
      mount -t tmpfs -o size=300m tmpfs /var/cache
      mkdir -p ${MACHINE.dataDir}/member/snap; truncate --size=100M ${MACHINE.dataDir}/member/snap/db
      store() { echo | gzip | store_backup "$1" a.db.gz 30 "$2" 2>&1 && echo stored || :; }
      store /var/lib/backups true; store /var/lib/backups false; store /var/cache/backups true`);
    expect(output).toMatch(/^.* needs 13 MiB more .*etcd\/old-data-\*.*before-\*.*\nstored\nstored$/);
  });

  describe.each([
    ["a FIFO", 'mkfifo "$1"'],
    ["a link to a FIFO", 'mkfifo "$1.fifo"; ln -s "$1.fifo" "$1"'],
    ["a link to a device", 'ln -s /dev/zero "$1"'],
  ])("with %s in place of a file", (_, plant) => {
    const runWithPlant = (commands: string): Promise<string> =>
      run(`plant() { mkdir -p "$(dirname "$1")"; rm -f "$1"; ${plant}; }; ${commands}`, TIME_LIMIT);

    test("inspect: does not read it as etcd's log", async () => {
      const output = await runWithPlant(`plant ${LOG}; inspect /etc/passwd`);
      expect(output.split("\0")).toContain("tag logStart ");
    });

    test("inspect: does not read it as a certificate", async () => {
      const file = `${MACHINE.tlsFolder}/peer.crt`;
      const output = await runWithPlant(`plant ${file}; inspect ${file} /etc/passwd`);
      expect(output.split("\0")).toContain("tag peerCertificate ");
      expect(output).toMatch(/tag files \w+ {2}\/etc\/passwd\0/);
    });

    test("hash_backup: reports no checksum", async () => {
      expect(await runWithPlant("plant /var/lib/a.db.gz; hash_backup /var/lib/a.db.gz")).toBe("");
    });

    test("store_backup: fails if it has replaced the upload", async () => {
      const output = await runWithPlant(`sync() { plant "$1"; }
        set +e; (set -e; ${STORE}); echo $?; ls /var/lib/backups`);
      expect(output).toBe("1");
    });

    test("send_old_database: fails", async () => {
      const output = await runWithPlant(`plant ${DATABASE}; (send_old_database token) || echo failed`);
      expect(output).toBe("tag data follows\0failed");
    });
  });

  test("inspect: does not wait for a FIFO that replaces the log after its check", async () => {
    const output = await run(
      `install -D /etc/passwd ${LOG}; dd() { rm ${LOG}; mkfifo ${LOG}; command dd "$@"; }
      inspect /etc/passwd`,
      TIME_LIMIT,
    );
    expect(output.split("\0")).toContain("tag logStart ");
  });

  // Some regular files block their reader too, such as /proc/kmsg.
  test("inspect, hash_backup and database_revision: do not follow a link to a regular file", async () => {
    const output = await run(`echo secret | gzip >/var/lib/secret; last_revision() { zcat <"$1"; }
      for link in ${LOG} ${DATABASE} /var/lib/a.db.gz; do
        mkdir -p "$(dirname $link)"; ln -s /var/lib/secret $link
      done
      inspect /etc/passwd; hash_backup /var/lib/a.db.gz; database_revision`);
    expect(output.split("\0")).toEqual(
      expect.arrayContaining(["tag logStart ", "tag revision ", "tag authRevision "]),
    );
    expect(output).not.toContain("tag sha256");
  });

  test("database_revision: reports the revision of the users only if authentication is on", async () => {
    const { open, withAuth } = await saveDatabases(machine.folder);
    const factsOf = (file: string) => run(`install -D '${file}' ${DATABASE}; database_revision`);

    const keys = `tag revision ${REVISIONS.keys}\0`;
    expect(await factsOf(withAuth)).toBe(`${keys}tag authRevision ${REVISIONS.users}\0`);
    expect(await factsOf(open)).toBe(`${keys}tag authRevision \0`);
  });

  test("closed_folders: checks the way to your own certificates, and accepts the group before its user", async () => {
    const output = await run(`mkdir -p /etc/etcd; cd /etc/etcd; mkdir -m 0750 live 'old keys' shared
      ln -s '../old keys/a.key' live/a.key; chgrp etcd shared; setpriv() { false; }
      closed_folders /etc/etcd/{live,shared,missing}/a.key`);
    expect(output).toBe("tag closedFolders 750 /etc/etcd/live\n750 /etc/etcd/old keys\0");
  });

  // The `test` of uutils, which Ubuntu 26.04 has, ignores supplementary groups and ACLs.
  test("closed_folders: accepts a supplementary group and an ACL, without the program `test`", async () => {
    await machine.install("/usr/local/bin/test", "#!/bin/sh\nexit 1");
    const output = await run(`echo keys:x:4243:etcd >>/etc/group; mkdir /etc/etcd; cd /etc/etcd
      mkdir -m 0710 by-group by-acl closed; chgrp keys by-group; setfacl --modify user:etcd:x by-acl
      closed_folders /etc/etcd/{by-group,by-acl,closed}/a.key`);
    expect(output).toBe("tag closedFolders 710 /etc/etcd/closed\0");
  });

  test.each([
    ["keeps the user's primary group if it lists the user", "etcd", "etcd", "4243 4242"],
    ["finds the groups of a user that is given by its ID", ETCD_UID, "etcd", "4243 4242"],
    ["drops a primary group that the unit replaces", "etcd", "", "4243"],
  ])("read_ids: %s", async (_, user, listed, groups) => {
    const output = await run(`sed -i '/^etcd:/s/$/${listed}/' /etc/group; echo other:x:4243: >>/etc/group
      unit_property() { case $1 in User) echo ${user} ;; Group) echo other ;; esac; }
      as_etcd id -G`);
    expect(output).toBe(groups);
  });

  test.each([
    ["belongs to etcd", "install -d -o etcd -m 700 /etc/etcd"],
    ["its group can write to", "install -d -g etcd -m 770 /etc/etcd"],
    ["an ACL opens", "mkdir /etc/etcd; setfacl --modify user:1234:rwx /etc/etcd"],
    ["is a link to one of etcd's", "install -d -o etcd /var/lib/conf; ln -s /var/lib/conf /etc/etcd"],
  ])("put and put_tls: refuse a folder that %s, and do not change it", async (_, create) => {
    const output = await run(`${create}; set +e
      describe() { stat -Lc '%U:%G %a' /etc/etcd; ls -A /etc/etcd/; }
      before=$(describe)
      (set -e; put /etc/etcd/a.env 0644 text) 2>&1
      (set -e; put_tls a.key text) 2>&1
      [ "$(describe)" = "$before" ]`);
    expect(output).toBe("open folder\nopen folder");
  });

  // The refusal would keep the user from removing a machine whose disk has failed.
  test("inspect: does not report an open /etc/etcd on a read-only disk, where nobody can change it", async () => {
    const open = "install -d -o etcd /etc/etcd";
    expect(await run(`${open}; inspect`)).toContain("tag openConfig");
    expect(await run("mount -o remount,bind,ro /etc; inspect")).not.toContain("tag openConfig");
  });

  // The preflight would take a member in a crash loop for another program, and refuse to repair it.
  test.each([
    ["ends", "open 2380; systemctl() { close 2380; }"],
    ["starts", "systemctl() { open 2380; }"],
  ])("listeners: leaves out the port of a process that %s while its owner is looked up", async (_, race) => {
    const output = await run(
      `open() {
        systemd-socket-activate --listen=0.0.0.0:$1 true &>/dev/null &
        echo $! >/var/lib/$1.pid
        until [[ $(listening) = *$1* ]]; do kill -0 $!; sleep 0.05; done
      }
      close() { kill "$(</var/lib/$1.pid)"; while [[ $(listening) = *$1* ]]; do sleep 0.05; done; }
      open 2379; ${race}
      listeners 2379 2380`,
      "unshare --net --pid --kill-child",
    );
    expect(output.split("\0")).toContain("tag ports 2379");
  });
});
