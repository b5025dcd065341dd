// One connection: requests are read as they come, and answered in their order.
//
//  unread -> frame -> waiting -> handler -> slot -> socket
//                        ^          \--- the next one begins when this one is answered; a write begins at once behind a write,
//                        |               so that five batches in flight share one flush; so do commits that wait in a row (commit-batch.ts)
//                        \--- the socket is not read while much waits here, while the node has enough to write, or while a
//                              large request has no room (request-room.ts)
//
// Promise: a parked fetch holds up its own connection alone; whatever comes, the worst is the end of this connection; what
// is unsent is counted, and who reads nothing for longest makes room. Left to others: what a request means (dispatcher.ts),
// how bytes become requests (inbox.ts), when a silent connection ends (src/sockets/connection-table.ts).

import { freeBytes } from "../bytes/free.ts";
import { networkOf } from "../hosts.ts";
import { anonymous } from "../authorize.ts";
import type { ListedConnection } from "../sockets/connection-table.ts";
import type { Wire } from "../sockets/listen.ts";
import { costs } from "../sockets/turn-costs.ts";
import type { Asker } from "../sockets/under-way.ts";
import type { TurnBudget } from "../turn-budget.ts";
import { budgetOf } from "./budget.ts";
import { batchBytesMax } from "./commit-batch.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import {
  answerRaw,
  isSameCommitter,
  readHead,
  type Client,
  type Outgoing,
  type RequestHead,
} from "./dispatcher.ts";
import { logEntryOf } from "./failed-request.ts";
import { apiOf, isInSlab, move, weightOf, type Frame } from "./frame.ts";
import { Inbox, type BadStart } from "./inbox.ts";
import { Outbox } from "./outbox.ts";
import { Session } from "./sasl/session.ts";
import { isWideWrite, weightOfWrite } from "./write-weight.ts";
import type { Timer } from "../world.ts";

/** connections.max.idle.ms of Kafka. */
const idleMs = 600_000;
/** A request that has begun must go on. */
const stalledMs = 30_000;
/** Writes under way from which the socket is not read, and from which what was read stays bytes. */
const [pausingWrites, writingMax] = [64, 1_024];
/** Behind the last answer, for the client to close its side. */
const lingerMs = 2_000;
/** A muted connection looks so often whether its quota was raised. */
const muteMsMax = 1_000;

/** The place of one answer. */
interface Slot {
  /** While its handler has it. */
  frame: Frame | null;
  /** What it has of `underWay` meanwhile. */
  bytes: number;
  answer: Outgoing | "end" | null;
}

export class Connection implements ListedConnection {
  readonly address: string;
  sentBytes = 0;
  answers = 0;
  readonly #parts: ConnectionParts;
  #wire: Pick<Wire, "write" | "pause" | "resume" | "end" | "terminate">;
  readonly #client: Client;
  readonly #session: Session;
  readonly #leaving = new AbortController();
  readonly #inbox: Inbox;
  /** The unread bytes wait for their turn. */
  #willParse = false;
  readonly #slots: Slot[] = [];
  /** All that is under way are writes. */
  #onlyWrites = true;
  readonly #unsent = new Outbox();
  #isPaused = false;
  /** It is not read before a budget allows. */
  #isHeldBack = false;
  #isClosed = false;
  /** Nothing more is begun: the node stops. */
  #isEnding = false;
  /** A request ended the connection: what was answered before it is still sent. */
  #isOver = false;
  /** Who has ended the socket. */
  #endedBy: "node" | "client" | null = null;
  /** The next request waits for a quota, or for what its address has under way. */
  #muted: Timer | null = null;
  /** Monotonic ms at which it has been silent for too long. */
  #silentAt: number;
  /** Set once the node has ended its side. */
  #goneAt: number | undefined;

