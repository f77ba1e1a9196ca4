/** `clients` and `auth` in a local cluster whose certificates are from a company's CA, with an intermediate. */
import { appendFileSync, copyFileSync, cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse, stringify } from "yaml";
import type { Clients } from "../../../lib/cluster/definition-clients";
import { TRIGGER_VARIABLE } from "../../../lib/terraform/deploy-variables";
import { TestAuthority } from "../../support/certificates";
import { CLI } from "../../support/cli";
import { blocksOf } from "../../support/doc-blocks";
import type { Driver } from "../../support/drivers/driver";
import { localDriver } from "../../support/drivers/local";
import { Application } from "../../support/load/application";
import { succeeds } from "../../support/succeeds";
import { Testbed, type Edit } from "../../support/testbed";
import { post } from "../../verification/support/gateway";
import {
  APPLICATION,
  declare,
  DENIED,
  fileOf,
  isEnabled,
  OK,
  ONE,
  run,
  SHOP,
  THREE,
  unwrapped,
  usersOf,
  withoutYes,
  write,
} from "../scenarios/client-steps";
import { expectNoWatch } from "../scenarios/watches";

const OPERATOR = "ops@corp.example";
const API_SERVER = "system:apiserver";
const SHOP_NAME = "Größe, Inc. + 100%";
const OPEN_GATEWAY = /the HTTP gateway would run requests[^]*enableGrpcGateway: false/;
/** The common names, by the names of their files. */
const NAMES = { ops: OPERATOR, web: API_SERVER, shop: SHOP_NAME, stranger: "stranger", anonymous: "" };

/** Creates a project with the user's own certificates in `tls/`, and without a cluster. */
async function ownProject(edit: Edit): Promise<Testbed> {
  const local = await localDriver();
  const at = (file: string): string => join(local.folder, "tls", file);
  const root = await TestAuthority.create(at("root"), "Corp Root");
  const issuing = await TestAuthority.create(at("."), "Corp Services", { issuer: root });
  const peers = await TestAuthority.create(at("peers"), "Corp etcd peers", { issuer: root });

  const issue = async (file: string, commonName: string) => {
    const files = await issuing.issue(file, { commonName });
    appendFileSync(files.certFile, readFileSync(issuing.caFile));
    return { caFile: root.caFile, ...files };
  };
  for (const [file, commonName] of Object.entries(NAMES)) await issue(file, commonName);
  const operator = { caFile: root.caFile, certFile: at("ops.crt"), keyFile: at("ops.key") };
  const client = await issue("server", "kv.corp.example");
  const peer = { caFile: peers.caFile, ...(await peers.issue("peer")) };

  const define: Driver["define"] = async (definition) => {
    await local.define(definition);
    const file = join(local.folder, "cluster.yaml");
    const others = parse(readFileSync(file, "utf8")) as object;
    writeFileSync(file, stringify({ ...others, tls: { client, peer, operator } }));
  };
  const bed = new Testbed({ ...local, tls: operator, define });
  onTestFinished(() => bed.stopWriting());
  await bed.edit({ members: ONE, ...edit });
  return bed;
}

/** Creates an open cluster, and leaves it with neither `clients` nor `auth`. */
async function existingCluster(edit: Edit = {}): Promise<Testbed> {
  const bed = await ownProject({ auth: "keep", ...edit });
  await bed.succeeds(bed.up);
  await bed.edit({ auth: undefined });
  return bed;
}

/** Calls the HTTP gateway with a certificate that has no common name. */
function postAnonymously(bed: Testbed, path: string, body: object): Promise<string> {
  const [cert, key] = ["crt", "key"].map((kind) => readFileSync(fileOf(bed, `anonymous.${kind}`)));
  const tls = { ca: readFileSync(bed.driver.tls.caFile), cert, key };
  return post(bed.driver.endpoints(ONE)[0]!, path, body, tls);
}

const readAnonymously = (bed: Testbed): Promise<string> =>
  postAnonymously(bed, "/v3/kv/range", { key: btoa("a") });

