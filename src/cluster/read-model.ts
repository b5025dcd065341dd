// The read model: nodes, topics, partitions and configs as rows of state.db, for whoever wants to query them with SQL.
//
//   controller --changes--> ids of topics --(one message at a time)--> Worker --drizzle--> state.db
//
// Promise: nothing waits for it and nothing is decided by it; the file may be deleted at any time, the next start fills
// it anew; when it fails, it falls silent and says so in a counter, and the node goes on. Left to others: truth.

import type { Change, ClusterState, NodeState, TopicState } from "./cluster-state.ts";
import { idsOf } from "./layout.ts";
import type { Timer, World } from "../world.ts";
import { endedWorkersLeak } from "../ended-workers.ts";
import { lacksDescriptors, shortagePauseMs } from "../late-load.ts";
import { WorkerPort } from "../journal/worker-port.ts";
import { messageOf } from "../errors.ts";
import type { ReadModelVerbs } from "./read-model-worker.ts";

export interface ModelUpdate {
  /** All of them, the removed ones too. */
  readonly nodes: readonly NodeState[];
  /** The topics whose rows go; null: all. */
  readonly topicIds: readonly string[] | null;
  /** What takes their place, without the moves. */
  readonly topics: readonly TopicState[];
}

/** A Worker that rests this long is ended: its memory is worth more than the next fill. */
const restMsMax = endedWorkersLeak ? Infinity : 5_000;

/** From the start of the node to the first fill: the Worker's modules cost some 100 ms of a core. */
const startDelayMs = 1_000;

export interface ReadModelOptions {
  readonly world: World;
  readonly path: string;
  /** Read when a message is sent. */
  readonly state: () => ClusterState;
}

export class ReadModel {
  readonly #options: ReadModelOptions;
  /** null while there is nothing to do. */
  #worker: WorkerPort<ReadModelVerbs> | null = null;
  /** The Worker has the file open: it follows by changes. Else the next message is a fill. */
  #open = false;
  /** Something has changed since the last message. */
  #dirty = true;
  /** Of the topics that have changed since then. A move changes a topic several times for each of its partitions. */
  readonly #topicIds = new Set<string>();
  /** The call under way. Never rejects. */
  #busy: Promise<void> | null = null;
  #closing = false;
  #failure: string | null = null;
  #rest: Timer | null = null;

  /** The file is filled a little later, or with the first change: nothing competes with the start of the node. */
  constructor(options: ReadModelOptions) {
    this.#options = options;
    this.#rest = options.world.setTimer(startDelayMs, () => this.#send());
  }

  /** Why the model no longer follows, or null. */
  get failure(): string | null {
    return this.#failure;
  }

  /** A committed change. */
  changed(change: Change): void {
    if (this.#failure !== null || this.#closing || !concerns(change)) return;
    this.#dirty = true;
    if (this.#open && "topic" in change) this.#topicIds.add(change.topic.topicId);
    this.#send();
  }

  /** Settles when nothing is being written: the file says what the state says, or never will. */
  async idle(): Promise<void> {
    while (this.#busy !== null) await this.#busy;
  }

  /** Ends the Worker when the changes up to now are written. Idempotent. */
  async close(): Promise<void> {
    this.#closing = true;
    await this.idle();
    await this.#end();
  }

  /** The file is closed before the Worker ends; what comes next begins with a fill. */
  async #end(): Promise<void> {
    this.#rest?.cancel();
    if (this.#worker === null || this.#busy !== null) return;
    this.#open = false;
    this.#follow(this.#worker.call("close"));
    await this.idle();
    // A change that came meanwhile has opened it again.
    if (this.#open) return;
    this.#worker?.terminate();
    this.#worker = null;
  }

  #send(): void {
    if (this.#busy !== null || this.#failure !== null || (this.#closing && !this.#dirty)) return;
    this.#rest?.cancel();
    if (!this.#dirty) {
      this.#rest = this.#options.world.setTimer(restMsMax, () => void this.#end());
      return;
    }
    if (this.#worker === null && lacksDescriptors()) {
      this.#rest = this.#options.world.setTimer(shortagePauseMs, () => this.#send());
      return;
    }
    this.#worker ??= new WorkerPort("read-model-worker", this.#options.path);
    this.#follow(this.#worker.call("write", this.#update()));
    this.#topicIds.clear();
    this.#dirty = false;
    this.#open = true;
  }

  #update(): ModelUpdate {
    const state = this.#options.state();
    const topicIds = this.#open ? [...this.#topicIds] : null;
    const topics = topicIds?.flatMap((id) => state.topicById(id) ?? []) ?? state.data().topics;
    const nodes = [...state.nodes.values(), ...state.removedNodes.values()];
    return { nodes, topicIds, topics: topics.map((topic) => ({ ...topic, moves: new Map() })) };
  }

  #follow(call: Promise<unknown>): void {
    this.#busy = call
      .catch((thrown: unknown) => this.#fail(messageOf(thrown)))
      .then(() => this.#answered());
  }

  #answered(): void {
    this.#busy = null;
    this.#send();
  }

  /** For good: the next start of the node tries again. */
  #fail(detail: string): void {
    this.#failure ??= detail;
    this.#worker?.terminate();
    this.#worker = null;
  }
}

/** The tables hold nodes and topics alone: no incarnations, and not how far a move has come. */
function concerns(change: Change): boolean {
  if (change.kind !== "topicChanged") return change.kind === "nodeChanged" || "topic" in change;
  const { topic, before, partitions } = change;
  if (topic.configs !== before.configs) return true;
  return partitions.some((partition) => {
    const [now, former] = [topic.assignments[partition], before.assignments[partition] ?? []];
    return now !== former && idsOf(now).join() !== idsOf(former).join();
  });
}
