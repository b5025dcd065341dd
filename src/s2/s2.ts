// S2's model on one node: basins and streams over the broker, and the sweep that does what no request is there for.
//
// Source: S2's API reference v1 (s2.dev/docs/api), August 2026. Left to others: HTTP, and who may (edge/server/compat/s2).

import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import type { LocalBroker } from "../broker/local-broker.ts";
import { onBehalfOf } from "../leaving.ts";
import type { CallResult, IncomingCall } from "../transport/calls.ts";
import type { Timer, World } from "../world.ts";
import { Basins } from "./basins.ts";
import { Catalog, streamRecord, type Stream } from "./catalog.ts";
import { answerForwarded } from "./forwarding.ts";
import { rowOf, Streams } from "./streams.ts";

const sweepMs = 60_000;
const trimOfNothing = { headers: [["", Buffer.from("trim")] as const], body: new Uint8Array(8) };

export class S2 {
  readonly catalog: Catalog;
  readonly basins: Basins;
  readonly streams: Streams;
  readonly #world: World;
  readonly #broker: LocalBroker;
  /** null: it is closed. */
  #timer: Timer | null = null;

  constructor(world: World, broker: LocalBroker) {
    const catalog = new Catalog(world, broker);
    this.#world = world;
    this.#broker = broker;
    this.catalog = catalog;
    this.streams = new Streams({ world, broker, catalog, slabs: broker.internals.slabs });
    this.basins = new Basins(world, catalog, this.streams);
    this.#awaitSweep();
  }

  /** At the node that leads the catalog: finishes deletions, and deletes streams that were empty for long enough. Never
   *  rejects: what fails is tried by the next one. */
  async sweep(): Promise<void> {
    this.streams.forgetDeleted();
    if (!this.catalog.isLedHere) return;
    const table = await this.catalog.table().catch(() => null);
    for (const { name, deletedAt } of Array.from(table?.basins.values() ?? [])) {
      if (deletedAt !== null) await this.basins.finishDeleting(name).catch(() => undefined);
      for (const stream of Array.from(table?.streams.get(name)?.values() ?? []))
        if (this.#timer !== null) await this.#sweepStream(stream).catch(() => undefined);
    }
  }

  /** Appends that another node hands over. */
  answer(call: IncomingCall): Promise<CallResult> {
    return onBehalfOf({ signal: call.signal, graceEnd: 0 }, () =>
      answerForwarded(call, (stream, append) =>
        this.streams.open(stream).appender.append(append, "node"),
      ),
    );
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #awaitSweep(): void {
    this.#timer = this.#world.setTimer(sweepMs, () => {
      void this.sweep().then(() => this.#timer && this.#awaitSweep());
    });
  }

  async #sweepStream(stream: Stream): Promise<void> {
    const { streams } = this;
    if ((await streams.existing([stream])).length === 0) return await streams.delete(stream);
    const ageMsMin = 1_000 * stream.config.delete_on_empty.min_age_secs;
    // One that was due may be closed already, and would refuse appends for good.
    if (ageMsMin === 0 && stream.empty === undefined) return;
    const { log, appender } = streams.open(stream);
    // Else each would cost those behind it ten seconds.
    if (this.#broker.records.mayBeOffline(log.topic, 0)) return;
    const { start, end } = await log.bounds();
    if (this.#broker.isClockOff) return;
    const now = this.#world.now();
    const mayGo = ageMsMin > 0 && start === end;
    const seen = [stream.seenEmpty, stream.empty].find((one) => one?.end === end);
    if (mayGo && seen === undefined)
      return void (await this.#note(stream, { seenEmpty: { since: now, end } }));
    const isDue = mayGo && now - seen!.since >= ageMsMin + this.#broker.unconfirmedMs;
    if (isDue && !(await this.#note(stream, { empty: seen }))) return;
    // The last word is an append, so that none that is acknowledged meanwhile goes with the stream.
    if (isDue)
      await appender.append({
        input: { records: [trimOfNothing], matchSeqNum: end, closes: true },
        timestamping: { mode: "arrival", uncapped: false },
        session: { hasFailed: false },
      });
    if ((await log.end()).isClosed) await streams.delete(stream, { isLeftover: true });
  }

  /** false: the row has changed. It is as old as the sweep, which may have waited for many leaders. */
  #note(stream: Stream, news: Pick<Stream, "seenEmpty" | "empty">): Promise<boolean> {
    const noted = streamRecord(stream, { ...stream, ...news });
    return this.catalog.change((table) =>
      isDeepStrictEqual(rowOf(table, stream), stream) ? [noted] : [],
    );
  }
}
