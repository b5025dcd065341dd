// A commit that the log refuses for the sake of some of its records: which they are, and why.

import { Buffer } from "node:buffer";
import { RivuletError, type AtomicRecord } from "../../../edge/client/client.ts";
import { encode } from "../../../edge/client/atomic.ts";
import { limits } from "../../limits.ts";
import type { Wire } from "../converters/converter.ts";
import { DataError } from "../data.ts";

/** At least one, and maybe not all; nothing was written. Throws `thrown` again if no record is at fault. */
export function refusedAmong(
  records: readonly AtomicRecord[],
  thrown: unknown,
): ReadonlyMap<AtomicRecord, DataError> {
  if (!(thrown instanceof RivuletError) || thrown.sideEffects !== "none") throw thrown;
  if (thrown.code === "message_too_large") {
    const { record, error } = tooLargeAmong(records, thrown);
    return new Map([[record, error]]);
  }
  const refused = new Map<AtomicRecord, DataError>();
  const topic = thrown.problem?.["topic"];
  if (thrown.code === "invalid_record" && topic !== undefined) {
    // A partition names records by their place in its batch. It refuses only this, if it has just become compacted.
    const error = new DataError("A record of a compacted topic needs a key");
    for (const record of records)
      if (record.topic === topic && (record.key ?? null) === null) refused.set(record, error);
  } else if (thrown.code === "body_too_large") {
    // No topic was asked: the door takes no line so long.
    const most = limits.requestBodyBytesMax;
    for (const record of records) {
      const bytes = Buffer.byteLength(encode(record).text);
      if (bytes <= most) continue;
      const detail = `As JSON a record may have ${most} bytes, got ${bytes}. Leave its large fields out`;
      refused.set(record, new DataError(detail));
    }
  } else if (["invalid_request", "invalid_record", "schema_violation"].includes(thrown.code)) {
    // The door names them by their place in the request: a wrong key, time, partition or schema.
    for (const { index, detail } of thrown.problem?.errors ?? [])
      if (index !== undefined && index < records.length)
        refused.set(records[index], new DataError(detail));
  }
  if (refused.size === 0) throw thrown;
  return refused;
}

/** The largest of the topic that the refusal names; nothing was written. Throws `thrown` again if it is another error. */
export function tooLargeAmong(records: readonly AtomicRecord[], thrown: unknown) {
  if (!(thrown instanceof RivuletError && thrown.code === "message_too_large")) throw thrown;
  const { topic } = Object(thrown.problem) as { readonly topic?: string };
  const own = records.filter((one) => one.topic === topic);
  if (own.length === 0) throw thrown;
  const record = own.reduce((most, one) => (bytesOf(one) > bytesOf(most) ? one : most));
  const cure = `Raise max.message.bytes of the topic ${record.topic}`;
  return { record, error: new DataError(`${thrown.message}. ${cure}`) };
}

function bytesOf({ key, value, headers = [] }: AtomicRecord): number {
  const parts = [key, value, ...(headers as [string, Wire][]).flat()] as (Wire | undefined)[];
  return parts.reduce((sum, part) => sum + Buffer.byteLength(part ?? ""), 0);
}
