// The dearest requests for leases and for the APIs of other programs, and whatever weighs many times its bytes: each alone, and
// from a crowd at once.

import { mediaTypes } from "../../edge/contract/names.ts";
import { compressBatch } from "../records/samples.ts";
import type { Dear } from "./dearest-requests.ts";

const json = { "content-type": "application/json" };
const proxyJson = { "content-type": "application/vnd.kafka.json.v2+json" };
const ofBasin = { ...json, "s2-basin": "strangers" };

const post = (name: string, path: string, body: () => string, headers = {}): Dear => ({
  name,
  method: "POST",
  path,
  headers: { ...json, ...headers },
  body,
});

const listOf = (count: number, item: string): string => `[${`${item},`.repeat(count - 1)}${item}]`;

/** Six times as long in JSON. */
const controls = (): string => "\u0001".repeat(1_000_000);
const messages = (): string => listOf(100_000, `"${"m".repeat(36)}"`);
const streams = "/compat/durable-streams/v1/stream";
const s2Stream = "/compat/s2/v1/streams/s/records";
const s2Records = (): string =>
  `{"records":${listOf(1_000, `{"body":"${"\\u0001".repeat(500)}"}`)}}`;

const bombRecord = {
  key: null,
  value: new Uint8Array(100_000),
  headers: [],
  timestamp: Date.now(),
};
const bombs: Dear = {
  name: "batches of 8 KB that unpack to 60 MB",
  method: "POST",
  path: "/v1/topics/packed/partitions/0/records",
  headers: { "content-type": mediaTypes.batches },
  body: () =>
    compressBatch(
      Array.from({ length: 600 }, () => bombRecord),
      "zstd",
    ),
};

/** In this order, once: the topics `packed`, and `escapes` with 16 MB of control characters, two Durable Streams, and a stream of S2. */
export const preparations: readonly Dear[] = [
  bombs,
  ...Array.from({ length: 16 }, () =>
    post("escapes", "/v1/topics/escapes/records", controls, { "content-type": "text/plain" }),
  ),
  { ...post("a stream to write", `${streams}/written`, () => ""), method: "PUT" },
  { ...post("a stream to read", `${streams}/read`, messages), method: "PUT" },
  post("more of it", `${streams}/read`, messages),
  post("a basin", "/compat/s2/v1/basins", () => '{"basin":"strangers"}'),
  post("its stream", "/compat/s2/v1/streams", () => '{"stream":"s"}', ofBasin),
  post("its records", s2Stream, s2Records, ofBasin),
];

const lease = (name: string, headers = {}): Dear =>
  post(
    name,
    "/v1/groups/g{caller}/lease",
    () => '{"topics":["escapes"],"maxBytes":4194304,"leaseMs":1000}',
    headers,
  );

const append = post("appends of 100,000 messages", `${streams}/written`, messages);
const streamRead = { name: "reads of 100,000 messages", path: `${streams}/read` };
const s2Append = post("appends to S2", s2Stream, s2Records, ofBasin);
const s2Read = { name: "reads of S2", path: `${s2Stream}?seq_num=0`, headers: ofBasin };
const upstashFetch = { name: "Upstash's fetches", path: "/compat/upstash/fetch/escapes/0/0" };

const numbers = `{"value":${listOf(400_000, "1")}}`;
const proxyRecords = post(
  "records for the REST Proxy",
  "/compat/rest-proxy/topics/small",
  () => `{"records":${listOf(10_000, `{"value":"${"x".repeat(1_500)}"}`)}}`,
  proxyJson,
);
const header = '{"key":"a","value":"b"}';
const upstashMessages = post(
  "Upstash's messages with headers",
  "/compat/upstash/produce/small",
  () => listOf(10_000, `{"value":"v","headers":${listOf(7, header)}}`),
);
const objects = (): string => `{"schema":"{}","a":${listOf(330_000, "{}")}}`;
const registryObjects = post("objects for the registry", "/compat/registry/subjects/s", objects);

const toSmall = "/v1/topics/small/records";
const shortRecords = post(
  "many records in few bytes",
  toSmall,
  () => `{"records":${listOf(10_000, '{"value":""}')}}`,
);
const withHeaders = `{"value":"","headers":${listOf(1_000, '["a","b"]')}}`;
const recordHeaders = post(
  "many headers in few bytes",
  toSmall,
  () => `{"records":${listOf(199, withHeaders)}}`,
);

export const dearOfOtherApis: readonly Dear[] = [
  { ...lease("a lease of escapes"), path: "/v1/groups/g/lease" },
  append,
  streamRead,
  s2Append,
  s2Read,
  upstashFetch,
  upstashMessages,
  proxyRecords,
  {
    ...proxyRecords,
    name: "numbers for the REST Proxy",
    body: () => `{"records":${listOf(19, numbers)}}`,
  },
  registryObjects,
  post("objects for S2", s2Stream, () => `{"records":${listOf(2_000_000, "{}")}}`, ofBasin),
  post("objects for Connect", "/compat/connect/connectors", objects),
  post("objects for ksqlDB", "/compat/ksql/ksql", objects),
];

const wide = "/v1/topics/wide";
const keys = Array.from({ length: 2_000 }, (_, i) => `{"value":"v","key":"${i}"}`).join(",");

/** Small on the wire, and heavy at work. */
const heavyRequests: readonly Dear[] = [
  { name: "searches of a wide topic by time", path: `${wide}/offsets?at=1` },
  { name: "long polls of a wide topic", path: `${wide}/records?from=latest&waitMs=30000` },
  { name: "large records backwards", path: "/v1/topics/large/records?before=latest&last=100" },
  post("short writes to every partition", `${wide}/records`, () => `{"records":[${keys}]}`),
];

/** Sent by `count` callers at once, who read the answer or do not. */
export const crowdedRequests: readonly (Dear & { count: number; reads: boolean })[] = [
  { ...lease("leases that nobody reads"), count: 100, reads: false },
  { ...lease("compressed leases", { "accept-encoding": "gzip" }), count: 100, reads: true },
  { ...append, count: 30, reads: true },
  { ...streamRead, count: 200, reads: false },
  {
    name: "events of 100,000 messages",
    path: `${streamRead.path}?offset=-1&live=sse`,
    count: 200,
    reads: false,
  },
  { ...s2Append, count: 100, reads: true },
  { ...s2Read, count: 200, reads: false },
  { ...upstashFetch, count: 200, reads: false },
  { ...upstashMessages, count: 30, reads: true },
  { ...proxyRecords, count: 30, reads: true },
  { ...shortRecords, count: 200, reads: true },
  { ...recordHeaders, count: 30, reads: true },
  { ...registryObjects, count: 100, reads: true },
  { ...bombs, count: 50, reads: true },
  { name: "reads of those batches", path: bombs.path, count: 100, reads: true },
  ...heavyRequests.map((one) => ({ ...one, count: 2_000, reads: true })),
];
