// A commit that the log refuses for the sake of some of its records: which they are, and why.

import { RivuletError, type AtomicRecord } from "../../../edge/client/client.ts";
import { DataError } from "../data.ts";
import { tooLargeAmong } from "./too-large.ts";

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
  // The door names records by their place in the request: a wrong time, partition or schema.
  if (thrown.code === "invalid_request" || thrown.code === "schema_violation")
    for (const { index, detail } of thrown.problem?.errors ?? [])
      if (index !== undefined && index < records.length)
        refused.set(records[index], new DataError(detail));
  // A partition names them by their place in its batch. Of what has passed the door, it refuses only this.
  if (thrown.code === "invalid_record") {
    const error = new DataError("A record of a compacted topic needs a key");
    for (const record of records)
      if (record.topic === thrown.problem?.["topic"] && (record.key ?? null) === null)
        refused.set(record, error);
  }
  if (refused.size === 0) throw thrown;
  return refused;
}
