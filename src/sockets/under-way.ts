// What requests hold until their handlers have ended, whether their callers are still there or not.
//
// Why: a socket that closes gives back all that was counted for it (crowd.ts), while its request waits on in some line. Callers
// who came and went filled one line after another, and a bound for each line was never a bound for all.
//
//   |  an address has no more than it leaves to others  |  kept for modest addresses  |
//   0                                                  3/4                         bytesMax
//
// Promise: work that has begun cannot be cut off, so it is the next request that is turned away. Targets at which work is stuck
// leave room for the address's other targets; an address with a handful of small requests is never turned away. Cost: two
// entries of maps. Left to others: what a request weighs, and how it is turned away.

import { Rounds } from "../rounds.ts";
import { Sums } from "../sums.ts";

/** A request without what it has sent: its context, its promises. So there are no more than `bytesMax / requestBytes`. */
export const requestBytes = 4_096;
const handfulBytes = 8 * requestBytes;
const [modestPart, sharedPart, targetPart] = [1 / 1_024, 3 / 4, 1 / 4];
/** Beyond its share an address may grow to half of all, but one target gets only one part in so many of what is left of that.
 *  Of the share itself a stuck target takes eight ninths, so five of them left nothing. */
const quietTargets = 128;

export interface Asker {
  /** networkOf() of ../hosts.ts */
  readonly address: string;
  /** What it asks for: a method and path, or the key of an API. */
  readonly target: string | number;
}

export class UnderWay {
  readonly #bytesMax: number;
  readonly #byAddress = new Sums<string>();
  readonly #byTarget = new Sums<Asker["target"]>();
  /** For wake(), by address. Whoever gives up waiting removes itself. */
  readonly waiting = new Rounds<() => void>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Of all addresses. */
  get bytes(): number {
    return this.#byAddress.total;
  }

  get isFull(): boolean {
    return this.bytes >= this.#bytesMax;
  }

  /** For work that can as well wait: it leaves half of the shared part to the rest. */
  hasAmpleRoom(asker: Asker): boolean {
    return this.hasRoom(asker, (this.#bytesMax * sharedPart) / 2);
  }

  hasRoom({ address, target }: Asker, bytes: number): boolean {
    const own = this.#byAddress.of(address);
    if (own + bytes <= handfulBytes) return true;
    const [all, max] = [this.#byAddress.total + bytes, this.#bytesMax];
    if (own <= max * modestPart) return all <= max;
    const atTarget = this.#byTarget.of(target);
    const keptFree = Math.min(own + atTarget * targetPart, own / 2 + atTarget * quietTargets);
    return all + keptFree <= max * sharedPart;
  }

  /** A request has ended: those that wait at its address try again in their order, each once at most. */
  wake(asker: Asker): void {
    let left = this.waiting.countOf(asker.address);
    for (; left > 0 && this.hasRoom(asker, 0); left -= 1) this.waiting.takeOf(asker.address)?.();
  }

  /** With room or without; below 0 it is given back. */
  count({ address, target }: Asker, bytes: number): void {
    this.#byAddress.add(address, bytes);
    this.#byTarget.add(target, bytes);
  }
}

/** What one request has of it. */
export class Place implements Asker {
  readonly address: string;
  readonly target: string;
  #underWay: UnderWay;
  #bytes = 0;
  #state: "counted" | "aside" | "ended" = "counted";

  constructor(underWay: UnderWay, address: string, target: string) {
    this.#underWay = underWay;
    this.address = address;
    this.target = target;
  }

  /** So many whole bytes more, and it counts again if it stood aside. false: there is no room, and nothing has changed. */
  take(bytes: number): boolean {
    if (this.#state === "ended") return true;
    const more = this.#state === "aside" ? this.#bytes + bytes : bytes;
    if (!this.#underWay.hasRoom(this, more)) return false;
    this.#stepBack();
    this.add(bytes);
    return true;
  }

  /** Whole bytes that it holds already, with room or without. */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#state === "counted") this.#underWay.count(this, bytes);
  }

  /** It counts there from now on. false: there is no room, and nothing has changed. */
  moveTo(underWay: UnderWay): boolean {
    if (underWay !== this.#underWay && this.#state === "counted" && this.#bytes > 0) {
      if (!underWay.hasRoom(this, this.#bytes)) return false;
      this.#underWay.count(this, -this.#bytes);
      underWay.count(this, this.#bytes);
    }
    this.#underWay = underWay;
    return true;
  }

  /** For a part of its work that ends by itself, before the handler or after it. */
  another(): Place {
    return new Place(this.#underWay, this.address, this.target);
  }

  /** It waits for its caller or for records, in a crowd that can cut it off. Counted here, such waits would turn others away.
   *  It counts again with take(), or once its caller has `left`. */
  stepAside(left?: AbortSignal): void {
    if (this.#state !== "counted" || left?.aborted === true) return;
    this.#underWay.count(this, -this.#bytes);
    this.#state = "aside";
    left?.addEventListener("abort", this.#stepBack.bind(this));
  }

  /** Idempotent. */
  end(): void {
    this.stepAside();
    this.#state = "ended";
  }

  #stepBack(): void {
    if (this.#state !== "aside") return;
    this.#state = "counted";
    this.#underWay.count(this, this.#bytes);
  }
}
