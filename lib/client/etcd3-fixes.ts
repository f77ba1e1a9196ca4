import type { Etcd3, ICallable, IStatusResponse } from "etcd3";
import { isIP, type Socket } from "node:net";
import type { Readable } from "node:stream";
import { checkServerIdentity, type SecureContext } from "node:tls";
import { lazyRequire } from "../common/lazy-require";
import { kindMarker } from "./classify";
import { withDeadline } from "./deadline";

/** The etcd3 library's private object that holds the connections to one member, one for each gRPC service. */
interface Host {
  channelCredentials: Credentials;
  resetAllServices?: () => void;
  close: () => void;
}

/** gRPC's `ChannelCredentials`, with some private methods. Older grpc-js releases lack `_createSecureConnector`. */
interface Credentials {
  readonly constructor: {
    createFromSecureContext: (context: SecureContext, options: VerifyOptions) => Credentials;
  };
  _isSecure: () => boolean;
  _createSecureConnector?: (...connection: unknown[]) => Connector;
}

interface VerifyOptions {
  readonly checkServerIdentity: typeof checkServerIdentity;
}

interface Connector {
  connect: (socket: Socket) => Promise<unknown>;
  /** The options that the gRPC library passes to Node's `tls.connect()`. `servername` is the host name for SNI. */
  readonly connectionOptions?: { servername?: string };
}

/** Returns the entries of an etcd3 client's private connection pool, one for each endpoint. */
function hostsOf(etcd: Etcd3): readonly Host[] {
  return (etcd as unknown as { pool: { hosts: readonly Host[] } }).pool.hosts;
}

/**
 * Makes an etcd3 client connect with the given TLS context. Otherwise, etcd3 would create its own context for each
 * client, whose default CAs differ from Node's.
 */
export function useTls(etcd: Etcd3, context: SecureContext): void {
  for (const host of hostsOf(etcd)) {
    // The static method of `ChannelCredentials`, from the copy of gRPC that etcd3 uses.
    host.channelCredentials = host.channelCredentials.constructor.createFromSecureContext(context, {
      // Each client needs its own function. Otherwise, gRPC would share connections between clients, and keep a dead
      // one.
      checkServerIdentity: (name, certificate) => checkServerIdentity(name, certificate),
    });
  }
}

/**
 * Patches an etcd3 client to keep its connections open after errors, and leave reconnecting to gRPC. By default, etcd3
 * closes all connections to a member after anything that might be a network error, even a canceled watch (`markFailed`
 * in its connection-pool.ts). New calls then fail with `Channel closed before call started`.
 */
export function keepConnections(etcd: Etcd3): Etcd3 {
  for (const host of hostsOf(etcd)) {
    host.resetAllServices = () => undefined;
    const close = host.close.bind(host);
    host.close = () => {
      // Restores the method of the class, which `close` needs.
      delete host.resetAllServices;
      close();
    };
  }
  return etcd;
}

/**
 * Patches an etcd3 client to abort pending TLS handshakes after `handshakeMs`, and when the client is closed. gRPC does
 * neither (`Http2SubchannelConnector` in its transport.ts), so each attempt to reach a frozen member would leave an
 * open socket, which keeps the process running.
 */
export function limitHandshakes(etcd: Etcd3, handshakeMs: number): Etcd3 {
  for (const host of hostsOf(etcd)) {
    const handshakes = new Handshakes(handshakeMs);
    const credentials = host.channelCredentials;
    const create = credentials._createSecureConnector?.bind(credentials);
    // Without TLS, there is no handshake, and clients share connections.
    if (create === undefined || !credentials._isSecure()) continue;
    credentials._createSecureConnector = (...connection) => {
      const connector = create(...connection);
      omitAddressAsServerName(connector);
      const connect = connector.connect.bind(connector);
      connector.connect = (socket) => handshakes.limit(socket, connect);
      return connector;
    };
    const close = host.close.bind(host);
    host.close = () => {
      handshakes.close();
      close();
    };
  }
  return etcd;
}

