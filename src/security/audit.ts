// Which events the audit log gets, and what each says.
//
//   changes, allowed create / alter / delete             always, but see shareMax
//   logins                                               a principal's first hundred in a minute; then counted by
//                                                        subject and host
//   offsets set by somebody who is no member             the same; counted by group
//   changes of delegation tokens                         the same; counted by kind
//   other allowed actions                                the first in a minute for each principal, action and resource
//   denials and failed logins                            a principal's first ten in a minute; then one line for each
//                                                        action and resource at the minute's end, with a count
//
// Promise: whoever is allowed nothing causes a bounded number of lines a minute; no event holds a secret. Left to others:
// the envelope, the queue and the topic (audit-queue.ts).

import { anonymous, type Action, type Caller } from "../authorize.ts";
import { ownText } from "../bytes/unicode.ts";
import type { Timer, World } from "../world.ts";
import type { Decision, Target } from "./acl-matcher.ts";
import { canonicalHost } from "../hosts.ts";
import { isSuperUser } from "./principals.ts";

export interface AuditEvent {
  readonly type: "authentication" | "authorization" | "change" | "gap";
  /** What it is about: "topic/orders". */
  readonly subject: string;
  readonly traceparent?: string;
  readonly data: object;
}

export interface AuditSink {
  add(event: AuditEvent): void;
  /** How much of the queue the principal's events take, 0 to 1; 0 while none can be written. */
  shareOf(principal: string): number;
  /** What is added now is lost. */
  readonly isFull: boolean;
  /** Why events cannot be written; null: they can. */
  readonly failure: string | null;
  /** Of events, since the start. */
  readonly counts: { readonly written: number; readonly lost: number };
  /** Writes what waits, within seconds. */
  close(): Promise<void>;
}

export interface FailedLogin extends Pick<Caller, "host" | "mechanism" | "request"> {
  /** Who it claimed to be. Only a name that the cluster knows: people type passwords into the wrong field. */
  readonly name?: string;
}

interface Question {
  readonly action: Action;
  readonly resource: Target;
  /** false: a denial is only observed. */
  readonly enforced: boolean;
}

const minuteMs = 60_000;
/** Of one principal in a minute. */
const inFull = { denials: 10, logins: 100, moves: 100, tokens: 100 } as const;
/** Different lines of one principal in a minute; all further ones are counted in one. */
const linesMax = { counted: 20, allowed: 10_000, anonymous: 100 } as const;
/** Of a text that a caller chose. */
const textCharsMax = 255;
/** Of the queue, for one principal: a single request can name thousands of resources. Beyond the first its reads and
 *  writes are only counted, beyond the second its changes are denied, beyond the third those that still end are counted. */
const shareMax = { allowed: 0.25, changes: 0.5, lines: 0.9 } as const;

/** One principal's minute. */
interface Tally extends Record<keyof typeof inFull, number> {
  readonly allowed: Set<string>;
  readonly counted: Map<string, { readonly event: AuditEvent; count: number }>;
}

export class Audit {
  /** Since the start, whether they got a line of their own or not. */
  readonly counts = { denials: 0, failedLogins: 0 };
  readonly #world: World;
  readonly #sink: Pick<AuditSink, "add" | "shareOf">;
  readonly #tallies = new Map<string, Tally>();
  #minute = 0;
  #timer: Timer | null = null;

  constructor(world: World, sink: Pick<AuditSink, "add" | "shareOf">) {
    this.#world = world;
    this.#sink = sink;
  }

  /** Whether the action must be denied, so that the principal cannot push its own or others' events out of the queue. */
  wouldFlood(caller: Caller, action: Action): boolean {
    return changesSomething(action) && this.#floods(caller, "changes");
  }

  /** Whether this minute needs no further line for the decision. */
  has(decision: Decision): boolean {
    return decision.auditedIn === this.#minute;
  }

