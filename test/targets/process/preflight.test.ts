import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { basename, dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ExternalError } from "../../../lib/common/errors";
import { preflight } from "../../../lib/targets/local/process/preflight";
import { freePorts } from "../../support/free-ports";
import { localMembers, type LocalMembers } from "../local-members";

let members: LocalMembers;
let servers: Server[];
beforeEach(async () => {
  members = await localMembers();
  servers = [];
});
afterEach(async () => {
  for (const server of servers) server.close();
  await members.stopAll();
});

/** Starts a server that accepts connections and never responds. */
async function usedPort(host = "127.0.0.1"): Promise<number> {
  const [port] = await freePorts(1);
  const server = createServer(() => undefined).listen(port, host);
  await once(server, "listening");
  servers.push(server);
  return port!;
}

async function problemsOf(...args: Parameters<typeof preflight>): Promise<string> {
  const error: unknown = await preflight(...args).then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(ExternalError);
  return (error as ExternalError).message;
}

test("preflight: accepts ports that the member itself uses", async () => {
  const options = await members.optionsFor("a");
  await members.start(options);
  await preflight({
    stateDir: members.stateDir,
    members: [{ memberName: "a", listenUrls: [options.clientUrl, options.peerUrl] }],
  });
});

test("preflight: reports all ports in use, and the processes that use them", async () => {
  const [first, second] = [await usedPort(), await usedPort("0.0.0.0")];
  const message = await problemsOf({
    stateDir: members.stateDir,
    members: [
      { memberName: "a", listenUrls: [`http://127.0.0.1:${first}`] },
      { memberName: "b", listenUrls: [`http://127.0.0.1:${second}`] },
    ],
  });
  const lines = message.split("\n");
  expect(lines).toHaveLength(3);
  expect(lines[1]).toBe(`  - a: 127.0.0.1:${first} is in use by node (pid ${process.pid})`);
  expect(lines[2]).toBe(`  - b: 127.0.0.1:${second} is in use by node (pid ${process.pid})`);
});

test("preflight: reports a port that another etcd uses", async () => {
  const [client, peer] = await freePorts(2);
  const urls = { client: `http://127.0.0.1:${client}`, peer: `http://127.0.0.1:${peer}` };
  const foreign = spawn(members.etcd.etcd, [], {
    env: {
      ETCD_DATA_DIR: join(members.stateDir, "foreign"),
      ETCD_LISTEN_CLIENT_URLS: urls.client,
      ETCD_ADVERTISE_CLIENT_URLS: urls.client,
      ETCD_LISTEN_PEER_URLS: urls.peer,
    },
    stdio: "ignore",
  });
  const ended = once(foreign, "exit");
  try {
    await expect
      .poll(
        () =>
          fetch(`${urls.client}/version`).then(
            (r) => r.ok,
            () => false,
          ),
        { timeout: 20_000 },
      )
      .toBe(true);
    const message = await problemsOf({
      stateDir: members.stateDir,
      members: [{ memberName: "a", listenUrls: [urls.client] }],
    });
    expect(message).toContain(
      `127.0.0.1:${client} is in use by etcd ${members.etcd.release} of another cluster (pid ${foreign.pid})`,
    );
  } finally {
    foreign.kill("SIGKILL");
    await ended;
  }
});

test("preflight: accepts ports of other members, which stop first, but not those of another cluster", async () => {
  const options = await members.optionsFor("old");
  const { pid } = await members.start(options);
  const renamed = [{ memberName: "new", listenUrls: [options.clientUrl] }];
  await preflight({ stateDir: members.stateDir, members: renamed });
  const message = await problemsOf({
    stateDir: join(dirname(members.stateDir), "renamed"),
    members: renamed,
  });
  const cluster = `${basename(members.stateDir)} in ${dirname(members.stateDir)}`;
  expect(message).toContain(`is in use by old of the cluster ${cluster} (pid ${pid})`);
});

test("preflight: reports an address that does not belong to this machine", async () => {
  // An address for documentation (RFC 5737).
  const message = await problemsOf({
    stateDir: members.stateDir,
    members: [{ memberName: "a", listenUrls: ["http://192.0.2.1:23790"] }],
  });
  expect(message).toContain("a: 192.0.2.1:23790 is not an address of this machine");
});

test("preflight: reports missing disk space, and a folder that is not writable", async () => {
  const [port] = await freePorts(1);
  const listener = [{ memberName: "a", listenUrls: [`http://127.0.0.1:${port}`] }];
  const options = { stateDir: members.stateDir, members: listener, minFreeBytesPerMember: 2 ** 60 };
  await expect(preflight(options)).rejects.toMatchObject({
    message: expect.stringMatching(/has \d+ MiB of free disk space, but needs 1099511627776 MiB/),
    remedy: "free some disk space, or run the command in a folder on another disk\nno member was started",
  });
  expect(await problemsOf({ stateDir: "/proc/nowhere", members: listener })).toContain(
    "/proc/nowhere is not writable",
  );
});
