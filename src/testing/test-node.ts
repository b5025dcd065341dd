// One node of a cluster within a test: a whole node, on a disk and at a place of its own, through all of its lives.
//
// Promise: kill() leaves what kill -9 leaves: on the disk what was committed, of the rest what happened to be; nobody is
// told. restart() is the same node again, at the same port. Left to others: its peers, and the network between them
// (test-cluster.ts).

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { serve } from "../../edge/serve.ts";
import { createMemoryStore } from "../journal/memory-store.ts";
import type { Store } from "../journal/store.ts";
import type { MemoryMeeting } from "../node/memory-peers.ts";
import { startNode, type NodeOptions, type RunningNode } from "../node/node.ts";
import type { Peer } from "../transport/transport.ts";
import { version } from "../version.ts";
import type { World } from "../world.ts";
import { doorOf, Life, storeOf, transportOf, worldOf } from "./life.ts";
import { sparePort } from "./spare-port.ts";
import type { TestJobOptions } from "./test-jobs.ts";
import { TestClient } from "./test-client.ts";

/** @internal */
export interface TestNodeParts {
  readonly meeting: MemoryMeeting;
  readonly world: World;
  /** Where the node meets the others; from 1. */
  readonly place: number;
  /** Folder of all nodes' folders; null: in memory. */
  readonly folder: string | null;
  readonly settings: Readonly<Record<string, string>>;
  readonly jobs: TestJobOptions;
  readonly corsOrigins: readonly string[];
  readonly region: string | null;
  /** For HTTP; 0: a free one. */
  readonly port: number;
}

export class TestNode extends TestClient {
  readonly #parts: TestNodeParts;
  readonly #memory: Store = createMemoryStore();
  #life = new Life();
  #node: RunningNode | null = null;
  #identity: RunningNode["identity"] | null = null;
  #port = 0;
  #kafkaPort = 0;
  #paused = false;

  /** @internal */
  constructor(parts: TestNodeParts) {
    super();
    this.#parts = parts;
  }

  /** Node id: what the cluster's methods and its answers call it. */
  get id(): number {
    return this.#identity?.nodeId ?? 0;
  }

  /** "http://127.0.0.1:20123", the same in every life. */
  override get url(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  /** Address of its Kafka port, the same in every life. */
  get kafka(): string {
    return `127.0.0.1:${this.#kafkaPort}`;
  }

  get isRunning(): boolean {
    return this.#node !== null && !this.#paused;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  /** The folder that it keeps its data in; null: in memory. */
  get dir(): string | null {
    const { folder, place } = this.#parts;
    return folder === null ? null : join(folder, `node-${place}`);
  }

  /** The node's own broker while it lives; for what HTTP does not tell.
   *  @internal */
  get running(): RunningNode | null {
    return this.#node;
  }

  /** `join`: URL of a member, for the first life of all nodes but the first; `peers`: what a later life knows of the
   *  others, where no folder tells.
   *  @internal */
  async start(join?: string, peers: readonly Peer[] = []): Promise<void> {
    const { meeting, place, settings, region, jobs, corsOrigins } = this.#parts;
    const life = new Life();
    this.#life = life;
    this.#port ||= this.#parts.port || (await sparePort());
    this.#kafkaPort ||= await sparePort();
    const network = meeting.at(place);
    const started = await startNode({
      storage: this.#storage(life, peers),
      http: { host: "127.0.0.1", port: this.#port, loopback: true },
      kafka: {
        listen: { host: "127.0.0.1", port: this.#kafkaPort },
        advertise: null,
        isMovable: false,
      },
      peer: { ...meeting.place(place, join), region },
      network: { ...network, transport: (self) => transportOf(life, network.transport(self)) },
      serve: (options) => serve({ ...options, door: doorOf(life, options.door) }),
      version,
      settings,
      jobs,
      corsOrigins,
      world: worldOf(life, this.#parts.world),
    });
    if ("heldBy" in started)
      throw new Error(`Cannot start: process ${started.heldBy?.pid ?? "?"} uses ${this.dir ?? ""}`);
    this.#node = started;
    this.#identity = started.identity;
  }

  /** As kill -9. Idempotent. */
  async kill(): Promise<void> {
    const node = this.#node;
    this.#node = null;
    this.#paused = false;
    this.#life.end();
    await node?.kill();
  }

  /** In order: what it leads is handed over first. Idempotent. */
  async stop(graceMs: number): Promise<void> {
    const node = this.#node;
    this.#node = null;
    await node?.stop({ graceMs });
  }

  /** As SIGSTOP; packets to it are the network's to hold. */
  pause(): void {
    this.#paused = true;
    this.#life.pause();
  }

  resume(): void {
    this.#paused = false;
    this.#life.resume();
  }

  #storage(life: Life, peers: readonly Peer[]): NodeOptions["storage"] {
    const identity = this.#identity === null ? {} : { identity: this.#identity };
    const { dir } = this;
    if (dir === null) return { memory: storeOf(life, this.#memory), peers, ...identity };
    mkdirSync(dir, { recursive: true });
    return { dir, through: (store) => storeOf(life, store) };
  }
}
