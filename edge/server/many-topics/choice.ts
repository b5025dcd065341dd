// Which topics a tail of many follows, how it shows each, and where it begins in them.
//
// Its cursor is the number of its topics and their own cursors, parted by dots. A topic that a cursor does not have came while
// the caller was away, and is read from its start.

import type { TopicView } from "../../../src/broker/broker.ts";
import { Fault, granted, refuse, type Refusal } from "../../../src/errors.ts";
import { limits } from "../../../src/limits.ts";
import { compilePattern } from "../../../src/name-pattern.ts";
import { isInternalTopic } from "../../../src/cluster/topic-names.ts";
import { readCursor } from "../../../src/records/cursor.ts";
import { lastEventIdOf } from "../event-source.ts";
import { KeyScope } from "../key-scope.ts";
import { resolveStart, tooManyToTail, unknownTopic } from "../positions.ts";
import { filterOf } from "../record-filter.ts";
import { shownAs, type ShownAs } from "../record-text.ts";
import { followingConsistency, namesUnknown } from "../session.ts";
import type { TailStart } from "../tail-connection.ts";
import type { TailSubject } from "../tail-reader.ts";
import type { ManyTopicsCall } from "./route.ts";

const patternSizeMax = 1_000;
const stepMs = 2;

export const joinCursors = (cursors: readonly string[]): string =>
  [cursors.length, ...cursors].join(".");

/** Throws a Fault for what cannot be followed, as its methods do. */
export class TopicChoice {
  readonly #call: ManyTopicsCall;
  readonly #as: ShownAs;
  /** null: there is a pattern. */
  readonly #names: ReadonlySet<string> | null;

  constructor(call: ManyTopicsCall) {
    const { topic, pattern } = call.query;
    if ((topic === undefined) === (pattern === undefined))
      throw new Fault("invalid_request", "Say what to follow: topic or pattern, one of them");
    this.#call = call;
    this.#as = granted(shownAs(call.query)).as;
    granted(filterOf({ query: call.query, keys: null }));
    const names = topic === undefined ? null : new Set(topic);
    this.#names = names;
    for (const name of names ?? []) granted(this.forbidden(name));
  }

  /** The names that may be chosen now. */
  candidates(): readonly string[] {
    return this.#names === null ? this.#call.services.broker.topics.names() : [...this.#names];
  }

  /** Those of the names that are to be followed. In steps: a pattern may be slow, and there may be thousands. */
  async among(names: readonly string[]): Promise<readonly TopicView[]> {
    const chosen: string[] = [];
    for (let at = this.#choose(names, 0, chosen); at < names.length;) {
      await this.#call.step();
      at = this.#choose(names, at, chosen);
    }
    return chosen.flatMap((name) => this.#call.services.broker.topics.named(name) ?? []);
  }

  /** One step's work; returns where to go on. The pattern is compiled anew for each: its tables take up to 14 MB, so that 200
   *  tails which kept theirs took 1.7 GB. But only for a name that the caller may read: every new topic is told to all tails. */
  #choose(names: readonly string[], from: number, chosen: string[]): number {
    const { query, services } = this.#call;
    const named = this.#names;
    let matches = named && ((name: string) => named.has(name));
    let until = services.world.monotonic() + stepMs;
    for (let at = from; at < names.length; at += 1) {
      if (this.#mayRead(names[at])) {
        if (matches === null) {
          matches = matcherOf(query.pattern!);
          until = services.world.monotonic() + stepMs;
        }
        if (matches(names[at])) chosen.push(names[at]);
      }
      if (services.world.monotonic() >= until) return at + 1;
    }
    return names.length;
  }

