/** examples/team with real Git and age. The tests share a local cluster and run in this order. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { CliProject } from "../support/cli";
import { stopAfterFailure } from "../support/stop-after-failure";
import { Checkout } from "../support/team-checkout";

const NAME = "e2e.local";
const [PKI, SHARED] = [`pki/${NAME}`, `team/${NAME}`];
const SHARE = `team/pki.sh share ${NAME}`;
const LOAD = `git pull -q; team/pki.sh load ${NAME}`;
const RENEW = "cdktf-etcd pki renew --all";
const STATUS = "cdktf-etcd status";
/** A change that is faster than a renewal. */
const EDIT = `openssl rand -hex 24 > ${PKI}/clients/shop.password`;

stopAfterFailure();
let project: CliProject;
/** Alice runs the cluster. Carol cannot read the CA keys. */
let alice: Checkout, bob: Checkout, carol: Checkout;

beforeAll(async () => {
  project = await CliProject.createKept({ members: 1 });
  await project.succeeds("up");
  await project.succeeds("pki", "issue", "--client", "shop-ca");
  // A cluster on AWS has this file, and everyone needs it.
  await project.write(`${PKI}/deployment`, "eu-central-1 platform\n");
  alice = await Checkout.first(project, NAME);
  bob = await alice.invite("bob", "keys", "ca-keys");
  carol = await alice.invite("carol", "keys");
  for (const other of [bob, carol])
    await other.succeeds(
      `${LOAD}; mkdir -p .cdktf-etcd/e2e; cp ${project.stateDir}/outputs.json .cdktf-etcd/e2e`,
    );
});
afterAll(() => project?.dispose());

async function expectAllToLoad(files: string[]): Promise<void> {
  await Promise.all([alice, bob, carol].map((each) => each.succeeds(LOAD)));
  for (const each of [alice, bob]) expect(await each.files()).toEqual(files);
  expect(await carol.files()).toEqual(files.filter((file) => !/(client|peer)-ca\.key/.test(file)));
}

const oldFolderIn = (output: string): string => /previous folder to (.*)/.exec(output)![1]!;

/** Kills the script when it is about to run the program with arguments that match the pattern. */
const killedAt = (program: string, pattern: string, command: string): string => `
  killer=$(mktemp -d ~/killer.XXXXXX)
  printf '#!/bin/sh\\ncase "$*" in ${pattern}) kill -9 $PPID;; *) exec %s "$@";; esac\\n' "$(command -v ${program})" > $killer/${program}
  chmod +x $killer/${program}; PATH=$killer:$PATH; ${command}`;

test("renewal: a teammate can connect after git pull, and after load, which keeps the old folder", async () => {
  const before = await carol.files();
  await alice.succeeds(`${RENEW}; ${SHARE}`);
  await carol.succeeds(`git pull -q; ${STATUS}`);
  const loaded = await carol.follow(await carol.fails(SHARE), "run");
  expect(loaded).toContain(`loaded ${PKI}, without the CA keys`);
  expect(await carol.files(oldFolderIn(loaded))).toEqual(before);
  await carol.succeeds(`${STATUS}; test -z "$(find ${PKI} -perm /077)"`);
  await expectAllToLoad(await alice.files());
});

test("share: commits nothing without a change, and none of the user's other files", async () => {
  await bob.succeeds(`before=$(git rev-parse HEAD); ${SHARE}; test $before = $(git rev-parse HEAD)`);
  await bob.succeeds(
    `cp ${PKI}/peer-ca.key team/mine; git add team/mine; ${EDIT}; ${SHARE}; git rm -f team/mine`,
  );
  expect(await bob.succeeds("git show --name-only --format=")).toBe(`${SHARED}/keys.age\n`);
  await expectAllToLoad(await bob.files());
});

