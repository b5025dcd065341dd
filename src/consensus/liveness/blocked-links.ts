// Whether this node's line lets heartbeats pass and loses large packets, as a wrong MTU does (hashicorp/raft issue 612).
//
// Such a connection stalls, is given up by its watchdog, opens again at once, and stalls with the next large packet. So its stalls
// toward different peers seldom coincide, and a node that has stopped leading sees none: they are remembered.
//
// One stalled link does not tell which of its ends is at fault, and the others may never carry anything large. So while one is
// stalled, both ends probe their other links: a large packet goes there and back, and stalls like any other where it is lost.
// The nearest come first, and one that passes clears the node's own line. Probing further would only show that the line between two
// regions is bad, to every node in turn: each would give way, though its logs have their majority at home.
//
// Promise: pure, told the time. Only a stall during which heartbeats passed both ways counts, so a cut or a pause leaves no trace.
// Never blocked unless a majority of the nodes can lead without this one, also where all lines are bad. Left to others: what
// follows from it (node-health.ts).

import type { OutPacket } from "../../transport/transport.ts";
import { packetKinds } from "../wire/packet-kinds.ts";
import { nearMs } from "./round-trips.ts";

/** Below the 5 s after which the watchdog ends the connection, and with it the stall. */
const stalledMsMax = 4_000;
/** Then the node is tried again: nothing but a large packet shows that the line was mended. */
const rememberedMs = 30_000;
/** From a link's last probe or stall to its next probe. Soon enough to stall again before it is forgotten; late enough that
 *  probes, whose stalls cause more probes, come to an end. */
const probeAgainMs = 20_000;
/** More than a jumbo frame. */
const padding = new Uint8Array(9_216);
/** Observations further apart: this node stood still. */
const pauseMs = 1_000;

export interface LinkVitals {
  readonly nodeId: number;
  /** How long this node's appends and calls have made no progress, ms. */
  readonly stalledMs: number;
  /** The same of the peer's to this node. */
  readonly inboundStalledMs: number;
  /** Heartbeats pass both ways. */
  readonly isActive: boolean;
  readonly canLead: boolean;
  readonly tripMs: number;
}

interface Link {
  readonly activeSince: number;
  readonly stalledAt: number;
  readonly tripMs: number;
  probedAt: number;
}

const never = { stalledAt: -Infinity, probedAt: -Infinity };

export class BlockedLinks {
  #links = new Map<number, Link>();
  #observedAt = -Infinity;
  #isBlocked = false;
  /** When it ceased to be blocked because the others need it. It stays so for a while: nodes that find each other blocked would
   *  all give way, and all return, again and again. */
  #neededAt = -Infinity;
  #outboundStalledAt = -Infinity;
  #probes: readonly number[] = [];

  /** The nodes to be probed after this observation. None while the others need this node: a lost probe holds up its link. */
  get probes(): readonly number[] {
    return this.#probes;
  }

  /** None of its own packets has stalled lately. */
  get isOutboundClear(): boolean {
    return this.#observedAt - this.#outboundStalledAt >= rememberedMs;
  }

  /** Takes the links to all peers, with each heartbeat. True: this node is blocked. Cost: O(peers). */
  observe(links: readonly LinkVitals[], nowMs: number): boolean {
    const hasPaused = nowMs - this.#observedAt > pauseMs;
    this.#observedAt = nowMs;
    const known = this.#links;
    this.#links = new Map();
    let blocked = 0;
    for (const { nodeId, stalledMs, inboundStalledMs, isActive, tripMs } of links) {
      const link = known.get(nodeId) ?? { activeSince: nowMs, ...never };
      const activeSince = isActive && !hasPaused ? link.activeSince : nowMs;
      const worseMs = Math.max(stalledMs, inboundStalledMs);
      const isStalled = Math.min(worseMs, nowMs - activeSince) > stalledMsMax;
      const stalledAt = isStalled ? nowMs : link.stalledAt;
      this.#links.set(nodeId, { ...link, activeSince, stalledAt, tripMs });
      if (nowMs - stalledAt < rememberedMs) blocked += 1;
      if (stalledMs > stalledMsMax) this.#outboundStalledAt = nowMs;
    }
    const nodes = links.length + 1;
    const able = links.filter(({ canLead }) => canLead).length;
    if (this.#isBlocked && 2 * able <= nodes) this.#neededAt = nowMs;
    const isNeeded = 2 * able <= nodes || nowMs - this.#neededAt < rememberedMs;
    this.#probes = isNeeded ? [] : this.#takeProbes(nowMs);
    return (this.#isBlocked = 2 * blocked >= nodes && !isNeeded);
  }

  #takeProbes(nowMs: number): readonly number[] {
    if (!this.#links.values().some(({ stalledAt }) => stalledAt === nowMs)) return [];
    const active = [...this.#links].filter(([, { activeSince }]) => activeSince < nowMs);
    const clear = active.filter(([, { stalledAt }]) => nowMs - stalledAt >= rememberedMs);
    const tripMsMax = Math.min(...clear.map(([, { tripMs }]) => tripMs)) + nearMs;
    const due: number[] = [];
    for (const [nodeId, link] of active) {
      const isFresh = nowMs - Math.max(link.stalledAt, link.probedAt) < probeAgainMs;
      if (isFresh || link.tripMs > tripMsMax) continue;
      link.probedAt = nowMs;
      due.push(nodeId);
    }
    return due;
  }
}

/** For the lane of appends. */
export function encodeProbe(kind: "probe" | "probeEcho"): OutPacket {
  return { head: Uint8Array.of(packetKinds[kind]), body: [padding] };
}
