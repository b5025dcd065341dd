// Records as Upstash shows them, and what its requests for them have in common.

import type { Reader } from "../../../../src/registry/json-fields.ts";
import { headersLength, lenientText } from "../../json-escape.ts";
import { listUpTo, natural, placesMax, smallBody } from "../kafka-rest/json-body.ts";
import type { RestCall } from "../kafka-rest/operation.ts";
import type { RecordForm } from "../kafka-rest/record-page.ts";

const textOrNull = (bytes: Uint8Array | null, among?: number): string | null =>
  bytes && lenientText(bytes, among);

/** Everything is text: what has a schema is shown as its JSON, and bytes that are not UTF-8 as U+FFFD. */
export const messageForm: RecordForm = {
  decode: true,
  textOf(record, { topic, partition }) {
    const headers = record.headers();
    const among = headersLength(headers);
    return JSON.stringify({
      topic,
      partition,
      offset: record.offset,
      timestamp: record.timestamp,
      key: record.decoded?.key?.json ?? textOrNull(record.key) ?? "",
      value: record.decoded?.value?.json ?? textOrNull(record.value),
      headers: headers.map(([key, value]) => ({
        key: lenientText(key, among),
        value: textOrNull(value, among),
      })),
    });
  },
};

/** How long to wait for a message, ms: by the body, else by the query. */
export function timeoutOf({ query }: RestCall, ofBody: number | undefined): number {
  return ofBody ?? natural(query.get("timeout") ?? 1_000, "timeout");
}

/** The one that the path names, or those of the body: an object or a list. null: there is no body. */
export async function placesOf<T>({ http, params }: RestCall, item: Reader<T>) {
  const given = "topic" in params ? params : ((await smallBody(http)) ?? null);
  return given === null ? null : listUpTo(placesMax, item)([given].flat(), "the partitions");
}
