// The topic of one stream as this node reads and writes it. Offsets here are the topic's own.
//
// Promise: an append is written only onto the very log that it was judged against, by an expected offset; so it does no harm
// when two nodes write at once, or this one knows an old head. Appends that come during a write go into the next as one batch.
// Left to others: forks, expiry and deletion (streams.ts).

import type { RecordVerbs } from "../broker/broker.ts";
import { appendIfEndsAt, appendMs } from "../broker/conditional-append.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { Fault, faultOf, granted } from "../errors.ts";
import { limits } from "../limits.ts";
import { isJump } from "../quantities.ts";
import { batchBytes, type NewRecord } from "../records/batch-builder.ts";
import { openRecords, type RecordCursor } from "../records/record-iterator.ts";
import { sharedRun } from "../shared-run.ts";
import { nextTurn, sleep, type World } from "../world.ts";
import { Head, newestStateFrom, type Append, type Verdict } from "./head.ts";
import { streamLimits } from "./limits.ts";
import { recordsGone } from "./rejection.ts";

export type Outcome = Verdict & { readonly tail: number; readonly isClosed: boolean };

/** Offsets from `from` and before `to`, which is committed. */
export interface Range {
  readonly from: number;
  readonly to: number;
  /** In place of the broker's. */
  readonly records?: Pick<RecordVerbs, "fetch"> | undefined;
  /** Awaited between many records; left out: the next turn of the event loop. */
  readonly step?: () => Promise<void>;
}

interface Waiting {
  readonly append: Append;
  readonly answer: PromiseWithResolvers<Outcome>;
}

export class StreamLog {
  readonly topic: string;
  /** Committed, however old. It is replaced, never changed. */
  known = new Head();
  /** Above 0 where somebody has given the topic a retention, or has deleted records. */
  startOffset = 0;
  /** With all that was committed before the call. Rejects with a Fault. */
  readonly head = sharedRun(() => this.#catchUp());
  readonly #world: World;
  readonly #broker: LocalBroker;
  readonly #topicId: string;
  readonly #waiting: Waiting[] = [];

  constructor(
    { world, broker }: { readonly world: World; readonly broker: LocalBroker },
    { topic, topicId }: { readonly topic: string; readonly topicId: string },
  ) {
    this.#world = world;
    this.#broker = broker;
    this.topic = topic;
    this.#topicId = topicId;
  }

  /** Resolves once it is committed, or was refused by the newest head. A Fault says whether it may have been written. */
  append(append: Append): Promise<Outcome> {
    const answer = Promise.withResolvers<Outcome>();
    if (this.#waiting.push({ append, answer }) === 1) void this.#writeAll();
    return answer.promise;
  }

  /** About a page of values, owned. `next` is beyond `from`. */
  async read(range: Range): Promise<{ values: Uint8Array[]; next: number }> {
    const values: Uint8Array[] = [];
    const next = await this.#scan(range, ({ value }) => {
      if (value !== null) values.push(new Uint8Array(value));
    });
    return { values, next };
  }

  /** Until the topic has more than `end` records or is deleted, the time is over, or the signal aborts. */
  async wait(end: number, until: { maxWaitMs: number; signal: AbortSignal }): Promise<void> {
    const positions = [{ topic: this.topic, partition: 0, offset: end, maxBytes: 1 }];
    const wanted = { positions, maxBytes: 1, minBytes: 1, ...until };
    const fetched = granted(await this.#broker.records.fetch(wanted));
    fetched.release();
    const [partition] = fetched.partitions;
    if (partition.ok || partition.code === "unknown_topic_or_partition") return;
    throw partition.code === "offset_out_of_range" ? recordsGone() : faultOf(partition);
  }

  async #catchUp(startTried = -1): Promise<Head> {
    const before = this.known;
    const [{ lastStableOffset: end, logStartOffset }] = granted(
      await this.#broker.records.currentBounds(this.topic, [0], "linearizable"),
    );
    this.#checkTopic();
    this.startOffset = logStartOffset;
    // A log that is shorter, or whose offsets have jumped, may have lost what the head knows.
    if (end < before.end || isJump(end - before.end)) this.known = new Head();
    if (end <= this.known.end) return this.known;
    const shortcut = newestStateFrom(end);
    try {
      const head = shortcut > this.known.end ? await this.#fold(Head.from(shortcut), end) : null;
      return this.#adopt(head?.isWhole ? head : await this.#fold(this.known.copy(), end));
    } catch (fault) {
      // Records may have been deleted since the bounds were told.
      const isCut = fault instanceof Fault && fault.code === "offset_out_of_range";
      if (!isCut || logStartOffset === startTried) throw fault;
      return await this.#catchUp(logStartOffset);
    }
  }

