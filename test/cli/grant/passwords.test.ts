import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { defaultEtcd } from "../../support/etcd";
import { cli, inEmptyFolder, type InProcessResult } from "../../support/in-process";
import { RawCluster } from "../../support/raw-cluster";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { temporaryFolder } from "../../support/temporary-folder";
import { LONG_TIMEOUT, remedyLines, runInShell } from "./support/commands";

beforeEach(() => void inEmptyFolder());

describe("grant with passwords", () => {
  stopAfterFailure();

  let cluster: RawCluster;
  const folder = temporaryFolder("grant");
  const passwordFile = join(folder, "password");
  writeFileSync(passwordFile, "it's: secret \nand more\n");
  const grant = (...args: string[]): Promise<InProcessResult> =>
    cli("grant", ...args, "--endpoints", cluster.endpoints.join(","), ...LONG_TIMEOUT);

  beforeAll(async () => {
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  });
  afterAll(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  test("rejects a new user without a password", async () => {
    const { code, stderr } = await grant("my-app", "--prefix", "/a/", "--read");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain("my-app needs a password to log in");
    expect(await cluster.etcdctl(["role", "list"])).toBe("");
  });

  test("creates a user with a password, and replaces it only while authentication is off", async () => {
    const created = await grant("my-app", "--prefix", "/a/", "--write", "--password-file", passwordFile);
    expect(created.stdout).toContain("created   user my-app with a password");
    expect(created.stderr).not.toContain("secret");
    await cluster.etcdctl(["user", "add", "victim:hunter2"]);
    const victim = ["victim", "--prefix", "/v/", "--read"];
    expect((await grant(...victim)).stderr).toContain("add --password-file FILE");
    expect((await grant(...victim, "--password-file", passwordFile)).stdout).toMatch(
      /^set +password of user victim/,
    );

    await cluster.etcdctl(["user", "add", "root:root's"]);
    await runInShell(remedyLines(created.stderr).slice(1));
    const credentials = ["--user=my-app", "--password=it's: secret "];
    await cluster.etcdctl(["put", "/a/b", "c", ...credentials]);
    await expect(cluster.etcdctl(["get", "/a/b", ...credentials])).rejects.toThrow("permission denied");

    writeFileSync("other", "hunter2");
    const later = await grant(...victim, "--password-file", "other", "--user", "root:root's");
    expect(later.stderr).toMatch(/its password was not changed\n.*a second user/);
    await expect(cluster.etcdctl(["get", "/v/a", "--user=victim:hunter2"])).rejects.toThrow(
      "authentication failed",
    );
    await cluster.etcdctl(["get", "/v/a", "--user=victim", "--password=it's: secret "]);
  });

  test("works if the client logs in with a password", async () => {
    vi.stubEnv("ETCDCTL_PASSWORD", "root's");
    const wide = ["my-app", "--user", "root", "--prefix", "/a/", "--prefix", "/b*", "--read", "--write"];
    const { code, stdout, stderr } = await grant(...wide);
    expect(code).toBe(EXIT.ok);
    expect(stderr).toBe("");
    expect(stdout).toContain("granted   read and write on /a/* to role my-app\n");
    const narrower = await grant("my-app", "--user", "root", "--prefix", "/a/", "--read", "--revoke");
    expect(narrower.stdout).toContain("my-app  my-app  write           /a/*");
  });
});