test("CA rotation: each step reaches the team, and only the second archive has CA keys", async () => {
  await alice.succeeds(
    `cd ${PKI}; cp peer-ca.key peer-ca.key.bak; cp peer-ca.key .peer-ca.key.0123456789ab.part`,
  );
  await alice.succeeds(SHARE);
  expect(await carol.succeeds(`${LOAD}; ls -A ${PKI}`)).not.toContain("ca.key");
  for (const keys of [["new-peer-ca.key"], ["old-peer-ca.key"], null]) {
    await alice.succeeds(`cdktf-etcd pki rotate-ca --yes; ${SHARE}`);
    await expectAllToLoad(await alice.files());
    expect((await bob.files()).join().match(/\w+-peer-ca\.key/g)).toEqual(keys);
  }
  await carol.succeeds(STATUS);
});

test("two renewals at once: the second push loses no key, and can take the team's files", async () => {
  await Promise.all([alice, bob].map((each) => each.succeeds(RENEW)));
  const own = await bob.files();
  // Alice pushes between Bob's pull and his push.
  const hook = `rm "$0"; unset GIT_INDEX_FILE; cd ${alice.folder}; HOME=$PWD/people/first ${SHARE}`;
  await bob.succeeds(
    `cd .git/hooks; printf '#!/bin/sh\\n%s\\n' '${hook}' > post-commit; chmod +x post-commit`,
  );
  expect(await bob.fails(SHARE)).toContain(`try again: ${SHARE}\n`);
  const refusal = await bob.fails(SHARE);
  expect(refusal).toContain("both you and a teammate have changed");
  expect(await bob.fails(LOAD)).toBe(refusal);
  expect(await bob.files(oldFolderIn(await bob.follow(refusal, "replace your files")))).toEqual(own);
  await expectAllToLoad(await alice.files());
});

test("two changes at once: the second can replace the team's files, which stay in the history", async () => {
  await alice.succeeds(`${EDIT}; ${SHARE}`);
  await bob.follow(await bob.fails(`${EDIT}; ${SHARE}`), "replace the team's files");
  const own = await bob.files();
  const refusal = await bob.fails(`git checkout -q HEAD^; team/pki.sh load ${NAME}`);
  expect(refusal).toContain("is newer than this branch");
  await bob.follow(refusal, "replace your files");
  await bob.succeeds("git checkout -q main");
  expect(await bob.files()).toEqual(await alice.files());
  await expectAllToLoad(own);
});

test("load: refuses unshared changes, which a teammate without the CA keys can share", async () => {
  await carol.follow(await carol.fails(`${EDIT}; ${LOAD}`), "to share them");
  await alice.succeeds(`${LOAD}; test -s ${PKI}/client-ca.key`);
  await expectAllToLoad(await alice.files());
});

test.each([
  ["a missing CA key", () => bob, `rm ${PKI}/peer-ca.key`, "peer-ca.key not found"],
  [
    "CA keys for an unreadable archive",
    () => carol,
    `echo > ${PKI}/new-peer-ca.key`,
    "which you cannot read",
  ],
])("share: refuses %s", async (_, person, change, message) => {
  const output = await person().fails(`${change}; ${SHARE}`);
  expect(output).toContain(message);
  await person().follow(output, "replace your files");
});

test.each([
  [`${PKI}/peer-ca.key`, `${PKI}/peer-ca.crt`, "contains a private key"],
  ["~/.config/age/identity", `${SHARED}.ca-keys.recipients`, "malformed recipient"],
])("share: does not commit %s in %s, even with --force", async (key, file, message) => {
  expect(await bob.fails(`cp ${file} ~/saved; cat ${key} >> ${file}; ${SHARE} --force`)).toContain(message);
  await bob.succeeds(`mv ~/saved ${file}`);
});

test("share --force: cannot damage the CA keys without having them", async () => {
  expect(await carol.fails(`touch ${PKI}/notes; ${SHARE} --force`)).toContain("notes would replace");
  await carol.succeeds(`mv ${PKI}/notes ~; ${SHARE}`);
  const output = await carol.fails(`cp ${PKI}/peer-ca.crt ${PKI}/client-ca.crt; ${SHARE} --force`);
  await carol.follow(output, "replace your files");
});

test("load and share: keep the CA keys if a commit deletes their archive, and links to them", async () => {
  const before = await bob.files();
  await carol.succeeds(`rm ${SHARED}/ca-keys.age; ln -sf ../../../${NAME}/peer-ca.key ${SHARED}/keys.encrypted-for
    git commit -qam broken; git push -q`);
  expect(await bob.follow(await bob.fails(LOAD), "is correct")).toContain("new reader of keys.age: age1");
  await expectAllToLoad(before);
});

