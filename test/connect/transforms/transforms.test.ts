import { describe, expect, test } from "bun:test";
import type { ConnectRecord } from "../../../src/connect/data.ts";
import { timePattern } from "../../../src/connect/time-pattern.ts";
import {
  chainOf,
  transformProblems,
  type OwnTransform,
} from "../../../src/connect/transforms/chain.ts";
import answers from "./answers.json" with { type: "json" };
import { caseOf, comparable, configurations, digestOf, ourAnswer } from "./cases.ts";
import { records } from "./records.ts";

test("each configuration does to each record what Kafka's classes did (judge.ts shows how one differs)", async () => {
  const different: string[] = [];
  for (const configuration of configurations) {
    const digests = (answers as Record<string, string>)[configuration].split(" ");
    for (const [index, record] of Object.keys(records).entries()) {
      const asked = caseOf(configuration, record);
      const ours = comparable(await ourAnswer(asked), asked);
      if (digestOf(ours) !== digests[index])
        different.push(`${configuration} | ${record}: ${ours}`);
    }
  }
  expect(different).toEqual([]);
}, 30_000);

const order: ConnectRecord = {
  topic: "orders",
  value: { id: 1 },
  headers: [{ key: "h", value: 1 }],
};

describe("a predicate chooses the records of a transform", () => {
  test.each([
    [{ type: "TopicNameMatches", pattern: "ord.*" }, order, true],
    [{ type: "TopicNameMatches", pattern: "ord" }, order, false],
    [{ type: "HasHeaderKey", name: "h" }, order, true],
    [{ type: "HasHeaderKey", name: "h" }, { topic: "t", value: 1 }, false],
    [{ type: "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone" }, order, false],
    [{ type: "RecordIsTombstone" }, { topic: "t", value: null }, true],
  ])("%j", (settings, record, holds) => {
    const config = {
      transforms: "f",
      "transforms.f.type": "Filter",
      "transforms.f.predicate": "p",
      predicates: "p",
      ...Object.fromEntries(
        Object.entries(settings).map(([key, one]) => [`predicates.p.${key}`, one]),
      ),
    };
    expect(chainOf(config).apply(record) === null).toBe(holds);
    expect(chainOf({ ...config, "transforms.f.negate": "true" }).apply(record) === null).toBe(
      !holds,
    );
  });
});

test.each([
  [{}, "transforms.t.type is required"],
  [{ type: "Cast" }, "transforms.t.type must be Cast$Key or Cast$Value"],
  [
    { type: "io.confluent.connect.transforms.Filter$Value" },
    "transforms.t.type must be one of Cast,",
  ],
  [{ type: "io.debezium.transforms.UnwrapFromEnvelope" }, "transforms.t.type cannot be io."],
  [{ type: "io.debezium.transforms.Filter" }, "transforms.t.type must be one of Cast,"],
  [{ type: "Filter", predicate: "p" }, "transforms.t.predicate must be named in predicates"],
  [
    { type: "RegexRouter", regex: "a", replacement: "$1" },
    "transforms.t.replacement names the group 1",
  ],
  [
    { type: "RegexRouter", regex: "(?=a)", replacement: "b" },
    "transforms.t.regex must be a regular",
  ],
])("%j is refused by the setting's name", (settings, message) => {
  const named = Object.entries(settings).map(([key, value]) => [`transforms.t.${key}`, value]);
  const [problem] = transformProblems({ transforms: "t", ...Object.fromEntries(named) });
  expect(problem.message).toStartWith(message);
  expect(message).toStartWith(problem.key);
});

test("a setting without effect is warned of", () => {
  const warned: string[] = [];
  const config = { transforms: "t", "transforms.t.type": "Filter", "transforms.t.condition": "x" };
  chainOf(config, { warn: (name) => void warned.push(name) });
  expect(warned).toEqual(["transforms.t.condition"]);
});

test("a function of one's own gets its settings, keeps the origin, and is named when it fails", () => {
  const config = { transforms: "t", "transforms.t.type": "mine", "transforms.t.to": "new" };
  const chainWith = (own: OwnTransform) => chainOf(config, { own: () => own });
  const origin = { topic: "orders", partition: 0, offset: 5 };
  const moved = chainWith(({ value }, { to }) => ({ topic: to, value })).apply({
    ...order,
    origin,
  });
  expect(moved).toEqual({ topic: "new", value: { id: 1 }, origin });
  expect(() => chainWith(() => undefined as never).apply(order)).toThrow(
    "The transform t (mine) cannot take the record: it must return a record",
  );
});

