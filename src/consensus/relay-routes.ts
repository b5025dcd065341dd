// Which of a leader's appends go through another replica, so that a copy does not cross a far link.
//
//   leader (eu) -- order: "entries 812 to 840, term 7, this sum" --> source (us) -- the append --> learner (us)
//               <------------------------------ acknowledgement, as ever ------------------------------
//
// The source sends the very bytes that the leader would have sent, or nothing (relays.ts). So the core sees a network that is
// sometimes late or loses a message, and keeps what it always does: probing, the window, the throttle, the learner's check of
// index and term. The price: the leader reads the entries too, for their sum.
//
// Promise: only committed entries, only to a learner, so no commit waits for a source; a learner that gets nothing for two
// seconds is served by the leader. No timer: a learner that is behind is sent an append with each answer to a heartbeat.
// Left to others: snapshots and the compacted part of a log, which differs from replica to replica (state-sending.ts).

import type { RawNode } from "../../raft/index.ts";
import type { Message } from "../../raft/types.ts";
import { nodeOf } from "./identity.ts";
import { timeoutMs, withMargin } from "./liveness/round-trips.ts";
import type { Payload } from "./payload.ts";
import type { ReplicaContext } from "./replica-context.ts";
import { encodeOrder } from "./wire/relay-packets.ts";

/** After a doubt the leader sends by itself for so long. */
const restMs = 60_000;

interface Route {
  /** Raft id. */
  readonly source: number;
  /** Of the newest entries that went this way. */
  readonly lastIndex: number;
  /** What the learner had acknowledged then. */
  readonly match: number;
  /** Since when appends follow one another without an acknowledgement, monotonic ms; null: they do not. */
  readonly stalledAt: number | null;
}

type Core = RawNode<Payload>["core"];

/** Of one log. */
export class RelayRoutes {
  readonly #context: ReplicaContext;
  readonly #logId: string;
  /** By the learner's Raft id. */
  readonly #routes = new Map<number, Route>();
  readonly #restsUntil = new Map<number, number>();

  constructor(context: ReplicaContext, logId: string) {
    this.#context = context;
    this.#logId = logId;
  }

  /** For an append to a learner. False: the leader must send it. Cost: O(members), and a checksum where it is true. */
  send(core: Core, append: Message<Payload>): boolean {
    const { world, sender, liveness } = this.#context;
    const { to, index, entries } = append;
    const now = world.monotonic();
    const progress = core.tracker.progress(to);
    if (progress === undefined || now < (this.#restsUntil.get(to) ?? -Infinity)) return false;
    const { match } = progress;
    const known = this.#routes.get(to);
    const route = known !== undefined && match < known.lastIndex ? known : undefined;
    // An empty one only must not pass those that are on their way.
    if (route === undefined && entries.length === 0) return false;
    const stalledAt = route?.match === match ? (route.stalledAt ?? now) : null;
    if (stalledAt !== null && now - stalledAt > 2 * timeoutMs("silence", liveness?.longestTripMs))
      return this.#rest(to);
    const lastIndex = index + entries.length;
    const sources = lastIndex <= core.log.committed ? this.#sources(core, append) : [];
    const source = sources.find((id) => id === route?.source) ?? sources.at(0);
    // This one may pass those on their way, and be refused. Near the end of a busy log that could repeat for ever.
    if (source === undefined && route !== undefined && progress.state === "replicate")
      return this.#rest(to);
    if (source === undefined) return false;
    if (!sender.sendAnswer(source, encodeOrder(this.#logId, source, append))) return this.#rest(to);
    // An empty probe must not hide that the entries before it are still awaited.
    const awaited = entries.length === 0 ? route!.lastIndex : lastIndex;
    this.#routes.set(to, { source, lastIndex: awaited, match, stalledAt });
    return true;
  }

  /** Members that have the append's entries and are clearly nearer to its learner than the leader is; the nearest first. */
  #sources({ tracker, id: own }: Core, { to, index, entries }: Message<Payload>): number[] {
    const { liveness } = this.#context;
    const tripMs = (id: number): number | null =>
      liveness?.tripBetween(nodeOf(id), nodeOf(to)) ?? null;
    const ownMs = tripMs(own) ?? 0;
    const sources: number[] = [];
    for (const [id, { match }] of tracker.members) {
      if (nodeOf(id) === nodeOf(to) || match < index + entries.length) continue;
      const isNear = withMargin(tripMs(id) ?? Infinity) < ownMs;
      if (isNear && liveness?.active(nodeOf(id)) === true) sources.push(id);
    }
    return sources.sort((a, b) => tripMs(a)! - tripMs(b)!);
  }

  #rest(to: number): false {
    this.#routes.delete(to);
    this.#restsUntil.set(to, this.#context.world.monotonic() + restMs);
    return false;
  }
}
