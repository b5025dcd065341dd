import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  Head,
  newestStateFrom,
  type Append,
  type StreamRecord,
} from "../../src/durable-streams/head.ts";
import { streamLimits } from "../../src/durable-streams/limits.ts";
import { matches, topicOf } from "../../src/durable-streams/names.ts";
import { topicNameFault } from "../../src/legal-topic-name.ts";
import { webhookFault } from "../../edge/server/compat/durable-streams/subscriptions.ts";

const value = new Uint8Array([1]);
const appends: fc.Arbitrary<Append> = fc.record({
  values: fc.integer({ min: 1, max: 90 }).map((length) => Array.from({ length }, () => value)),
  producer: fc.option(
    fc.record({ id: fc.constantFrom("a", "b"), epoch: fc.nat(2), seq: fc.nat(2) }),
  ),
  seq: fc.option(fc.constantFrom("1", "10", "2", "a", "B"), { freq: 2 }),
  closes: fc.nat(60).map((number) => number === 30),
});

test("a head folded from the newest whole state judges as the head that wrote the log", () => {
  const [many, some] = [fc.array(appends, { size: "+1" }), fc.array(appends, { minLength: 8 })];
  fc.assert(
    fc.property(many, some, (history, next) => {
      const writer = new Head();
      const log: StreamRecord[] = [];
      for (const append of history)
        if (writer.judge(append).kind === "written") log.push(...writer.write(append));
      const from = newestStateFrom(log.length);
      const reader = from === 0 ? new Head() : Head.from(from);
      for (let offset = from; offset < log.length; offset += 1) reader.fold(offset, log[offset]);
      const view = (head: Head) => [head.isWhole, head.tail, next.map((one) => head.judge(one))];
      expect(view(reader)).toEqual(view(writer));
    }),
  );
});

const of = (id: number, seq = 0): Append => ({
  values: [value],
  producer: { id: `p${id}`, epoch: 0, seq },
  seq: null,
  closes: false,
});

test("beyond the limit, the producer that has been silent longest is forgotten", () => {
  const head = new Head();
  for (let id = 0; id < streamLimits.producersMax; id += 1) head.write(of(id));
  head.write(of(0, 1));
  head.write(of(-1));
  expect([0, 1, 2].map((id) => head.judge(of(id)).kind)).toEqual([
    "duplicate",
    "written",
    "duplicate",
  ]);
});

test("every path has a legal topic of its own", () => {
  expect(topicOf("chat/room-1")).toBe("chat.room-1");
  const paths = [
    "a/b",
    "a.b",
    "a b",
    "a//b",
    "a/b/",
    "__jobs",
    "..",
    "ü",
    "x".repeat(999),
    "x".repeat(1000),
  ];
  expect(paths.map(topicOf).map(topicNameFault)).toEqual(paths.map(() => null));
  expect(new Set([...paths.map(topicOf), "__jobs"]).size).toBe(paths.length + 1);
});

test.each([
  ["events/*", "events/a", true],
  ["events/*", "events/a/b", false],
  ["events/*", "events", false],
  ["events/**", "events", true],
  ["**/log", "a/b/log", true],
  ["a/**/b/*", "a/b/b/c", true],
  [`${"**/".repeat(80)}x`, `${"a/".repeat(400)}y`, false],
])("pattern %# finds what it says", (pattern, path, isFound) => {
  expect(matches(pattern, path)).toBe(isFound);
});

test.each([
  ["https://example.com/hook", [], true],
  ["http://example.com/hook", ["127.0.0.1"], false],
  ["https://169.254.169.254/", [], false],
  ["https://[::ffff:10.0.0.1]/", [], false],
  ["https://0x7f.1/", [], false],
  ["http://localhost:3000/", [], false],
  ["http://localhost:3000/", ["127.0.0.1"], true],
  ["http://10.1.2.3/", ["10.0.0.0/8"], true],
  ["http://worker/", ["worker"], true],
  ["https://user:secret@example.com/", [], false],
])("a webhook at %s, allowing %p, is taken: %p", (url, allowed, isTaken) => {
  expect(webhookFault(url, allowed) === null).toBe(isTaken);
});

test("a state that is longer than any true one is not parsed", () => {
  const head = Head.from(256);
  const forged = Buffer.from(`[${"{},".repeat(600_000)}1]`);
  head.fold(256, { value: null, headers: [["stream-writers", forged]] });
  expect(head.isWhole).toBe(false);
});
