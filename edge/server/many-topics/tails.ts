// The tails of many topics behind one connection: each is an ordinary one (tail-connection.ts), and they share its room.
//
// Promise: every message carries the cursor behind it, over all topics, so that whoever comes back with the last one misses
// nothing and gets nothing twice. Records are taken only while there is room, the topics in turn. Left to others: which topics
// (choice.ts), how messages travel (answer.ts).

import type { TopicView } from "../../../src/broker/broker.ts";
import { granted, refusalOf, refuse, type Refusal } from "../../../src/errors.ts";
import type { Member } from "../../../src/sockets/crowd.ts";
import { headerNames, tailTimes } from "../../contract/names.ts";
import type { Deadline } from "../deadlines.ts";
import { problemOf } from "../problem.ts";
import { TailConnection, type TailLine, type TailStart } from "../tail-connection.ts";
import type { Events, TailEnd } from "../tail-reader.ts";
import { joinCursors, tooMany, type TopicChoice } from "./choice.ts";
import type { ManyTopicsCall } from "./route.ts";

export interface Message {
  readonly members: { readonly type: string; readonly [name: string]: unknown };
  /** JSON texts, parted by commas. Borrowed. */
  readonly records?: Uint8Array;
  readonly cursor: string;
}

export interface Channel {
  /** For records; else Tails.resume() follows. The few other messages are sent all the same. */
  readonly hasRoom: boolean;
  send(message: Message): void;
  /** Once. null: the door closes, or others need the room. */
  end(why: Refusal | null): void;
}

export interface Beginning {
  readonly choice: TopicChoice;
  readonly starts: readonly TailStart[];
  /** Names that the choice has looked at. */
  readonly seen: ReadonlySet<string>;
}

interface Followed {
  /** Behind what was sent; "": it is not told yet. */
  cursor: string;
  /** null: while it is made. */
  tail: TailConnection | null;
}

export class Tails implements Member {
  readonly address: string;
  readonly #call: ManyTopicsCall;
  readonly #choice: TopicChoice;
  readonly #channel: Channel;
  /** By name; the one that sent last stands last. */
  readonly #followed = new Map<string, Followed>();
  /** Names of topics that may be new. */
  readonly #changed = new Set<string>();
  readonly #stops: (() => void)[] = [];
  /** Due when nothing was said for a while, or soon after records were passed over. */
  readonly #sign: Deadline = { dueAt: Infinity, expire: () => this.#giveSign() };
  /** While room that came back is handed out: who may take it now. */
  #turn: Followed | null = null;
  /** Another round is needed. */
  #isWanted = false;
  #isLooking = false;
  #isOver = false;

  constructor(call: ManyTopicsCall, choice: TopicChoice, channel: Channel) {
    this.address = call.context.request.address;
    this.#call = call;
    this.#choice = choice;
    this.#channel = channel;
  }

