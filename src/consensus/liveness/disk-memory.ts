// Nodes remember how much each other's disks had, so that one that comes back with less hears of it before it votes.
//
//   N --> P   "I have 105"                                      while N runs: after each heartbeat in which that grew
//   N, back   "I am another start, I have 60: what do you know?"
//   P --> N   "105"                                             N has lost something: an older copy of its folder, a disk
//                                                               that lied about a sync, a power cut under durability "os"
//
// Once N has gone on with another disk, or has settled a loss, its count begins lower, and a folder from before may have more. So N
// also tells its disk's generation, which grows with each of those: a folder of an earlier one is old, whatever it has.
//
// A replica that voted or acknowledged, and does not know it any more, could give a majority to a log that lacks
// committed entries. So what N found at its start neither votes nor campaigns until every peer has answered, or for
// waitMs: one that is gone must not keep the others from electing a leader. One that is connected is busy, and gets more
// time. When all lose power together nobody remembers, and all go on with what they have. Promise: nothing is written; a
// packet a peer and heartbeat at most; an answer that comes late is heard too. What was lost for certain is told once;
// until the owner has written it down (settled()) the peers keep their memory. Left to others: which replicas that
// concerns (host).

import type { Levels } from "../../levels.ts";
import type { InPacket } from "../../transport/transport.ts";
import type { Timer, World } from "../../world.ts";
import type { PacketWay } from "../wire/packet-kinds.ts";
import { heartbeatMs } from "./failure-detector.ts";
import { bootIdFrom } from "./heartbeat.ts";
import { decodeReach, encodeReach, writesGenerations, type Reach } from "./reach.ts";

/** So long a node that starts waits for the memory of others, ms. */
export const waitMs = 1_000;
/** ... and for one that is connected: its word came late where many nodes shared a machine, and a vote was given. */
export const busyMsMax = 3_000;
/** ... and for a member that calls and is not known here yet: another peer has to tell its address and key first. */
const unknownMsMax = 10_000;

/** How far a disk has come. */
type Extent = Pick<Reach, "durable" | "generation">;

const nothing: Extent = { durable: 0, generation: 0 };

/** What this node knows of another one's disk. */
interface Known {
  readonly bootId: number;
  readonly last: Extent;
  /** The most of each that was told by its former starts; nothing once all of it is made good. */
  readonly before: Extent;
}

export interface DiskMemoryOptions {
  readonly world: World;
  readonly transport: PacketWay;
  readonly levels: Levels;
  /** Of the disk at the start, and now. It never falls, and what it says now outlasts a crash. */
  readonly generation: () => { readonly found: number; readonly durable: number };
  /** Of the journal. */
  readonly reach: () => { readonly found: number; readonly durable: number };
  /** The journal held replicas at the start: else there is nothing to wait for. */
  readonly holds: boolean;
  /** The disk had more once, as that node remembers. */
  readonly onLoss: (nodeId: number) => void;
  /** Nothing is waited for any more. */
  readonly onGreeted: () => void;
}

export class DiskMemory {
  readonly #options: DiskMemoryOptions;
  readonly #bootId: number;
  readonly #known = new Map<number, Known>();
  /** Peers that have answered. */
  readonly #heard = new Set<number>();
  /** What each was told last, as text. */
  readonly #told = new Map<number, string>();
  /** Members that called before they were known here. */
  readonly #unknown = new Set<number>();
  readonly #startedAt: number;
  #timer: Timer | null = null;
  #patience: Timer | null = null;
  #waits: boolean;
  #lost = false;
  /** A wait has ended since the start. */
  wasGreeted = false;

  constructor(options: DiskMemoryOptions) {
    this.#options = options;
    const { world, holds } = options;
    this.#bootId = bootIdFrom(world.random());
    this.#startedAt = world.monotonic();
    this.#waits = holds;
    if (holds) this.#waitFor(waitMs);
  }

  /** What was found at the start must not vote yet. */
  get waits(): boolean {
    return this.#waits;
  }

  /** A connection is open. */
  onUp(nodeId: number): void {
    this.#told.delete(nodeId);
    this.#tell(nodeId, null);
    this.#timer ??= this.#options.world.setTimer(heartbeatMs, () => this.#heartbeat());
  }

