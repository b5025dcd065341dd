// The dearest request of each kind that the limits let through.

import { gzipSync, zstdCompressSync } from "node:zlib";
import { limits } from "../../src/limits.ts";

export interface Dear {
  readonly name: string;
  readonly method?: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: () => string | Uint8Array;
}

const json = { "content-type": "application/json" };
const lines = { "content-type": "application/x-ndjson" };
const text = { "content-type": "text/plain" };
const gzip = { "content-encoding": "gzip" };
const zstd = { "content-encoding": "zstd" };

/** A whole body, sent or decoded, has room for this beside what is around it. */
const whole = limits.requestBodyBytesMax - 100_000;
const decoded = limits.decodedBytesMax - 100_000;

const many = (piece: string, bytes: number): string =>
  piece.repeat(Math.floor(bytes / piece.length));
const inRecords = (record: string): string =>
  `{"records":[${many(`${record},`, whole - record.length)}${record}]}`;
const numbers = `{"valueJson":[${many("1,", 900_000)}1]}`;
const withHeaders = `{"value":"v","headers":[${many('["a","b"],', 9_980)}["a","b"]]}`;
const long = `{"value":"${"x".repeat(900_000)}"}`;
const configs = Array.from({ length: 50_000 }, (_, i) => `"c${i}":"v"`).join(",");
const keyed = Array.from({ length: 10_000 }, (_, i) => `{"value":"v","key":"${i}"}`).join(",");

const write = (
  name: string,
  headers: Readonly<Record<string, string>>,
  body: () => string | Uint8Array,
): Dear => ({ name, method: "POST", path: "/v1/topics/small/records", headers, body });
const toWide = "/v1/topics/wide/records";

export const dearBodies: readonly Dear[] = [
  write("numbers in valueJson", json, () => inRecords(numbers)),
  {
    ...write(
      "one value of numbers",
      json,
      () => `{"records":[{"valueJson":[${many("1,", whole)}1]}]}`,
    ),
    path: "/v1/topics/huge/records",
  },
  {
    ...write("one line of numbers", lines, () => `{"valueJson":[${many("1,", whole)}1]}`),
    path: "/v1/topics/huge/records",
  },
  write("numbers as gzip", { ...json, ...gzip }, () => gzipSync(inRecords(numbers))),
  write("headers, a thousand a record", { ...json, ...zstd }, () =>
    zstdCompressSync(inRecords(withHeaders)),
  ),
  write("line ends, then a fault", json, () => `{"records":[${many("\n", 5_000_000)}?`),
  write("one text", json, () => `{"records":[{"value":"${"x".repeat(whole)}"}]}`),
  write("escapes", json, () => inRecords(`{"value":"${many("\\u0001", 2_700_000)}"}`)),
  write("escapes in headers", json, () =>
    inRecords(`{"value":"v","headers":[["a","${many("\\u0001", 900_000)}"]]}`),
  ),
  write("unknown fields", json, () =>
    inRecords(`{${many(`"${"valu".repeat(25)}":1,`, 900_000)}"value":"x"}`),
  ),
  write("one raw record", text, () => "x".repeat(whole)),
  write("letters of two bytes as gzip", { ...text, ...gzip }, () =>
    gzipSync("\u00e9".repeat(whole / 2)),
  ),
  write("an Idempotency-Key over all of it", { ...json, "idempotency-key": "a" }, () =>
    inRecords(long),
  ),
  {
    ...write("keys for every partition", json, () => `{"records":[${keyed}]}`),
    headers: { ...json, "idempotency-key": "b" },
    path: toWide,
  },
  write("short lines", lines, () => many('{"value":"v"}\n', whole)),
  write("short lines as gzip", { ...lines, ...gzip }, () =>
    gzipSync(many('{"value":"v"}\n', decoded)),
  ),
  write("one line", lines, () => `{"value":"${"x".repeat(whole)}"}`),
  write("lines of numbers", lines, () => many(`${numbers}\n`, whole)),
  write("blank lines", { ...lines, ...gzip }, () => gzipSync(many("\n", decoded))),
  { ...write("a webhook", json, () => "x".repeat(whole)), path: "/v1/topics/small/webhook" },
  {
    ...write("a webhook's items", json, () => `[${many(`${numbers},`, whole)}1]`),
    path: "/v1/topics/small/webhook?each=item",
  },
  {
    ...write("configs that there are not", json, () => `{"name":"x","configs":{${configs}}}`),
    path: "/v1/topics",
  },
  {
    ...write("a list for a name", json, () => `{"name":[${many("1,", 900_000)}1]}`),
    path: "/v1/topics",
  },
];

const filters = (count: number): string =>
  Array.from({ length: count }, (_, i) => `header=h${i}`).join("&");

export const dearReads: readonly Dear[] = [
  { name: "all of a wide topic", path: `${toWide}?maxBytes=16777216&maxRecords=10000` },
  { name: "the last of a wide topic", path: `${toWide}?last=10` },
  { name: "a wide topic by time", path: `${toWide}?timestamp=1` },
  { name: "a key that nobody has", path: "/v1/topics/small/records?key=nobody" },
  { name: "headers that nobody has", path: `/v1/topics/small/records?${filters(16)}` },
  { name: "8 terms", path: `/v1/topics/small/records?where=${"-a.b:1+".repeat(7)}nobody` },
  { name: "a wide topic backwards", path: `${toWide}?before=latest&last=10000` },
  { name: "a search backwards", path: "/v1/topics/small/records?before=latest&where=nobody" },
  { name: "a histogram", path: "/v1/topics/wide/histogram?buckets=1000" },
  { name: "as JSON", path: "/v1/topics/small/records?as=json&maxBytes=16777216" },
  { name: "large records", path: "/v1/topics/large/records?maxBytes=16777216" },
  { name: "partitions", path: "/v1/topics/wide/partitions?limit=1000" },
  { name: "offsets", path: "/v1/topics/wide/offsets?at=1" },
  { name: "all topics", path: "/v1/topics?limit=1000" },
  { name: "metrics", path: "/metrics" },
  { name: "OpenAPI", path: "/v1/openapi.json" },
  { name: "the docs page", path: "/docs" },
  ...["connection", "accept", "accept-encoding", "rivulet-session"].map((name) => ({
    name: `spaces in ${name}`,
    path: "/v1/topics/small/records",
    headers: { [name]: `a${" ".repeat(60_000)}b` },
  })),
  { name: "a name of 15 KB", path: `${toWide}?${"q".repeat(15_000)}=1` },
  { name: "a thousand names", path: `${toWide}?${many("partition=1&", 15_000)}from=latest` },
];
