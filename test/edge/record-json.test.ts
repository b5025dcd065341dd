import { describe, expect, test } from "bun:test";
import Ajv2020 from "ajv/dist/2020.js";
import {
  parseRecord,
  parseRecords,
  type RecordInput,
  type RecordsInput,
} from "../../edge/server/record-json.ts";
import { limits } from "../../src/limits.ts";
import type { InputError } from "../../edge/server/problem.ts";
import { document } from "./conformance.ts";

const ajv = new Ajv2020({ strict: false });
ajv.addSchema({ $id: "doc", components: document.components });
const bySchema = ajv.compile({ $ref: "doc#/components/schemas/WriteRequest" });

const step = (): Promise<void> => Promise.resolve();

/** What is short is read at once. */
function parse(text: string): RecordsInput {
  const parsed = parseRecords(text, { messageBytesMax: 1_000, step });
  if (parsed instanceof Promise) throw new Error("It was read in turns");
  return parsed;
}

function first(text: string): RecordInput {
  const parsed = parse(text);
  if (!parsed.ok) throw new Error(parsed.detail);
  return parsed.records[0];
}

function errors(text: string): readonly InputError[] {
  const parsed = parse(text);
  if (parsed.ok) throw new Error("It was taken");
  expect(parsed.code).toBe("invalid_request");
  return parsed.members?.["errors"] as readonly InputError[];
}

const one = (record: string): string => `{"records":[${record}]}`;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe("a record's value", () => {
  test.each([
    ['{"value":"héllo 💧"}', bytes("héllo 💧")],
    ['{"value":"\\ud83d\\ude00"}', bytes("😀")],
    ['{"value":""}', bytes("")],
    ['{"value":null}', null],
    ['{"valueJson":null}', bytes("null")],
    ['{"valueJson":1e400}', bytes("1e400")],
    ['{"valueJson":12345678901234567890}', bytes("12345678901234567890")],
    ['{"valueJson": {"a" : 1.0}\n}', bytes('{"a" : 1.0}')],
    ['{"valueJson":"\\ud800"}', bytes('"\\ud800"')],
    ['{"valueBase64":"/+8="}', Uint8Array.of(0xff, 0xef)],
  ])("%s is kept as it was meant", (record, value) => {
    expect(first(one(record)).value).toEqual(value);
  });

  test.each([
    "{}",
    '{"value":"a","valueJson":1}',
    '{"value":"a","valueBase64":""}',
    '{"value":1}',
    '{"value":{"a":1}}',
    '{"value":"\\ud800"}',
    '{"value":"a","value":"a"}',
    '{"valueBase64":"/+8"}',
    '{"valueBase64":"_-8="}',
    '{"valueBase64":"/+9="}',
    '{"valueBase64":"/+ 8="}',
    '{"value":"a","key":1}',
    '{"value":"a","key":"a","keyBase64":""}',
    '{"value":"a","timestamp":1.5}',
    '{"value":"a","timestamp":-1}',
    '{"value":"a","timestamp":"1"}',
    '{"value":"a","timestamp":12345678901234567890}',
    '{"value":"a","partition":-1}',
    '{"value":"a","headers":{}}',
    '{"value":"a","headers":[["a"]]}',
    '{"value":"a","headers":[["a",1]]}',
    '{"value":"a","headers":[["a",{"base64":"x"}]]}',
    '{"value":"a","headers":[["a",{"base64":"","x":1}]]}',
    '{"value":"a","headers":[["\\ud800",null]]}',
    '{"value":"a","__proto__":{}}',
    '{"value":"a","constructor":1}',
    "[]",
    "null",
    '"a"',
  ])("%s is refused by its place", (record) => {
    expect(errors(one(`{"value":"fine"},${record}`))).toEqual([
      { index: 1, code: "invalid_record", detail: expect.any(String) },
    ]);
  });

  test("a value that is no text names valueJson, a typo the nearest name", () => {
    expect(errors(one('{"value":{"a":1}}'))[0]?.detail).toContain("valueJson");
    expect(errors(one('{"valu":"a"}'))[0]?.detail).toContain('did you mean "value"?');
  });
});

test("keys, headers, timestamp and partition are read", () => {
  const record = first(
    one(
      '{"value":"v","key":"k","headers":[["a","1"],["b",null],["c",{"base64":"AA=="}]],"timestamp":5,"partition":3}',
    ),
  );
  expect(record.key).toEqual(bytes("k"));
  expect(record.headers).toEqual([
    ["a", bytes("1")],
    ["b", null],
    ["c", Uint8Array.of(0)],
  ]);
  expect([record.timestamp, record.partition, record.dated]).toEqual([5, 3, true]);
  expect(first(one('{"value":"v","keyJson": [1, 2]}')).key).toEqual(bytes("[1, 2]"));
});

test.each([
  "",
  "[]",
  "{}",
  '{"records":[]}',
  '{"records":{}}',
  '{"records":[{"value":"a"}],"acks":1}',
  '{"records":[{"value":"a"}],"records":[]}',
  '{"records":[{"value":"a"}]} x',
  '{"records":[{"value":"a"},]}',
  `{"records":[${'{"value":""},'.repeat(10_000)}{"value":""}]}`,
  `{"records":[{"valueJson":${"[".repeat(1_000_000)}`,
])("a body that is no list of records is refused (%#)", async (body) => {
  expect(await parseRecords(body, { messageBytesMax: 1_000, step })).toHaveProperty("ok", false);
});