  decided(caller: Caller, { action, resource, enforced }: Question, decision: Decision): void {
    const { allowed, rule } = decision;
    const name = resource.name && ownText(resource.name.slice(0, textCharsMax));
    const subject = name === undefined ? resource.type : `${resource.type}/${name}`;
    const data = { action, resource: { type: resource.type, name }, allowed, enforced, rule };
    const event = eventOf(caller, { type: "authorization", subject, data });
    const key = `${action} ${subject}`;
    if (!allowed) {
      this.counts.denials += 1;
      return this.#bounded("denials", caller.principal, key, event);
    }
    if (changesSomething(action)) return this.#sink.add(event);
    const tally = this.#tallyOf(caller.principal);
    decision.auditedIn = this.#minute;
    if (tally.allowed.has(key)) return;
    const lines = caller.principal === anonymous.principal ? linesMax.anonymous : linesMax.allowed;
    if (tally.allowed.size >= lines || this.#sink.shareOf(caller.principal) > shareMax.allowed)
      return count(tally, "allowed", { ...event, subject: "others" });
    tally.allowed.add(key);
    this.#sink.add(event);
  }

  /** A change is committed. `change`: "api_key.add"; `details`: JSON without secrets. */
  changed(by: Caller, change: string, details: object): void {
    const event = this.#changeOf(by, change, details);
    // Thousands may have passed wouldFlood() together, and some changes need only `read`.
    if (this.#floods(by, "lines")) count(this.#tallyOf(by.principal), change, event);
    else this.#sink.add(event);
  }

  /** Of a delegation token. Bounded: it needs no right. */
  changedToken(by: Caller, change: string, details: object): void {
    this.#bounded("tokens", by.principal, change, this.#changeOf(by, change, details));
  }

  /** Bounded: it needs only `read`, and a consumer that assigns itself does it with every commit. */
  movedOffsets(by: Caller, group: string, more: object): void {
    const details = { group: group.slice(0, textCharsMax), ...more };
    const event = this.#changeOf(by, "offsets.move", details);
    this.#bounded("moves", by.principal, `offsets.move ${details.group}`, event);
  }

  loggedIn(caller: Caller): void {
    const data = { allowed: true };
    const event = eventOf(caller, { type: "authentication", subject: "login", data });
    this.#bounded("logins", caller.principal, `login ${caller.host} ${caller.subject}`, event);
  }

  loginFailed({ name, ...login }: FailedLogin): void {
    const data = { allowed: false, claimed: name?.slice(0, textCharsMax) };
    const caller = { ...anonymous, ...login };
    const event = eventOf(caller, { type: "authentication", subject: "login", data });
    this.counts.failedLogins += 1;
    this.#bounded("denials", "", login.host, event);
  }

  /** Ends the minute now: what was counted is written. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#minute += 1;
    for (const { counted } of this.#tallies.values())
      for (const { event, count } of counted.values())
        this.#sink.add({ ...event, data: { ...event.data, count } });
    this.#tallies.clear();
  }

  #floods({ principal }: Caller, bound: keyof typeof shareMax): boolean {
    return !isSuperUser(principal) && this.#sink.shareOf(principal) > shareMax[bound];
  }

  #changeOf(by: Caller, change: string, whole: object): AuditEvent {
    const isCrowding = this.#sink.shareOf(by.principal) > shareMax.allowed;
    const details = isCrowding ? Object.fromEntries(Object.entries(whole).map(cut)) : whole;
    return eventOf(by, { type: "change", subject: change, data: { change, details } });
  }

  #bounded(kind: keyof typeof inFull, principal: string, key: string, event: AuditEvent): void {
    const tally = this.#tallyOf(principal);
    if (++tally[kind] <= inFull[kind]) this.#sink.add(event);
    else if (tally.counted.has(key) || tally.counted.size < linesMax.counted)
      count(tally, key, event);
    else count(tally, kind, { ...event, subject: "others" });
  }

  #tallyOf(principal: string): Tally {
    this.#timer ??= this.#world.setTimer(minuteMs, () => this.flush());
    const none = { denials: 0, logins: 0, moves: 0, tokens: 0 };
    if (!this.#tallies.has(principal))
      this.#tallies.set(principal, { ...none, allowed: new Set(), counted: new Map() });
    return this.#tallies.get(principal)!;
  }
}

export const changesSomething = (action: Action): boolean => changing.has(action);

const changing: ReadonlySet<Action> = new Set([
  "create",
  "delete",
  "alter",
  "alter_configs",
  "cluster_action",
  "create_tokens",
]);

function count({ counted }: Tally, key: string, event: AuditEvent): void {
  if (!counted.has(key)) counted.set(key, { event, count: 0 });
  counted.get(key)!.count += 1;
}

function cut([name, value]: [string, unknown]): [string, unknown] {
  const text = typeof value === "string" ? value : JSON.stringify(value ?? null);
  return [name, text.length > textCharsMax ? text.slice(0, textCharsMax) : value];
}

function eventOf(caller: Caller, event: AuditEvent): AuditEvent {
  const { principal, subject, mechanism, clientId, host, request } = caller;
  const who = {
    principal,
    subject: subject?.slice(0, textCharsMax),
    mechanism,
    clientId: clientId.slice(0, textCharsMax),
    host: canonicalHost(host),
    requestId: request?.id,
  };
  const traceparent = request?.traceparent ?? undefined;
  return { ...event, traceparent, data: { ...who, ...event.data } };
}
