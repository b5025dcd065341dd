// Back-pressure for uploads: while the memory for callers is filling up, a few bodies are read to their end and the others wait
// in their sockets.
//
// Why: read side by side, a hundred bodies of 2 MB fill that memory before one is whole, and most are cut off.
//
//   more of a body is to come -> memory is plenty? -no-> waits, addresses in turn -> grant -> read and answered
//
// Promise: nobody begins to wait while memory is plenty, or waits long behind senders that are slow: their grants lapse, and
// when all have, everybody is read. Left to others: the bound on memory (src/sockets/crowd.ts).

import { limits } from "../../src/limits.ts";
import { Rounds } from "../../src/rounds.ts";
import type { Crowd } from "../../src/sockets/crowd.ts";
import { Sums } from "../../src/sums.ts";
import { isOffender, type World } from "../../src/world.ts";

/** Parts of the memory for callers: taken before anybody waits; granted at once; the same for an address of which nobody waits. */
const [plentyPart, grantedPart, sparePart] = [1 / 8, 1 / 6, 1 / 12];
/** An address that asks for this part at most has a larger spare, which the long uploads of others cannot fill. */
const [modestPart, modestSparePart] = [1 / 48, 1 / 4];
/** One that waits holds its first read, up to 512 KB. Beyond this part, an address of which so many wait gets no more in. */
const [fullPart, crowdMin] = [1 / 2, 8];
/** What a stream is granted at a time: twice what its reader takes ahead, so that it must have written some of it. */
const sliceBytes = 4 * 1_048_576;
/** Most bodies of unknown length are short, so the only one of an address begins with a modest grant. */
const firstSliceBytes = 262_144;
/** A grant lapses unless this part of it comes within `senderMs`; or within `nodeMs`, where it is the node that is slow. */
const [progressPart, senderMs, nodeMs] = [1 / 8, 1_000, 5_000];
const checkMs = 250;
/** Less than limits.bodyMsMax, for the reader takes the wait for silence. */
const waitMsMax = 20_000;
/** The same for the only upload of an address. Strangers can keep the queue full, and GitHub gives a webhook 10 s. */
const loneWaitMsMax = 3_000;

export interface Uploader {
  readonly address: string;
  /** It would read more of the body, if more came. */
  readonly awaitsSender: boolean;
  /** Its wait is over. */
  counted(): void;
}

/** The right to send so many bytes, from the moment when it is asked for. */
interface Grant {
  readonly uploader: Uploader;
  readonly bytes: number;
  /** Monotonic ms. */
  readonly askedAt: number;
  usedBytes: number;
  /** When it was given, or last got on by `progressPart`. */
  progressAt: number;
  state: "waiting" | "granted" | "spare" | "lapsed";
}

export class UploadQueue {
  readonly #world: World;
  readonly #held: Crowd;
  readonly #grants = new Map<Uploader, Grant>();
  readonly #waiting = new Rounds<Grant>();
  /** Of the grants in each state. */
  readonly #bytes = { waiting: 0, granted: 0, spare: 0, lapsed: 0 };
  readonly #bytesByAddress = new Sums<string>();
  #willCheck = false;

  /** `held`: bytes that wait for callers. */
  constructor(world: World, held: Crowd) {
    this.#world = world;
    this.#held = held;
  }

  /** Its socket is not to be read. */
  isWaiting(uploader: Uploader): boolean {
    return !this.#waiting.isEmpty && this.#grants.get(uploader)?.state === "waiting";
  }

  /** It has just come, and should be refused: else others would be cut off for it. */
  hasNoRoomFor(uploader: Uploader): boolean {
    if (!this.isWaiting(uploader)) return false;
    const { taken, max } = this.#held;
    return taken > max * fullPart && this.#waiting.countOf(uploader.address) > crowdMin;
  }

