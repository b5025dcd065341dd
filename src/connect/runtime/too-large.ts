// A commit that the log refuses for the size of one record: which one it is, and what to do about it.

import { Buffer } from "node:buffer";
import { RivuletError, type AtomicRecord } from "../../../edge/client/client.ts";
import type { Wire } from "../converters/converter.ts";
import { DataError } from "../data.ts";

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
