// Large answers take turns on the network, so that consumers who are merely many do not push each other out of what may lie unsent.
//
// Why: an answer has one whole batch however little room there is. Of 300 consumers of batches of 1 MB behind a link of 1 Gbit/s,
// 227 were cut off (December 2026).
//
// Promise: addresses take turns, and nobody is refused. Those who do not read cannot stop the line: a place ends after `placeMs`,
// an address that stalls takes no new ones, and a connection that has shown itself fast waits only briefly. Whoever passes
// the line in one of these ways meets the limit of unsent answers, where the quietest makes room (connection.ts).

import { Rounds } from "../rounds.ts";
import type { Crowd } from "../sockets/crowd.ts";
import { Sums } from "../sums.ts";
import type { World } from "../world.ts";
import type { Call } from "./api.ts";

const MiB = 1_048_576;
/** Of all places; the second for an address that has none. The first is below half of what may lie unsent, so that one address
 *  that reads nothing has more there. */
const [bytesMax, overbookedBytesMax] = [24 * MiB, 40 * MiB];
/** A socket takes so much at once. */
const smallBytesMax = 32 * 1_024;
/** So the line moves at 8 MiB a second at least. */
const [placeMs, checkMs] = [3_000, 125];
/** A shorter wait is not worth a second read; the longest is half of Java's request.timeout.ms. */
const [waitMsMin, waitMsMax] = [250, 15_000];
/** A connection waits so many times as long as a similar answer took it: enough for 1,500 that are as fast as itself. */
const patience = 64;
/** When more have a roomful of overdue answers together, all addresses count as stalling. */
const fewAddresses = 8;

type Reader = Pick<Call, "address" | "connection" | "onSent"> & {
  readonly hasMissedTurn?: boolean;
};

interface Place {
  readonly address: string;
  readonly bytes: number;
  /** Monotonic ms. */
  readonly takenAt: number;
}

interface Waiter {
  readonly bytes: number;
  go(): void;
}

export class AnswerLine {
  readonly #world: World;
  readonly #unsent: Crowd;
  readonly #places = new Set<Place>();
  readonly #bytes = new Sums<string>();
  /** Of answers that have outlasted their places. */
  readonly #overdueBytes = new Sums<string>();
  /** "ahead": those who have stood through the other one, and were away when their turn came. */
  readonly #lines = { ahead: new Rounds<Waiter>(), behind: new Rounds<Waiter>() };
  /** By connection: its last answer, unless that was much smaller than the one before. */
  readonly #sent = new WeakMap<object, { readonly bytes: number; readonly ms: number }>();
  #isChecking = false;

  constructor(world: World, unsent: Crowd) {
    this.#world = world;
    this.#unsent = unsent;
  }

  get isEmpty(): boolean {
    return this.#lines.ahead.isEmpty && this.#lines.behind.isEmpty;
  }

  /** Whether an answer of so many bytes may be sent now; if so, it has its place until it is. */
  enter(reader: Reader, bytes: number): boolean {
    if (bytes <= smallBytesMax || this.#stalls(reader.address)) return true;
    const { ahead, behind } = this.#lines;
    const before = ahead.countOf(reader.address) + behind.countOf(reader.address);
    const isNext = before === 0 && this.#fits(reader.address, bytes);
    if (!isNext && this.#waitMsOf(reader, bytes) >= waitMsMin) return false;
    this.#hold(reader, bytes);
    return true;
  }

  /** Resolves with a place taken: in its turn, when it has waited long enough, or when `signal` aborts. */
  wait(reader: Reader, bytes: number, signal: AbortSignal): Promise<void> {
    const line = reader.hasMissedTurn ? this.#lines.ahead : this.#lines.behind;
    const { promise, resolve } = Promise.withResolvers<void>();
    const go = (): void => {
      timer.cancel();
      signal.removeEventListener("abort", go);
      line.remove(reader.address, waiter);
      this.#hold(reader, bytes);
      resolve();
    };
    const waiter = { bytes, go };
    const timer = this.#world.setTimer(signal.aborted ? 0 : this.#waitMsOf(reader, bytes), go);
    signal.addEventListener("abort", go);
    line.add(reader.address, waiter);
    this.#admit();
    return promise;
  }

  /** After wait(): the answer is far smaller than its place, so its time does not show a fast connection. */
  forgetSpeed(reader: Reader): void {
    reader.onSent(() => void this.#sent.delete(reader.connection));
  }

  #fits(address: string, bytes: number): boolean {
    const max = this.#bytes.of(address) > 0 ? bytesMax : overbookedBytesMax;
    return this.#bytes.total + bytes <= max;
  }

  /** Who reads would wait there behind those who do not, for a proxy's clients have one address. */
  #stalls(address: string): boolean {
    if (this.#overdueBytes.total > bytesMax && this.#overdueBytes.size > fewAddresses) return true;
    return this.#overdueBytes.of(address) > bytesMax / 2 || this.#unsent.isCrowding(address);
  }

  #waitMsOf({ connection }: Reader, bytes: number): number {
    const last = this.#sent.get(connection);
    if (last === undefined || bytes > 2 * last.bytes) return waitMsMax;
    return Math.min(waitMsMax, last.ms * patience);
  }

  #hold(reader: Reader, bytes: number): void {
    const { address, connection } = reader;
    const place = { address, bytes, takenAt: this.#world.monotonic() };
    this.#places.add(place);
    this.#bytes.add(address, bytes);
    reader.onSent(() => {
      if (2 * bytes >= (this.#sent.get(connection)?.bytes ?? 0))
        this.#sent.set(connection, { bytes, ms: this.#world.monotonic() - place.takenAt });
      (this.#places.delete(place) ? this.#bytes : this.#overdueBytes).add(address, -bytes);
      this.#admit();
    });
  }

  /** The line of an address that stalls is emptied a roomful at each check: all at once would push out those among them who read. */
  #endOldPlaces(): void {
    const now = this.#world.monotonic();
    for (const place of this.#places) {
      const { address, bytes, takenAt } = place;
      if (now < takenAt + placeMs && !this.#stalls(address)) continue;
      this.#places.delete(place);
      this.#bytes.add(address, -bytes);
      this.#overdueBytes.add(address, bytes);
    }
  }

  /** An address that was served stands last, and is met again by this loop. It passes over only those that have a place. */
  #admit(): void {
    if (this.isEmpty) return;
    const { ahead, behind } = this.#lines;
    admitting: for (const line of [ahead, behind])
      for (const [address, { bytes }] of line.firsts()) {
        if (line === behind && ahead.countOf(address) > 0) continue;
        if (this.#fits(address, bytes)) line.takeOf(address)!.go();
        else if (this.#bytes.of(address) === 0) break admitting;
      }
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#world.setTimer(checkMs, () => {
      this.#isChecking = false;
      this.#endOldPlaces();
      this.#admit();
    });
  }
}
