// The headers of a dead letter, for queues, sinks and apps alike.

import { limits } from "../limits.ts";

/** The record's own, then the facts of its failure. The last of its own make room: a letter that is refused holds up all others. */
export function letterHeaders<Header>(own: readonly Header[], facts: readonly Header[]): Header[] {
  return [...own.slice(0, limits.headersPerRecordMax - facts.length), ...facts];
}
