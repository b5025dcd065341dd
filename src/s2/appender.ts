// Appends to one stream through one node. All that wait are sequenced together and written as one batch, on the condition that
// the log still ends where they were sequenced; if another node came first, they are sequenced anew. That is done by the
// stream's leader where it can be reached (forwarding.ts).
//
// Promise: an append is acknowledged or refused against the very end that the stream had, at whichever node it came in. Those of
// one node are written in the order of the calls.

import { appendIfEndsAt, appendMs } from "../broker/conditional-append.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { faultOf, granted } from "../errors.ts";
import { carryCaller, forNobody, givenUp, hasCallerLeft, releaseCaller } from "../leaving.ts";
import { nextTurn, sleep, type World } from "../world.ts";
import { streamRecord, type Catalog, type Stream } from "./catalog.ts";
import { s2Error, S2Error } from "./errors.ts";
import { forward } from "./forwarding.ts";
import { batchLimits, hasCommand, meteredBytes, type AppendAck } from "./records.ts";
import { sequence, type Append, type Sequenced, type StreamEnd } from "./sequencing.ts";
import { tailOf, type StreamLog } from "./stream-log.ts";

export interface AppenderParts {
  readonly world: World;
  readonly slabs: SlabPool;
  readonly broker: LocalBroker;
  readonly catalog: Catalog;
}

interface Waiting extends Append, PromiseWithResolvers<AppendAck> {
  readonly bytes: number;
  readonly from: "caller" | "node";
  /** Of one with a command. It is written only while its caller stays, so with none of another session. */
  readonly forCaller: typeof forNobody | null;
}

const waitingBytesMax = 64 * batchLimits.bytesMax;
/** With what we add to each record, a batch stays within its topic's max.message.bytes. */
const groupRecordsMax = 5_000;

export class Appender {
  readonly #parts: AppenderParts;
  readonly #stream: Stream;
  readonly #log: StreamLog;
  readonly #waiting: Waiting[] = [];
  #waitingBytes = 0;
  #isWriting = false;

  constructor(parts: AppenderParts, stream: Stream, log: StreamLog) {
    this.#parts = parts;
    this.#stream = stream;
    this.#log = log;
  }

  /** The input is checked, and borrowed until this settles. What another node has sent is not sent on. Rejects
   *  with an S2Error or a Fault. */
  append(append: Append, from: Waiting["from"] = "caller"): Promise<AppendAck> {
    const bytes = append.input.records.reduce((sum, record) => sum + meteredBytes(record), 0);
    if (this.#waitingBytes + bytes > waitingBytesMax) {
      append.session.hasFailed = true;
      return Promise.reject(s2Error("unavailable", "Too many appends wait for this stream"));
    }
    const forCaller = hasCommand(append.input) ? carryCaller() : null;
    const waiting = { ...append, ...Promise.withResolvers<AppendAck>(), bytes, from, forCaller };
    this.#waiting.push(waiting);
    this.#waitingBytes += bytes;
    if (!this.#isWriting) void this.#writeAll();
    return waiting.promise;
  }

  /** Never rejects. */
  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    await nextTurn(this.#parts.world);
    while (this.#waiting.length > 0) {
      const group = this.#takeGroup();
      try {
        const forCaller = group.findLast((one) => one.forCaller !== null)?.forCaller ?? forNobody;
        const outcomes = await forCaller(() => this.#settle(group));
        for (const [i, outcome] of outcomes.entries())
          if (outcome instanceof S2Error) fail(group[i], outcome);
          else group[i].resolve(outcome);
      } catch (thrown) {
        for (const one of group) fail(one, thrown);
      }
    }
    this.#isWriting = false;
  }

  #takeGroup(): Waiting[] {
    let [count, bytes, records] = [0, 0, 0];
    let [isMixed, hasCommands] = [false, false];
    for (const next of this.#waiting) {
      records += next.input.records.length;
      if (bytes + next.bytes > batchLimits.bytesMax || records > groupRecordsMax) break;
      isMixed ||= next.session !== this.#waiting[0].session;
      hasCommands ||= next.forCaller !== null;
      if (isMixed && hasCommands) break;
      bytes += next.bytes;
      count += 1;
    }
    this.#waitingBytes -= bytes;
    return this.#waiting.splice(0, count);
  }

  async #settle(group: readonly Waiting[]): Promise<readonly (AppendAck | S2Error)[]> {
    this.#dropIfLeft();
    const mayGoOn = group.every(({ from }) => from === "caller");
    const forwarded = mayGoOn ? await forward(this.#parts.broker, this.#stream, group) : null;
    if (forwarded !== null) return forwarded;
    const { outcomes, end } = await this.#write(group);
    return outcomes.map((one) => (one instanceof S2Error ? one : { ...one, tail: tailOf(end) }));
  }

  async #write(group: readonly Append[]): Promise<Sequenced> {
    const { world } = this.#parts;
    const until = world.monotonic() + appendMs;
    const namesToken = group.some(({ input }) => input.fencingToken !== undefined);
    for (let tries = 0; world.monotonic() < until; tries++) {
      if (tries > 1) await sleep(world, Math.min(tries, 20) * world.random());
      const guess = tries === 0 ? this.#log.knownEnd : null;
      const before = guess ?? (await this.#log.endForAppend());
      const asksCatalog = namesToken && before.token === null;
      const copiedToken = asksCatalog ? await this.#log.copiedToken(before.seqNum) : undefined;
      this.#dropIfLeft();
      const sequenced = sequence({ ...before, copiedToken }, group, world.now());
      const end = { topic: this.#log.topic, topicId: this.#stream.topicId, offset: before.seqNum };
      if (sequenced.records.length === 0) {
        // Nothing is written that would prove the guess right.
        if (guess === null) return sequenced;
      } else if (await appendIfEndsAt(this.#parts, end, sequenced.records)) {
        this.#log.knownEnd = sequenced.end;
        releaseCaller();
        await this.#carryOut(sequenced, before);
        return sequenced;
      }
    }
    throw s2Error(
      "unavailable",
      `Others kept writing first for ${appendMs} ms; nothing was written`,
    );
  }

  #dropIfLeft(): void {
    if (hasCallerLeft(this.#parts.world.monotonic())) throw faultOf(givenUp);
  }

  /** Commands that are written. The token is copied first: a trim may take the last record that tells it. */
  async #carryOut({ end, trimBefore }: Sequenced, before: StreamEnd): Promise<void> {
    const { broker, catalog } = this.#parts;
    const copied = catalog.known().stream(this.#stream)?.fence?.token ?? null;
    try {
      if (end.token !== null && (end.token !== before.token || end.token !== copied))
        await this.#copyToken(end);
      // By now its name may be another stream's.
      if (trimBefore > 0 && broker.topics.withId(this.#stream.topicId) !== null)
        granted(await broker.records.deleteRecords(this.#log.topic, 0, trimBefore));
    } catch {
      throw s2Error("other", "The records are written, but a trim or fence is not finished");
    }
  }

  #copyToken({ token, seqNum: at }: StreamEnd): Promise<boolean> {
    return this.#parts.catalog.change((table) => {
      const row = table.stream(this.#stream);
      if (token === null || row?.topicId !== this.#stream.topicId) return [];
      return (row.fence?.at ?? -1) < at
        ? [streamRecord(row, { ...row, fence: { token, at } })]
        : [];
    });
  }
}

function fail({ session, reject }: Waiting, why: unknown): void {
  session.hasFailed = true;
  reject(why);
}
