// Control characters take six bytes each in a JSON string, and next to none in a compressed batch.

import { expect, test } from "bun:test";
import { ReadRecord, type RecordJson } from "../../edge/client/read-record.ts";
import { bodyRender } from "../../edge/server/compat/durable-streams/content.ts";
import { batchAsJson } from "../../edge/server/compat/s2/wire.ts";
import { messageForm } from "../../edge/server/compat/upstash/messages.ts";
import { lenientText } from "../../edge/server/json-escape.ts";
import { recordText, recordTextOrBytes } from "../../edge/server/record-text.ts";
import type { Utf8Text } from "../../src/bytes/unicode.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { openRecords, type RecordCursor } from "../../src/records/record-iterator.ts";
import type { Header } from "../../src/s2/records.ts";

const size = 1_100_000;
const controls = (length: number) => Buffer.alloc(length, 1);
const place = { topic: "t", partition: 0 };

function recordOf({ key = controls(1), value = controls(1), headers = [] as Header[] }) {
  const sizes = { keyLength: key.length, valueLength: value.length, headerCount: headers.length };
  const rest = { offset: 0, timestamp: 0, decoded: undefined };
  return { key, value, headers: () => headers, ...sizes, ...rest };
}

const many = (header: Header) => recordOf({ headers: Array.from({ length: 100 }, () => header) });
const records = {
  value: recordOf({ value: controls(size) }),
  brokenValue: recordOf({ value: Buffer.alloc(size, 0xff) }),
  brokenHeaderValues: many(["a", Buffer.alloc(size / 100, 0xff)]),
  key: recordOf({ key: controls(size) }),
  headerValues: many(["a", controls(size / 100)]),
  brokenNames: many(["\ufffd".repeat(size / 100), controls(1)]),
  headerNames: many([controls(size / 100).toString(), controls(1)]),
};

const forms: Record<string, (record: ReturnType<typeof recordOf>) => Utf8Text> = {
  page: (record) => recordTextOrBytes(record, place, "auto"),
  tail: (record) => recordText(record, place, "json"),
  upstash: (record) => messageForm.textOf(record, place) as string,
  s2: ({ value: body, headers }) =>
    batchAsJson({ records: [{ seq_num: 0, timestamp: 0, body, headers: headers() }] }, "utf8"),
  durable: ({ value }) => Buffer.concat([...bodyRender("application/json")([value])]),
};

test.each(Object.keys(forms))("%s: no large part of a record more than doubles", (form) => {
  for (const record of Object.values(records))
    expect(Buffer.byteLength(forms[form](record))).toBeLessThan(2 * size);
  expect(records.value.value.equals(controls(size))).toBe(true);
});

test.each(Object.keys(forms))("%s: up to a MiB, and large texts, come as they are", (form) => {
  for (const text of ["\x01".repeat(1_048_576), '\x1b[1m"é" and so on\n'.repeat(70_000)]) {
    const shown = Buffer.from(forms[form](recordOf({ value: Buffer.from(text) })));
    expect(shown.includes(JSON.stringify(text))).toBe(true);
  }
});

const read = (name: keyof typeof records) =>
  new ReadRecord(JSON.parse(recordText(records[name], place, "auto")) as RecordJson);

test("where there is base64, every byte comes back", () => {
  expect(read("value").text() === "\x01".repeat(size)).toBe(true);
  expect(controls(size).equals(read("key").key as Uint8Array)).toBe(true);
  expect(controls(size / 100).equals(read("headerValues").headers[99][1] as Uint8Array)).toBe(true);
});

test.each([
  [1, 100, "\ufffd"],
  [1, size, "?"],
  [100, size / 100, "?"],
])("%d header names of %d bytes that are not UTF-8 are read as %s", (count, length, shown) => {
  const name = "~".repeat(length);
  const headers = Array.from({ length: count }, () => [name, null] as const);
  const written = [{ key: null, value: null, timestamp: 0, headers }];
  const batch = Buffer.alloc(batchBytes(written));
  buildBatch(batch, written);
  for (let at = batch.indexOf(name); at >= 0; at = batch.indexOf(name, at))
    batch.fill(0xff, at, at + length);
  const cursor = openRecords(batch, 0, { decodedBytesMax: 2 * size }) as RecordCursor;
  cursor.next();
  expect(cursor.headers().filter(([one]) => one === shown.repeat(length)).length).toBe(count);
});

test("beside bytes that are not UTF-8, a large text keeps exactly its characters", () => {
  const edges = Buffer.from("41808f909fa0bfc1c2dfe0e1edeff0f1f4f5", "hex");
  const bytes = Uint8Array.from({ length: 4 * edges.length ** 4 }, (_, at) => {
    return edges[Math.floor((at >> 2) / edges.length ** (at % 4)) % edges.length];
  });
  const wanted = new TextDecoder().decode(bytes).replaceAll(/\ufffd+/g, "?");
  expect(lenientText(bytes, size).replaceAll(/\?+/g, "?") === wanted).toBe(true);
});
