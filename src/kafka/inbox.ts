// The requests of one connection, from the bytes of its socket until they are begun.
//
//   unread -> start -> (claim: it waits for room) -> frame -> waiting
//
// Promise: all that it holds is counted, a frame until release(); a large request is not read without room (request-room.ts).
// Left to others: the socket, and when a request begins (connection.ts).

import { freeBytes } from "../bytes/free.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import { limits } from "../limits.ts";
import type { Member } from "../sockets/crowd.ts";
import { costs } from "../sockets/turn-costs.ts";
import type { Timer } from "../world.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { isAcksZero } from "./dispatcher.ts";
import { foreignProtocol } from "./foreign-protocol.ts";
import { fill, FrameStart, isInSlab, move, type Frame } from "./frame.ts";
import type { Claim } from "./request-room.ts";
import type { Session } from "./sasl/session.ts";
import { Unread } from "./unread.ts";

/** Requests that are here and were not begun, and their bytes: beyond it the socket is not read, and one that has to log in ends. */
const waitingMax = 64;
const waitingBytesMax = 4 * 1024 * 1024;
/** One read may hold 30,000 requests: so many become frames before the budget is asked again. */
const framesAtOnce = 16;
/** What a request takes beside its bytes, roughly. */
const frameOverheadBytes = 512;
/** A connection needs no room for so much. */
const smallBytesMax = 32 * 1024;
/** A write that is not begun for so long leaves its slab, of which it would keep the whole megabyte ... */
const inSlabMsMax = 50;
/** ... unless it fills half of it. */
const movedBytesMax = 512 * 1024;

/** Why the start of a request ends its connection. */
export interface BadStart {
  /** As foreignProtocol() returns it. */
  readonly told?: string;
  /** For the log. */
  readonly detail?: string;
}

/** The connection, as its inbox sees it. */
interface Owner {
  readonly member: Member;
  readonly session: Session;
  /** It wants no further frames now. */
  isFull(): boolean;
  /** It is the node that takes its time, and not the client. */
  isBusy(): boolean;
  /** A request has become whole. */
  queued(): void;
  /** parse() has done what it could. */
  parsed(): void;
  /** Ends the connection, and closes the inbox. */
  refuse(why: BadStart): void;
}

export class Inbox {
  /** Whole requests, the oldest first. Whoever takes one out calls release(). */
  readonly waiting: Frame[] = [];
  /** The start of the first request is not whole yet. */
  isFirst = true;
  readonly #parts: ConnectionParts;
  readonly #owner: Owner;
  readonly #start = new FrameStart();
  /** It is not whole yet. */
  #frame: Frame | null = null;
  /** The next request, while it waits for room. */
  #claim: Claim | null = null;
  readonly #unread = new Unread();
  /** The last read came before the session's end. */
  #wasReadInTime = false;
  /** Of all requests that are not answered: their own bytes, which limits go by, and what they take beside those. */
  #heldBytes = 0;
  #besideBytes = 0;
  #isClosed = false;
  #hasClientLeft = false;
  /** Requests that were passed over since the client has left. */
  #unwanted = 0;
  /** Writes that are not begun by then leave their slabs. */
  #moving: Timer | null = null;

  constructor(parts: ConnectionParts, owner: Owner) {
    this.#parts = parts;
    this.#owner = owner;
  }

  get unfinished(): Frame | null {
    return this.#frame;
  }

  get isBetweenRequests(): boolean {
    return this.#frame === null && this.#start.isEmpty;
  }

  get waitsForRoom(): boolean {
    return this.#claim !== null;
  }

  get hasMore(): boolean {
    return this.waiting.length > 0 || this.#unread.bytes > 0;
  }

  get canParse(): boolean {
    return this.#unread.bytes > 0 && this.#claim === null && !this.#isFull;
  }

  /** The socket need not be read now. */
  get hasEnough(): boolean {
    return (
      this.#unread.bytes > 0 ||
      this.#claim !== null ||
      this.waiting.length >= waitingMax ||
      this.waiting.reduce((sum, { slice }) => sum + slice.bytes.length, 0) > waitingBytesMax
    );
  }

  /** The bytes are its own from now on. They count from the next parse() or hold(). */
  add(bytes: Uint8Array): void {
    this.#unread.add(bytes);
    this.#wasReadInTime = this.#owner.session.leftMs > 0;
  }

