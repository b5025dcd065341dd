// v3's records, each with its own formats and schemas, on their way into one topic; and a report for each.
//
// Promise: one that cannot be written does not keep the others from it.

import { createHash } from "node:crypto";
import type { TopicView } from "../../../../../src/broker/broker.ts";
import { encodeUtf8, ownText } from "../../../../../src/bytes/unicode.ts";
import { clipped } from "../../../../../src/clipped.ts";
import { faultOf, granted } from "../../../../../src/errors.ts";
import { limits } from "../../../../../src/limits.ts";
import { recordParts, withoutIds, type RecordPart } from "../../../../../src/records/schema-id.ts";
import { int32, oneOf, text } from "../../../../../src/registry/json-fields.ts";
import type { RecordInput } from "../../../record-json.ts";
import type { RouteContext } from "../../../route-context.ts";
import { admit, append, newRecord, writableTopic } from "../../kafka-rest/append.ts";
import { listUpTo, natural, rawJson } from "../../kafka-rest/json-body.ts";
import { bytesOfBase64, exactObjectOf, instant } from "../record-fields.ts";
import { errorOf, fail } from "../errors.ts";
import {
  encodeAll,
  resolveSchema,
  schemaTypes,
  type UsedSchema,
  type WantedSchema,
} from "../schemas.ts";
import { required } from "./resources.ts";

/** The members that hold a key's or a value's own JSON. */
export const rawMembers = ["data"];

/** Schemas that one request remembers, by a hash of what its records said: a text may be padded to megabytes. */
const schemasMax = 32;
/** Each of 500 reports may quote a stored schema's name: that made an answer of 225 MB. */
const messageCharsMax = 4_000;

const readPart = exactObjectOf({
  type: oneOf(["BINARY", "JSON", "STRING", "AVRO", "JSONSCHEMA", "PROTOBUF"], "bad_request"),
  subject: text,
  subject_name_strategy: oneOf(["TOPIC_NAME", "RECORD_NAME", "TOPIC_RECORD_NAME"], "bad_request"),
  schema_id: int32,
  schema_version: int32,
  schema: text,
  data: rawJson,
});

const readRecord = exactObjectOf({
  // Of an entry of a batch.
  id: text,
  partition_id: natural,
  headers: listUpTo(limits.headersPerRecordMax, exactObjectOf({ name: text, value: text })),
  key: readPart,
  value: readPart,
  timestamp: instant,
});

type Part = ReturnType<typeof readPart>;

/** What a report says of a key or value, beside its size. */
type Format = { readonly type: string; readonly schema_id?: number };

interface Prepared {
  readonly record: RecordInput;
  readonly formats: Readonly<Partial<Record<RecordPart, Format>>>;
}

export interface Report {
  /** 200: it is committed. */
  readonly error_code: number;
}

export function failureOf(thrown: unknown): Report & { readonly message: string } {
  const { error_code, message } = errorOf(thrown, "v3");
  return { error_code, message: ownText(clipped(message, messageCharsMax)) };
}

export class RecordWriter {
  readonly #http: RouteContext;
  readonly #schemas = new Map<string, UsedSchema>();

  constructor(http: RouteContext) {
    this.#http = http;
  }

