import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { collisionKey } from "../../src/legal-topic-name.ts";
import { topicNameFault } from "../../src/legal-topic-name.ts";
import { S2Error } from "../../src/s2/errors.ts";
import { topicOf } from "../../src/s2/names.ts";
import type { AppendInput } from "../../src/s2/records.ts";
import { sequence, type Append } from "../../src/s2/sequencing.ts";

const before = { seqNum: 10, timestamp: 500, token: null, isClosed: false };
const plain = (timestamp?: number) => ({ headers: [], body: Buffer.from("x"), timestamp });
const command = (kind: string, body: Uint8Array) => ({
  headers: [["", Buffer.from(kind)] as const],
  body,
});
const timestamping = { mode: "client-prefer", uncapped: false } as const;
const of = (input: AppendInput, session = { hasFailed: false }): Append => ({
  input,
  timestamping,
  session,
});

test("appends of one batch meet what those before them have left, and a failure ends its session alone", () => {
  const session = { hasFailed: false };
  const { outcomes, end, records, trimBefore } = sequence(
    before,
    [
      of({ records: [command("fence", Buffer.from("b"))], fencingToken: "" }),
      of({ records: [plain()], fencingToken: "" }, session),
      of({ records: [plain()] }, session),
      of({ records: [plain()], matchSeqNum: 10 }),
      of({
        records: [command("trim", Buffer.alloc(8, 255)), plain()],
        matchSeqNum: 11,
        fencingToken: "b",
      }),
    ],
    1_000,
  );
  expect(outcomes.map((one) => (one instanceof S2Error ? one.body : one.start.seq_num))).toEqual([
    10,
    { fencing_token_mismatch: "b" },
    expect.objectContaining({ code: "unavailable" }),
    { seq_num_mismatch: 11 },
    11,
  ]);
  expect([records.length, end.seqNum, end.token, trimBefore]).toEqual([3, 13, "b", 12]);
});

test("timestamps never fall nor lie ahead, and what is stored is the arrival", () => {
  const inputs = [1, 700, 600, 9_000].map((timestamp) => of({ records: [plain(timestamp)] }));
  const { outcomes, records } = sequence(before, inputs, 1_000);
  expect(outcomes).toMatchObject(
    [500, 700, 700, 1_000].map((timestamp) => ({ start: { timestamp } })),
  );
  expect(records.map(({ timestamp }) => timestamp)).toEqual([1_000, 1_000, 1_000, 1_000]);
});

test("each stream has a legal topic of its own", () => {
  const unit = fc.constantFrom("a", "-", "_", ".", "/", "é", "a".repeat(80));
  const name = fc.string({ unit, maxLength: 3 }).map((text) => `a${text}`);
  fc.assert(
    fc.property(fc.uniqueArray(name, { minLength: 40 }), (names) => {
      const topics = names.map((one) => topicOf("b".repeat(48), one));
      expect(topics.map(topicNameFault)).toEqual(names.map(() => null));
      expect(new Set(topics.map(collisionKey)).size).toBe(names.length);
    }),
  );
});
