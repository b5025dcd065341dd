// v2's way to write: a list of records in the format that Content-Type names.
//
// Promise: a request with a record that is malformed, or does not fit its schema, writes none.

import type { TopicView } from "../../../../../src/broker/broker.ts";
import { encodeUtf8 } from "../../../../../src/bytes/unicode.ts";
import { granted } from "../../../../../src/errors.ts";
import { limits } from "../../../../../src/limits.ts";
import { recordParts, type RecordPart } from "../../../../../src/records/schema-id.ts";
import { int32, objectOf, text } from "../../../../../src/registry/json-fields.ts";
import type { RecordInput } from "../../../record-json.ts";
import type { RouteContext } from "../../../route-context.ts";
import { admit, append, newRecord, writableTopic } from "../../kafka-rest/append.ts";
import { listUpTo, rawJson, recordsBody, type RawJson } from "../../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { topicNamed } from "../../kafka-rest/places.ts";
import { bytesOfBase64, exactObjectOf } from "../record-fields.ts";
import { fail, producerErrorCode } from "../errors.ts";
import { encodeAll, resolveSchema, schemaTypes, type WantedSchema } from "../schemas.ts";
import { formatOf, reply, type Format } from "./media-types.ts";
import { partitionIn } from "./topics.ts";

export const produceOperations: readonly Operation[] = [
  ["POST /topics/{topic}", "write", "topic", produce],
  ["POST /topics/{topic}/partitions/{partition}", "write", "topic", produce],
];

const readRecord = exactObjectOf({ key: rawJson, value: rawJson, partition: int32 });

const readRequest = objectOf({
  records: listUpTo(limits.recordsPerRequestMax, readRecord),
  key_schema: text,
  key_schema_id: int32,
  value_schema: text,
  value_schema_id: int32,
});

async function produce({ http, params }: RestCall) {
  const format = formatOf(http);
  const request = readRequest((await recordsBody(http, recordParts)) ?? {}, "The body");
  const sent = request.records ?? fail("unprocessable", "records must not be empty");
  const records = await http.map(sent, ({ key, value }) =>
    newRecord({
      key: key && bytesOf(key, "key", format),
      value: value && bytesOf(value, "value", format),
    }),
  );
  const schemas = recordParts.flatMap((part) => wantedSchema(request, { part, format }) ?? []);
  const given = sent.map<string | number | undefined>(
    (one) => params["partition"] ?? one.partition,
  );
  // No topic is created for a partition that none can have.
  if (given.some((one = 0) => !/^\d{1,9}$/.test(String(one)))) await topicNamed(http, http.topic);
  const named = given.map((one = -1) => ({ partition: Number(one) }));
  const view = await writableTopic(http, named);
  for (const [at, partition] of given.entries())
    if (partition !== undefined) records[at].partition = partitionIn(view, partition);
  const ids: Record<RecordPart, number | null> = { key: null, value: null };
  for (const wanted of schemas) ids[wanted.part] = await encode(http, view, { records, wanted });
  await admit(http, view, records);
  const offsets = (await append(http, view, records)).map((one) =>
    one.ok
      ? { partition: one.partition, offset: one.offset, error_code: null, error: null }
      : {
          partition: null,
          offset: null,
          error_code: producerErrorCode(one.code),
          error: one.detail,
        },
  );
  return reply(http, { offsets, key_schema_id: ids.key, value_schema_id: ids.value });
}

function bytesOf(data: RawJson, part: RecordPart, format: Format): Uint8Array {
  if (format !== "binary") return encodeUtf8(part === "key" ? data.asKey : data.compact);
  return bytesOfBase64(
    data.string,
    "With this Content-Type (for JSON: application/vnd.kafka.json.v2+json) a key or value",
  );
}

/** null: the part is written as it is. */
function wantedSchema(
  request: ReturnType<typeof readRequest>,
  { part, format }: { readonly part: RecordPart; readonly format: Format },
): WantedSchema | null {
  if (format === "binary" || format === "json") return null;
  const [schema, id] = [request[`${part}_schema`], request[`${part}_schema_id`]];
  if (id !== undefined) return { part, id };
  const type = schemaTypes[format.toUpperCase() as Uppercase<typeof format>];
  if (schema !== undefined) return { part, source: { type, text: schema } };
  if (request.records?.every((record) => record[part] === undefined)) return null;
  return fail(`${part}_schema_missing`, `A ${part} needs ${part}_schema or ${part}_schema_id`);
}

/** In place. Returns the schema's id. */
async function encode(
  http: RouteContext,
  view: TopicView,
  { records, wanted }: { readonly records: readonly RecordInput[]; readonly wanted: WantedSchema },
): Promise<number> {
  const { part } = wanted;
  const schema = await resolveSchema(http, view, wanted);
  const filled = records.filter((record) => record[part] !== null);
  const data = filled.map((record) => ({ schema, bytes: record[part]! }));
  for (const [at, bytes] of (await encodeAll(http, data)).entries()) filled[at][part] = bytes;
  granted(http.lapsed());
  return schema.id;
}
