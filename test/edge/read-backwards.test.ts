// Reads backwards beside a sorted list, over logs whose offsets have holes; as=raw and as=preview.

import { afterAll, beforeAll, expect, test } from "bun:test";
import * as fc from "fast-check";
import { BackwardReader } from "../../edge/server/backward-reader.ts";
import type { Broker, FetchedPartition } from "../../src/broker/broker.ts";
import { granted } from "../../src/errors.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { openDoor, overriding, type DoorUnderTest, type Json } from "./harness.ts";

let node: DoorUnderTest;
let topics = 0;
/** Runs before the next fetch. */
let meanwhile: (() => Promise<unknown>) | null = null;

const interrupted = (broker: Broker): Broker =>
  overriding(broker, {
    records: {
      async fetch(request) {
        await meanwhile?.();
        meanwhile = null;
        return await broker.records.fetch(request);
      },
    },
  });

beforeAll(async () => {
  node = await openDoor({}, interrupted);
});
afterAll(() => node.close());

const start = 1_000_000;

/** A new topic of three partitions, a request for each list; the nth record has timestamp start + n. */
async function topicOf(requests: readonly (readonly object[])[]): Promise<string> {
  const path = `/v1/topics/t${topics++}`;
  await node.ask(`PUT ${path}`, {
    partitions: 3,
    configs: { "max.message.bytes": 8_000_000, "retention.ms": -1 },
  });
  let timestamp = start;
  for (const list of requests) {
    const records = list.map((one) => ({ partition: 0, timestamp: timestamp++, ...one }));
    expect((await node.ask(`POST ${path}/records`, { records })).status).toBe(200);
  }
  return path;
}

async function pagesOf(path: string, query: string): Promise<readonly Json[]> {
  const pages: Json[] = [];
  do {
    const before = pages.at(-1)?.cursor ?? "latest";
    pages.push((await node.ask(`GET ${path}/records?before=${before}&${query}`)).json);
  } while (pages.at(-1)?.["more"] === true);
  return pages;
}

const numbersOf = ({ records }: Json) => records.map((one) => Number(one["timestamp"]) - start);
const letters = ["a", "b", "c", "d"].map((value) => ({ value }));

test("pages give each wanted record once, newest first, whatever their sizes", async () => {
  const record = fc.record({
    partition: fc.nat(2),
    key: fc.constantFrom("a", "b"),
    bytes: fc.constantFrom(0, 1, 2, 3, 50, 70_000, 500_000),
  });
  const requests = fc.array(fc.array(record, { minLength: 1, maxLength: 5 }));
  await fc.assert(
    fc.asyncProperty(requests, fc.integer({ min: 1, max: 12 }), async (lists, last) => {
      const path = await topicOf(
        lists.map((list) =>
          list.map(({ bytes, ...one }) => ({ ...one, value: "x".repeat(bytes) })),
        ),
      );
      for (const prefix of ["", "a"]) {
        const pages = await pagesOf(path, `last=${last}&where=key:${prefix}*`);
        const wanted = lists.flat().flatMap(({ key }, n) => (key.startsWith(prefix) ? [n] : []));
        expect(pages.flatMap(numbersOf)).toEqual(wanted.toReversed());
        expect(pages.every(({ records }) => records.length <= last)).toBe(true);
      }
    }),
    { numRuns: 25 },
  );
}, 60_000);

function batchAt(offset: number): Uint8Array {
  const records = [{ key: null, value: null, headers: [], timestamp: 1 }];
  const bytes = new Uint8Array(batchBytes(records));
  buildBatch(bytes, records);
  new DataView(bytes.buffer).setBigInt64(0, BigInt(offset));
  return bytes;
}

