/** Follows docs/patroni.md with a real Patroni. In each block, a test continues where the previous one ended. */
import { readFileSync } from "node:fs";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { postgresqlFolder, pythonWithPatroni } from "../../support/application-programs";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS, LONG_MS } from "../../support/timeouts";
import { send, type Answer } from "./support/https";
import { PatroniCluster } from "./support/patroni-cluster";
import { Walkthrough, type PrintedConfiguration } from "./support/walkthrough";
import { underLoad } from "./support/workload";

const LEADER_KEY = "/service/main/leader";
const FOREIGN_KEYS = ["/secret", "/service/main2/leader"];
const DENIED = /etcdserver: (permission denied|user name is empty)/;

type EtcdSection = Record<"cacert" | "cert" | "key" | "username" | "password", string>;

let page: Walkthrough;
let patroni: PatroniCluster;
let printed: PrintedConfiguration;

function useNewProject(): void {
  stopAfterFailure();
  beforeAll(async () => {
    await Promise.all([postgresqlFolder(), pythonWithPatroni()]);
    page = await Walkthrough.create("patroni.md");
    patroni = new PatroniCluster(page.project, page.yaml("Configure Patroni") as object);
    return async () => {
      await patroni.stop();
      await page.project.dispose();
    };
  }, LONG_MS);
  beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(patroni.log())));
}

/** Writes `cluster.yaml` with the page's entry under each of these names. */
async function declare(...names: string[]): Promise<void> {
  const entry = page.settings().clients!["patroni"]!;
  await page.define({ clients: Object.fromEntries(names.map((name) => [name, entry])) });
}

async function configure(name = "patroni"): Promise<void> {
  const rename = (block: string): string => block.replace("--client patroni", `--client ${name}`);
  printed = page.configuration(await page.follow("Configure Patroni", rename));
  printed.copyFiles();
}

/** Checks that every SQL statement succeeds during the operation, and that Patroni keeps its leader and timeline. */
async function expectUndisturbed(operation: () => Promise<unknown>): Promise<void> {
  const { errors } = await underLoad(patroni, async () => {
    await operation();
    await patroni.untilNextCycle();
  });
  expect(errors).toEqual([]);
  await patroni.expectNoFailover();
}

const etcdSection = (): EtcdSection => (parse(printed.section) as { etcd3: EtcdSection }).etcd3;
const base64 = (text: string): string => Buffer.from(text).toString("base64");

/** Calls etcd's HTTP gateway with Patroni's certificate. */
function callGateway(url: string, body: object, headers: Record<string, string> = {}): Promise<Answer> {
  const { cacert, cert, key } = etcdSection();
  const tls = { ca: readFileSync(cacert), cert: readFileSync(cert), key: readFileSync(key) };
  return send(url, { method: "POST", headers, ...tls }, body);
}

async function expectNoAccessWithoutPassword(): Promise<void> {
  const { cacert, cert, key: keyFile } = etcdSection();
  const tls = [`--cacert=${cacert}`, `--cert=${cert}`, `--key=${keyFile}`];
  for (const endpoint of page.project.endpoints()) {
    for (const key of [LEADER_KEY, ...FOREIGN_KEYS]) {
      // Without an Accept header, etcd takes the user from the certificate with which the gateway calls it.
      for (const headers of [{}, { accept: "*/*" }]) {
        const { body } = await callGateway(`${endpoint}/v3/kv/range`, { key: base64(key) }, headers);
        expect(body).toMatch(DENIED);
      }
      const overGrpc = await page.project.etcdctl(["get", key, `--endpoints=${endpoint}`, ...tls]);
      expect(overGrpc.stderr).toMatch(DENIED);
    }
  }
}