  async #fold(head: Head, end: number): Promise<Head> {
    for (let from = Math.max(head.end, this.startOffset); from < end;) {
      from = await this.#scan({ from, to: end }, (record) => {
        if (record.headerCount > 0) head.fold(record.offset, record.record());
      });
      if (from < end) await nextTurn(this.#world);
    }
    head.end = end;
    return head;
  }

  #adopt(head: Head): Head {
    if (head.end > this.known.end) this.known = head;
    return this.known;
  }

  /** Shows the records of one fetch, borrowed, and returns the offset behind them. */
  async #scan(range: Range, visit: (record: RecordCursor) => void): Promise<number> {
    const { from, to, step = () => nextTurn(this.#world) } = range;
    const maxBytes = streamLimits.pageBytes;
    const positions = [{ topic: this.topic, partition: 0, offset: from, maxBytes }];
    const wanted = { positions, maxBytes, minBytes: 1, maxWaitMs: 1_000, plain: true };
    const fetched = granted(await (range.records ?? this.#broker.records).fetch(wanted));
    try {
      this.#checkTopic();
      let [next, count] = [from, 0];
      for (const bytes of granted(fetched.partitions[0]).batches) {
        const records = granted(openRecords(bytes, 0, { fromOffset: from }));
        while (!records.control && records.next() && records.offset < to) {
          visit(records);
          if (++count % streamLimits.messagesPerStep === 0) await step();
        }
        next = records.batch.baseOffset + records.batch.lastOffsetDelta + 1;
        if (next >= to) return to;
      }
      if (next > from) return next;
      throw new Fault("request_timed_out", `Cannot read ${this.topic} at offset ${from} yet`);
    } finally {
      fetched.release();
    }
  }

  /** Reads go by name, and the name may be another topic's by now. */
  #checkTopic(): void {
    if (this.#broker.topics.named(this.topic)?.topicId !== this.#topicId)
      throw new Fault("unknown_topic_or_partition", `The topic ${this.topic} was deleted`);
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const { length } = this.#waiting;
      try {
        const outcomes = await this.#writeSome(this.#waiting.map(({ append }) => append));
        for (const outcome of outcomes) this.#waiting.shift()!.answer.resolve(outcome);
      } catch (fault) {
        for (const { answer } of this.#waiting.splice(0, length)) answer.reject(fault);
      }
    }
  }

  /** The outcomes of the first of them, as many as one batch holds. */
  async #writeSome(appends: readonly Append[]): Promise<Outcome[]> {
    const parts = { slabs: this.#broker.internals.slabs, broker: this.#broker };
    const deadline = this.#world.monotonic() + appendMs;
    // The head that is known is tried first. It is the newest if the write succeeds; a refusal alone proves nothing.
    for (let tries = 0; this.#world.monotonic() < deadline; tries += 1) {
      const before = tries === 0 ? this.known : await this.head();
      const { head, records, outcomes } = plan(before, appends, this.#world.now());
      if (records.length > streamLimits.messagesPerStep) await nextTurn(this.#world);
      const end = { topic: this.topic, topicId: this.#topicId, offset: before.end };
      if (records.length === 0 ? tries > 0 : await appendIfEndsAt(parts, end, records)) {
        this.#adopt(head);
        return outcomes;
      }
      if (tries > 0) await sleep(this.#world, this.#world.random() * Math.min(tries * 5, 100));
    }
    throw new Fault("overloaded", `Cannot append to ${this.topic}: others keep writing to it`);
  }
}

function plan(before: Head, appends: readonly Append[], timestamp: number) {
  const head = before.copy();
  const records: NewRecord[] = [];
  const outcomes: Outcome[] = [];
  let bytes = 0;
  for (const append of appends) {
    if (bytes >= limits.entryBytesMax) break;
    const verdict = head.judge(append);
    if (verdict.kind === "written") {
      const first = records.length;
      for (const { value, headers } of head.write(append))
        records.push({ key: null, value, headers, timestamp });
      bytes += batchBytes(records.slice(first));
    }
    outcomes.push({ ...verdict, tail: head.tail, isClosed: head.isClosed });
  }
  return { head, records, outcomes };
}