/**
 * Clears the TLS server name if it is an IP address. gRPC sends the endpoint's host as the server name (SNI), which
 * must not be an IP address (RFC 6066, section 3): Node 26 rejects it, and older versions print a warning (DEP0123).
 * Without a server name, Node still checks that the certificate is valid for the address.
 */
function omitAddressAsServerName({ connectionOptions: options }: Connector): void {
  if (options?.servername !== undefined && isIP(options.servername) !== 0) options.servername = "";
}

class Handshakes {
  private readonly sockets = new Set<Socket>();
  private isClosed = false;

  constructor(private readonly timeoutMs: number) {}

  async limit<T>(socket: Socket, connect: (socket: Socket) => Promise<T>): Promise<T> {
    this.sockets.add(socket);
    let rejectOnClose = (): void => undefined;
    const closed = new Promise<never>((_resolve, reject) => {
      rejectOnClose = () =>
        reject(new Error(`closed during the TLS handshake ${kindMarker("disconnected")}`));
      socket.once("close", rejectOnClose);
    });
    try {
      if (this.isClosed) socket.destroy();
      const timeoutError = (): Error => new Error(`timeout of the TLS handshake ${kindMarker("timed-out")}`);
      return await withDeadline(Promise.race([connect(socket), closed]), this.timeoutMs, timeoutError);
    } catch (error) {
      socket.destroy();
      throw error;
    } finally {
      socket.removeListener("close", rejectOnClose);
      this.sockets.delete(socket);
    }
  }

  close(): void {
    this.isClosed = true;
    for (const socket of this.sockets) socket.destroy();
  }
}

interface MaintenanceCalls {
  snapshot(request: object, metadata: unknown, options: object): Readable & { cancel(): void };
}

/**
 * Opens a stream that downloads a snapshot. This replaces the etcd3 library's `snapshot`, which passes its arguments in
 * the wrong order, and so does not send the auth token.
 */
export function openSnapshot(etcd: Etcd3, options: { deadline: number }) {
  const { pool } = etcd as unknown as { pool: ICallable<unknown> };
  return pool.withConnection("Maintenance", ({ client, metadata }) =>
    (client as unknown as MaintenanceCalls).snapshot({}, metadata, options),
  );
}

/** A member's status, with the fields that etcd 3.6 has added. */
interface Status extends IStatusResponse {
  readonly storageVersion: string | undefined;
  /** The etcd version to which the cluster is being downgraded. etcd clears it when the downgrade ends. */
  readonly downgradeTarget: string | undefined;
}

interface InterceptorOptions {
  readonly method_definition: { responseDeserialize: (message: Buffer) => object };
}

/**
 * Requests a member's status, including the storage version and downgrade target that etcd 3.6 has added. The etcd3
 * library would drop them, because its protobuf definitions are from 3.5. See `StatusResponse` in etcd's rpc.proto.
 */
export function requestStatus(etcd: Etcd3, options: { deadline: number }): Promise<Status> {
  const addFields = (call: InterceptorOptions, next: (call: InterceptorOptions) => unknown): unknown => {
    const { responseDeserialize } = call.method_definition;
    call.method_definition.responseDeserialize = (message) => ({
      ...responseDeserialize(message),
      storageVersion: fieldOf(message, 11)?.toString(),
      downgradeTarget: fieldOf(fieldOf(message, 13), 2)?.toString(),
    });
    return next(call);
  };
  return etcd.maintenance.status({
    ...options,
    interceptors: [addFields],
  } as typeof options) as Promise<Status>;
}

/**
 * Returns the bytes of field `number` in an encoded protobuf message, or undefined if it is absent. The field must be a
 * string or a nested message: https://protobuf.dev/programming-guides/encoding/
 */
function fieldOf(message: Buffer = Buffer.alloc(0), number: number): Buffer | undefined {
  const { Reader } = lazyRequire("protobufjs/minimal") as typeof import("protobufjs/minimal");
  for (const reader = Reader.create(message); reader.pos < reader.len;) {
    const tag = reader.uint32();
    if (tag >>> 3 === number) return Buffer.from(reader.bytes());
    reader.skipType(tag % 8);
  }
  return undefined;
}
