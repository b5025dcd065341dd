// Records as tests write and read them, over the HTTP door.

import { fetchFrom, realTime } from "./surroundings.ts";
import { isObject } from "../parsed-json.ts";
import { sleep } from "../world.ts";

export interface TestRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  /** Text; null when there is none; undefined when the bytes are no UTF-8. */
  readonly key: string | null | undefined;
  /** As key; bytes that are no UTF-8 are in valueBase64. */
  readonly value: string | null | undefined;
  readonly valueBase64?: string;
  readonly headers: readonly (readonly [string, unknown])[];
  /** The value parsed as JSON; null for a tombstone. Throws SyntaxError for any other value. */
  json(): unknown;
}

export interface ReadOptions {
  /** Only this partition. */
  readonly partition?: number;
  /** In a cluster: what the partition's leader has ("leader", the default), also after a round to a majority
   *  ("linearizable"), or what this very node has ("local"). */
  readonly consistency?: "leader" | "linearizable" | "local";
}

interface Page {
  readonly records: readonly Omit<TestRecord, "json">[];
  readonly cursor: string;
  readonly partitions: readonly {
    readonly nextOffset: number;
    readonly highWatermark: number;
    readonly lastStableOffset?: number;
  }[];
}

/** Reads from the beginning until `enough`, or until the end is reached and waitMsMax is over. */
export async function readTopic(
  url: string,
  topic: string,
  options: ReadOptions & {
    readonly enough: (records: readonly TestRecord[]) => boolean;
    readonly waitMsMax: number;
  },
): Promise<readonly TestRecord[]> {
  const deadline = realTime.monotonic() + options.waitMsMax;
  const records: TestRecord[] = [];
  let cursor: string | null = null;
  for (;;) {
    const leftMs = Math.max(0, Math.ceil(deadline - realTime.monotonic()));
    const page = await readPage(url, topic, {
      ...options,
      cursor,
      waitMs: Math.min(leftMs, 1_000),
    });
    if (page !== null) {
      records.push(...page.records.map(withJson));
      cursor = page.cursor;
    }
    const atEnd =
      page === null ||
      page.partitions.every((one) => one.nextOffset >= (one.lastStableOffset ?? one.highWatermark));
    if (options.enough(records) || (atEnd && leftMs === 0)) return records;
    if (page === null) await sleep(realTime, 10);
  }
}

/** null while there is no such topic, or a refusal may pass in the time that is left. */
async function readPage(
  url: string,
  topic: string,
  options: ReadOptions & {
    readonly cursor: string | null;
    readonly waitMs: number;
    readonly waitMsMax: number;
  },
): Promise<Page | null> {
  const query = new URLSearchParams({ maxRecords: "1000", waitMs: String(options.waitMs) });
  if (options.cursor !== null) query.set("cursor", options.cursor);
  if (options.partition !== undefined) query.set("partition", String(options.partition));
  const path = `/v1/topics/${encodeURIComponent(topic)}/records?${query}`;
  const { consistency } = options;
  const headers: HeadersInit =
    consistency === undefined ? {} : { "rivulet-consistency": consistency };
  const response = await fetchFrom(url + path, { headers });
  const json: unknown = await response.json();
  if (response.status === 200) return json as Page;
  if (response.status === 404 && options.waitMsMax > 0) return null;
  if (options.waitMs > 0 && isObject(json) && json.retryable === true) return null;
  throw new Error(`Reading ${topic} answered ${response.status}: ${JSON.stringify(json)}`);
}

function withJson(record: Omit<TestRecord, "json">): TestRecord {
  const json = (): unknown => {
    if (record.value === undefined)
      throw new SyntaxError("Cannot parse the value as JSON: it is no UTF-8. See valueBase64");
    return JSON.parse(record.value ?? "null");
  };
  return { ...record, json };
}