  begin({ starts, seen }: Beginning): void {
    const { broker, closing, feeds, waiters } = this.#call.services;
    if (closing.aborted) return this.drop();
    waiters.take(this);
    this.#stops.push(
      feeds.onClose(() => this.drop()),
      broker.topics.onCreated((name) => this.#lookAt([name])),
      this.#call.watch(
        (why) => this.#end(why),
        () => this.#forbidden(),
      ),
    );
    for (const start of starts) this.#follow(start);
    this.#send({ type: "checkpoint", topics: [...this.#followed.keys()] });
    this.#lookAt(this.#choice.candidates().filter((name) => !seen.has(name)));
  }

  /** The channel has room again. */
  resume(): void {
    this.#isWanted = true;
    if (this.#turn === null) void this.#goRound();
  }

  drop(): void {
    this.#end(null);
  }

  /** The caller is gone. Idempotent. */
  left(): void {
    const { deadlines, waiters } = this.#call.services;
    this.#isOver = true;
    for (const stop of this.#stops.splice(0)) stop();
    for (const { tail } of this.#followed.values()) tail?.left();
    deadlines.remove(this.#sign);
    waiters.leave(this);
  }

  /** One after another: else all that are behind would read at once for the room of one, and one that is live would take it. */
  async #goRound(): Promise<void> {
    while (this.#isWanted && this.#channel.hasRoom && !this.#isOver) {
      this.#isWanted = false;
      for (const followed of Array.from(this.#followed.values())) {
        if (!this.#channel.hasRoom) break;
        this.#turn = followed;
        await followed.tail?.resume();
      }
    }
    this.#turn = null;
  }

  #hasRoomFor(followed: Followed): boolean {
    if (this.#turn === null || this.#turn === followed) return this.#channel.hasRoom;
    this.#isWanted = true;
    return false;
  }

  #follow(start: TailStart): void {
    if (this.#isOver) return;
    const { services, context } = this.#call;
    const { topic } = start.subject;
    const followed: Followed = { cursor: "", tail: null };
    const line: TailLine = {
      hasRoom: () => this.#hasRoomFor(followed),
      send: (events) => this.#take(topic, followed, events),
      end: (why) => this.#ended(topic, why),
    };
    this.#followed.set(topic, followed);
    followed.tail = new TailConnection(services, context, { ...start, line });
    // To make room for it, another one of these may have been dropped.
    if (this.#isOver) followed.tail.left();
  }

  #take(topic: string, followed: Followed, { bytes, records, id, gap }: Events): void {
    const hasMoved = followed.cursor !== id && followed.cursor !== "";
    followed.cursor = id;
    if (gap !== undefined) return this.#send({ type: "gap", topic, ...gap });
    if (records === 0) return hasMoved ? this.#awaitSign(tailTimes.checkpointMs) : undefined;
    this.#followed.delete(topic);
    this.#followed.set(topic, followed);
    this.#send({ type: "records" }, bytes);
  }

  #ended(topic: string, why: TailEnd | null): void {
    if (why?.over !== "deleted") return this.#end(why?.over ?? null);
    this.#followed.delete(topic);
    this.#send({ type: "deleted", topic });
    this.#lookAt([topic]);
  }

  #lookAt(names: readonly string[]): void {
    for (const name of names) if (!this.#followed.has(name)) this.#changed.add(name);
    if (this.#changed.size > 0 && !this.#isLooking) void this.#look();
  }

  /** Never rejects. */
  async #look(): Promise<void> {
    this.#isLooking = true;
    try {
      while (this.#changed.size > 0 && !this.#isOver) {
        // A new topic is told to thousands of tails at once.
        await this.#call.step();
        const names = [...this.#changed];
        this.#changed.clear();
        for (const view of await this.#choice.among(names)) this.#add(view);
      }
    } catch (thrown) {
      this.#end(refusalOf(thrown));
    }
    this.#isLooking = false;
  }

  #add(view: TopicView): void {
    if (this.#followed.has(view.name)) return;
    const { topics } = this.#call.services.broker;
    const views = [...this.#followed.keys()].flatMap((name) => topics.named(name) ?? []);
    granted(tooMany([...views, view]));
    this.#follow(this.#choice.fromStart(view));
    this.#send({ type: "added", topic: view.name });
  }

  #forbidden(): Refusal | null {
    for (const name of this.#followed.keys()) {
      const refusal = this.#choice.forbidden(name);
      if (refusal !== null) return refusal;
    }
    return null;
  }

  #giveSign(): void {
    if (this.#wouldMissTopics()) return this.#end(cutOff());
    if (this.#channel.hasRoom) this.#send({ type: "checkpoint" });
    else this.#awaitSign(tailTimes.commentMs);
  }

  /** Only the tail of a topic notices a cut (lag-watch.ts). Without one, a checkpoint would pass for "none was made". */
  #wouldMissTopics(): boolean {
    const { services, context } = this.#call;
    const { cluster } = services.broker;
    if (this.#followed.size > 0 || context.headers[headerNames.consistency] === "local")
      return false;
    return !cluster.spansRegions() && cluster.isInMinority();
  }

  /** No later than in so many ms. */
  #awaitSign(ms: number): void {
    const { deadlines, world } = this.#call.services;
    const now = world.monotonic();
    const { dueAt } = this.#sign;
    this.#sign.dueAt = dueAt > now ? Math.min(dueAt, now + ms) : now + ms;
    deadlines.add(this.#sign);
  }

  #send(members: Message["members"], records?: Uint8Array): void {
    if (this.#isOver) return;
    this.#sign.dueAt = Infinity;
    this.#awaitSign(tailTimes.commentMs);
    const cursor = joinCursors(Array.from(this.#followed.values(), (one) => one.cursor));
    this.#channel.send(records === undefined ? { members, cursor } : { members, records, cursor });
  }

  #end(why: Refusal | null): void {
    if (why !== null)
      this.#send({ type: "problem", problem: problemOf(why, this.#call.context.requestId) });
    if (this.#isOver) return;
    this.left();
    this.#channel.end(why);
  }
}

function cutOff(): Refusal {
  const detail =
    "Cannot hear of new topics here: this node has no connection to most of the cluster. Ask another node";
  return refuse("node_unreachable", detail, { retryAfterMs: 1_000 });
}