test("JSON that would take long to look through goes as text", async () => {
  const most = limits.jsonValueCharsMax;
  const parse = (field: string, chars: number): unknown =>
    parseRecords(one(`{"${field}":"${"x".repeat(chars - 2)}"}`), {
      messageBytesMax: 4 * most,
      step,
    });
  expect(await parse("valueJson", most)).toHaveProperty("ok", true);
  expect(await parse("valueJson", most + 2)).toHaveProperty("code", "message_too_large");
  expect(await parse("value", most + 1)).toHaveProperty("ok", true);
});

test("two records in one line say who drops line ends", () => {
  const refused = parseRecord('{"value":"a"}{"value":"b"}', 1_000);
  expect(refused).toHaveProperty("detail", expect.stringContaining("--data-binary"));
});

test("all that is wrong is told, up to a hundred", () => {
  const many = Array.from({ length: 500 }, () => "{}").join(",");
  expect(errors(one(many))).toHaveLength(100);
});

/** How it was read, and how often others had their turn. */
const outcomeInTurns = async (
  text: string,
  messageBytesMax = 1_000_000,
): Promise<[string, number]> => {
  let turns = 0;
  const step = (): Promise<void> => Promise.resolve(void turns++);
  const parsed = await parseRecords(text, { messageBytesMax, step });
  return [parsed.ok ? "ok" : parsed.code, turns];
};

describe("what a body may cost", () => {
  test("a long list of records is read in turns", async () => {
    const record = `{"value":"${"x".repeat(1_000)}"},`;
    const [outcome, turns] = await outcomeInTurns(one(`${record.repeat(5_000)}{"value":""}`));
    expect([outcome, turns >= 15]).toEqual(["ok", true]);
  });

  test.each([
    ["a list", '{"valueJson":[', "1,"],
    ["white space", '{"value":', " "],
    ["escapes", '{"value":"', "\\n"],
    ["a text", '{"value":"', "x"],
    ["names", '{"valueJson":{', '"a":1,'],
    ["an unknown field", '{"velue":[', "1,"],
  ])(
    "a record that is longer than any that can be stored is given up: %s",
    async (_, start, more) => {
      const begun = performance.now();
      const text = `{"records":[${start}${more.repeat(20_000_000 / more.length)}`;
      expect(await outcomeInTurns(text, 10_000)).toEqual(["message_too_large", 0]);
      expect(performance.now() - begun).toBeLessThan(2_000);
    },
  );

  test("faults end the reading", async () => {
    const unknown = `"${"valu".repeat(24)}":1,`;
    expect(await outcomeInTurns(`{"records":[{${unknown.repeat(200_000)}`)).toEqual([
      "invalid_request",
      0,
    ]);
  });
});

test("a byte order mark before the body is passed over, in a value it stays", () => {
  expect(first(`\ufeff${one('{"value":"\ufeffa"}')}`).value).toEqual(bytes("\ufeffa"));
});

test("the schema of the document takes and refuses what the parser does", () => {
  const samples = [
    '{"value":"a"}',
    '{"value":null,"key":null}',
    '{"valueJson":[1],"headers":[["a",null]],"timestamp":1,"partition":0}',
    '{"value":"a","headers":null,"timestamp":null,"partition":null}',
    '{"value":1}',
    '{"value":"a","x":1}',
    '{"value":"a","timestamp":1.5}',
    '{"value":"a","partition":-1}',
    '{"value":"a","headers":[["a"]]}',
    '{"value":"a","headers":[["a",1]]}',
    '{"value":"a","headers":[["a",{"base64":"","x":1}]]}',
    "[]",
  ];
  for (const sample of samples) {
    const text = one(sample);
    expect([sample, parse(text).ok]).toEqual([sample, bySchema(JSON.parse(text))]);
  }
});

test("faulty headers count towards the bound too: millions of them would be read in one turn", () => {
  const headers = Array.from({ length: limits.headersPerRecordMax + 1 }, () => 0);
  expect(parseRecord(JSON.stringify({ value: "a", headers }), 1_000)).toMatchObject({
    detail: expect.stringContaining("at most 1000 headers"),
  });
});

test.each([
  [true, `"${"A".repeat(400)}"`],
  [false, `[${"{},".repeat(100)}0],"base64":""`],
])("a long header is parsed only if it has few values: %p", (ok, base64) => {
  const line = `{"value":"a","headers":[["a",{"base64":${base64}}]]}`;
  expect(parseRecord(line, 1_000).ok).toBe(ok);
});

test.each([
  [1, /^Cannot write records: valueBase64 /],
  [2, /^Cannot write records: 2 faults, the first: valueBase64 /],
  [101, /^Cannot write records: 100 or more faults, the first: valueBase64 /],
])("a refusal counts the faults if there are several: %d", (count, detail) => {
  const records = Array.from({ length: count }, () => ({ valueBase64: "!" }));
  const parsed = parse(JSON.stringify({ records }));
  expect(parsed.ok || parsed.detail).toMatch(detail);
});