describe("Patroni with auth: true", { timeout: HANG_MS }, () => {
  useNewProject();

  test("Patroni: starts a primary and a replica with the printed section", async () => {
    await page.follow("Create the cluster");
    await configure();
    await patroni.start(printed.section);
    await patroni.expectNoFailover();
    await page.run("verify");
  });

  test("Patroni's user: reads only the keys in its prefix", async () => {
    for (const key of FOREIGN_KEYS) await page.etcdctl("put", key, "secret");
    const { username: name, password } = etcdSection();
    for (const endpoint of page.project.endpoints()) {
      const login = await callGateway(`${endpoint}/v3/auth/authenticate`, { name, password });
      const { token: authorization } = JSON.parse(login.body) as { token: string };
      const read = async (key: string): Promise<string> =>
        (await callGateway(`${endpoint}/v3/kv/range`, { key: base64(key) }, { authorization })).body;
      expect(await read(LEADER_KEY)).toContain(`"${base64("pg0")}"`);
      for (const key of FOREIGN_KEYS) expect(await read(key)).toContain("permission denied");
    }
  });

  test("Patroni's certificate: reads no key without the password, even if members have the role root", async () => {
    // Members have these users on AWS and over SSH.
    for (const member of Object.keys(page.project.running())) {
      await page.etcdctl("user", "add", member, "--no-password");
      await page.etcdctl("user", "grant-role", member, "root");
    }
    await expectNoAccessWithoutPassword();
  });

  test("Patroni: keeps its leader and timeline during a roll", async () => {
    await expectUndisturbed(() => page.roll());
  });

  test("Patroni: keeps its leader and timeline after etcd's leader is killed", async () => {
    await expectUndisturbed(() => page.killLeader());
    await page.run("up");
  });

  test("Patroni: keeps its access with a renewed certificate", async () => {
    await page.follow("Renew the certificate");
    printed.copyFiles(/\/clients\//);
    await expectUndisturbed(() => page.roll());
  });

  test("Patroni: keeps its leader and timeline when a new name replaces its password", async () => {
    const { password: oldPassword } = etcdSection();
    await expectUndisturbed(async () => {
      await declare("patroni", "patroni-2");
      await page.run("up");
      await configure("patroni-2");
      await patroni.reload(printed.section);
      await declare("patroni-2");
      await page.run("up", "--yes");
    });
    expect(etcdSection().password).not.toBe(oldPassword);
    expect((await page.etcdctl("user", "list")).match(/patroni.*/g)).toEqual(["patroni-2"]);
    await page.run("backup", "take");
    expect((await page.run("restore", "--dry-run")).output).not.toContain("locked out");
  });

  test("Patroni: keeps its leader and timeline during a CA rotation, without a restart", async () => {
    await expectUndisturbed(async () => {
      for (let step = 1; step <= 3; step++) {
        await page.run("pki", "rotate-ca", "--yes");
        printed.copyFiles();
      }
    });
    await expectNoAccessWithoutPassword();
  });

  test("Patroni: keeps its primary in failsafe mode after a restore, and reconnects when it is restarted", async () => {
    await page.run("backup", "take");
    await expectUndisturbed(async () => {
      await page.run("restore", "--yes");
      // Patroni's token contains a raft index of the old cluster, and etcd waits for it instead of rejecting the token:
      // https://github.com/etcd-io/etcd/blob/v3.6.17/server/auth/simple_token.go
      await patroni.untilLogged("Read timed out");
      await patroni.untilLogged("continue to run as a leader because failsafe mode is enabled");
      await patroni.killPatroni();
      await page.run("etcdctl", "del", LEADER_KEY, "--command-timeout=30s");
      await patroni.startPatroni(printed.section);
    });
    await expectNoAccessWithoutPassword();
  });

  test("Patroni: keeps its leader and timeline if the restored backup names a former leader", async () => {
    const [, backup = ""] = /saved (\S+)/.exec((await page.run("backup", "take")).output) ?? [];
    await patroni.switchOver();
    await patroni.expectNoFailover();
    await expectUndisturbed(async () => {
      await patroni.pauseAndStopPatroni();
      await page.run("restore", "--yes", "--from", backup);
      await page.run("etcdctl", "del", LEADER_KEY, "--command-timeout=30s");
      await patroni.startPatroni(printed.section);
    });
    expect(await patroni.patronictl("show-config")).not.toContain("pause");
  });
});

describe("Patroni on a cluster without authentication", { timeout: HANG_MS }, () => {
  useNewProject();

  test("Patroni: starts with an ordinary certificate", async () => {
    await page.define({ auth: false, clients: undefined });
    await page.run("up");
    await page.run("pki", "issue", "--client=patroni");
    const ordinary = page.configuration(await page.run("connect", "--client=patroni", "--output=patroni"));
    expect(ordinary.section).not.toContain("username");
    ordinary.copyFiles();
    await patroni.start(ordinary.section);
  });

  test("Patroni: moves to auth: true without a failover", async () => {
    await expectUndisturbed(async () => {
      await declare("patroni-2");
      await page.run("pki", "init");
      await configure("patroni-2");
      await patroni.pauseAndStopPatroni();
      await patroni.startPatroni(printed.section);
      await patroni.patronictl("resume", "--wait");
      expect((await page.run("up", "--yes")).output).toContain("will be locked out: patroni;");
    });
    await expectNoAccessWithoutPassword();
  });
});