  constructor(parts: ConnectionParts, wire: Wire) {
    this.#parts = parts;
    this.#wire = wire;
    this.address = networkOf(wire.remoteAddress);
    this.#session = new Session(parts.logins, wire);
    this.#client = {
      session: this.#session,
      address: this.address,
      reachedAt: { host: wire.localAddress, port: wire.localPort },
      answerRoom: parts.answerRoom,
      budget: budgetOf(parts, () => parts.offendersBudget(this.address) !== null),
      signal: this.#leaving.signal,
      keep: (bytes) => this.#inbox.hold(0, bytes),
    };
    this.#inbox = new Inbox(parts, {
      member: this,
      session: this.#session,
      isFull: () => this.#slots.length >= writingMax,
      isBusy: () => this.#isBusy,
      queued: () => this.#next(),
      parsed: () => this.#parsed(),
      refuse: (why) => this.#refuse(why),
    });
    this.#silentAt = parts.now() + idleMs;
    this.#readInTurn(this.#newcomers.orSpareFor(this.address), costs.open);
  }

  /** Where nobody has to, all have. */
  get isLoggedIn(): boolean {
    return !this.#session.isStranger;
  }

  /** A parked request may take its time. */
  get dueAt(): number {
    if (this.#session.isOver) return 0;
    const waits = this.#slots.length > 0 || this.#muted !== null || this.#inbox.waitsForRoom;
    return this.#goneAt ?? (waits ? Infinity : this.#silentAt);
  }

  /** Who has just changed its own password still gets the answer. */
  expire(): void {
    if (this.#slots.length > 0 && !this.#isEnding) this.finish();
    else this.drop();
  }

  /** The socket brings bytes, which are its own from now on. */
  data(bytes: Uint8Array): void {
    const cost = bytes.length * costs.byte;
    if (this.#inbox.isFirst) this.#orOffenders(this.#newcomers).spend(cost);
    if (this.#isClosed) return freeBytes(bytes);
    this.#inbox.add(bytes);
    if (this.#willParse) this.#inbox.hold(0);
    else this.#inbox.parse();
    if (this.#inbox.unfinished?.claim) this.#readInTurn(this.#parts.largeReads, cost);
  }

  /** The socket takes bytes again. */
  drain(): void {
    this.#flush();
  }

  /** The socket is gone. A client with acks=0 takes its writes for done, so those that wait for a quota or for their turn still run;
   *  any other client sends them again. Until it calls `unlist`, the connection is counted and can be ended like any other. */
  disconnected(unlist: () => void): void {
    if (this.#endedBy !== "node") this.#inbox.readLastWrites();
    if (this.#endedBy === "node") return unlist();
    this.#endedBy = "client";
    this.#inbox.keepOnlyAcksZero();
    if (!this.#inbox.hasMore) return unlist();
    this.#wire = {
      write: ({ length }) => length,
      pause: () => undefined,
      resume: () => undefined,
      end: unlist,
      terminate: unlist,
    };
    this.#goOnWithoutClient();
  }

  /** Lets go of all that it holds. Idempotent. */
  closed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#muted?.cancel();
    this.#parts.unsent.leave(this);
    this.#inbox.close();
    this.#unsent.clear();
    this.#leaving.abort();
    for (const slot of this.#slots.splice(0)) {
      const { frame, answer } = slot;
      if (frame !== null) this.#count(slot, weightOf(frame));
      if (answer !== null && answer !== "end") answer.release();
    }
    this.#parts.pressure.leave(this);
  }

  /** The node stops: what is under way is answered, nothing else is begun. */
  finish(): void {
    this.#isEnding = true;
    for (const frame of this.#inbox.waiting.splice(0)) this.#inbox.release(frame);
    // A parked fetch tells what it has.
    this.#leaving.abort();
    if (this.#isAnswered) this.#end();
  }

  /** Others need the room. */
  drop(): void {
    this.#endedBy ??= "node";
    this.#client.isCutOff = true;
    this.#wire.terminate();
  }

  /** The node has less to write: requests are read again. */
  relieved(): void {
    this.#pace();
  }

  /** All that was begun. One that ends begins nothing more, so the rest of a request is not waited for. */
  get #isAnswered(): boolean {
    return this.#slots.length === 0 && this.#unsent.bytes === 0;
  }

  get #isBusy(): boolean {
    const isWriting = this.#slots.length > 0 && this.#onlyWrites;
    return isWriting || this.#isHeldBack || this.#client.budget.isUsedUp;
  }

  get #newcomers(): TurnBudget {
    const { userAddresses, likelyUsers, newcomers } = this.#parts;
    return userAddresses.has(this.address) ? likelyUsers : newcomers;
  }

  #orOffenders(budget: TurnBudget): TurnBudget {
    return this.#parts.offendersBudget(this.address) ?? budget;
  }

  #readInTurn(budget: TurnBudget, cost: number): void {
    const turn = this.#isHeldBack
      ? null
      : this.#orOffenders(budget).take(this.address, cost, this.#leaving.signal);
    if (turn === null) return;
    this.#isHeldBack = true;
    this.#pace();
    void turn.finally(() => {
      this.#isHeldBack = false;
      this.#pace();
    });
  }

  #parsed(): void {
    this.#silentAt = this.#parts.now() + (this.#inbox.isBetweenRequests ? idleMs : stalledMs);
    this.#pace();
  }

  /** Calls back in a later turn of the event loop; addresses take turns. */
  #inTurn(fn: () => void): void {
    this.#parts.defer(() => {
      const budget = this.#orOffenders(this.#parts.sentAhead);
      void (budget.take(this.address, costs.sentAhead, this.#leaving.signal)?.then(fn) ?? fn());
    });
  }

  #parseInTurn(): void {
    this.#willParse = true;
    this.#inTurn(() => {
      this.#willParse = false;
      this.#inbox.parse();
      if (this.#endedBy === "client") this.#goOnWithoutClient();
    });
  }

  #goOnWithoutClient(): void {
    this.#inbox.giveUpUnfinished();
    this.#flush();
  }

  /** Reads on meanwhile: else the first of the next commits would begin alone, as it is read, and take a flush of its own. */
  #goOn(): void {
    this.#next();
    this.#pace();
  }

  /** Begins what may begin. */
  #next(): void {
    for (let begun: Frame | null = null; ;) {
      const [frame] = this.#inbox.waiting;
      if (frame === undefined || this.#isClosed || this.#isEnding || this.#isOver) return;
      // Who does not read its answers gets no further ones.
      if (this.#unsent.bytes > 0) return;
      const follows = this.#slots.length > 0;
      if (follows && !this.#mayFollow(frame, begun)) return;
      if (this.#isMuted(frame)) return;
      this.#inbox.waiting.shift();
      if (frame.isWrite && !isInSlab(frame))
        move(frame, this.#parts.slabs.allocate(frame.slice.bytes.length));
      this.#onlyWrites = frame.isWrite && !this.#session.isRaw;
      const slot: Slot = { frame, bytes: 0, answer: null };
      this.#slots.push(slot);
      if (follows && !frame.isWrite) this.#count(slot, weightOf(frame));
      begun = this.#session.isRaw ? null : frame;
      void this.#answer(frame, slot);
    }
  }

  /** If not, it is tried again behind the next answer. Half of the room stays for connections with nothing under way.
   *  `begun`: in this very moment, so that it is not with a coordinator yet. */
  #mayFollow(frame: Frame, begun: Frame | null): boolean {
    const isAlike = frame.isWrite
      ? this.#onlyWrites
      : begun !== null &&
        this.sentBytes + frame.filled <= batchBytesMax &&
        isSameCommitter(begun.slice.bytes, frame.slice.bytes);
    return isAlike && this.#parts.underWay.hasAmpleRoom(this.#askerOf(frame));
  }

  #isMuted(frame: Frame): boolean {
    if (this.#muted !== null) return true;
    const { underWay } = this.#parts;
    const ms = this.#hasRoom(frame) ? this.#owedMs(frame) : Infinity;
    if (ms <= 0) return false;
    const unmute = (): void => this.#unmute();
    const timer = this.#parts.setTimer(Math.min(ms, muteMsMax), unmute);
    if (ms === Infinity) underWay.waiting.add(this.address, unmute);
    this.#muted = {
      cancel: () => {
        timer.cancel();
        underWay.waiting.remove(this.address, unmute);
      },
    };
    return true;
  }

  #hasRoom(frame: Frame): boolean {
    const { underWay } = this.#parts;
    if (!underWay.hasRoom(this.#askerOf(frame), 0)) return false;
    // An address with nothing under way always has room, and one write may weigh megabytes.
    return !(underWay.isFull && frame.isWrite && isWideWrite(frame.slice.bytes));
  }

  #unmute(): void {
    this.#muted?.cancel();
    this.#muted = null;
    for (const one of this.#inbox.waiting) one.wasMuted = true;
    this.#silentAt = Math.max(this.#silentAt, this.#parts.now() + stalledMs);
    this.#goOn();
  }

  #owedMs(frame: Frame): number {
    const owedMs = this.#parts.dispatcher.mutedMs(frame.slice.bytes, this.#session);
    if (owedMs === 0) return 0;
    const now = this.#parts.now();
    // What the client's other connections use meanwhile must not keep this one waiting for ever.
    frame.mutedUntil = Math.min(frame.mutedUntil, now + owedMs);
    return frame.mutedUntil - now;
  }

  #askerOf(frame: Frame): Asker {
    return { address: this.address, target: apiOf(frame) };
  }

  /** Its handler must have it. */
  #count(slot: Slot, bytes: number): void {
    slot.bytes += bytes;
    const [{ underWay }, asker] = [this.#parts, this.#askerOf(slot.frame!)];
    underWay.count(asker, bytes);
    // Not at once: what they begin may end this connection, in the midst of its accounting.
    if (bytes < 0 && !underWay.waiting.isEmpty) this.#parts.defer(() => underWay.wake(asker));
  }

  async #answer(frame: Frame, slot: Slot): Promise<void> {
    const { slice, isWrite, cameInTime, wasMuted } = frame;
    this.#parts.crowd.take(this);
    const bytes = isWrite ? slice.bytes.length : 0;
    this.sentBytes += frame.filled;
    this.#parts.pressure.add(bytes);
    let answer: Outgoing | "end";
    let head: RequestHead | null = null;
    try {
      if (!this.#session.isRaw) head = readHead(slice.bytes);
      if (head !== null && isWrite) this.#count(slot, weightOfWrite(head));
      answer = await (head === null
        ? answerRaw(slice.bytes, this.#session)
        : this.#parts.dispatcher.answer(head, slice, this.#client, cameInTime && wasMuted));
    } catch (thrown) {
      const { level, facts } = logEntryOf(thrown, head);
      this.#say(level, "A connection to the Kafka port was closed", facts);
      answer = "end";
    }
    if (slot.bytes > 0) this.#count(slot, -slot.bytes);
    slot.frame = null;
    this.sentBytes -= frame.filled;
    this.answers += 1;
    this.#inbox.release(frame);
    this.#parts.pressure.remove(bytes);
    const delayMs = answer === "end" ? 0 : (answer.delayMs ?? 0);
    if (delayMs > 0) await new Promise<void>((due) => void this.#parts.setTimer(delayMs, due));
    if (this.#isClosed) return answer === "end" ? undefined : answer.release();
    slot.answer = answer;
    // A JoinGroup may have waited for longer than a connection may be silent.
    this.#silentAt = Math.max(this.#silentAt, this.#parts.now() + stalledMs);
    if (head === null || head.api.beforeLogin) this.#followLogin();
    // Writes that shared a flush arrive here one behind the other: their answers share a packet.
    if (this.#slots.length > 1) await Promise.resolve();
    this.#flush();
  }

  #followLogin(): void {
    const { failure, caller } = this.#session;
    if (caller.principal !== anonymous.principal) this.#parts.userAddresses.add(this.address);
    this.#parts.crowd.take(this);
    if (failure === null) return;
    this.#say("warn", "A login at the Kafka port failed", { detail: failure.detail });
    this.#slots.push({ frame: null, bytes: 0, answer: "end" });
  }

  /** Hands over the answers that are due, in order. */
  #flush(): void {
    if (this.#isClosed) return;
    while (!this.#isOver) {
      const slot = this.#slots[0];
      if (slot === undefined || slot.answer === null) break;
      this.#slots.shift();
      if (slot.answer === "end") this.#isOver = true;
      else this.#unsent.add(slot.answer);
    }
    this.#send();
    // Requests that were sent ahead take turns with other connections. A write does not wait: with acks=0 its client may
    // close the connection at any moment.
    if (this.#inbox.waiting.at(0)?.isWrite === false) this.#inTurn(() => this.#goOn());
    else this.#next();
    this.#pace();
    const isDone = this.#isEnding || (this.#endedBy === "client" && !this.#inbox.hasMore);
    if (isDone && this.#isAnswered) this.#end();
  }

  #send(): void {
    const wire = this.#wire;
    // Bun may tell no close of a paused socket that was reset. One that is read may still bring writes with acks=0.
    if (!this.#unsent.send(wire) && this.#slots.length === 0)
      this.#parts.setTimer(lingerMs, () => wire.terminate());
    const left = this.#unsent.bytes;
    if (left > 0) return this.#parts.unsent.take(this, left);
    this.#parts.unsent.leave(this);
    if (this.#isOver) this.#close();
  }

  /** Reads the socket, or lets the client wait. */
  #pace(): void {
    if (this.#isClosed) return;
    // One client's quota must not hold up the others.
    if (this.#muted !== null) this.#inbox.leaveRooms();
    if (this.#inbox.canParse && !this.#willParse) this.#parseInTurn();
    const isCrowded =
      this.#isHeldBack || this.#slots.length >= pausingWrites || this.#inbox.hasEnough;
    const mustWait = isCrowded || (this.#slots.length > 0 && this.#parts.pressure.holds(this));
    if (mustWait === this.#isPaused) return;
    this.#isPaused = mustWait;
    if (mustWait) this.#wire.pause();
    else this.#wire.resume();
  }

  /** Who speaks HTTP reads what is wrong in the answer; of TLS only the log can tell. */
  #refuse({ told, detail }: BadStart): void {
    if (told === "") this.#say("warn", "TLS was spoken to the Kafka port, which has none", {});
    else if (told !== undefined) this.#wire.write(new TextEncoder().encode(told));
    if (detail !== undefined)
      this.#say("warn", "A connection to the Kafka port was closed", { detail });
    this.#close();
  }

  #close(): void {
    this.#endedBy ??= "node";
    this.#end();
    this.closed();
  }

  /** Under TLS and on Deno the socket stays until the client closes its side, which an idle one never does. */
  #end(): void {
    this.#goneAt ??= this.#parts.now() + lingerMs;
    this.#wire.end();
  }

  #say(level: "warn" | "error", message: string, facts: object): void {
    this.#parts.say(level, message, { from: this.#session.caller.host, ...facts });
  }
}
