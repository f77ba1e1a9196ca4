import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { ServiceRegistry } from "../../lib/discovery";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";

let cluster: RawCluster;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {} });
  subscribe("net.client.socket", note);
});
afterEach(async () => {
  cluster.members.forEach((member) => member.thaw());
  await Promise.all(cluster.members.map((member) => member.ready()));
});
afterAll(async () => {
  unsubscribe("net.client.socket", note);
  await cluster?.stop();
});

const sockets: Socket[] = [];
const note = (message: unknown): void => void sockets.push((message as { socket: Socket }).socket);

describe("TLS handshakes with frozen members", () => {
  test("are limited, and closed with the registry", async () => {
    const registry = new ServiceRegistry({ endpoints: cluster.endpoints, tls: cluster.tls });
    const registration = registry.register({ service: "s", endpoint: "x", ttlSeconds: 5 });
    const discovery = registry.discover("s");
    await Promise.all([registration.ready(), discovery.ready()]);
    cluster.members.forEach((member) => member.freeze());
    // Ignore earlier connections, which are closed gracefully.
    const before = sockets.length;
    const open = (): number => sockets.slice(before).filter((socket) => !socket.destroyed).length;
    const counts: number[] = [];
    registration.on("problem", () => counts.push(open()));
    await expect.poll(() => counts.length, { timeout: 50_000 }).toBeGreaterThan(5);
    expect(Math.max(...counts)).toBeLessThanOrEqual(3 * cluster.members.length);
    await registry.close();
    await expect.poll(open, { timeout: 10_000 }).toBe(0);
  });
});
