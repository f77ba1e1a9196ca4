/**
 * A stand-in for the service of Session Manager, for the real AWS CLI and plugin. It prints its URL. Sessions that are
 * started at `/silent` never respond.
 *
 * Argument: the folder with the disks of the machines, which have the sockets of their agents (session-manager.ts).
 *
 * @see https://github.com/aws/session-manager-plugin/tree/mainline/src/message
 * @see https://github.com/xtaci/smux#specification
 */
import { createHash, randomBytes, randomUUID } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { json } from "node:stream/consumers";
import WebSocket from "ws";

/** Offsets in a message. */
const AT = {
  type: 4,
  version: 36,
  time: 40,
  sequence: 48,
  id: 64,
  digest: 80,
  payloadType: 112,
  length: 116,
  payload: 120,
};
const PAYLOAD = { none: 0, data: 1, handshake: 5, handshakeResponse: 6, handshakeComplete: 7, flag: 10 };
const PORT_REFUSED = Buffer.from([0, 0, 0, 3]);
const SMUX = { open: 0, close: 1, data: 2 };
const SMUX_HEADER_BYTES = 8;
const PIECE_BYTES = 1024;

const disks = process.argv[2];
const sessions = new Map();

const server = createServer(async (request, response) => {
  const reply = (status, body) => response.writeHead(status).end(JSON.stringify(body));
  if (request.headers["x-amz-target"] !== "AmazonSSM.StartSession")
    return reply(400, { __type: "UnknownOperationException" });

  const { Target, Parameters } = await json(request);
  const agent = readdirSync(disks)
    .map((machine) => `${disks}/${machine}/root/${Target}.sock`)
    .find(existsSync);
  if (agent === undefined)
    return reply(400, { __type: "TargetNotConnected", Message: `${Target} is not connected.` });

  const id = randomUUID();
  if (!request.url.startsWith("/silent")) sessions.set(id, { agent, ...Parameters });
  reply(200, { SessionId: id, TokenValue: id, StreamUrl: `ws://${request.headers.host}/` });
});

new WebSocket.Server({ server }).on("connection", (socket) => {
  socket
    .on("error", () => undefined)
    .once("message", (text) => {
      const session = sessions.get(JSON.parse(text).TokenValue);
      if (session !== undefined) serve(socket, session);
    });
});

server.listen(0, "127.0.0.1", () => process.stdout.write(`http://127.0.0.1:${server.address().port}\n`));

function serve(socket, { agent, portNumber: [portNumber], localPortNumber: [localPortNumber] }) {
  let [sent, received] = [0, 0];
  const send = (payloadType, payload) =>
    socket.send(encode("output_stream_data", sent++, payloadType, payload));
  const streams = multiplexer(agent, send);

  socket.on("close", streams.close).on("message", (message) => {
    const type = message.toString("latin1", AT.type, AT.version).trim();
    const sequence = Number(message.readBigInt64BE(AT.sequence));
    if (type !== "input_stream_data" || sequence > received) return;
    socket.send(
      encode("acknowledge", 0, PAYLOAD.none, {
        AcknowledgedMessageType: type,
        AcknowledgedMessageId: message.toString("hex", AT.id, AT.digest),
        AcknowledgedMessageSequenceNumber: sequence,
        IsSequentialMessage: true,
      }),
    );
    // The plugin repeats a message until it is acknowledged.
    if (sequence < received) return;
    received += 1;

    const payloadType = message.readUInt32BE(AT.payloadType);
    if (payloadType === PAYLOAD.handshakeResponse) send(PAYLOAD.handshakeComplete, {});
    if (payloadType === PAYLOAD.data) streams.write(message.subarray(AT.payload));
  });

  const Properties = { portNumber, localPortNumber, type: "LocalPortForwarding" };
  send(PAYLOAD.handshake, {
    AgentVersion: "3.3.987.0",
    RequestedClientActions: [
      { ActionType: "SessionType", ActionParameters: { SessionType: "Port", Properties } },
    ],
  });
}

function encode(type, sequence, payloadType, content) {
  const payload = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
  const header = Buffer.alloc(AT.payload);
  header.writeUInt32BE(AT.length);
  header.write(type.padEnd(AT.version - AT.type), AT.type);
  header.writeUInt32BE(1, AT.version);
  header.writeBigInt64BE(BigInt(Date.now()), AT.time);
  header.writeBigInt64BE(BigInt(sequence), AT.sequence);
  randomBytes(AT.digest - AT.id).copy(header, AT.id);
  createHash("sha256").update(payload).digest().copy(header, AT.digest);
  header.writeUInt32BE(payloadType, AT.payloadType);
  header.writeUInt32BE(payload.length, AT.length);
  return Buffer.concat([header, payload]);
}

/** Connects each stream of smux to the agent. */
function multiplexer(agent, send) {
  const streams = new Map();
  let pending = Buffer.alloc(0);

  const sendFrame = (command, id, data = Buffer.alloc(0)) => {
    const header = Buffer.from([1, command, 0, 0, 0, 0, 0, 0]);
    header.writeUInt16LE(data.length, 2);
    header.writeUInt32LE(id, 4);
    send(PAYLOAD.data, Buffer.concat([header, data]));
  };

  const open = (id) => {
    const stream = connect(agent).on("error", () => undefined);
    streams.set(id, stream);
    // The agent returns this byte if etcd has accepted the connection.
    stream.write("?");
    let isAccepted = false;
    stream.on("data", (data) => {
      for (let start = isAccepted ? 0 : 1; start < data.length; start += PIECE_BYTES) {
        sendFrame(SMUX.data, id, data.subarray(start, start + PIECE_BYTES));
      }
      isAccepted = true;
    });
    stream.on("close", () => {
      if (!isAccepted) send(PAYLOAD.flag, PORT_REFUSED);
      sendFrame(SMUX.close, id);
      streams.delete(id);
    });
  };

  const write = (data) => {
    pending = Buffer.concat([pending, data]);
    while (pending.length >= SMUX_HEADER_BYTES) {
      const [command, end, id] = [
        pending[1],
        SMUX_HEADER_BYTES + pending.readUInt16LE(2),
        pending.readUInt32LE(4),
      ];
      if (pending.length < end) return;
      if (command === SMUX.open) open(id);
      if (command === SMUX.data) streams.get(id)?.write(pending.subarray(SMUX_HEADER_BYTES, end));
      if (command === SMUX.close) streams.get(id)?.end();
      pending = pending.subarray(end);
    }
  };
  return { write, close: () => streams.forEach((stream) => stream.destroy()) };
}