test("own certificates: a new cluster ends closed, and entries are added, narrowed and deleted", async () => {
  const bed = await ownProject({});
  for (const line of ["up", "up --dry-run", "roll --all"]) {
    expect(await bed.refuses(line.split(" "))).toMatch(
      /needs clients or auth[^]*add: clients:[^]*add: auth: false/,
    );
  }

  await bed.edit({ clients: { [API_SERVER]: APPLICATION } });
  const application = new Application(bed.driver, "web");
  await bed.succeeds(withoutYes(bed));
  await application.next("wrote", "saw");
  expect(application.denials).toBe(0);
  expect(await usersOf(bed)).toEqual([OPERATOR, "root", API_SERVER, ""]);
  expect(await write(bed, "stranger")).toContain(DENIED);
  await expect(readAnonymously(bed)).rejects.toThrow("404");
  expect(bed.pki(), "created certificates").toBeUndefined();

  // The advice for a denied client is an entry that works.
  const files = `--cert ${fileOf(bed, "shop.crt")} --key ${fileOf(bed, "shop.key")}`;
  const denied = await bed.fails(`etcdctl ${files} put /shop/a 1`.split(" "));
  const [, entry = ""] = /write `(.*?)`/.exec(denied) ?? expect.fail(denied);
  const shop = parse(entry.replace("PREFIX", "shop")) as Clients;
  await declare(bed, { [API_SERVER]: APPLICATION, ...shop });
  expect(await write(bed, "shop")).toBe(OK);

  await declare(bed, { [API_SERVER]: { readWrite: ["/application/"] }, ...shop });
  await expectNoWatch(bed, application);
  await application.next("wrote");
  await run(bed, "backup take --call-timeout 60s");

  await declare(bed, shop);
  await application.next("write denied");
  expect(await bed.etcdctl("role list")).not.toContain("apiserver");

  await application.stop();
  await bed.etcdctl("del /shop/a");
  expect(await run(bed, "restore --with-users --yes")).toContain("turn off the HTTP gateway");
  expect(await bed.etcdctl("get /shop/a --print-value-only")).toBe("1\n");
  expect(await usersOf(bed)).toEqual([SHOP_NAME, OPERATOR, "root", ""]);
  await run(bed, "verify --checks clients,full-access,gateway-access,peer-access --strict");

  // Authentication stays on with these commands, so the gateway must stay off.
  await bed.edit({ clients: undefined, auth: false });
  expect(await bed.refuses("roll --all --yes".split(" "))).toMatch(OPEN_GATEWAY);
  await bed.edit({ auth: undefined });
  for (const args of [
    bed.up,
    "restore --start-over --yes --from".split(" ").concat((await bed.backups())[0]!),
  ]) {
    expect(await bed.refuses(args)).toMatch(OPEN_GATEWAY);
  }
  await bed.edit({ settings: { enableGrpcGateway: false } });
  await bed.changesNothing(() => bed.succeeds(bed.up));
});

test("own certificates: an existing cluster stays open with a warning, and is closed only with consent", async () => {
  const bed = await existingCluster();
  const application = new Application(bed.driver, "web");
  const { output } = await bed.changesNothing(() => bed.succeeds(withoutYes(bed)));
  expect(unwrapped(output)).toMatch(
    /authentication is not enabled.*in clients, set auth: true.*set auth: false/,
  );
  await bed.fails("verify --checks auth-setting --strict".split(" "));
  expect(await readAnonymously(bed)).toContain("revision");

  await bed.edit({ clients: { [API_SERVER]: APPLICATION } });
  const plan = await bed.refuses(withoutYes(bed));
  expect(plan).toMatch(/turn off the HTTP gateway: its clients[^]*will be locked out[^]*cannot ask/);
  expect(await bed.refuses(["roll", "--all"])).toMatch(/turn off the HTTP gateway[^]*cannot ask/);

  // The second question remains when the gateway is off.
  await run(bed, "roll --all --yes");
  expect(await bed.refuses(withoutYes(bed))).toMatch(/will be locked out[^]*cannot ask/);
  expect(await isEnabled(bed)).toBe(false);

  // While the cluster is open, the edit can be undone.
  await bed.undo();
  await bed.succeeds(withoutYes(bed));
  expect(await readAnonymously(bed)).toContain("revision");

  await bed.edit({ clients: { [API_SERVER]: APPLICATION } });
  await bed.converges();
  await application.next("wrote", "saw");
  expect(application.denials).toBe(0);
  expect(await write(bed, "stranger")).toContain(DENIED);
});

