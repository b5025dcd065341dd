// Right input with a few bytes changed, for the decoders that have no such test of their own: each returns, or throws the
// error that its callers catch. fuzz.ts runs this for longer and with other seeds.

import { expect, test } from "bun:test";
import { deflateSync, gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { pack } from "msgpackr";
import { parseWhere } from "../../edge/contract/where.ts";
import { ChunkedDecoder } from "../../edge/http/chunked.ts";
import { parseHead } from "../../edge/http/request-head.ts";
import { decode, type BodyEncoding } from "../../edge/server/content-encoding.ts";
import { readToken, tokenText } from "../../edge/server/group-token.ts";
import { parseHeaderList, parseRecord, parseRecords } from "../../edge/server/record-json.ts";
import { murmur2 } from "../../src/bytes/murmur2.ts";
import { decodeHeartbeat, encodeHeartbeat } from "../../src/consensus/liveness/heartbeat.ts";
import { decodeList, encodeLists } from "../../src/consensus/liveness/leader-lists.ts";
import { partOf } from "../../src/consensus/liveness/leader-table.ts";
import { decodeBlocks, encodeBlocks } from "../../src/consensus/wire/block-pages.ts";
import { Fault, refuse } from "../../src/errors.ts";
import {
  readAssignment,
  readSubscription,
  writeAssignment,
} from "../../src/groups/consumer-protocol.ts";
import { groupMachine } from "../../src/groups/machine.ts";
import type { Topics } from "../../src/groups/turn.ts";
import { compress, decompress } from "../../src/records/compression.ts";
import { WireFault } from "../../src/schema/wire-reader.ts";
import { transactionMachine } from "../../src/transactions/machine.ts";
import {
  decodeCallMessage,
  decodeFault,
  encodeCallMessage,
  encodeFault,
} from "../../src/transport/call-message.ts";
import { decodeHello, nonceBytes } from "../../src/transport/handshake.ts";
import type { Machine, MachineTypes } from "../../src/coordinator/machine.ts";
import { id } from "../cluster/states.ts";
import { Trial } from "../coordinator/trial.ts";
import { commitOf } from "../transactions/writer.ts";

const seed = Number(process.env["RIVULET_FUZZ_SEED"] ?? 1);
const numRuns = 100 * Number(process.env["RIVULET_FUZZ_SCALE"] ?? 1);

type Decoder = readonly [
  sample: Uint8Array | string,
  read: (bytes: Buffer) => unknown,
  thrown?: typeof Fault | typeof WireFault,
];

const headers = '[["a","b"],["c",null]]';
const record = `{"keyBase64":"AQI=","valueJson":{"a":[-1.5e3,"\\u00e9\\n",true]},"timestamp":7,"headers":${headers}}`;
const text = Buffer.from(record.repeat(4));
const bytesMax = 65_536;
const owner = { group: "g", principal: "p" };
const inHand = [{ topicId: id(1), partition: 3, start: 300, next: 400 }];
const beat = encodeHeartbeat({
  bootId: 1,
  sequence: 300,
  echoBootId: 2,
  echoSequence: 9,
  led: { count: 1, a: 2, b: 3 },
  healthy: true,
  oldestFlushMs: 0,
  appendStalledMs: 0,
  time: 7,
});
const [list] = encodeLists(
  3,
  new Map([[partOf("a/0"), [{ logId: "a/0", leader: 1, member: 2, term: 4 }]]]),
);
const run = { firstIndex: 1, lastIndex: 2, firstOffset: 0, nextOffset: 5, maxTimestamp: 7 };
const topics = { named: () => ({ topicId: id(1), partitions: 1 }) } as unknown as Topics;

const body = (encoding: BodyEncoding, sample: Uint8Array): Decoder => [
  sample,
  (bytes) => decode(bytes, { encoding, bytesMax }),
];
const batch = (codec: Parameters<typeof compress>[0]): Decoder => [
  compress(codec, text),
  (bytes) => decompress(codec, bytes, bytesMax),
];

/** Of the record that the request writes. */
function stored<T extends MachineTypes>(machine: Machine<T>, request: T["request"]): Decoder {
  const trial = new Trial(machine);
  trial.ask(request);
  const [{ key, value }] = trial.log;
  const read = (bytes: Buffer) =>
    machine.decode({ key: bytes.subarray(0, key.length), value: bytes.subarray(key.length) });
  return [Buffer.concat([key, value!]), read, WireFault];
}

/** With its sum made right again, as anybody can. */
function readForgedToken(bytes: Buffer): unknown {
  if (bytes.length > 5)
    bytes.writeInt32BE(murmur2(bytes.fill(0, 1, 5)) ^ murmur2(Buffer.from("p\ng")), 1);
  return readToken(bytes.toString("base64url"), owner);
}

const decoders: Readonly<Record<string, Decoder>> = {
  "a request's head": [
    "POST /v1/a?b=c HTTP/1.1\r\nHost: x\r\nContent-Length: 12",
    (bytes) => parseHead(bytes.toString("latin1")),
  ],
  "a chunked body": [
    "3;a=b\r\nabc\r\n0\r\nSum: 1\r\n\r\n",
    (bytes) => new ChunkedDecoder().take(bytes, () => undefined),
  ],
  "a gzip body": body("gzip", gzipSync(text)),
  "a deflate body": body("deflate", deflateSync(text)),
  "a zstd body": body("zstd", compress("zstd", text)),
  "a JSON write": [
    `{"records":[${record},{"value":"x"}]}`,
    (bytes) =>
      parseRecords(String(bytes), { messageBytesMax: bytesMax, step: () => Promise.resolve() }),
  ],
  "an NDJSON line": [record, (bytes) => parseRecord(String(bytes), bytesMax)],
  "a list of headers": [headers, (bytes) => parseHeaderList(String(bytes))],
  "a filter": ['state:paid total>100.5 "a b"', (bytes) => parseWhere(String(bytes))],
  "a group token": [
    Buffer.from(tokenText({ memberId: "m", epoch: 2, inHand }, owner), "base64url"),
    readForgedToken,
  ],
  "gzip records": batch("gzip"),
  "snappy records": batch("snappy"),
  "lz4 records": batch("lz4"),
  "zstd records": batch("zstd"),
  "a subscription": [Buffer.from("000100000001000174ffffffff00000000", "hex"), readSubscription],
  "an assignment": [writeAssignment([{ topic: "t", partitions: [0, 1] }], 3), readAssignment],
  "a committed offset": stored(groupMachine({ topics }), {
    kind: "commitOffsets",
    ...commitOf("g", 7),
  }),
  "a transaction's state": stored(transactionMachine({ newProducerId: () => 7 }), {
    kind: "raiseFence",
    transactionalId: "t",
  }),
  "a peer's hello": [
    pack([null, "join", "", 0, 0, "boot", new Uint8Array(nonceBytes), ""]),
    decodeHello,
  ],
  "a peer's call": [
    encodeCallMessage({ kind: "question", id: 9, verb: "fetch", headLength: 4 }),
    decodeCallMessage,
  ],
  "a peer's fault": [encodeFault(refuse("overloaded", "x", { members: { a: [1] } })), decodeFault],
  "a heartbeat": [beat.head, (head) => decodeHeartbeat({ ...beat, head })],
  "a list of leaders": [
    Buffer.concat(list.body),
    (bytes) => decodeList({ ...list, body: bytes, from: 1 }, 2),
  ],
  "a page of blocks": [
    encodeBlocks("a/0", [{ ...run, entries: beat.head, batches: beat.head }]),
    (bytes) => decodeBlocks("a/0", bytes),
    Fault,
  ],
};

/** Each takes bytes out at a place, as many as it puts in unless it says so. */
const changes = fc.array(
  fc.record({
    at: fc.nat(),
    removed: fc.constantFrom(null, null, null, 0, 1, 8, bytesMax),
    added: fc.array(
      fc.oneof(fc.nat(255), fc.constantFrom(0, 0x7f, 0x80, 0xff, ...Buffer.from('"\\[{,9\n'))),
      { maxLength: 5 },
    ),
  }),
  { minLength: 1, maxLength: 4 },
);

test.each(Object.entries(decoders))(
  "%s with bytes changed is read or refused",
  async (_, [sample, read, thrown]) => {
    // Changes of a sample that is refused as it is would reach nothing.
    const unchanged = await read(Buffer.from(sample));
    expect(JSON.stringify(unchanged)).not.toMatch(/^(null|-1|")|"ok":false|"status":4/);
    const property = fc.asyncProperty(changes, async (some) => {
      const bytes = [...Buffer.from(sample)];
      for (const { at, removed, added } of some)
        bytes.splice(at % (bytes.length + 1), removed ?? added.length, ...added);
      try {
        await read(Buffer.from(bytes));
      } catch (error) {
        if (thrown === undefined || !(error instanceof thrown)) throw error;
      }
    });
    await fc.assert(property, { seed, numRuns });
  },
);
