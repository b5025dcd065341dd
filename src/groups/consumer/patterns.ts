// Subscriptions by pattern: Kafka's dialect, RE2, whose time is bounded by pattern and name. The topics found stand in the
// log, so that only the leader looks for them.
//
// Promise: a search never holds up the node for long: it goes on in slices, between other requests. It is made when a member
// brings a pattern, and when topics come or go. Left to others: what the topics mean for the group (assignment.ts).

import { refuse, type Refusal } from "../../errors.ts";
import { compilePattern } from "../../name-pattern.ts";
import { tooMuchWanted } from "../bounds.ts";
import type { ConsumerState } from "../group-state.ts";
import type { GroupRecord } from "../record-types.ts";
import type { Turn } from "../turn.ts";
import { assignWhenDue, consumerState, refresh } from "./assignment.ts";
import { subscriptionsOf, type Wanted } from "./subscriptions.ts";

/** States of a compiled pattern; each may be looked at for each character of a name. 500 take 70 ms for the worst of
 *  names (December 2026). */
const patternSizeMax = 500;
/** Different ones in one group: what each finds stands in the log. One counts anew for each list of topics that is named
 *  beside it, because an assignment walks over its finds for each. */
const patternsMax = 50;
/** States times characters that one slice looks at: some milliseconds. */
const sliceSteps = 50_000;

/** A search under way: names that are left for each pattern. */
export interface Search {
  readonly version: number;
  readonly names: readonly string[];
  readonly patterns: string[];
  /** Topics or patterns have changed since it began: another search follows. */
  isStale: boolean;
  at: number;
  found: string[];
  readonly results: Map<string, readonly string[]>;
}

/** Why a group's member cannot have this pattern; null: it can. */
export function patternFault(group: ConsumerState, wanted: Wanted): Refusal | null {
  const pattern = wanted.subscribedTopicRegex;
  if (!pattern) return null;
  const keyOf = (of: typeof wanted) =>
    JSON.stringify([of.subscribedTopicRegex, of.subscribedTopicNames]);
  const known = new Set<string>();
  for (const { metadata } of subscriptionsOf(group))
    if (metadata.subscribedTopicRegex) known.add(keyOf(metadata));
  if (known.has(keyOf(wanted))) return null;
  const compiled = compilePattern(pattern, patternSizeMax);
  if (typeof compiled === "string")
    return refuse("invalid_regular_expression", `Cannot search for ${pattern}: ${compiled}`);
  if (known.size < patternsMax) return null;
  return refuse(
    "group_max_size_reached",
    `A group may have ${patternsMax} different subscriptions by pattern`,
  );
}

/** Looks for the topics of a group's patterns, soon. A search under way ends first: topics may change faster than it runs. */
export function searchSoon(turn: Turn, groupId: string): void {
  const group = consumerState(turn, groupId);
  if (group === null || group.patterns.size + patternsOf(group).size === 0) return;
  const under = turn.memory.searches.get(groupId);
  if (under) under.isStale = true;
  else turn.memory.searches.set(groupId, null);
  turn.remind("patterns", groupId, "", 0);
}

/** A pattern without topics is being searched, so nobody can tell yet which offsets the group needs. */
export function awaitsSearch(turn: Turn, groupId: string): boolean {
  const group = turn.memory.searches.has(groupId) ? consumerState(turn, groupId) : null;
  return group !== null && !patternsOf(group).isSubsetOf(group.patterns);
}

/** The next slice. */
export function search(turn: Turn, groupId: string): void {
  const { memory, topics } = turn;
  const group = consumerState(turn, groupId);
  if (group === null) return void memory.searches.delete(groupId);
  let under = memory.searches.get(groupId);
  if (!under) {
    const patterns = [...patternsOf(group)];
    const names = [...topics.names()];
    under = {
      version: topics.version,
      names,
      patterns,
      isStale: false,
      at: 0,
      found: [],
      results: new Map(),
    };
    memory.searches.set(groupId, under);
  }
  look(under);
  if (under.patterns.length > 0) return turn.remind("patterns", groupId, "", 0);
  memory.searches.delete(groupId);
  reserveFirstFinds(turn, groupId, { group, search: under });
  const records = recordsOf(turn, groupId, { group, search: under });
  turn.write(records);
  // The group's topics may be the same as before: other members read what this pattern has found.
  const hasFound = records.some(({ value }) => value !== null);
  refresh(turn, groupId, hasFound ? "the topics of a pattern changed" : null);
  assignWhenDue(turn, groupId);
  if (under.isStale) searchSoon(turn, groupId);
}

function patternsOf(group: ConsumerState): ReadonlySet<string> {
  const patterns = new Set<string>();
  for (const { metadata } of subscriptionsOf(group))
    if (metadata.subscribedTopicRegex) patterns.add(metadata.subscribedTopicRegex);
  return patterns;
}

function look(search: Search): void {
  const { names, patterns, results } = search;
  const [pattern] = patterns;
  const compiled = pattern === undefined ? "" : compilePattern(pattern, patternSizeMax);
  if (typeof compiled === "string") {
    patterns.shift();
    return;
  }
  let steps = 0;
  for (; search.at < names.length && steps < sliceSteps; search.at += 1) {
    const name = names[search.at];
    steps += compiled.programSize() * name.length;
    if (compiled.matches(name)) search.found.push(name);
  }
  if (search.at < names.length) return;
  results.set(pattern, search.found.sort());
  patterns.shift();
  search.at = 0;
  search.found = [];
}

/** A pattern whose first topics find no room is left out of the results, and searched again at the group's next heartbeat. */
function reserveFirstFinds(turn: Turn, groupId: string, { group, search }: Searched): void {
  const { version, results } = search;
  const firsts = [...results].filter(
    ([one, topics]) => topics.length > 0 && !group.patterns.has(one),
  );
  if (firsts.length === 0) return;
  const patterns = new Map(group.patterns);
  for (const [pattern, topics] of firsts)
    patterns.set(pattern, { topics, version, timestamp: turn.time });
  if (tooMuchWanted(turn, { before: group, after: { ...group, patterns } }) === null) return;
  for (const [pattern] of firsts) results.delete(pattern);
  turn.memory.seen.delete(groupId);
}

interface Searched {
  readonly group: ConsumerState;
  readonly search: Search;
}

function recordsOf(
  { time }: Turn,
  groupId: string,
  { group, search: { version, results } }: Searched,
): readonly GroupRecord[] {
  const type = "resolvedPattern";
  const gone = [...group.patterns.keys()].filter((pattern) => !patternsOf(group).has(pattern));
  const changed = [...results].filter(
    ([pattern, topics]) => topics.join() !== (group.patterns.get(pattern)?.topics ?? []).join(),
  );
  return [
    ...gone.map((regularExpression) => ({
      type,
      key: { groupId, regularExpression },
      value: null,
    })),
    ...changed.map(([regularExpression, topics]) => ({
      type,
      key: { groupId, regularExpression },
      value: { topics, version, timestamp: time },
    })),
  ] as readonly GroupRecord[];
}
