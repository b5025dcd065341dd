// Tokens of group members: all that a fetch loop has to remember between two requests, opaque to it.
//
//   | version 1 | sum 4 | epoch | length of the member's id, the id | n times: topic id 16 | m | m times: partition, start, read |
//     numbers are varints; partitions as the difference to the one before, `read` as the number of offsets behind `start`
//     and as its complement where `start` is not confirmed
//   base64url, without padding
//
// Any node can go on with one, for nothing of a member lies in a process. The sum covers the group and the principal too:
// a damaged token, and one of another group or caller, is refused. The sum has no key, so a token is no credential: rights
// are checked at each request. Who may read a group can speak for any of its members, as in Kafka's protocol.

import { Buffer } from "node:buffer";
import { murmur2 } from "../../src/bytes/murmur2.ts";
import { VarintReader, writeVarint, writeVarlong } from "../../src/bytes/varint.ts";
import { uuidText } from "../../src/bytes/uuid-text.ts";
import { limits } from "../../src/limits.ts";

/** What a member has in hand of one partition: the records from `start` up to `next` (exclusive). */
export interface InHand {
  readonly topicId: string;
  readonly partition: number;
  readonly start: number;
  readonly next: number;
  /** All before `start` is done, but may not be committed yet. */
  readonly isUnconfirmed?: boolean;
}

export const keyOf = ({ topicId, partition }: Pick<InHand, "topicId" | "partition">): string =>
  `${topicId}/${partition}`;

export interface GroupToken {
  readonly memberId: string;
  readonly epoch: number;
  /** Those of one topic stand together, in order of partition. */
  readonly inHand: readonly InHand[];
}

/** Whose token it is. */
export interface TokenOwner {
  readonly group: string;
  readonly principal: string;
}

const version = 1;
const sumAt = 1;
const headBytes = 5;
const idBytes = 16;
/** Of a partition's three numbers, and of everything else that stands once a topic. */
const numberBytesMax = 5 + 10 + 10;

export function tokenText({ memberId, epoch, inHand }: GroupToken, owner: TokenOwner): string {
  const topics = Map.groupBy(inHand, ({ topicId }) => topicId);
  const room = headBytes + 10 + memberId.length * 3;
  const each = topics.size * (idBytes + 5) + inHand.length * numberBytesMax;
  const bytes = Buffer.alloc(room + each);
  bytes[0] = version;
  let at = writeVarint(bytes, headBytes, epoch);
  at = writeVarint(bytes, at, Buffer.byteLength(memberId));
  at += bytes.write(memberId, at);
  for (const [topicId, partitions] of topics) {
    at += bytes.write(topicId.replaceAll("-", ""), at, "hex");
    at = writeVarint(bytes, at, partitions.length);
    let previous = 0;
    for (const { partition, start, next, isUnconfirmed } of partitions) {
      at = writeVarint(bytes, at, partition - previous);
      at = writeVarlong(bytes, at, start);
      at = writeVarlong(bytes, at, isUnconfirmed === true ? -1 - (next - start) : next - start);
      previous = partition;
    }
  }
  bytes.writeInt32BE(sumOf(bytes.subarray(0, at), owner), sumAt);
  return bytes.toString("base64url", 0, at);
}

/** null: it is none of the owner's, was damaged, or names what no member can hold. */
export function readToken(text: string, owner: TokenOwner): GroupToken | null {
  const bytes = Buffer.from(text, "base64url");
  if (bytes.length <= headBytes || bytes[0] !== version) return null;
  const sum = bytes.readInt32BE(sumAt);
  bytes.writeInt32BE(0, sumAt);
  if (sumOf(bytes, owner) !== sum) return null;
  const reader = new VarintReader(bytes, headBytes);
  const epoch = reader.varint();
  const length = reader.varint();
  const idAt = reader.skip(length);
  const memberId = bytes.toString("utf8", idAt, reader.at);
  const inHand: InHand[] = [];
  while (reader.at < reader.end && !reader.failed) readTopic(bytes, reader, inHand);
  if (reader.failed) return null;
  const places = new Set(inHand.map(keyOf));
  return places.size === inHand.length ? { memberId, epoch, inHand } : null;
}

function readTopic(bytes: Buffer, reader: VarintReader, into: InHand[]): void {
  const topicId = uuidText(bytes.subarray(reader.skip(idBytes), reader.at));
  let partition = 0;
  const count = reader.varint();
  // Three bytes here become a record in the coordinator's log, or a topic's name in a refusal.
  if (count < 1 || into.length + count > limits.partitionsPerNodeMax) reader.failed = true;
  for (let left = count; left > 0 && !reader.failed; left -= 1) {
    partition += reader.varint();
    const start = reader.varlong();
    const read = reader.varlong();
    const rest =
      read < 0 ? { next: start - 1 - read, isUnconfirmed: true } : { next: start + read };
    if (partition < 0 || !Number.isSafeInteger(rest.next)) reader.failed = true;
    into.push({ topicId, partition, start, ...rest });
  }
}

/** Over the bytes, whose own place for the sum is still empty. */
function sumOf(bytes: Uint8Array, { group, principal }: TokenOwner): number {
  return murmur2(bytes) ^ murmur2(Buffer.from(`${principal}\n${group}`));
}