  /** Makes frames of the unread bytes, as far as room and this turn allow. */
  parse(): void {
    const unread = this.#unread;
    for (let frames = 0; unread.bytes > 0 && this.#claim === null;) {
      const frame = this.#frame;
      if (frame === null && this.#isFull) break;
      if (frame === null && ++frames % framesAtOnce === 0) {
        const budget =
          this.#parts.offendersBudget(this.#owner.member.address) ?? this.#parts.sentAhead;
        if (budget.isSpent) break;
        budget.spend(costs.sentAhead);
      }
      unread.use((bytes) => (frame === null ? this.#readStart(bytes) : this.#fill(frame, bytes)));
    }
    if (this.#isClosed) return;
    unread.trim();
    this.hold(0);
    if (this.#claim !== null) this.#parts.roomFor(this.#claim.bytes).waits(this.#claim);
    if (this.#frame?.isWrite === true || this.waiting.some(({ isWrite }) => isWrite))
      this.#moving ??= this.#parts.setTimer(inSlabMsMax, () => this.#leaveSlabs());
    this.#owner.parsed();
  }

  /** A frame of so many bytes comes or goes, or what was made of it. Who has sent nothing for longest makes room for others. */
  hold(bytes: number, madeBytes = 0): void {
    this.#heldBytes += bytes;
    this.#besideBytes += Math.sign(bytes) * frameOverheadBytes + madeBytes;
    const all = this.#heldBytes + this.#besideBytes + this.#unread.bytes;
    if (all === 0 || this.#isClosed) this.#parts.incoming.leave(this.#owner.member);
    else this.#parts.incoming.take(this.#owner.member, all);
  }

  release(frame: Frame): void {
    this.#leaveRoom(frame);
    this.hold(-frame.slice.bytes.length);
    frame.slice.release();
  }

  /** Whole writes that wait for room are in memory anyway, and with acks=0 their client takes them for done. */
  readLastWrites(): void {
    while (
      this.#claim !== null &&
      this.#start.isWrite &&
      this.#unread.bytes + 2 >= this.#claim.bytes
    ) {
      this.#parts.roomFor(this.#claim.bytes).leave(this.#claim);
      this.#readOn();
    }
    if (this.#claim !== null) this.#giveUpUnread();
  }

  /** The client has left, and sends all others again. */
  keepOnlyAcksZero(): void {
    this.#hasClientLeft = true;
    for (const frame of this.waiting.splice(0)) this.#queue(frame);
  }

  /** No more bytes come: a request that is not whole never will be. */
  giveUpUnfinished(): void {
    this.readLastWrites();
    if (this.#frame !== null) this.release(this.#frame);
    this.#frame = null;
  }

  /** Those that were not begun give their room to others. */
  leaveRooms(): void {
    for (const frame of this.waiting.concat(this.#frame ?? [])) this.#leaveRoom(frame);
  }

  /** Lets go of all that was not begun. */
  close(): void {
    this.#isClosed = true;
    this.#moving?.cancel();
    this.#parts.incoming.leave(this.#owner.member);
    this.#giveUpUnread();
    for (const frame of this.waiting.splice(0).concat(this.#frame ?? [])) {
      this.release(frame);
      freeBytes(frame.slice.bytes);
    }
  }

  get #isFull(): boolean {
    return this.waiting.length > waitingMax || this.#owner.isFull();
  }

  #readStart(bytes: Uint8Array): number {
    const taken = this.#start.fill(bytes);
    const { length } = this.#start;
    if (length === null) return taken;
    const bad = this.#judgeStart(length);
    if (bad !== null) {
      this.#owner.refuse(bad);
      return bytes.length;
    }
    if (!this.#start.isWhole) return taken;
    this.isFirst = false;
    const claim = this.#heldBytes + length > smallBytesMax ? this.#claimOf(length) : null;
    if (claim === null || this.#parts.roomFor(length).enter(claim)) this.#beginFrame(claim);
    else this.#claim = claim;
    return taken;
  }

  #judgeStart(length: number): BadStart | null {
    const told = this.isFirst ? foreignProtocol(this.#start.bytes, this.#parts.httpUrl()) : null;
    if (told !== null) return { told };
    const { isRaw, isShutOut, heldBytesMax } = this.#owner.session;
    if (isShutOut && this.waiting.length >= waitingMax) return {};
    // The smallest head is 10 bytes: API, version, correlation id, no client id.
    const min = isRaw ? 2 : 10;
    const max = Math.min(limits.kafkaRequestBytesMax, heldBytesMax - this.#heldBytes);
    if (min <= length && length <= max) return null;
    return { detail: `A request has ${min} to ${max} bytes, got ${length}` };
  }

  #claimOf(bytes: number): Claim {
    const claim: Claim = {
      address: this.#owner.member.address,
      bytes,
      unreadBytes: () => this.#unread.bytes,
      progress: () => {
        if (this.#owner.isBusy()) return null;
        return this.#frame?.claim === claim ? this.#frame.filled : 0;
      },
      admitted: () =>
        this.#parts.defer(() => {
          if (this.#claim === claim) this.#readOn();
        }),
      drop: () => this.#owner.member.drop(),
    };
    return claim;
  }

  /** Begins the request that has waited for room. */
  #readOn(): void {
    const claim = this.#claim;
    this.#claim = null;
    this.#beginFrame(claim);
    this.parse();
  }

  #giveUpUnread(): void {
    if (this.#claim !== null) this.#parts.roomFor(this.#claim.bytes).leave(this.#claim);
    this.#claim = null;
    this.#unread.clear();
  }

  #beginFrame(claim: Claim | null): void {
    this.#frame = this.#start.begin(this.#parts.slabs, claim);
    this.hold(this.#frame.slice.bytes.length);
  }

  #fill(frame: Frame, bytes: Uint8Array): number {
    const taken = fill(frame, bytes, this.#parts.slabs);
    if (frame.filled < frame.slice.bytes.length) return taken;
    this.#frame = null;
    frame.cameInTime = this.#wasReadInTime;
    this.#queue(frame);
    this.#owner.queued();
    return taken;
  }

  #queue(frame: Frame): void {
    const isWanted = !this.#hasClientLeft || (frame.isWrite && isAcksZero(frame.slice.bytes));
    if (isWanted) return void this.waiting.push(frame);
    this.release(frame);
    // To look for writes in all that a crowd had left unread kept a node busy long after it had gone.
    if (++this.#unwanted > waitingMax) this.#unread.clear();
  }

  #leaveSlabs(): void {
    this.#moving = null;
    for (const frame of this.waiting.concat(this.#frame ?? [])) {
      const { length } = frame.slice.bytes;
      if (isInSlab(frame) && length <= movedBytesMax)
        move(frame, privateSlice(new Uint8Array(length)));
    }
  }

  #leaveRoom(frame: Frame): void {
    if (frame.claim !== null) this.#parts.roomFor(frame.claim.bytes).leave(frame.claim);
    frame.claim = null;
  }
}