  /** `bytes` of a body were read, and `left` are to come: Infinity where nobody knows. */
  received(uploader: Uploader, { bytes, left }: { bytes: number; left: number }): void {
    const grant = this.#grants.get(uploader);
    if (grant !== undefined) {
      const step = grant.bytes * progressPart;
      if ((grant.usedBytes % step) + bytes >= step) grant.progressAt = this.#world.monotonic();
      grant.usedBytes += bytes;
      if (grant.usedBytes < grant.bytes || left === 0) return;
      this.#remove(grant);
    }
    if (left > 0 && this.#mustAsk(uploader.address)) {
      const isFirst = grant === undefined && this.#bytesByAddress.of(uploader.address) === 0;
      if (isFirst && left === Infinity) this.#ask(uploader, firstSliceBytes);
      else this.#ask(uploader, left > limits.requestBodyBytesMax ? sliceBytes : left);
    }
    // Last, for whoever goes on may have this one cut off.
    this.#grantWhatFits();
  }

  /** It is answered, or gone. Idempotent. */
  leave(uploader: Uploader): void {
    const grant = this.#grants.get(uploader);
    if (grant === undefined) return;
    this.#remove(grant);
    this.#grantWhatFits();
  }

  #remove(grant: Grant): void {
    const { uploader } = grant;
    this.#grants.delete(uploader);
    this.#waiting.remove(uploader.address, grant);
    this.#bytes[grant.state] -= grant.bytes;
    this.#bytesByAddress.add(uploader.address, -grant.bytes);
  }

  /** Offenders are read by the clock (slowed-senders.ts), and would keep their grants for long. */
  #mustAsk(address: string): boolean {
    const isPlenty = this.#held.taken < this.#held.max * plentyPart;
    return !isPlenty && !isOffender(this.#world, address);
  }

  #ask(uploader: Uploader, bytes: number): void {
    const askedAt = this.#world.monotonic();
    const unused = { usedBytes: 0, progressAt: askedAt };
    const grant: Grant = { uploader, bytes, askedAt, ...unused, state: "waiting" };
    this.#grants.set(uploader, grant);
    this.#bytes.waiting += bytes;
    this.#bytesByAddress.add(uploader.address, bytes);
    this.#checkLater();
    const { max } = this.#held;
    const isModest = this.#bytesByAddress.of(uploader.address) <= max * modestPart;
    const fitsSpare = this.#bytes.spare + bytes <= max * (isModest ? modestSparePart : sparePart);
    if (fitsSpare && this.#waiting.countOf(uploader.address) === 0)
      return this.#set(grant, "spare");
    this.#waiting.add(uploader.address, grant);
  }

  #grantWhatFits(): void {
    while (!this.#waiting.isEmpty) {
      const [[, next]] = this.#waiting.firsts();
      const { granted } = this.#bytes;
      if (granted > 0 && granted + next.bytes > this.#held.max * grantedPart) return;
      this.#set(this.#waiting.take()!, "granted");
    }
  }

  #set(grant: Grant, state: Grant["state"]): void {
    this.#waiting.remove(grant.uploader.address, grant);
    this.#bytes[grant.state] -= grant.bytes;
    this.#bytes[state] += grant.bytes;
    grant.state = state;
    grant.progressAt = this.#world.monotonic();
    grant.uploader.counted();
  }

  #checkLater(): void {
    if (this.#willCheck) return;
    this.#willCheck = true;
    this.#world.setTimer(checkMs, () => {
      this.#willCheck = false;
      this.#check();
      if (this.#grants.size > 0) this.#checkLater();
    });
  }

  #check(): void {
    const now = this.#world.monotonic();
    for (const grant of this.#grants.values()) {
      if (grant.state === "waiting" || grant.state === "lapsed") continue;
      const patienceMs = grant.uploader.awaitsSender ? senderMs : nodeMs;
      if (now >= grant.progressAt + patienceMs) this.#set(grant, "lapsed");
    }
    const isStalled = this.#bytes.granted === 0;
    for (const grant of this.#grants.values()) {
      if (grant.state !== "waiting") continue;
      if (isStalled || now >= grant.askedAt + this.#waitMsOf(grant)) this.#set(grant, "lapsed");
    }
    this.#grantWhatFits();
  }

  /** In a fleet every upload is the only one of its address. Read all at once, large ones would be cut off. */
  #waitMsOf({ uploader, bytes }: Grant): number {
    const { max } = this.#held;
    const fits = bytes <= max * modestPart || this.#bytes.lapsed + bytes <= max * grantedPart;
    return fits && this.#bytesByAddress.of(uploader.address) === bytes ? loneWaitMsMax : waitMsMax;
  }
}
