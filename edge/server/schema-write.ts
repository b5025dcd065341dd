// Records on their way into a topic with schemas: JSON is checked and encoded, and ids are held against the subject.
//
// A key or value is taken as JSON if its topic names a subject for it or the record a schema id, however it was sent:
// valueJson, a raw body, a webhook. Null stays null, and what has a schema id in front already stays as it is.

import type { TopicView } from "../../src/broker/broker.ts";
import { Fault, refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { batchBytes } from "../../src/records/batch-builder.ts";
import {
  noteUse,
  recordParts,
  unframe,
  withoutIds,
  type RecordPart,
  type SchemaUse,
} from "../../src/records/schema-id.ts";
import type { Datum } from "../../src/registry/codec-port.ts";
import type { Misfit } from "../../src/registry/codec-worker.ts";
import type { FoundSchema } from "../../src/registry/lookup.ts";
import { qualify } from "../../src/registry/subject-names.ts";
import { firstForeign, subjectOf } from "../../src/registry/topic-schemas.ts";
import { word } from "../../src/shell-word.ts";
import type { Place } from "../../src/sockets/under-way.ts";
import { errorsMax, type RecordInput } from "./record-json.ts";
import { endTurn, sentBytesOf } from "./request-context.ts";
import type { Holder } from "./turns.ts";
import { isOwnSubject, resourceOf } from "./subject-rights.ts";
import type { RouteContext } from "./route-context.ts";

export interface Violation {
  /** Of the record. */
  readonly index: number;
  readonly detail: string;
  /** JSON Pointer into its key or value. */
  readonly path?: string;
}

/** A key or value to encode. `id` undefined: by the subject's latest version. */
interface Plain {
  readonly index: number;
  readonly part: RecordPart;
  readonly id: number | undefined;
}

export type PlacedHolder = Holder & { readonly place: Place };

interface Writing {
  readonly records: readonly RecordInput[];
  /** All that the request holds, if it has records for other topics too. */
  readonly held?: readonly RecordInput[];
  /** Of those that are encoded already. */
  readonly encodedBytes?: number;
  /** Of the turn for large bodies and the place, if the request itself is not. */
  readonly holder?: PlacedHolder;
}

export const usesSchemas = (view: TopicView, records: readonly RecordInput[]): boolean =>
  view.schemas !== null ||
  records.some((one) => (one.valueSchemaId ?? one.keySchemaId) !== undefined);

/** applySchemas() for a request that is written whole or not at all. */
export async function encodeRecords(
  call: RouteContext,
  view: TopicView,
  records: readonly RecordInput[],
): Promise<Refusal | null> {
  const violations = await applySchemas(call, view, { records });
  if (violations.length > 0) return schemaViolation(view.name, violations);
  // A token's keys are those that are stored.
  return call.lapsed() ?? call.keys?.refusedRecord(call, records)?.refusal ?? null;
}

/** Encodes the records in place, at least those before the first violation; violations come by index. Rejects with a Fault
 *  while the registry cannot be read, when the caller may not see the subject, and when the records take too much time or
 *  memory. */
export async function applySchemas(
  call: RouteContext,
  view: TopicView,
  { records, held = records, encodedBytes = 0, holder = call.context }: Writing,
): Promise<readonly Violation[]> {
  const { services } = call;
  const { schemas } = services.broker;
  const { plain, uses } = survey(view, records);
  const recordBytes = plain.length === 0 ? 0 : batchBytes(held);
  const heldBytes = Math.max(recordBytes, sentBytesOf(call.context));
  const stepAside = (): number => {
    endTurn(holder);
    return recordBytes;
  };
  let last = await firstForeign(schemas, view, uses);
  const found = {
    key: new Map<Plain["id"], FoundSchema>(),
    value: new Map<Plain["id"], FoundSchema>(),
  };
  const data = [];
  for (const { index, part, id } of plain) {
    if (last !== null && index >= last.index) break;
    let schema = found[part].get(id);
    if (schema === undefined) {
      const [lookup, subject] = [await schemas(), permittedSubject(call, view, part)];
      schema = await (id === undefined ? lookup.latest(subject) : lookup.byId(id, subject));
      if (schema !== undefined) found[part].set(id, schema);
      else
        last = {
          index,
          detail: `subject ${subject} has no schema: rivulet schema register ${word(subject)} FILE`,
        };
    }
    if (schema !== undefined) data.push({ schema, bytes: records[index][part]! });
  }
  const violations: Violation[] = [];
  for (let at = 0, bytes = encodedBytes; at < data.length && violations.length < errorsMax;) {
    for (const encoded of await services.codecs.encode(
      { topic: view.name, heldBytes, stepAside },
      data.slice(at),
    )) {
      countGrowth(holder.place, data[at], encoded);
      const { index, part } = plain[at++];
      if (encoded instanceof Uint8Array) bytes += (records[index][part] = encoded).length;
      else
        violations.push({
          index,
          path: encoded.path,
          detail: `${part}${encoded.path} ${encoded.message}`,
        });
    }
    // Defaults can make much of little.
    if (bytes > limits.commitBytesMax)
      throw new Fault(
        "message_too_large",
        `Encoded, the records must have at most ${limits.commitBytesMax} bytes`,
      );
  }
  return last === null ? violations : [...violations, last];
}

/** A request was let in for what it sent, but by a schema's defaults 120 bytes became 1 GB. Throws the Fault overloaded. */
export function countGrowth(place: Place, sent: Datum, encoded: Uint8Array | Misfit): void {
  const bytes = encoded instanceof Uint8Array ? encoded.length - 2 * sent.bytes.length : 0;
  if (bytes > 0 && !place.take(bytes))
    throw new Fault("overloaded", "There is no room for what defaults add: send fewer at once");
}

/** Refusals name a schema's fields, and what is stored has its defaults. */
function permittedSubject(call: RouteContext, view: TopicView, part: RecordPart): string {
  const subject = qualify(subjectOf(view, part));
  if (isOwnSubject({ topic: view.name }, subject)) return subject;
  const refusal = call.forbidden("describe", resourceOf(subject));
  if (refusal === null) return subject;
  throw new Fault(refusal.code, `Cannot encode by subject ${subject}: ${refusal.detail}`);
}

/** What is to be encoded, and which schema ids must be the subject's. */
function survey({ schemas }: TopicView, records: readonly RecordInput[]) {
  const plain: Plain[] = [];
  const uses: SchemaUse[] = [];
  records.forEach((record, index) => {
    for (const part of recordParts) {
      const bytes = record[part];
      if (bytes === null) continue;
      const id = part === "key" ? record.keySchemaId : record.valueSchemaId;
      const framed = id === undefined ? unframe(part, bytes, record.headers) : null;
      const isJson = framed === null || record.sentAsJson?.[part] === true;
      if (id !== undefined) noteUse(uses, { index, part, id });
      if (id !== undefined || (isJson && schemas?.subjects[part])) {
        plain.push({ index, part, id });
        // A record that was read decoded still has its header.
        if (record.headers.length > 0) record.headers = withoutIds([part], record.headers);
      } else if (schemas?.validated.includes(part))
        noteUse(uses, { index, part, id: framed?.id ?? null });
    }
  });
  return { plain, uses };
}

/** `violations` is not empty. */
export function schemaViolation(topic: string, violations: readonly Partial<Violation>[]): Refusal {
  const code = "schema_violation";
  const errors = violations.slice(0, errorsMax).map((one) => ({ ...one, code }));
  return refuse(code, `Cannot write to ${topic}: ${errors[0].detail}`, { members: { errors } });
}
