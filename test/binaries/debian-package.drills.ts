import { rm } from "node:fs/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { resolveEtcd } from "../../lib/binaries/resolve-etcd";
import { endOfSupport, permissionBypass } from "../../lib/verification/checks/releases";
import { CliProject } from "../support/cli";
import { freePortRange } from "../support/free-ports";
import { temporaryFolder } from "../support/temporary-folder";
import { SLOW_MS } from "../support/timeouts";

// apt downloads package lists and packages.
test(
  "resolveEtcd: downloads a supported release from the distribution, and caches it; up warns about it only briefly",
  { timeout: SLOW_MS },
  async () => {
    const cacheDir = temporaryFolder("package");
    vi.stubEnv("PATH", "/usr/bin:/bin:/usr/sbin:/sbin");
    onTestFinished(async () => {
      vi.unstubAllEnvs();
      await rm(cacheDir, { recursive: true });
    });
    const options = { cacheDir, downloadBaseUrl: `http://127.0.0.1:${await freePortRange(1)}` };
    const found = await resolveEtcd(options);
    expect(found.origin).toBe("package");
    // Debian 12 itself has 3.4.
    expect(endOfSupport(found.release)).toBeUndefined();
    expect(await resolveEtcd(options)).toMatchObject({
      origin: "cache",
      etcd: found.etcd,
      release: found.release,
    });

    vi.unstubAllEnvs();
    const project = await CliProject.create({ members: 1, local: { etcdPath: found.etcd } });
    const output = await project.succeeds("up");
    // A warning has a title, and then one line each for the reason and the remedy.
    const warnings = (output.match(/^! .*(\n .*)*/gm) ?? []).filter((text) => text.includes(found.release));
    const lengths = warnings.map((text) => text.split("\n").length);
    expect(lengths, output).toEqual(permissionBypass(found.release).map(() => 3));
  },
);