const ENCRYPT = `| age -R ${SHARED}.keys.recipients > ${SHARED}/keys.age`;
const archiveWith = (path: string): string => `tar -cP --transform "s,.*,${path}," cluster.yaml ${ENCRYPT}`;

test.each([
  ["a different certificate", `cp ${PKI}/peer-ca.crt ${SHARED}/certificates/client-ca.crt`, "differs from"],
  ["a certificate that reviewers have not seen", `rm ${SHARED}/certificates/peer-ca.crt`, "differs from"],
  ["a path that leaves the folder", archiveWith("clients/../../../../escaped"), "invalid file names"],
  ["an absolute path", archiveWith("$PWD/escaped"), "invalid file names"],
  ["a link", `ln -s "$PWD" ~/a.crt; tar -cC ~ a.crt ${ENCRYPT}`, "differs from"],
])("load: refuses %s, even with --force", async (_, change, message) => {
  const before = await bob.files();
  const output = await bob.fails(`${change}; git commit -qam broken; ${LOAD} --force`);
  expect(output).toContain(message);
  expect(await bob.files()).toEqual(before);
  await bob.follow(output, "is correct");
  await bob.succeeds(`test ! -e escaped; ${LOAD}`);
});

test.each(["*.old*", "*theirs*"])("load: finishes after a kill before mv %s", async (pattern) => {
  await alice.succeeds(`${LOAD}; ${EDIT}; ${SHARE}`);
  const before = await bob.files();
  await bob.fails(`rm -r pki/.old; ${killedAt("mv", pattern, LOAD)}`);
  await bob.succeeds(`test -z "$(git status --short pki team)"; ${LOAD}`);
  expect(await bob.files()).toEqual(await alice.files());
  expect(await bob.files(`pki/.old/*/${NAME}`)).toEqual(before);
});

test.each([
  ["mv", "*"],
  ["git", "commit*"],
  ["git", "push*"],
])("share: finishes after a kill before %s %s", async (program, pattern) => {
  await bob.fails(`${EDIT}; ${killedAt(program, pattern, SHARE)}`);
  await alice.succeeds("git commit -q --allow-empty -m meanwhile; git push -q");
  await bob.follow(await bob.fails(`team/pki.sh load ${NAME}`), "to share them");
  await alice.succeeds(LOAD);
  expect(await alice.files()).toEqual(await bob.files());
});

test("share: locks a removed person out of the new archives, until they are added again", async () => {
  await alice.succeeds(`sed -i.saved 3d ${SHARED}.keys.recipients; ${SHARE}`);
  const output = await carol.fails(LOAD);
  await alice.succeeds(`mv ${SHARED}.keys.recipients.saved ${SHARED}.keys.recipients`);
  await alice.follow(output, "add your public key");
  await carol.succeeds(LOAD);
});

test.each([
  ["missing", "rm -f operator.key"],
  ["from a different certificate", "cp shop-ca.key operator.key"],
])("commands: report that pki/ may be out of date if the key is %s", async (_, change) => {
  const refusal = async (command: string): Promise<string> => {
    const output = await alice.fails(`(cd ${PKI}/clients; ${change}); ${command}`);
    expect(output).toContain("pki/ may be out of date");
    expect(output).not.toMatch(/tls\.key|openssl/);
    return output;
  };
  const [, issue] = /or run `(.*)`/.exec(await refusal(STATUS))!;
  await alice.succeeds(`${issue}; ${STATUS}`);
  await refusal("cdktf-etcd up --dry-run");
  await refusal(`rm ${PKI}/*-ca.key; cdktf-etcd up`);
  await alice.succeeds(`${LOAD} --force; ${STATUS}`);
});

test("Git: has never stored a key in plain text", async () => {
  for (const each of [alice, carol]) {
    const objects = await each.succeeds("git add pki team; git cat-file --batch-all-objects --batch");
    expect(objects).toContain("BEGIN CERTIFICATE");
    expect(objects).not.toMatch(/PRIVATE KEY-----|AGE-SECRET-KEY/);
  }
});
