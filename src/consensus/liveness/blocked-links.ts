// Whether this node's line lets heartbeats pass and loses large packets, as a wrong MTU does (hashicorp/raft issue 612).
//
// Such a connection stalls, is given up by its watchdog, opens again at once, and stalls with the next large packet. So its stalls
// toward different peers seldom coincide, and a node that has stopped leading sees none: they are remembered.
//
// Promise: pure, told the time. Only a stall during which heartbeats passed both ways counts, so a cut or a pause leaves no trace.
// Never blocked unless a majority of the nodes can lead without this one: where all lines are bad, nobody is. Left to others: what
// follows from it (node-health.ts).

/** Below the 5 s after which the watchdog ends the connection, and with it the stall. */
const stalledMsMax = 4_000;
/** Then the node is tried again: nothing but a large packet shows that the line was mended. */
const rememberedMs = 30_000;
/** Observations further apart: this node stood still. */
const pauseMs = 1_000;

export interface LinkVitals {
  readonly nodeId: number;
  /** How long appends and calls have made no progress, in the worse direction, ms. */
  readonly stalledMs: number;
  /** Heartbeats pass both ways. */
  readonly isActive: boolean;
  readonly canLead: boolean;
}

interface Link {
  readonly activeSince: number;
  readonly stalledAt: number;
}

export class BlockedLinks {
  #links = new Map<number, Link>();
  #observedAt = -Infinity;
  #isBlocked = false;
  /** When it ceased to be blocked because the others need it. It stays so for a while: nodes that find each other blocked would
   *  all give way, and all return, again and again. */
  #neededAt = -Infinity;

  /** Takes the links to all peers, with each heartbeat. True: this node is blocked. Cost: O(peers). */
  observe(links: readonly LinkVitals[], nowMs: number): boolean {
    const hasPaused = nowMs - this.#observedAt > pauseMs;
    this.#observedAt = nowMs;
    const known = this.#links;
    this.#links = new Map();
    let blocked = 0;
    for (const { nodeId, stalledMs, isActive } of links) {
      const link = known.get(nodeId) ?? { activeSince: nowMs, stalledAt: -Infinity };
      const activeSince = isActive && !hasPaused ? link.activeSince : nowMs;
      const isStalled = Math.min(stalledMs, nowMs - activeSince) > stalledMsMax;
      const stalledAt = isStalled ? nowMs : link.stalledAt;
      this.#links.set(nodeId, { activeSince, stalledAt });
      if (nowMs - stalledAt < rememberedMs) blocked += 1;
    }
    const nodes = links.length + 1;
    const able = links.filter(({ canLead }) => canLead).length;
    if (this.#isBlocked && 2 * able <= nodes) this.#neededAt = nowMs;
    const isNeeded = 2 * able <= nodes || nowMs - this.#neededAt < rememberedMs;
    return (this.#isBlocked = 2 * blocked >= nodes && !isNeeded);
  }
}
