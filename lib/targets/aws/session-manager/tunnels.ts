import { once } from "node:events";
import { createServer, type AddressInfo, type Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { addressOf, untilAborted, type Address, type EndpointProblem } from "../../../client";
import type { TunnelFailure } from "../../../verification/options";
import { asError, silentTunnel, type SsmFailure } from "./failure";
import { SsmTunnel, type TunnelRoute } from "./tunnel";

/** The member to which a tunnel leads: its client URL and its EC2 instance. */
interface TunnelDestination {
  readonly endpoint: string;
  readonly instanceId: string;
}

/** Delay before a closed Session Manager tunnel is reopened, to stay within the rate limits of AWS. */
const REOPEN_MS = 5000;

const LOOPBACK = "127.0.0.1";

/** AWS Session Manager tunnels to all members. A tunnel that drops is reopened on the same local port. */
export class SsmTunnels {
  private readonly started = new Set<SsmTunnel>();
  private readonly closing = new AbortController();
  private readonly killAll = (): void => this.started.forEach((tunnel) => tunnel.kill());

  private constructor(
    private readonly slots: ReadonlyMap<string, TunnelSlot>,
    private readonly isDirect: (signal: AbortSignal) => Promise<boolean>,
  ) {
    process.once("exit", this.killAll);
  }

  /**
   * Opens a Session Manager tunnel to each member, in parallel. If one fails, {@link tunnelFailure} returns the reason.
   *
   * @param isDirect returns true if etcd is reachable without tunnels, so that failed tunnels need no retry
   * @throws {ExternalError} for problems that affect all members, e.g. missing credentials
   */
  static async open(
    members: readonly TunnelDestination[],
    region: string,
    signal: AbortSignal,
    isDirect: (signal: AbortSignal) => Promise<boolean>,
  ): Promise<SsmTunnels> {
    const ports = await freePorts(members.length);
    const slots = members.map(({ endpoint, instanceId }, index): [string, TunnelSlot] => [
      endpoint,
      { route: { region, instanceId, remotePort: addressOf(endpoint).port, localPort: ports[index] ?? 0 } },
    ]);

    const tunnels = new SsmTunnels(new Map(slots), isDirect);
    try {
      await tunnels.openAll(signal);
      return tunnels;
    } catch (error) {
      await tunnels.close();
      throw error;
    }
  }

  /** Returns the local address of the tunnel to an endpoint; undefined if the caller should connect directly. */
  readonly connectTo = (endpoint: string): Address | undefined => {
    const slot = this.slots.get(endpoint);
    return slot?.tunnel && { host: LOOPBACK, port: slot.route.localPort };
  };

  /**
   * Returns why the tunnel to an endpoint cannot be used; undefined if no problem is known.
   *
   * @param problem the error of a request, which an open tunnel may have caused
   */
  readonly tunnelFailure = (endpoint: string, problem?: EndpointProblem): TunnelFailure | undefined => {
    const tunnel = this.slots.get(endpoint)?.tunnel;
    if (tunnel === undefined) return undefined;
    return tunnel.failure ?? (problem && silentTunnel(problem));
  };

  /** Closes all tunnels, and kills any of their processes that do not exit in time. */
  async close(): Promise<void> {
    this.closing.abort();
    await Promise.all([...this.started].map((tunnel) => tunnel.end()));
    process.off("exit", this.killAll);
  }

  private async openAll(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const opened = Promise.all(
      [...this.slots.values()].map(async (slot) => {
        const failure = await this.open(slot);
        if (failure?.affectsAllMembers === true) throw asError(failure);
        void this.keepOpen(slot);
        return failure;
      }),
    );

    const [first, ...others] = await untilAborted(opened, signal);
    if (first?.isDenied && others.every((failure) => failure?.isDenied)) throw asError(first);
  }

  /** Starts a tunnel to one member, and stores it in `slot` once it is open or has failed. Returns any failure. */
  private async open(slot: TunnelSlot): Promise<SsmFailure | undefined> {
    const tunnel = new SsmTunnel(slot.route);
    this.started.add(tunnel);
    void tunnel.ended.then(() => this.started.delete(tunnel));
    const failure = await tunnel.opened();
    slot.tunnel = tunnel;
    return failure;
  }

  private async keepOpen(slot: TunnelSlot): Promise<void> {
    const { signal } = this.closing;
    for (;;) {
      await slot.tunnel?.ended;
      await sleep(REOPEN_MS, undefined, { signal, ref: false }).catch(() => undefined);
      if (signal.aborted) return;
      if ((await this.open(slot)) === undefined || this.closing.signal.aborted) continue;
      // Members that were still booting may answer directly by now, even if their agents never connect.
      if (await this.isDirect(signal).catch(() => false)) break;
    }
    delete slot.tunnel;
  }
}

/** One member's current Session Manager tunnel, with the EC2 instance ID and ports needed to reopen it. */
interface TunnelSlot {
  readonly route: TunnelRoute;
  tunnel?: SsmTunnel;
}

/** Returns `count` distinct free ports on the loopback address. */
async function freePorts(count: number): Promise<number[]> {
  const servers = await Promise.all(Array.from({ length: count }, listenAnywhere));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  return ports;
}

async function listenAnywhere(): Promise<Server> {
  const server = createServer().listen(0, LOOPBACK);
  await once(server, "listening");
  return server;
}