test("a change event without a schema is unwrapped too", () => {
  const config = {
    transforms: "t",
    "transforms.t.type": "ExtractNewRecordState",
    "transforms.t.add.fields": "op",
  };
  const value = { before: null, after: { id: 1 }, source: {}, op: "c" };
  expect(chainOf(config).apply({ topic: "t", value })?.value).toEqual({
    id: 1,
    __op: "c",
  } as never);
});

test.each([
  ["eu", "eu"],
  ["", "t"],
  [" ", "t"],
  [null, "t"],
])("route.by.field sends a row with %j to %s, as Debezium does", (place, topic) => {
  const chain = chainOf({
    transforms: "t",
    "transforms.t.type": "ExtractNewRecordState",
    "transforms.t.route.by.field": "place",
  });
  const row = { id: 1, place };
  expect(chain.apply({ topic: "t", value: { after: row, source: {}, op: "c" } })?.topic).toBe(
    topic,
  );
  const deleted = { before: row, after: null, source: {}, op: "d" };
  expect(chain.apply({ topic: "t", value: deleted })?.topic).toBe(topic);
});

test.each([
  [
    "'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH",
    "Europe/Berlin",
    "2025-12-31T23:30:00Z",
    "year=2026/month=01/day=01/hour=00",
  ],
  ["yyyy-MM-dd HH:mmXXX", "America/St_Johns", "2026-07-01T12:00:00Z", "2026-07-01 09:30-02:30"],
  ["yyyy-DDD", "UTC", "0001-02-01T00:00:00Z", "0001-032"],
  ["YYYY-'W'ww", "UTC", "2025-12-29T00:00:00Z", "2026-W01"],
])("%s in %s", (pattern, zone, time, text) => {
  expect(timePattern(pattern, zone).format(Date.parse(time))).toBe(text);
});

test.each([
  ["s.SSSSSS", "0.844195", 844],
  ["s.SSSSSS", "0.84", 840],
  ["s.SSSSSS", "0.05", 50],
  ["s.SSS", "0.84", 84],
  ["YYYY-'W'ww", "2026-W01", Date.parse("2025-12-29")],
  ["YYYY-'W'ww EEE", "2020-W53 Sun", Date.parse("2021-01-03")],
  ["yyyy-MM-dd ww", "2026-03-05 10", Date.parse("2026-03-05")],
])("%s reads %s as %d ms", (pattern, text, ms) => {
  expect(timePattern(pattern).parse(text)).toBe(ms);
});

test.each([
  ["MaskField$Value", "fields", "card", 1],
  ["MaskField$Value", "fields", "after.card", 1],
  ["MaskField$Key", "fields", "card", 0],
  ["ReplaceField$Value", "exclude", "card", 1],
  ["ReplaceField$Value", "exclude", "source", 0],
])("%s with %s=%s warns of change events %d times", (type, setting, name, count) => {
  const told: unknown[] = [];
  const config = { transforms: "t", "transforms.t.type": type, [`transforms.t.${setting}`]: name };
  const chain = chainOf(config, { warn: (_name, message) => void told.push(message) });
  const row = { card: "1234" };
  const event = { op: "c", source: {}, after: row };
  for (const value of [row, event, event]) chain.apply({ topic: "t", key: row, value });
  expect(told).toEqual(Array(count).fill(expect.stringContaining(`does not hide ${name}`)));
});

test.each([
  ["$10", "j"],
  ["$11", "a1"],
  ["$01$100", "aj0"],
])("RegexRouter takes as many digits of %s as name a group, as Java does", (replacement, topic) => {
  const chain = chainOf({
    transforms: "t",
    "transforms.t.type": "RegexRouter",
    "transforms.t.regex": "(.)".repeat(10),
    "transforms.t.replacement": replacement,
  });
  expect(chain.apply({ topic: "abcdefghij", value: 1 })?.topic).toBe(topic);
});
