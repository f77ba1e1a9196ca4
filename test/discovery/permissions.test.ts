import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import type { Registration } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { DiscoveryFixture, names, SOON, statesOf } from "./support/discovery-fixture";

const user = { name: "app", password: "word" };

let fixture: DiscoveryFixture;
const etcdctl = (line: string): Promise<string> => fixture.cluster.etcdctl(line.split(" "));
beforeAll(async () => {
  // One second is the minimum: then an unused token expires.
  fixture = await DiscoveryFixture.start(await defaultEtcd(), {
    flags: ["--auth-token-ttl=1"],
  });
  for (const line of [
    "user add root:secret",
    "user grant-role root root",
    "user add app:word",
    "role add own",
    "role grant-permission own --prefix=true readwrite /micro/own/",
    "user grant-role app own",
    "auth enable",
  ])
    await etcdctl(line);
});
afterEach(() => fixture.closeRegistries());
afterAll(() => fixture?.stop());

const permit = (service: string): Promise<string> =>
  etcdctl(`--user=root:secret role grant-permission own --prefix=true readwrite /micro/${service}/`);

test("registration: reports a missing permission, and registers once it is granted", async () => {
  const registry = fixture.registry({ user });
  const [registration, permitted] = ["others", "own"].map((service) =>
    registry.register({ service, endpoint: "x" }),
  ) as [Registration, Registration];
  await expect(registration.ready()).rejects.toMatchObject({ kind: "permission-denied" });
  await permitted.ready();
  await permit("others");
  await expect.poll(() => registration.state, SOON).toBe("registered");
  const withWrongPassword = fixture.registry({ user: { ...user, password: "wrong" } });
  await expect(withWrongPassword.register({ service: "own", endpoint: "x" }).ready()).rejects.toMatchObject({
    kind: "wrong-password",
  });
});

test("registration: needs no permission for other keys than its own", async () => {
  const key = "/micro/single/1";
  await etcdctl(`--user=root:secret role grant-permission own readwrite ${key}`);
  const registry = fixture.registry({ user });
  const registration = registry.register({ service: "single", instance: "1", endpoint: "x", ttlSeconds: 10 });
  await registration.ready();
  // The token expires before the next renewal.
  await etcdctl(`--user=root:secret del ${key}`);
  await expect.poll(() => etcdctl(`--user=root:secret get ${key}`), SOON).toContain(key);
  expect(await registration.close()).toEqual({ isConfirmed: true });
});

test("registration: continues when its token expires and when all members restart", async () => {
  const registration = fixture.registry({ user }).register({ service: "own", endpoint: "x", ttlSeconds: 5 });
  const states = statesOf(registration);
  await registration.ready();
  await Promise.all(fixture.cluster.members.map((member) => member.kill()));
  fixture.cluster.members.forEach((member) => member.start());
  await registration.update({ endpoint: "y" });
  expect(await etcdctl(`--user=root:secret get ${registration.key}`)).toContain('"y"');
  expect(states).toEqual(["registered"]);
});

test("discovery: reports a missing permission, and lists the service once it is granted", async () => {
  const registry = fixture.registry({ user });
  const [allowed, denied] = [registry.discover("own"), registry.discover("secret")];
  await allowed.ready({ timeoutMs: 20_000 });
  await expect(denied.ready()).rejects.toMatchObject({ kind: "permission-denied" });
  expect(denied.snapshot).toMatchObject({ isStale: true, instances: [] });
  await permit("secret");
  await registry.register({ service: "secret", instance: "1", endpoint: "x" }).ready();
  await expect.poll(() => names(denied), SOON).toEqual(["secret/1"]);
});

test("discovery: needs only the permission to read its service, and continues when its token is invalid", async () => {
  await etcdctl("--user=root:secret role grant-permission own --prefix=true read /micro/public/");
  const discovery = fixture.registry({ user }).discover("public");
  await discovery.ready();
  // Disabling authentication discards all tokens. The restarts then end the watch.
  await etcdctl("--user=root:secret auth disable");
  await etcdctl("auth enable");
  await Promise.all(fixture.cluster.members.map((member) => member.restart()));
  await etcdctl('--user=root:secret put /micro/public/1 {"endpoint":"x"}');
  await expect.poll(() => names(discovery), SOON).toEqual(["public/1"]);
});
