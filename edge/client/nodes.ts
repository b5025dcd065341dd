// Which node is asked: the nearest one that works, or the leader if it stands in that node's region.
//
//   best first:   ready   <   resting after a failure   <   not ready (cut off, say)   <   silent
//
// Distance is the time to an answer's head less Rivulet-Took-Ms. Probes (GET /readyz) tell of nodes that are not in use. Only
// requests set them off, so an idle client is silent. In a cluster without regions the order of the URLs counts instead of
// distance. Promise: all of it is only a guess, for any node takes any request.

import { clientHeaders } from "../contract/names.ts";
import type { Environment, Fetch } from "./environment.ts";

/** A node's health. */
const ready = 0;
const notReady = 2;
const silent = 4;
const restMsMin = 1_000;
const restMsMax = 30_000;
/** A node with a long poll or a tail is probed so often. */
const quietMsMax = 5_000;
const knownMax = 256;

/** Times are monotonic ms. */
export class Node {
  readonly url: string;
  id: string | null = null;
  /** Without its zone. */
  region: string | undefined;
  tripMs = Infinity;
  /** As the last probe found it. */
  health = ready;
  heardAt = -Infinity;
  probedAt = -Infinity;
  restMs = 0;
  restsUntil = 0;
  /** The higher, the later it has failed. */
  failure = 0;
  /** Of requests that may be hedged (hedging.ts). */
  p95Ms = 0;
  unhedged = 0;
  /** The last Rivulet-Online by topic, whichever node told it. Kept with a client's first node. */
  readonly online = new Map<string, string>();

  constructor(url: string) {
    this.url = url;
  }
}

/** Outlives a client, since a Worker connects anew for each request. It holds no promise: those end with the request. */
const known = new WeakMap<Fetch, Map<string, Node>>();
let failures = 0;

/** Whether the node is ready. Rejects when it does not answer. */
type Probe = (node: Node) => Promise<boolean>;

export class Nodes {
  all: readonly Node[] = [];
  readonly #environment: Environment;
  readonly #probe: Probe;
  /** Node ids, by the path of a partition or of a topic. */
  readonly #leaders = new Map<string, string>();

  constructor(environment: Environment, probe: Probe) {
    this.#environment = environment;
    this.#probe = probe;
  }

  use(urls: readonly string[]): void {
    const { fetch } = this.#environment;
    const byUrl = known.get(fetch) ?? new Map<string, Node>();
    known.set(fetch, byUrl);
    if (byUrl.size > knownMax) byUrl.clear();
    this.all = [...new Set(urls)].map((url) => byUrl.get(url) ?? new Node(url));
    for (const node of this.all) byUrl.set(node.url, node);
  }

  /** The node for a request. Sets off the probes that are due. */
  choose(path: string): Node {
    this.#probeAll((node) => (node.health ? node.restMs : restMsMax));
    const [best] = this.#ranked();
    const id = this.#leaders.get(placeOf(path));
    const isNear = (node: Node) => node.region === best.region && this.#rank(node) === 0;
    return this.all.find((node) => node.id === id && isNear(node)) ?? best;
  }

  /** The best other node that works, on another host if there is one. */
  beside(node: Node): Node | undefined {
    const others = this.#ranked().filter((one) => one !== node && this.#rank(one) === 0);
    return others.find((one) => hostOf(one) !== hostOf(node)) ?? others[0];
  }

  /** The head of an answer has come. */
  heard(node: Node, { path, sentAt }: { path: string; sentAt: number }, answer: Response): void {
    const { headers, ok } = answer;
    const [leader, tookMs] = [headers.get(clientHeaders.leader), headers.get(clientHeaders.tookMs)];
    node.heardAt = this.#environment.monotonic();
    node.id = headers.get(clientHeaders.node);
    node.region = headers.get(clientHeaders.region)?.split("/")[0] ?? node.region;
    if (ok && !node.health) node.restMs = 0;
    if (ok && leader !== null) this.#leaders.set(placeOf(path), leader);
    if (tookMs === null || node.region === undefined) return;
    // Down at once, up slowly: a handshake or a pause makes a trip longer, nothing makes it shorter.
    const ms = node.heardAt - sentAt - Number(tookMs);
    node.tripMs = Math.min(ms, 0.9 * node.tripMs + 0.1 * ms);
  }

  /** A request has failed in a way that another node may not. */
  failed(node: Node, code: string): void {
    node.failure = ++failures;
    node.id = null;
    this.#rest(node);
    if (code === "region_cut_off")
      for (const one of this.all) if (one.region === node.region) one.health = notReady;
    this.#probeAll(() => restMsMin);
  }

  /** Asked again and again while an attempt lasts: whether its node has failed a probe that another one has passed. `wait`:
   *  whether the answer is overdue, or may take its time. */
  isLost(node: Node, wait: "overdue" | "long"): boolean {
    const now = this.#environment.monotonic();
    if (node.health || (wait === "overdue" && now - node.heardAt > restMsMin / 4))
      for (const one of this.all) void this.#probeOne(one, node.health ? one.restMs : 0);
    else void this.#probeOne(node, quietMsMax);
    return this.all.some((one) => one.health < node.health && now - one.heardAt < 2 * restMsMin);
  }

  #ranked(): Node[] {
    // Those that rest take turns, however far they are.
    const distance = (node: Node): number => (this.#rank(node) % 2 ? 0 : node.tripMs);
    return [...this.all].sort(
      (a, b) => this.#rank(a) - this.#rank(b) || distance(a) - distance(b) || a.failure - b.failure,
    );
  }

  #rank(node: Node): number {
    return node.health + Number(this.#environment.monotonic() < node.restsUntil);
  }

  #rest(node: Node): void {
    const now = this.#environment.monotonic();
    if (now < node.restsUntil) return;
    node.restMs = Math.min(restMsMax, 2 * node.restMs || restMsMin);
    node.restsUntil = now + node.restMs;
  }

  #probeAll(everyMs: (node: Node) => number): void {
    if (this.all.length === 1) return;
    const hasRegions = this.all.some(({ region }) => region);
    for (const node of this.all)
      if (hasRegions || node.health) void this.#probeOne(node, everyMs(node));
  }

  async #probeOne(node: Node, everyMs: number): Promise<void> {
    const now = this.#environment.monotonic();
    if (now - node.probedAt < Math.max(everyMs, restMsMin)) return;
    node.probedAt = now;
    try {
      const wasIdle = now - node.heardAt > quietMsMax;
      const wasLost = node.health !== ready;
      node.health = (await this.#probe(node)) ? ready : notReady;
      if (wasLost && !node.health) node.restsUntil = 0;
      // The first one has paid for the connection.
      if (wasIdle && node.region) await this.#probe(node);
    } catch {
      if (node.heardAt <= now) node.health = silent;
    }
    if (node.health) this.#rest(node);
  }
}

const hostOf = ({ url }: Node): string => new URL(url).hostname;

function placeOf(path: string): string {
  return /^\/v1\/topics\/[^/?]+(?:\/partitions\/\d+)?/.exec(path)?.[0] ?? "";
}
