// A member of a consumer group: an async iterator over the records that are its share.
//
//   next() -> the record before is done -> one at hand? -> the caller has it; heartbeats while it works
//                                       -> none: poll   -> commits what is done, brings the next ones
//
// Promise: a record is committed when it was dealt with, not before; who stops hands over what is left, and nothing comes
// twice. Who dies is dropped when its session ends, and what it had not committed comes again elsewhere: at most the work of
// one heartbeat. Left to others: who reads which partition (the node).

import { commit, type Encoded } from "./atomic.ts";
import type { LinkedSignal } from "./attempt.ts";
import { pause } from "./environment.ts";
import { awaited, RivuletError } from "./errors.ts";
import { GroupRecord, type GroupRecordJson } from "./group-record.ts";
import { segment, type Transport } from "./transport.ts";
import { decoding, type Showing } from "./reading.ts";
import type { Gap } from "./tail-follower.ts";

export interface GroupOptions extends Showing {
  /** Where the group begins in a partition for which it has committed nothing. Default: earliest. */
  readonly from?: "earliest" | "latest" | "none";
  /** Ends when nothing has come for so long, ms. Default: it goes on. */
  readonly idleMs?: number;
  /** Who is not heard for so long is dropped, and its records go to others: 6,000 to 1,800,000 ms, default 15,000. */
  readonly sessionTimeoutMs?: number;
  /** How long one record may take, ms; then others get it. Default 300,000 (Kafka's max.poll.interval.ms). */
  readonly workMsMax?: number;
  /** Records that are fetched at once, default 500. */
  readonly maxRecords?: number;
  /** Retention has passed the group's position. Reading goes on either way. */
  readonly onGap?: (gap: Gap & { readonly topic: string }) => void;
  /** Stops it as stop() does. */
  readonly signal?: AbortSignal;
}

/** Names, or a pattern (RE2) that whole names match. */
export type GroupTopics = string | readonly string[] | { readonly pattern: string };

type Result = IteratorResult<GroupRecord, undefined>;
const over: Result = { done: true, value: undefined };

interface Done {
  readonly topic: string;
  readonly partition: number;
  /** Behind the last record that was dealt with. */
  readonly offset: number;
}

/** What polls and heartbeats answer. */
interface Answered {
  readonly token: string;
  readonly heartbeatMs: number;
  readonly records?: readonly GroupRecordJson[];
  readonly gaps?: readonly (Done & { readonly wanted: number })[];
  /** Partitions for which others wait. */
  readonly wantedBack?: readonly unknown[];
}

const pollMs = 20_000;
/** Pages double while they and the commit before them take under a quarter of the session. No heartbeat is sent while a page comes:
 *  if it outlasts the session nothing can be committed, and the same records would come for ever. */
const pageBytesMin = 65_536;
const pageBytesMax = 1024 * 1024;
/** A heartbeat that is not answered so long after it was due gives way to a poll. */
const lateMs = 1_000;
/** Output of twice a page is committed without waiting for the rest of the poll; each record counts 200 more.
 *  So is output to so many topics: a commit may have 100, and the next record may add some. */
const outputTopicsMax = 50;