test("holes of any width between offsets are crossed in few fetches", () => {
  const gaps = fc.array(fc.constantFrom(1, 1, 2, 1_000, 2 ** 40), { minLength: 1, maxLength: 30 });
  fc.assert(
    fc.property(gaps, fc.integer({ min: 1, max: 4 }), (widths, batchesMax) => {
      let end = 0;
      const offsets = widths.map((width) => (end += width)).slice(0, -1);
      const bounds = { partition: 0, logStartOffset: 0, highWatermark: end, lastStableOffset: end };
      const reader = new BackwardReader({ ...bounds, logEndOffset: end }, { end, width: 3 });
      const found: number[] = [];
      for (let fetches = 0; reader.hasMore; fetches += 1) {
        expect(fetches).toBeLessThan(200 * widths.length);
        // Compaction keeps the last batch, which may lie behind the end of this read.
        const next = [...offsets, end]
          .filter((one) => one >= reader.windowStart)
          .slice(0, batchesMax);
        const fetched = { ...bounds, ok: true, leaderEpoch: 1, batches: next.map(batchAt) };
        reader.read(fetched as unknown as FetchedPartition, { as: "auto", filter: null });
        for (; reader.newest !== undefined; reader.take()) found.push(reader.newest.offset);
      }
      expect(found).toEqual(offsets.toReversed());
    }),
  );
});

test("a long search comes in pages that say how far it is", async () => {
  const hay = Array.from({ length: 20 }, () => [{ value: "x".repeat(1_000_000) }]);
  const pages = await pagesOf(await topicOf([[{ value: "needle" }], ...hay]), "where=needle");
  expect(pages[0].records).toEqual([]);
  expect(pages[0].partitions[0]["nextOffset"]).toBeWithin(1, 20);
  expect(pages.flatMap(numbersOf)).toEqual([0]);
}, 60_000);

test("a search ends early, with its cursor, when its caller has left", async () => {
  const hay = Array.from({ length: 40 }, () => [{ value: "hay" }]);
  const path = await topicOf([[{ value: "needle" }], ...hay]);
  const leaving = new AbortController();
  meanwhile = async () => leaving.abort();
  const search = `GET ${path}/records?last=1&where=needle&before=`;
  const answer = await node.send(`${search}latest`, { signal: leaving.signal });
  const page = (await answer.json()) as Json;
  expect(page).toMatchObject({ records: [], more: true });
  expect(numbersOf((await node.ask(search + page.cursor)).json)).toEqual([0]);
});

test("a filter sees the first MiB of a value", async () => {
  const path = await topicOf([[{ value: `first${"€".repeat(400_000)}last` }]]);
  expect((await pagesOf(path, "where=first+-last")).flatMap(numbersOf)).toEqual([0]);
});

test("begins before an offset or a time, and endCursor gives the rest", async () => {
  const path = await topicOf([letters]);
  for (const before of ["2&partition=0", new Date(start + 2).toISOString()]) {
    const { json } = await node.ask(`GET ${path}/records?before=${before}`);
    const rest = await node.ask(`GET ${path}/records?cursor=${String(json["endCursor"])}`);
    expect([...numbersOf(json), ...numbersOf(rest.json)]).toEqual([1, 0, 2, 3]);
  }
});

test("ends at a log start that moves under the read", async () => {
  const path = await topicOf([letters]);
  meanwhile = () => node.ask(`DELETE ${path}/partitions/0/records?before=2`);
  expect((await pagesOf(path, "last=9")).map(numbersOf)).toEqual([[3, 2]]);
});

test.each([
  ["before=latest&from=earliest", "invalid_request"],
  ["before=latest&waitMs=5", "invalid_request"],
  ["before=nonsense", "invalid_request"],
  ["before=2", "invalid_request"],
  ["before=5&partition=0", "offset_out_of_range"],
  ["where=a+OR+b", "invalid_request"],
  ["as=raw&partition=0", "invalid_request"],
  ["as=raw&partition=0&offset=0&where=b", "invalid_request"],
  ["as=raw&partition=0&offset=4", "record_not_found"],
])("%s is refused as %s", async (query, code) => {
  expect((await node.ask(`GET ${await topicOf([letters])}/records?${query}`)).json.code).toBe(code);
});

