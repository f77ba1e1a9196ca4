import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestEtcd } from "./etcd";

/** etcd 3.4 on arm64 does not even print its version without this variable. */
const CHECK_ARCHITECTURE = '[ "$ETCD_UNSUPPORTED_ARCH" = arm64 ] || exit 1\n';

/** Creates an etcd and etcdctl that only print their version. */
export function fakeEtcd(folder: string, release: string): TestEtcd {
  mkdirSync(folder, { recursive: true });
  const [etcd, etcdctl] = ["etcd", "etcdctl"].map((name) => join(folder, name)) as [string, string];
  const check = release.startsWith("3.4.") ? CHECK_ARCHITECTURE : "";
  for (const program of [etcd, etcdctl])
    writeFileSync(program, `#!/bin/sh\n${check}echo "etcd Version: ${release}"\n`, { mode: 0o755 });
  return { release, etcd, etcdctl, etcdutl: undefined };
}
