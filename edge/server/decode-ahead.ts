// decode=true: records of a fetch are decoded in the Worker before they are filtered and shown.
//
// Promise: one slice of the Worker's time covers some records of each partition, at least one in all; a RecordReader ends
// behind them, and the next fetch goes on there. A record that cannot be decoded holds up nobody: it says why.
// A schema that the caller may not see is as if the registry did not have it.

import { storedBytes, type FetchResponse } from "../../src/broker/broker.ts";
import { Fault, refusalOf, type Refusal } from "../../src/errors.ts";
import type { DecodedParts, RecordView } from "../../src/records/record-iterator.ts";
import {
  recordParts,
  unframe,
  type Framed,
  type RecordPart,
  type SchemaId,
} from "../../src/records/schema-id.ts";
import { inRestProxyForm, type FoundSchema } from "../../src/registry/lookup.ts";
import { subjectOf } from "../../src/registry/topic-schemas.ts";
import { RecordReader, type DecodedPartition } from "./record-reader.ts";
import type { Services } from "./services.ts";
import { endTurn, type RequestContext } from "./request-context.ts";
import { isOwnSubject, resourceOf } from "./subject-rights.ts";

/** About a page of small ones. */
const decodedRecordsMax = 500;
/** Each may cost a question to the registry's leader, and a copy of its text. */
const schemasMax = 32;

export interface Decoding {
  readonly services: Pick<Services, "broker" | "security" | "codecs">;
  readonly context: Pick<RequestContext, "caller"> & Partial<Pick<RequestContext, "request">>;
  readonly decimalsAsBytes?: boolean | undefined;
}

interface Reading extends Decoding {
  readonly context: Decoding["context"] & Pick<RequestContext, "turn">;
}

interface Range {
  readonly topic: string;
  readonly offset: number;
  /** Given: records are wanted from before this offset backwards. */
  readonly end?: number;
}

export interface Undecoded {
  readonly topic: string;
  readonly framed: readonly (Framed & { readonly part: RecordPart })[];
}

interface Wanted extends Undecoded {
  readonly offset: number;
  /** Its partition's. */
  readonly decoded: Map<number, DecodedParts>;
}

/** The same partitions with `decoded`; `ranges` has one for each. The caller holds the bytes meanwhile. */
export async function decodeAhead(
  reading: Reading,
  partitions: FetchResponse["partitions"],
  {
    ranges,
    maxRecords = Infinity,
  }: { readonly ranges: readonly Range[]; readonly maxRecords?: number },
): Promise<FetchResponse["partitions"] | Refusal> {
  if (!partitions.some((part, i) => part.ok && namesSchema(part, ranges[i]))) return partitions;
  const parts = partitions.map((part) => (part.ok ? { ...part, decoded: new Map() } : part));
  const filled = parts.filter((part) => part.ok && part.batches.length > 0).length;
  const share = Math.ceil(Math.min(maxRecords, decodedRecordsMax) / Math.max(1, filled));
  const stepAside = (): number => {
    endTurn(reading.context);
    return storedBytes(partitions);
  };
  try {
    const wanted = parts.flatMap((part, i) => (part.ok ? wantedIn(part, ranges[i], share) : []));
    for (const [i, decoded] of (await decodeFirst(reading, wanted, stepAside)).entries())
      wanted[i].decoded.set(wanted[i].offset, decoded);
    return parts;
  } catch (thrown) {
    if (!(thrown instanceof Fault)) throw thrown;
    return refusalOf(thrown);
  }
}

function namesSchema(fetched: DecodedPartition, { offset, end = Infinity }: Range): boolean {
  const log = new RecordReader(fetched, offset);
  for (let one = log.peek(); one !== null && one.offset < end; log.take(), one = log.peek())
    if (framedIn(one).length > 0) return true;
  return false;
}

export function framedIn(record: RecordView): Undecoded["framed"] {
  const headers = record.headerCount === 0 ? [] : record.headers();
  const framed = [];
  for (const part of recordParts) {
    const bytes = record[part];
    const found = bytes && unframe(part, bytes, headers);
    if (found !== null) framed.push({ part, id: found.id, payload: found.payload });
  }
  return framed;
}

function wantedIn(
  { decoded, ...fetched }: DecodedPartition & Pick<Wanted, "decoded">,
  { topic, offset, end }: Range,
  count: number,
): Wanted[] {
  const log = new RecordReader(fetched, offset);
  const wanted: Wanted[] = [];
  for (let one = log.peek(); one !== null; log.take(), one = log.peek()) {
    if (end === undefined ? wanted.length === count : one.offset >= end) break;
    wanted.push({ topic, offset: one.offset, framed: framedIn(one), decoded });
  }
  return end === undefined ? wanted : wanted.slice(-count).toReversed();
}

/** For the first of the records, at least one. Throws a Fault. */
export async function decodeFirst(
  reading: Decoding,
  wanted: readonly Undecoded[],
  stepAside: () => number,
): Promise<DecodedParts[]> {
  const { codecs } = reading.services;
  const schemas = await schemasOf(reading, wanted);
  const data = schemas.flatMap((own, i) =>
    own.flatMap((schema, at) => (schema ? [{ schema, bytes: wanted[i].framed[at].payload }] : [])),
  );
  const asker = {
    topic: [...new Set(wanted.map(({ topic }) => topic))].sort().join(),
    left: reading.context.request?.signal,
    stepAside,
  };
  const texts = data.length === 0 ? [] : await codecs.decode(asker, data);
  // The slice may have ended between the first record's key and its value.
  if (texts.length === 1 && data.length > 1) texts.push(...(await codecs.decode(asker, [data[1]])));
  const decoded: DecodedParts[] = [];
  let next = 0;
  for (const [i, own] of schemas.entries()) {
    const parts: DecodedParts = {};
    for (const [at, { part, id }] of wanted[i].framed.entries()) {
      const text = own[at]
        ? texts.at(next++)
        : { message: `names schema ${id}, which the registry does not have or does not show you` };
      if (text === undefined) return decoded;
      parts[part] =
        typeof text === "string"
          ? { json: text, schemaId: own[at]!.id }
          : { error: `The ${part} ${text.message}` };
    }
    decoded.push(parts);
  }
  return decoded;
}

/** For the first of the records, the schema of each framed part. */
async function schemasOf(
  { services: { broker, security }, context: { caller }, decimalsAsBytes }: Decoding,
  wanted: readonly Undecoded[],
): Promise<(FoundSchema | undefined)[][]> {
  const asked: { topic: string; part: RecordPart; id: SchemaId }[] = [];
  const places: number[][] = [];
  for (const { topic, framed } of wanted) {
    if (asked.length >= schemasMax) break;
    places.push(
      framed.map(({ part, id }) => {
        const at = asked.findIndex(
          (one) => one.id === id && one.part === part && one.topic === topic,
        );
        return at >= 0 ? at : asked.push({ topic, part, id }) - 1;
      }),
    );
  }
  const found = await Promise.all(
    asked.map(async ({ topic, part, id }) => {
      const subject = subjectOf(broker.topics.named(topic) ?? { name: topic, schemas: null }, part);
      const shows = (one: string): boolean =>
        isOwnSubject({ topic }, one) || security.allows(caller, "describe", resourceOf(one));
      const lookup = await broker.schemas();
      const schema = await (typeof id === "number"
        ? lookup.byId(id, subject, shows)
        : lookup.byGuid(id, subject, shows));
      return schema && decimalsAsBytes ? inRestProxyForm(schema) : schema;
    }),
  );
  return places.map((own) => own.map((at) => found[at]));
}