  /** Where the request wants to begin in each topic that is there now, and the names that were looked at. */
  async begin(): Promise<{ starts: readonly TailStart[]; seen: ReadonlySet<string> }> {
    const call = this.#call;
    const { topics, cluster } = call.services.broker;
    const cursors = cursorsOf(call);
    const missing = () => [...(this.#names ?? [])].find((name) => topics.named(name) === null);
    const isAhead = (cursor: string) => namesUnknown(call.services, readCursor(cursor));
    // It may have been made or grown through another node a moment ago.
    if (missing() !== undefined || cursors?.values().some(isAhead))
      granted(await cluster.catchUp());
    if (cursors === null && missing() !== undefined) granted(unknownTopic(call, missing()));
    // A bad pattern is refused also where there is nothing to match. Compiling is long work too.
    if (this.#names === null) {
      await call.step();
      matcherOf(call.query.pattern!);
      await call.step();
    }
    const names = this.candidates();
    const views = await this.among(names);
    granted(tooMany(views));
    const asked = views.map(({ name }) => ({ topic: name, partitions: [] }));
    const consistency = await followingConsistency(call, asked);
    // The topics may have grown.
    if (consistency === "linearizable") granted(await cluster.catchUp());
    const starts = views.map(async (view) => {
      const subject = this.#subjectOf(view);
      const query = cursors === null ? call.query : { cursor: cursors.get(view.topicId) };
      const otherwise = cursors === null ? "latest" : "earliest";
      const { filter, isolation } = subject;
      const request = { view, query, partitions: [], filter, consistency, isolation };
      const { all, positions } = granted(
        await resolveStart(call.services, { ...request, otherwise }),
      );
      // Other callers share the feed and the key watch that begin at these positions.
      if (!all)
        throw new Fault("invalid_request", `The cursor has only some partitions of ${view.name}`);
      return { subject, positions };
    });
    const seen = new Set(this.#names === null ? names : views.map(({ name }) => name));
    return { starts: await Promise.all(starts), seen };
  }

  /** Of a topic that was made while the tail runs. */
  fromStart(view: TopicView): TailStart {
    const positions = Array.from({ length: view.partitions }, (_, partition) => ({
      partition,
      offset: 0,
    }));
    return { subject: this.#subjectOf(view), positions };
  }

  /** Audited only where it is refused, so it may be asked again and again. */
  forbidden(name: string): Refusal | null {
    return this.#mayRead(name) ? null : this.#call.forbidden("read", resourceOf(name));
  }

  #mayRead(name: string): boolean {
    return this.#call.may("read", resourceOf(name));
  }

  #subjectOf({ name: topic, topicId }: TopicView): TailSubject {
    const call = this.#call;
    granted(call.forbidden("read", resourceOf(topic)));
    const { route, caller, services, query } = call;
    const filter = filterOf({ query, keys: KeyScope.of({ route, caller, services, topic }) });
    return {
      topic,
      topicId,
      as: this.#as,
      decodeFor: query.decode ? caller : undefined,
      isolation: query.isolation ?? "committed",
      filter: filter && granted(filter),
      partitions: null,
      isListed: true,
    };
  }
}

/** null: one tail can follow all of them. */
export function tooMany(views: readonly Pick<TopicView, "partitions">[]): Refusal | null {
  const { tailTopicsMax, tailPartitionsOfAllMax } = limits;
  const counts = views.map(({ partitions }) => partitions);
  const partitions = counts.reduce((sum, count) => sum + count, 0);
  if (views.length <= tailTopicsMax && partitions <= tailPartitionsOfAllMax)
    return tooManyToTail(Math.max(0, ...counts));
  const detail = `One tail follows ${tailTopicsMax} topics with ${tailPartitionsOfAllMax} partitions at most, found ${views.length} with ${partitions}`;
  return refuse("invalid_request", detail);
}

function matcherOf(pattern: string): (name: string) => boolean {
  const compiled = compilePattern(pattern, patternSizeMax);
  if (typeof compiled === "string")
    throw new Fault("invalid_regular_expression", `Cannot use the pattern: ${compiled}`);
  return (name) => !isInternalTopic(name) && compiled.matches(name);
}

/** By topic id; null: the request does not go on at a cursor. Last-Event-ID wins over the query's own start. */
function cursorsOf(call: ManyTopicsCall): ReadonlyMap<string, string> | null {
  const { query } = call;
  const resumed = lastEventIdOf(call);
  const text = resumed ?? query.cursor;
  if (text === undefined) return null;
  if (resumed === undefined && (query.from ?? query.last ?? query.timestamp) !== undefined)
    throw new Fault("invalid_request", "Only one of cursor, from, last and timestamp is wanted");
  const [count, ...parts] = text.split(".");
  const cursors = new Map(parts.map((part) => [readCursor(part)?.topicId ?? "", part]));
  if (count === String(cursors.size) && !cursors.has("")) return cursors;
  throw new Fault("invalid_request", "cursor is none of /v1/tail, or was damaged on its way");
}

const resourceOf = (name: string) => ({ type: "topic", name, byKey: true }) as const;
