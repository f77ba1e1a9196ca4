import { open } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { runProgram, type ProgramResult } from "../../lib/common/run-program";
import { MACHINE } from "../../lib/rendering/machine-layout";
import { renderDataVolumeScript } from "../../lib/rendering/programs";
import { createVolumeImage } from "../support/lab/hypervisor/data-volume";
import { isRoot, PrivateMachine, sh } from "../support/private-machine";

const LINK = "/run/etcd/data-volume";
const ID = "vol-0123456789abcdef0";
/** ID of another volume, e.g. the root volume. */
const OTHER = "vol-0fedcba9876543210";
const BY_ID = "/dev/disk/by-id";

/** The link that udev creates for an EBS volume. */
const linkOf = (id: string) => `${BY_ID}/nvme-Amazon_Elastic_Block_Store_${id.replace("-", "")}`;

// Real block devices: loop devices over sparse files.
describe.skipIf(!isRoot)("etcd-data-volume", () => {
  let machine: PrivateMachine;
  let image: string;
  let loop: string | undefined;

  beforeEach(async () => {
    machine = await PrivateMachine.create();
    image = join(machine.folder, "volume");
    createVolumeImage(image, 160);
  });

  afterEach(async () => {
    if (loop !== undefined) await sh(`losetup -d ${loop}`);
    loop = undefined;
    await machine.remove();
  });

  /** Commands that create the volume's device as `name` on the machine, and the link with its ID. */
  async function attach(name = "/dev/nvme1n1"): Promise<string> {
    return `${await attachUnlinked(name)}; mkdir -p ${BY_ID}; ln -s ${name} ${linkOf(ID)}`;
  }

  async function attachUnlinked(name: string): Promise<string> {
    loop ??= (await sh(`losetup -f --show '${image}'`)).trim();
    return `mknod ${name} b 7 ${loop.replace("/dev/loop", "")}`;
  }

  async function runScript(prepare: string, deadlineSeconds = 600): Promise<ProgramResult> {
    const script = await machine.write("etcd-data-volume", renderDataVolumeScript(deadlineSeconds));
    await machine.install(MACHINE.dataVolumeIdFile, ID);
    return machine.run(`${prepare}\n'${script}'\nreadlink ${LINK}\n`);
  }

  async function overwrite(position: number, bytes: readonly number[]): Promise<void> {
    const file = await open(image, "r+");
    await file.write(Buffer.from(bytes), 0, bytes.length, position);
    await file.close();
  }

  const contents = () => sh(`cksum <'${image}'`);
  const uuid = () => sh(`blkid -p -s UUID -o value '${image}'`);
  const type = () => sh(`blkid -p -s TYPE -o value '${image}'`);

  /** Commands that give the machine only these NVMe controllers. */
  function nvme(serials: Readonly<Record<string, string>>): string {
    const controllers = Object.entries(serials).map(
      ([name, id]) =>
        // The kernel pads the fields with spaces.
        `mkdir /sys/class/${name}; printf '%-20s\\n' ${id.replace("-", "")} >/sys/class/${name}/serial
printf '%-40s\\n' 'Amazon Elastic Block Store' >/sys/class/${name}/model`,
    );
    return ["mount -t tmpfs tmpfs /sys/class", "mkdir /sys/class/nvme", ...controllers]
      .join("\n")
      .replaceAll(/\/sys\/class\/(?=nvme\d)/g, "/sys/class/nvme/");
  }

  async function refuses(message: RegExp): Promise<string> {
    const before = await contents();
    const { exitCode, stderr, stdout } = await runScript(await attach());
    expect(exitCode).not.toBe(0);
    expect(stderr).toMatch(message);
    expect(stdout).not.toContain("/dev/nvme1n1\n");
    expect(await contents()).toBe(before);
    return stderr;
  }

  test("formats a new volume, which has random bytes, and links it for the mount unit", async () => {
    const { failure, stdout } = await runScript(await attach());
    expect(failure).toBeUndefined();
    expect(stdout).toContain("/dev/nvme1n1 is blank: creating an ext4 file system");
    expect(stdout).toMatch(/\n\/dev\/nvme1n1$/);
    expect((await type()).trim()).toBe("ext4");
  });

  test("keeps the file system at later boots", async () => {
    await runScript(await attach());
    const first = await uuid();
    const { failure, stdout } = await runScript(await attach());
    expect(failure).toBeUndefined();
    expect(stdout).toContain("/dev/nvme1n1 has an ext4 file system");
    expect(await uuid()).toBe(first);
  });

  test("rejects another file system or swap", async () => {
    await sh(`mkswap '${image}'`);
    await refuses(/neither blank nor ext4 \(blkid exit status 0: .*TYPE=swap/);
  });

  test("rejects a partitioned disk, e.g. a root volume", async () => {
    // One Linux partition from sector 2048 on, and the signature of a boot record.
    const partition = [0, 0, 0, 0, 0x83, 0, 0, 0, 0, 8, 0, 0, 0, 0xe0, 1, 0];
    await overwrite(446, [...partition, ...Array<number>(48).fill(0), 0x55, 0xaa]);
    await refuses(/neither blank nor ext4 \(blkid exit status 0: .*PTTYPE=dos/);
  });

  test("rejects a volume with several signatures", async () => {
    await sh(`mkfs.ext4 -q '${image}'`);
    // Before the ext4 superblock there is room for another one: squashfs, version 4.
    await overwrite(0, [...Buffer.from("hsqs"), ...Array<number>(24).fill(0), 4, 0]);
    expect((await runProgram("blkid", ["-p", image])).exitCode).toBe(8);
    await refuses(/neither blank nor ext4 \(blkid exit status 8/);
  });

  // A power cut just before the last write of mkfs leaves the same state.
  test("rejects one of our volumes whose start is destroyed; the advised repair brings its data back", async () => {
    const mount = "mkdir -p /run/data; mount /dev/nvme1n1 /run/data";
    await runScript(await attach());
    await machine.run(`${await attach()}; ${mount}; echo precious >/run/data/file; umount /run/data`);
    await sh(`dd if=/dev/zero of=${loop} bs=4k count=2 conv=fsync status=none`);
    expect((await runProgram("blkid", ["-p", image])).exitCode).toBe(2);
    const message = await refuses(/has a damaged file system, and is not changed/);
    const advice = message.replace(/.*then run: /, "");
    expect((await runScript(`${await attach()}; ${advice} || [ $? = 1 ]`)).failure).toBeUndefined();
    expect((await machine.run(`${await attach()}; ${mount}; cat /run/data/file`)).stdout).toBe("precious");
  });

  test("does not format a volume if dumpe2fs cannot search it", async () => {
    const before = await contents();
    const { stderr } = await runScript(`${await attach()}; mount --bind /bin/false "$(command -v dumpe2fs)"`);
    expect(stderr).toContain("dumpe2fs does not confirm that /dev/nvme1n1 is blank");
    expect(await contents()).toBe(before);
  });

  test.each([0, 128])("rejects a volume with a read error at %i MiB", async (at) => {
    // The volume is a sparse file with one block. That block is cut off the disk below it, so reading it gives EIO.
    const { exitCode, stdout, stderr } = await runScript(`${await attachUnlinked("/dev/disk0")}
      mkdir /run/files /run/disk; truncate -s 150M /run/files/volume
      echo data | dd of=/run/files/volume bs=1M seek=${at} conv=notrunc status=none
      mkfs.ext4 -q -b 4096 -d /run/files /dev/disk0; mount -o ro /dev/disk0 /run/disk
      mkdir -p /run/dev ${BY_ID}; mount -t devtmpfs devtmpfs /run/dev
      device=$(unshare --mount sh -c 'mount --bind /run/dev /dev; losetup -rf --show /run/disk/volume')
      cp -a "/run$device" /dev/nvme1n1; ln -s /dev/nvme1n1 ${linkOf(ID)}
      exec 9</dev/nvme1n1; losetup -d /dev/nvme1n1
      truncate -s 4096 '${image}'; losetup --set-capacity /dev/disk0`);
    expect(stderr).toMatch(
      new RegExp(`Input/output error\n.*cannot be read at ${at} MiB, and is not changed`),
    );
    expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: "" });
  });

  test("rejects a file system that e2fsck cannot repair automatically", async () => {
    await sh(
      `mkfs.ext4 -q -b 1024 '${image}'; head -c 8192 /dev/urandom | dd of='${image}' bs=1k seek=2 conv=notrunc status=none`,
    );
    const { exitCode, stderr } = await runScript(await attach());
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/e2fsck -p \/dev\/nvme1n1: exit status 4/);
  });

  test("fails if the volume is not attached, and reports its ID and the next attempt", async () => {
    const { exitCode, stderr } = await runScript("", 1);
    expect(exitCode).toBe(1);
    expect(stderr).toBe(
      `etcd-data-volume: FAILED: volume ${ID} is not attached after 1 s; retrying in a minute`,
    );
  });

  test("does not use another volume, even if it is blank", async () => {
    const before = await contents();
    const other = (await attach()).replace(linkOf(ID), linkOf(OTHER));
    const { exitCode, stderr } = await runScript(`${other}; ${nvme({ nvme1: OTHER })}`, 1);
    expect(exitCode).toBe(1);
    expect(stderr).toContain(`volume ${ID} is not attached`);
    expect(await contents()).toBe(before);
  });

  test("finds a volume without udev's link by its controller's serial number", async () => {
    const controllers = nvme({ nvme0: OTHER, nvme1: ID });
    const { failure, stdout } = await runScript(`${await attachUnlinked("/dev/nvme1n1")}; ${controllers}`);
    expect(failure).toBeUndefined();
    expect(stdout).toMatch(/\n\/dev\/nvme1n1$/);
  });

  test("finds a volume by its name on Xen, where no device is an EBS volume by NVMe", async () => {
    const name = "/dev/xvdf";
    const { failure, stdout } = await runScript(`${await attachUnlinked(name)}; ${nvme({})}`);
    expect(failure).toBeUndefined();
    expect(stdout).toMatch(new RegExp(`\n${name}$`));
  });
});