  /** Each of `sent` brings a record's JSON, or throws. Reports are in their order. Throws a Fault where nothing can be
   *  written to the topic. */
  async write(sent: readonly (() => unknown)[]): Promise<Report[]> {
    const http = this.#http;
    const read = sent.map(readOrFailure);
    const named = read.flatMap((one) =>
      "error_code" in one ? [] : { partition: one.partition_id ?? -1 },
    );
    const view = await writableTopic(http, named);
    const prepared: (Prepared | Report)[] = [];
    for (const one of read) {
      prepared.push("error_code" in one ? one : await this.#prepare(view, one).catch(failureOf));
      // Each may bring a schema that takes seconds.
      granted(http.lapsed());
    }
    const records = prepared.flatMap((one) => ("record" in one ? [one.record] : []));
    const outcomes = (await append(http, view, records)).values();
    const { clusterId } = http.services.broker.status();
    return prepared.map((one) => {
      if (!("record" in one)) return one;
      const outcome = outcomes.next().value!;
      if (!outcome.ok) return failureOf(faultOf(outcome));
      const [key, value] = recordParts.map(
        (part) =>
          one.formats[part] && { ...one.formats[part], size: one.record[part]?.length ?? 0 },
      );
      return {
        error_code: 200,
        cluster_id: clusterId,
        topic_name: view.name,
        partition_id: outcome.partition,
        offset: outcome.offset,
        timestamp: new Date(outcome.timestamp).toISOString(),
        key,
        value,
      };
    });
  }

  async #prepare(view: TopicView, sent: ReturnType<typeof readRecord>): Promise<Prepared> {
    const headers = (sent.headers ?? []).map(({ name, value }) => {
      const bytes = value === undefined ? null : bytesOfBase64(value, "A header's value");
      return [required(name, "A header's name"), bytes] as const;
    });
    const record = newRecord({ partition: sent.partition_id, timestamp: sent.timestamp, headers });
    const formats: Partial<Record<RecordPart, Format>> = {};
    for (const part of recordParts) {
      const given = sent[part];
      if (given !== undefined)
        [record[part], formats[part]] = await this.#encode(view, part, given);
      if (formats[part]?.schema_id !== undefined)
        record.headers = withoutIds([part], record.headers);
    }
    await admit(this.#http, view, [record]);
    return { record, formats };
  }

  async #encode(
    view: TopicView,
    part: RecordPart,
    given: Part,
  ): Promise<[Uint8Array | null, Format]> {
    const { type, data, ...ofSchema } = given;
    if (type === "BINARY" || type === "JSON" || type === "STRING") {
      if (Object.keys(ofSchema).length > 0) fail("bad_request", `The type ${type} takes no schema`);
      if (data === undefined) return [null, { type }];
      if (type === "BINARY") return [bytesOfBase64(data.string, "data"), { type }];
      if (type === "JSON")
        return [encodeUtf8(part === "key" ? data.asKey : data.compact), { type }];
      return [encodeUtf8(data.string ?? fail("bad_request", "data must be a string")), { type }];
    }
    const schema = await this.#schemaOf(view, wantedSchema(part, { ...given, type }));
    const [bytes = null] = data
      ? await encodeAll(this.#http, [
          { schema, bytes: encodeUtf8(part === "key" ? data.asKey : data.text) },
        ])
      : [];
    const format = {
      type: schema.source.type === "JSON" ? "JSONSCHEMA" : schema.source.type,
      subject: schema.subject,
      schema_id: schema.id,
      schema_version: schema.version,
    };
    return [bytes, format];
  }

  async #schemaOf(view: TopicView, wanted: WantedSchema): Promise<UsedSchema> {
    const key = createHash("sha256").update(JSON.stringify(wanted)).digest("base64");
    const schema = this.#schemas.get(key) ?? (await resolveSchema(this.#http, view, wanted));
    if (this.#schemas.size === schemasMax) this.#schemas.clear();
    this.#schemas.set(key, schema);
    return schema;
  }
}

function readOrFailure(parse: () => unknown): ReturnType<typeof readRecord> | Report {
  try {
    return readRecord(parse(), "A record");
  } catch (thrown) {
    return failureOf(thrown);
  }
}

function wantedSchema(
  part: RecordPart,
  given: Omit<Part, "type"> & { readonly type: keyof typeof schemaTypes | undefined },
): WantedSchema {
  const { type, schema, schema_id: id, schema_version: version, subject } = given;
  const { subject_name_strategy: strategy } = given;
  if ([schema, id, version].filter((one) => one !== undefined).length > 1)
    fail("bad_request", "Only one of schema, schema_id and schema_version may be given");
  if (subject !== undefined && strategy !== undefined)
    fail("bad_request", "Only one of subject and subject_name_strategy may be given");
  if (schema === undefined) return { part, id, version, subject, strategy };
  const source = { type: schemaTypes[required(type, "With a schema, type")], text: schema };
  return { part, source, subject, strategy };
}
