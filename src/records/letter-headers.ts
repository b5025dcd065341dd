// The headers of a dead letter, for queues, sinks and apps alike.

import { limits } from "../limits.ts";

/** The sink that the last of these names believes the letter's other headers, so a record's writer must not choose it. */
const namesSink = ([name]: readonly [string, unknown]): boolean =>
  name === "__connect.errors.connector.name";

/** The record's own, then the facts of its failure. The last of its own make room: a letter that is refused holds up all others. */
export function letterHeaders<Header extends readonly [string, unknown]>(
  own: readonly Header[],
  facts: readonly Header[],
): Header[] {
  const kept = facts.some(namesSink) ? own : own.filter((header) => !namesSink(header));
  return [...kept.slice(0, limits.headersPerRecordMax - facts.length), ...facts];
}
