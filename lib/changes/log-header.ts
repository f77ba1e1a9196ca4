/**
 * Reads the member ID at the start of etcd's write-ahead log. Each file of the log begins with a checksum record and a
 * metadata record: https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/wal/wal.go
 */
import { tryOrUndefined } from "../common/errors";

/** Number of bytes at the start of a log file that contain the member ID. */
export const LOG_HEADER_BYTES = 64;

/** Field numbers of `Record` in walpb/record.proto, and of `Metadata` in etcdserverpb/etcdserver.proto. */
const FIELD = { type: 1, data: 3, nodeId: 1 };
const METADATA_TYPE = 1n;
/** Each record follows its length, and is padded to a multiple of this size. */
const WORD_BYTES = 8;
/** Wire types: https://protobuf.dev/programming-guides/encoding/#structure */
const WIRE = { varint: 0n, bytes: 2n };

/** Returns the ID of the member that wrote a log, in hexadecimal; undefined if the header is damaged or incomplete. */
export function memberIdInLog(header: Buffer): string | undefined {
  return tryOrUndefined(() => {
    const checksumBytes = header.readUInt32LE(0);
    const offset = WORD_BYTES + Math.ceil(checksumBytes / WORD_BYTES) * WORD_BYTES;
    const record = parseMessage(slice(header, offset + WORD_BYTES, header.readUInt32LE(offset)));
    const data = record.get(FIELD.data);
    if (record.get(FIELD.type) !== METADATA_TYPE || !Buffer.isBuffer(data)) return undefined;

    const id = parseMessage(data).get(FIELD.nodeId);
    return typeof id === "bigint" ? id.toString(16) : undefined;
  });
}

/** Parses a message in the format of Protocol Buffers, and returns its fields by number. Throws if it is invalid. */
function parseMessage(message: Buffer): Map<number, bigint | Buffer> {
  let offset = 0;
  const readVarint = (): bigint => {
    const byte = message.readUInt8(offset++);
    return byte < 128 ? BigInt(byte) : BigInt(byte - 128) + readVarint() * 128n;
  };

  const fields = new Map<number, bigint | Buffer>();
  while (offset < message.length) {
    const tag = readVarint();
    const [field, wireType, value] = [Number(tag / 8n), tag % 8n, readVarint()];
    if (wireType === WIRE.varint) fields.set(field, value);
    else if (wireType === WIRE.bytes) {
      fields.set(field, slice(message, offset, Number(value)));
      offset += Number(value);
    } else throw new RangeError(`unexpected wire type ${wireType}`);
  }
  return fields;
}

function slice(buffer: Buffer, offset: number, bytes: number): Buffer {
  if (offset + bytes > buffer.length) throw new RangeError("incomplete record");
  return buffer.subarray(offset, offset + bytes);
}