test("a day without a time is told what `before` takes", async () => {
  const { json } = await node.ask(`GET ${await topicOf([letters])}/records?before=2026-01-31`);
  expect(json).toMatchObject({ status: 400, detail: expect.stringContaining("RFC 3339") });
});

test("as=raw is a download whatever the record says, and as=preview cuts between characters", async () => {
  const value = `<script>a${"€".repeat(100_000)}`;
  const path = await topicOf([
    [{ value: null }, { value, headers: [["content-type", "text/html"]] }],
  ]);
  const read = (query: string) => node.ask(`GET ${path}/partitions/0/records?${query}`);
  const raw = await read("offset=1&as=raw");
  expect(raw.text).toBe(value);
  expect(raw.headers.get("content-type")).toBe("application/octet-stream");
  expect(raw.headers.get("content-disposition")).toStartWith("attachment");
  expect(raw.headers.get("content-security-policy")).toStartWith("sandbox");
  expect((await read("offset=0&as=raw")).status).toBe(204);
  const [cut] = (await read("offset=1&as=preview")).json.records;
  expect(cut).toMatchObject({ value: value.slice(0, 9 + 66_663), valueBytes: 300_009 });
});

test.each(["latest", "2200-01-01T00:00:00Z"])(
  "before=%s reaches the end that its answer tells, also of a log that grows meanwhile",
  async (before) => {
    const write = () => door.ask("POST /v1/topics/t/records", { records: [{ value: "v" }] });
    const door: DoorUnderTest = await openDoor({}, (broker) =>
      overriding(broker, {
        records: {
          async currentBounds(...asked) {
            await write();
            return await broker.records.currentBounds(...asked);
          },
        },
      }),
    );
    await door.ask("PUT /v1/topics/t", { partitions: 1 });
    await write();
    const { json } = await door.ask(`GET /v1/topics/t/records?before=${before}&last=1`);
    await door.close();
    expect(json.records).toMatchObject([{ offset: json.partitions[0].highWatermark - 1 }]);
  },
);

test("a time whose first record is written during the search leaves nothing out", async () => {
  const write = (timestamp: number) =>
    door.ask("POST /v1/topics/t/records", { records: [{ value: "v", timestamp }] });
  const door: DoorUnderTest = await openDoor({}, (broker) =>
    overriding(broker, {
      records: {
        async listOffsets(...asked) {
          for (const n of [1, 2]) await write(start + n);
          return await broker.records.listOffsets(...asked);
        },
      },
    }),
  );
  await door.ask("PUT /v1/topics/t", { partitions: 1, configs: { "retention.ms": -1 } });
  await write(start);
  const read = async (query: string) => (await door.ask(`GET /v1/topics/t/records?${query}`)).json;
  const page = await read(`before=${new Date(start + 2).toISOString()}`);
  const rest = await read(`cursor=${String(page["endCursor"])}`);
  await door.close();
  expect([...numbersOf(page).toReversed(), ...numbersOf(rest)]).toEqual([0, 1, 2]);
});

test("a fetch that brings nothing beside later bounds is not taken for a hole", async () => {
  const door = await openDoor({}, (broker) =>
    overriding(broker, {
      records: {
        async fetch(request) {
          const fetched = granted(await broker.records.fetch(request));
          const partitions = fetched.partitions.map((one) => ({ ...one, batches: [] }));
          return { ...fetched, partitions };
        },
      },
    }),
  );
  await door.ask("PUT /v1/topics/t", { partitions: 1 });
  await door.ask("POST /v1/topics/t/records", { records: letters });
  const { json } = await door.ask("GET /v1/topics/t/records?before=latest");
  await door.close();
  expect(json).toMatchObject({ code: "not_leader_or_follower" });
});