export class GroupConsumer implements AsyncIterableIterator<GroupRecord, undefined> {
  readonly #transport: Transport;
  readonly #group: string;
  readonly #options: GroupOptions;
  readonly #wants: {
    from: GroupOptions["from"];
    readonly sessionTimeoutMs: number;
    readonly [field: string]: unknown;
  };
  /** Aborted: it stops. */
  readonly #life: LinkedSignal;
  #token: string | undefined;
  /** Of the last answer, not yet handed out. */
  #records: GroupRecord[] = [];
  /** The caller deals with it. */
  #current: GroupRecord | null = null;
  /** Of the last answer, by partition. */
  readonly #done = new Map<string, Done>();
  /** Of what is done, and not committed yet. While there is any, the group hears of no progress but with it. */
  #output: Encoded[] = [];
  #outputChars = 0;
  readonly #outputTopics = new Set<string>();
  /** Some of the last answer was given back. */
  #isPartial = false;
  #heartbeat: Promise<void> | null = null;
  #cancelHeartbeat: () => void = () => undefined;
  /** When the next heartbeat is due; monotonic. 0: no record has come yet. */
  #beatAt = 0;
  /** When a record was last asked for or handed out; monotonic. */
  #activeAt = 0;
  #maxBytes = pageBytesMin;
  #failures = 0;
  /** In a row. */
  #failedCommits = 0;
  /** Calls run one after the other. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    transport: Transport,
    { group, topics }: { readonly group: string; readonly topics: GroupTopics },
    options: GroupOptions,
  ) {
    const { from, maxRecords, sessionTimeoutMs = 15_000, signal } = options;
    this.#wants = {
      ...(typeof topics === "object" && "pattern" in topics ? topics : { topics: [topics].flat() }),
      from,
      maxRecords,
      isolation: options.isolation,
      ...decoding(options),
      sessionTimeoutMs,
    };
    this.#transport = transport;
    // Refuses a bad name now, not at the first poll.
    segment(group);
    this.#group = group;
    this.#options = options;
    this.#life = transport.linked(signal);
  }

  /** The next record; the one before is done. Rejects with RivuletError; the iteration is over then. */
  next(): Promise<Result> {
    return this.#inTurn(async () => {
      this.#finish();
      this.#activeAt = this.#now;
      // Under a handler that awaits nothing no timer runs: the session would end, and the same records come for ever.
      if (this.#records.length > 0 && this.#now > this.#beatAt + lateMs) this.#giveBack();
      while (!this.#life.signal.aborted) {
        const record = this.#records.shift();
        if (record) {
          this.#current = record;
          this.#activeAt = this.#now;
          return { done: false, value: record };
        }
        try {
          await this.#poll();
        } catch (thrown) {
          // A loop calls no return() now: its partitions would lie unread until the session ends.
          this.stop();
          await this.#leave().catch(() => undefined);
          throw thrown;
        }
        if (this.#token && this.#isAllDone && this.#idleIn <= 0) break;
      }
      return await this.#leave();
    });
  }

  /** @internal The record in hand is done, and these are committed with it. */
  finishWith(output: readonly Encoded[]): void {
    this.#finish();
    for (const one of output) {
      this.#output.push(one);
      this.#outputChars += one.text.length + 200;
      this.#outputTopics.add(one.topic);
    }
    if (this.#outputChars > 2 * this.#maxBytes || this.#outputTopics.size >= outputTopicsMax)
      this.#giveBack();
  }

  /** The record in hand is finished, then the iteration ends: what is done is committed, the rest goes to others at once. */
  stop(): void {
    this.#life.abort();
  }

  /** Leaves at once, as a loop does by `break` or an error: the record in hand is not done, and comes again. */
  return(): Promise<Result> {
    this.stop();
    return this.#inTurn(() => this.#leave());
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  get #now(): number {
    return this.#transport.environment.monotonic();
  }

  get #idleIn(): number {
    return this.#activeAt + (this.#options.idleMs ?? Infinity) - this.#now;
  }

  get #isAllDone(): boolean {
    return this.#records.length === 0 && !this.#current && !this.#isPartial;
  }

  /** The token, and what of its records is done: all, unless it says more. */
  get #said(): { readonly token: string | undefined; readonly done?: readonly Done[] } {
    return { token: this.#token, done: this.#isAllDone ? undefined : [...this.#done.values()] };
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => undefined);
    return done;
  }

  #finish(): void {
    if (!this.#current) return;
    const { topic, partition, offset } = this.#current;
    this.#done.set(`${topic}/${partition}`, { topic, partition, offset: offset + 1 });
    this.#current = null;
  }

  /** Says what is done and brings the next records, or waits before another attempt. */
  async #poll(): Promise<void> {
    await this.#rest();
    const waitMs = Math.ceil(Math.min(pollMs, Math.max(0, this.#idleIn)));
    const said = this.#token && this.#said;
    const maxBytes = this.#maxBytes;
    this.#maxBytes = pageBytesMin;
    let isOfCommit = true;
    try {
      const begun = this.#now;
      await this.#commitOutput();
      isOfCommit = false;
      const answer = await this.#ask(
        "poll",
        { ...this.#wants, ...said, waitMs, maxBytes },
        this.#life.signal,
      );
      if (this.#now - begun < this.#wants.sessionTimeoutMs / 4)
        this.#maxBytes = Math.min(2 * maxBytes, pageBytesMax);
      for (const { offset, ...gap } of answer.gaps ?? [])
        if (offset > gap.wanted) this.#options.onGap?.({ ...gap, logStartOffset: offset });
      this.#takeAnew(answer.token);
      this.#failures = 0;
      this.#records = (answer.records ?? []).map((record) => new GroupRecord(record));
      if (this.#records.length > 0) this.#beatIn(answer.heartbeatMs);
    } catch (thrown) {
      if (!this.#life.signal.aborted) await this.#recover(thrown, isOfCommit);
      // What a stopped poll had to say, the leave says again. Nothing makes up for a commit.
      else if (isOfCommit) unlessFenced(thrown);
    }
  }

  /** If it fails the member leaves, and the next one reads on where the group stands: that tells whether it counted. */
  async #commitOutput(): Promise<void> {
    const { token, done } = this.#said;
    if (this.#output.length === 0 || !token) return;
    // A quota may hold it for longer than the session, each time anew.
    this.#beatIn(lateMs);
    try {
      await commit(this.#transport, this.#output, {
        offsets: { group: this.#group, token, offsets: done },
        // oxlint-disable-next-line typescript/no-misused-promises -- finally() waits for it
      }).finally(() => this.#rest());
      this.#output = [];
      this.#failedCommits = 0;
    } catch (thrown) {
      this.#failedCommits++;
      this.#takeAnew(undefined);
      await this.#ask("leave", { token, done: false }).catch(() => undefined);
      throw thrown;
    }
  }

  /** The next poll comes behind the record in hand. */
  #giveBack(): void {
    this.#isPartial = true;
    this.#records = [];
  }

  async #recover(thrown: unknown, isOfCommit: boolean): Promise<void> {
    if (warnIfFenced(thrown)) return this.#takeAnew(undefined);
    if (!(thrown instanceof RivuletError)) throw thrown;
    // Its topics are not there yet, so all that they will hold is new.
    const isAwaited = thrown.code === "unknown_topic_or_partition" && !this.#beatAt;
    if (isAwaited && this.#idleIn <= 0) return this.stop();
    if (isAwaited && this.#wants.from === "latest") this.#wants.from = "earliest";
    // A deleted input fails one commit. To wait for a topic of the output would run the handler again and again.
    const delayMs = this.#transport.delayAfter(this.#failedCommits > 1 ? thrown : awaited(thrown), {
      before: this.#failures++,
      repeatable: true,
    });
    if (delayMs === null) throw thrown;
    if (isOfCommit) warnOfRepeat(thrown.message);
    // It has failed for retryMsMax, and would look like a topic without records.
    else if (thrown.retryable) console.warn(`Rivulet: cannot poll: ${thrown.message}`);
    await pause(this.#transport.environment, delayMs, this.#life.signal).catch(() => undefined);
    // It would end as idle, while records may wait; or never, if it is no member. After a failed commit it joins anew first.
    if (!isOfCommit && !isAwaited && this.#isAllDone && this.#idleIn <= 0) throw thrown;
  }

  /** Nothing of what came before counts any more. */
  #takeAnew(token: string | undefined): void {
    this.#token = token;
    this.#records = [];
    this.#done.clear();
    this.#output = [];
    this.#outputChars = 0;
    this.#outputTopics.clear();
    this.#isPartial = false;
  }

  /** `passedMs` of the interval went by while an answer came: the session ran meanwhile. */
  #beatIn(intervalMs: number, passedMs = 0): void {
    const delayMs = Math.max(0, intervalMs - passedMs);
    this.#beatAt = this.#now + delayMs;
    this.#cancelHeartbeat = this.#transport.environment.setTimer(delayMs, () => {
      // Without a record in hand it waits for its commit, which is no work.
      if (!this.#current || this.#now - this.#activeAt < (this.#options.workMsMax ?? 300_000))
        this.#heartbeat = this.#beat(intervalMs);
      else warnOfRepeat("workMsMax has passed");
    });
  }

  /** Says how far the work has got. What others wait for is given back behind the record in hand. */
  async #beat(nextMs: number): Promise<void> {
    const begun = this.#now;
    try {
      const hasOutput = this.#output.length > 0;
      const answer = await this.#ask("heartbeat", {
        token: this.#token,
        done: hasOutput ? [] : [...this.#done.values()],
      });
      this.#token = answer.token;
      nextMs = answer.heartbeatMs;
      if (hasOutput || answer.wantedBack?.length) this.#giveBack();
    } catch (thrown) {
      if (warnIfFenced(thrown)) return this.#takeAnew(undefined);
    }
    this.#beatIn(nextMs, this.#now - begun);
  }

  /** No heartbeat is under way, or will be. */
  async #rest(): Promise<void> {
    this.#cancelHeartbeat();
    await this.#heartbeat;
    this.#cancelHeartbeat();
  }

  async #leave(): Promise<Result> {
    await this.#rest();
    this.#life.release();
    await this.#commitOutput().catch(unlessFenced);
    const said = this.#said;
    this.#takeAnew(undefined);
    this.#current = null;
    if (said.token) await this.#ask("leave", said).catch(unlessFenced);
    return over;
  }

  #ask(
    verb: "poll" | "heartbeat" | "leave",
    wants: { readonly waitMs?: number; readonly [field: string]: unknown },
    signal?: AbortSignal,
  ): Promise<Answered> {
    return this.#transport.json(
      {
        method: "POST",
        path: `/v1/groups/${segment(this.#group)}/${verb}`,
        repeatable: true,
        signal,
        waitMs: wants.waitMs,
      },
      wants,
    );
  }
}

/** For a member that leaves: if it is fenced, others have its partitions already. */
function unlessFenced(thrown: unknown): void {
  if (!warnIfFenced(thrown)) throw thrown;
}

function warnIfFenced(thrown: unknown): boolean {
  const isFenced = thrown instanceof RivuletError && thrown.code === "fenced_member_epoch";
  if (isFenced) warnOfRepeat(thrown.message);
  return isFenced;
}

/** Never in silence: a member that gets no commit through works on the same records for ever. */
function warnOfRepeat(why: string): void {
  console.warn(`Rivulet: records may come again: ${why}`);
}