  /** A member calls that joined after the folder was written. If that is an old copy, this member may be the only one to know. */
  onUnknown(nodeId: number): void {
    const { world, holds } = this.#options;
    const leftMs = this.#startedAt + unknownMsMax - world.monotonic();
    if (!holds || leftMs <= 0 || this.#heard.has(nodeId)) return;
    this.#unknown.add(nodeId);
    this.#waits = true;
    this.#patience?.cancel();
    this.#patience = world.setTimer(leftMs, () => this.#greeted());
  }

  /** A node that called unknown was removed from the cluster, so it is never asked. */
  onRemoved(nodeId: number): void {
    if (this.#unknown.has(nodeId)) this.#recalled(nodeId, nothing);
  }

  onPacket({ from, head }: InPacket): void {
    const reach = decodeReach(head);
    if (!reach.ok) return;
    const known = this.#remember(from, reach);
    if (reach.asks) this.#tell(from, known);
    if (reach.recalledBootId === this.#bootId)
      this.#recalled(from, { durable: reach.recalled, generation: reach.recalledGeneration });
  }

  /** What was lost is written down: the peers may forget what they knew. */
  settled(): void {
    this.#lost = false;
    this.#tellAll();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#patience?.cancel();
    this.#waits = false;
  }

  #remember(from: number, { bootId, durable, generation, whole }: Reach): Known {
    const had = this.#known.get(from) ?? { bootId, last: nothing, before: nothing };
    const before = had.bootId === bootId ? had.before : furthest(had.before, had.last);
    // A disk of an earlier generation cannot speak for a later one, of which a copy may come back yet.
    const isMadeGood = whole && generation >= before.generation;
    const known = { bootId, last: { durable, generation }, before: isMadeGood ? nothing : before };
    this.#known.set(from, known);
    return known;
  }

  #recalled(from: number, { durable, generation }: Extent): void {
    if (this.#heard.has(from)) return;
    this.#heard.add(from);
    const isSuperseded = generation > this.#options.generation().found;
    if (isSuperseded || durable > this.#options.reach().found) {
      this.#lost = true;
      this.#options.onLoss(from);
    }
    const wasUnknown = this.#unknown.delete(from);
    if (this.#unknown.size > 0) return;
    const peers = this.#options.transport.links();
    if (peers.every(({ nodeId }) => this.#heard.has(nodeId))) this.#greeted();
    else if (wasUnknown) this.#waitFor(waitMs);
  }

  #waitFor(ms: number): void {
    this.#patience?.cancel();
    this.#patience = this.#options.world.setTimer(ms, () => {
      const links = this.#options.transport.links();
      const isBusy = links.some(({ nodeId, connected }) => connected && !this.#heard.has(nodeId));
      if (ms === waitMs && isBusy) this.#waitFor(busyMsMax - waitMs);
      else this.#greeted();
    });
  }

  #greeted(): void {
    this.#patience?.cancel();
    if (!this.#waits) return;
    this.#waits = false;
    this.wasGreeted = true;
    this.#options.onGreeted();
  }

  #heartbeat(): void {
    this.#timer = this.#options.world.setTimer(heartbeatMs, () => this.#heartbeat());
    this.#tellAll();
  }

  #tellAll(): void {
    for (const { nodeId, connected } of this.#options.transport.links())
      if (connected) this.#tell(nodeId, null);
  }

  /** `recalls`: what is known of the node, which asked. */
  #tell(nodeId: number, recalls: Known | null): void {
    const { levels } = this.#options;
    const { durable } = this.#options.reach();
    const generation = writesGenerations(levels) ? this.#options.generation().durable : 0;
    const asks = !this.#heard.has(nodeId);
    const whole = !asks && !this.#lost;
    const told = `${durable} ${generation} ${whole}`;
    if (recalls === null && !asks && this.#told.get(nodeId) === told) return;
    const reach = {
      bootId: this.#bootId,
      durable,
      generation,
      asks,
      whole,
      recalledBootId: recalls?.bootId ?? 0,
      recalled: recalls?.before.durable ?? 0,
      recalledGeneration: recalls?.before.generation ?? 0,
    };
    const head = encodeReach(reach, levels);
    if (this.#options.transport.send(nodeId, "control", { head, body: [] }))
      this.#told.set(nodeId, told);
  }
}

const furthest = (a: Extent, b: Extent): Extent => ({
  durable: Math.max(a.durable, b.durable),
  generation: Math.max(a.generation, b.generation),
});