test("own certificates: one up closes three members, while a declared application keeps its access", async () => {
  const bed = await existingCluster({ members: THREE });
  await bed.startWriting();
  const [application, stranger] = [
    new Application(bed.driver, "web"),
    new Application(bed.driver, "stranger"),
  ];
  await Promise.all([application.next("wrote", "saw"), stranger.next("wrote", "saw")]);

  await bed.edit({ clients: { [API_SERVER]: APPLICATION } });
  await bed.converges();
  await Promise.all([application.next("wrote", "saw"), stranger.next("write denied", "watch denied")]);
  expect(application.denials).toBe(0);
  await run(bed, "verify --checks clients,gateway-access --strict");
});

test("docs/patroni.md: with own certificates, Patroni logs in through the gateway", async () => {
  const bed = await ownProject({ auth: "keep", settings: { enableGrpcGateway: true } });
  await bed.succeeds(bed.up);
  for (const kind of ["crt", "key"])
    copyFileSync(fileOf(bed, `anonymous.${kind}`), join(bed.driver.folder, `patroni.${kind}`));

  const commands = blocksOf("patroni.md", "Your own certificates", "sh")
    .join("")
    .replaceAll(" ops ", ` ${OPERATOR} `)
    .replaceAll("$CLI", '"$@"');
  // etcdctl asks for the password.
  const script = `export ETCDCTL_COMMAND_TIMEOUT=30s; yes secret | {\n${commands}}`;
  const words = ["/bin/sh", "-ec", script, "sh", process.execPath, ...CLI];
  expect(await succeeds(bed.driver.start(words).result)).toContain("username: patroni");

  const login = { name: "patroni", password: "secret" };
  expect(await postAnonymously(bed, "/v3/auth/authenticate", login)).toContain("token");
  expect(await write(bed, "stranger")).toContain(DENIED);
});

test("own certificates: a deploy neither turns off the gateway nor closes an existing cluster", async () => {
  const bed = await existingCluster();
  const deploy = async (): Promise<string> => {
    const words = ["env", `${TRIGGER_VARIABLE}="1"`, process.execPath, ...CLI, "up"];
    const { code, output } = await bed.changesNothing(() => bed.driver.start(words).result);
    expect(code, output).not.toBe(0);
    return output;
  };

  await bed.edit({ auth: true });
  expect(await deploy()).toMatch(/needs your confirmation: turn off the HTTP gateway[^]*`cdktf-etcd roll`/);
  await run(bed, "roll --all --yes");
  expect(await deploy()).toMatch(/authentication is still off[^]*`cdktf-etcd roll`/);
  expect(await isEnabled(bed)).toBe(false);

  await run(bed, "roll --yes");
  expect(await isEnabled(bed)).toBe(true);
});

test("own certificates: a client cannot have the operator's name, or connect as a peer", async () => {
  const bed = await ownProject({ clients: { [OPERATOR]: SHOP } });
  expect(await bed.refuses(bed.up)).toContain(`${OPERATOR} is a client, but also the common name of`);

  await bed.edit({ clients: { stranger: { root: true } } });
  const peerCa = fileOf(bed, "peers/ca.crt");
  const onlyPeers = readFileSync(peerCa);
  appendFileSync(peerCa, readFileSync(bed.driver.tls.caFile));
  expect(await bed.refuses(bed.up)).toContain("tls.peer.caFile accepts the clients' CA");

  writeFileSync(peerCa, onlyPeers);

  // The clients can have more CAs than that of the operator.
  const { caFile } = bed.driver.tls;
  const onlyClients = readFileSync(caFile);
  appendFileSync(caFile, onlyPeers);
  expect(await bed.refuses(bed.up)).toContain("tls.peer.caFile accepts the clients' CA");
  writeFileSync(caFile, onlyClients);

  const useAsOperator = (name: string): void => {
    for (const kind of ["crt", "key"])
      copyFileSync(fileOf(bed, `${name}.${kind}`), fileOf(bed, `ops.${kind}`));
  };
  await bed.succeeds(bed.up);

  // Once authentication is on, an entry with the role root can be the operator.
  useAsOperator("stranger");
  await bed.succeeds(bed.up);
  await bed.edit({ clients: { stranger: SHOP } });
  expect(await bed.refuses(bed.up)).toContain("stranger is a client");
  expect(await declare(bed, {})).toContain(`not in the definition: ${OPERATOR}`);
  expect(await bed.etcdctl("user get stranger")).toContain("root");
});

