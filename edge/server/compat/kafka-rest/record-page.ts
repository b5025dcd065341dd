// One page of records from given positions, each in the form of the API that asks.
//
// Promise: a record that cannot be shown holds up its own partition, behind the records before it. Others go on, unless what
// lies behind it fills the fetch: then the caller is told of the record.

import { granted, refuse, type Refusal } from "../../../../src/errors.ts";
import type { RecordView } from "../../../../src/records/record-iterator.ts";
import type { Held } from "../../group-member.ts";
import { readGroupPage, watchForEnd, type GroupPage } from "../../group-page.ts";
import type { RouteContext } from "../../route-context.ts";
import type { Place } from "./json-body.ts";
import { keyOf } from "./places.ts";

/** Of the text of one answer; one record always comes. */
export const pageBytesMax = 1_048_576;
const pageRecordsMax = 2_000;

export interface RecordForm {
  /** The cursor brings the JSON of what has a schema. */
  readonly decode: boolean;
  /** As in Avro's own JSON. */
  readonly decimalsAsBytes?: boolean;
  /** JSON text, or why there is none. */
  textOf(record: RecordView, place: Place): string | { readonly why: string };
}

export interface PageWanted {
  readonly form: RecordForm;
  /** Not empty. */
  readonly held: readonly Held[];
  readonly maxBytes: number;
  /** Stored bytes that are waited for. */
  readonly minBytes: number;
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

/** `held` has every position, also those that were refused. */
export type RecordPage = Pick<GroupPage, "records" | "held" | "refused">;

/** Throws a Fault where nothing could be read; a partition that cannot is among `refused`. */
export async function readRecordPage(http: RouteContext, wanted: PageWanted): Promise<RecordPage> {
  const records: string[] = [];
  const isAtEnd = watchForEnd();
  // One slice of the Worker's time may decode a single record.
  for (let rest = { ...wanted, maxRecords: pageRecordsMax }; ;) {
    const part = await readPart(http, rest);
    records.push(...part.records);
    http.services.metrics.recordsRead += part.records.length;
    const { held, refused } = part;
    const [maxBytes, maxRecords] = [rest.maxBytes - part.bytes, pageRecordsMax - records.length];
    const isFull = part.full || maxBytes <= 0 || maxRecords === 0;
    const isOver = refused.length > 0 || isAtEnd(part);
    if (!wanted.form.decode || isFull || isOver) return { records, held, refused };
    rest = { ...rest, held, maxBytes, maxRecords, waitMs: 0 };
  }
}

async function readPart(
  http: RouteContext,
  { form, ...room }: PageWanted & { readonly maxRecords: number },
): Promise<GroupPage> {
  const stuck = new Map<string, { readonly offset: number; readonly refusal: Refusal }>();
  function textOf(record: RecordView, place: Place): string {
    if (stuck.size > 0 && stuck.has(keyOf(place))) return "";
    const text = form.textOf(record, place);
    if (typeof text === "string") return text;
    const { offset } = record;
    const detail = `Cannot read offset ${offset} of ${place.topic}-${place.partition}: ${text.why}`;
    stuck.set(keyOf(place), { offset, refusal: refuse("schema_violation", detail) });
    return "";
  }
  const page = granted(
    await readGroupPage(http, {
      ...room,
      as: "auto",
      decode: form.decode,
      decimalsAsBytes: form.decimalsAsBytes,
      filter: null,
      isolation: undefined,
      consistency: undefined,
      textOf: (record, { topic, partition }) => textOf(record, { topic: topic!, partition }),
    }),
  );
  const refused = [...page.refused];
  const held = page.held.map((one) => {
    const before = stuck.get(keyOf(one));
    if (before === undefined) return one;
    refused.push({ held: one, refusal: before.refusal });
    return { ...one, next: Math.min(one.next, before.offset) };
  });
  // An earlier part of the page may have read from those that are refused now.
  held.push(...page.refused.map((one) => one.held));
  return { ...page, records: page.records.filter((text) => text !== ""), held, refused };
}