test("own certificates: the users from etcdctl are declared, as the audit advises", async () => {
  const bed = await existingCluster();
  await bed.shell(`for user in root '${OPERATOR}'; do
      etcdctl user add $user --no-password; etcdctl user grant-role $user root; done
    etcdctl role add shop; etcdctl role grant-permission shop readwrite /shop/ --prefix
    etcdctl user add '${SHOP_NAME}' --no-password; etcdctl user grant-role '${SHOP_NAME}' shop
    etcdctl user add stranger:secret; etcdctl auth enable`);

  await bed.edit({ clients: {} });
  const report = await bed.fails(["verify"]);
  expect(report).toContain("✗ HTTP gateway permissions");
  expect(report).toContain("# stranger has a password, so it cannot be declared");
  const [yaml] = /^clients:\n(^ {2}["#].*\n)+/m.exec(report) ?? expect.fail(report);
  const { clients } = parse(yaml) as { clients: Clients };
  expect(clients).toEqual({ [SHOP_NAME]: SHOP });

  await bed.edit({ clients: { ...clients, stranger: { readWrite: ["/stranger/"] } } });
  expect(await bed.refuses(withoutYes(bed))).toMatch(/turn off the HTTP gateway[^]*cannot ask/);
  const output = unwrapped(await bed.fails(bed.up));
  const [, remove = ""] = /run `cdktf-etcd (etcdctl [^`]*stranger)`/.exec(output) ?? expect.fail(output);
  await run(bed, remove);
  await bed.converges();
  for (const name of ["shop", "stranger"]) expect(await write(bed, name)).toBe(OK);
  await run(bed, "verify --checks clients,gateway-access --strict");
});

test("own certificates: a restore creates a closed cluster from a snapshot without authentication", async () => {
  const bed = await existingCluster();
  await bed.etcdctl("snapshot save open.db");
  await run(bed, "down --yes --delete-data");

  const restore = "restore --from open.db --yes";
  expect(await bed.refuses(restore.split(" "))).toMatch(/needs clients or auth[^]*add: auth: keep/);

  await bed.edit({ clients: { [SHOP_NAME]: SHOP } });
  expect(await run(bed, restore)).toMatch(/turn off the HTTP gateway[^]*will be locked out/);
  expect(await write(bed, "shop")).toBe(OK);
  expect(await write(bed, "stranger")).toContain(DENIED);
  await expect(readAnonymously(bed)).rejects.toThrow("404");
  await bed.expectAsDefined();
});

test("own certificates: replacing those of pki/ does not open the gateway", async () => {
  const bed = new Testbed(await localDriver());
  await bed.edit({ members: ONE });
  await bed.succeeds(bed.up);

  const own = join(bed.driver.folder, "own");
  cpSync(fileOf(bed, ".."), own, { recursive: true });
  const files = (ca: string, leaf: string) => ({
    caFile: join(own, `${ca}-ca.crt`),
    certFile: join(own, `${leaf}.crt`),
    keyFile: join(own, `${leaf}.key`),
  });
  const tls = {
    client: files("client", "members/{member}/server"),
    peer: files("peer", "members/{member}/peer"),
    operator: files("client", "clients/operator"),
  };
  const definition = join(bed.driver.folder, "cluster.yaml");
  appendFileSync(definition, stringify({ tls }));
  expect(await bed.refuses(bed.up)).toMatch(OPEN_GATEWAY);

  appendFileSync(definition, "auth: true\n");
  await bed.succeeds(bed.up);
  await run(bed, "verify --checks gateway-access --strict");
});
