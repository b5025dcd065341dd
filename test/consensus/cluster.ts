// Hosts of one cluster, and on each of them machines whose state is what was said to them.

import { assert } from "../../src/assert.ts";
import type { HostOptions } from "../../src/consensus/host.ts";
import type { ReplicaIdentity } from "../../src/consensus/identity.ts";
import type {
  InitialMembers,
  EntryDraft,
  Replica,
  Role,
  StateMachine,
  StateSink,
} from "../../src/consensus/replica.ts";
import type { Refusal } from "../../src/errors.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";
import type { LogIndex, Term } from "../../src/quantities.ts";
import { VirtualCluster, VirtualNode, type Process } from "../world/virtual-cluster.ts";
import type { VirtualWorld } from "../world/virtual-world.ts";

/** A machine whose state is the list of texts that its entries carry, in order; `padding` more parts make it large. */
export class Words implements StateMachine {
  said: string[] = [];
  padding: readonly Uint8Array[] = [];
  restores = 0;
  roles: Role[] = [];
  lost: { index: number; refusal: Refusal }[] = [];
  #time = 0;

  restore(): StateSink {
    const parts: Uint8Array[] = [];
    return {
      take: (part) => void parts.push(part),
      end: () => {
        this.restores += 1;
        const [said, ...padding] = parts;
        this.said = JSON.parse(new TextDecoder().decode(said)) as string[];
        this.padding = padding;
      },
    };
  }

  apply(entries: readonly LogEntry[]): void {
    for (const { kind, meta, batch, time } of entries) {
      // As partitions do.
      assert(time >= this.#time, () => `Entry time ran back: ${this.#time} to ${time}`);
      this.#time = time;
      if (kind === entryKinds.command) this.said.push(new TextDecoder().decode(meta!));
      if (kind === entryKinds.data) this.said.push(new TextDecoder().decode(batch!.bytes.slice()));
    }
  }

  snapshot(): Iterable<Uint8Array> {
    return [new TextEncoder().encode(JSON.stringify(this.said)), ...this.padding];
  }

  onRole(role: Role): void {
    this.roles.push(role);
  }

  onReady(_term: Term): void {}

  onLost(index: LogIndex, refusal: Refusal): void {
    this.lost.push({ index, refusal });
  }
}

export interface Hosted {
  readonly replica: Replica;
  readonly machine: Words;
}

export class TestNode extends VirtualNode<true> {
  readonly wanted: { logId: string; incarnation: number }[] = [];
  readonly hosted = new Map<string, Hosted>();
  /** What was told of damaged replicas, and batches that were set aside, as texts. */
  readonly damage: string[] = [];
  readonly kept: string[] = [];
  readonly #world: VirtualWorld;

  constructor(cluster: TestCluster, nodeId: number) {
    super(cluster, nodeId);
    this.#world = cluster.world;
  }

  /** `sole`: this replica in its first incarnation. */
  get id(): ReplicaIdentity {
    return { nodeId: this.nodeId, incarnation: 1 };
  }

  /** Runs until it has come up. */
  override start(): Promise<void> {
    return this.#world.until(super.start());
  }

  protected override hostOptions(): Partial<HostOptions> {
    return {
      onWanted: (logId, incarnation) => void this.wanted.push({ logId, incarnation }),
      keep: (_of, batches) => {
        for (const bytes of batches) this.kept.push(new TextDecoder().decode(bytes.slice()));
        return Promise.resolve("a folder");
      },
    };
  }

  protected async boot({ host }: Process): Promise<true> {
    host.clock.countBy(String);
    host.onDamage(({ fault }) => void this.damage.push(fault.message));
    for (const logId of host.logIds()) await this.#open(logId);
    return true;
  }

  create(logId: string, initialMembers: InitialMembers): Replica {
    const machine = new Words();
    const replica = this.host.create(logId, machine, initialMembers);
    this.hosted.set(logId, { replica, machine });
    return replica;
  }

  open(logId: string): Promise<Replica> {
    return this.#world.until(this.#open(logId));
  }

  async #open(logId: string): Promise<Replica> {
    const machine = new Words();
    const replica = await this.host.open(logId, machine);
    this.hosted.set(logId, { replica, machine });
    return replica;
  }

  override crash(): void {
    super.crash();
    this.hosted.clear();
  }
}

export class TestCluster extends VirtualCluster<TestNode> {
  constructor(seed = 13) {
    // Small, so that little data makes many files.
    super(seed, { fileBytesMax: 400_000, fileRowsMax: 500, cacheBytesMax: 4_000_000 });
  }

  static async of(count: number, seed?: number): Promise<TestCluster> {
    const cluster = new TestCluster(seed);
    await cluster.add(count);
    return cluster;
  }

  async add(count = 1): Promise<void> {
    const first = this.nodes.length + 1;
    const added = Array.from({ length: count }, (_, i) => new TestNode(this, first + i));
    this.nodes.push(...added);
    for (const node of added) await node.start();
    for (const node of this.living) node.transport.setPeers(this.peers());
    await this.world.run(50);
  }

  /** A group on all of the nodes, voters in their first incarnation. */
  group(logId: string, on: readonly TestNode[] = this.nodes): void {
    const voters = on.map(({ id }) => id);
    for (const node of on) node.create(logId, { incarnation: 1, voters });
  }

  on(nodeId: number, logId = "g"): Hosted {
    const hosted = this.node(nodeId).hosted.get(logId);
    if (hosted === undefined) throw new Error(`Node ${nodeId} hosts no ${logId}`);
    return hosted;
  }

  /** Runs until some living node leads and is ready; its node. */
  async leader(logId = "g", msMax = 20_000): Promise<TestNode> {
    return this.eventually(`a leader of ${logId}`, () => this.leading(logId), msMax);
  }

  /** Wakes the group on every node that has it. */
  wake(logId = "g"): void {
    for (const node of this.nodes) {
      const hosted = node.alive ? node.hosted.get(logId) : undefined;
      hosted?.replica.leader(30_000).catch(() => undefined);
    }
  }

  /** Proposes the words at the leader and runs until they are committed there. */
  async say(node: TestNode, words: readonly string[], logId = "g"): Promise<void> {
    const { replica, machine } = this.on(node.nodeId, logId);
    for (const word of words) {
      const proposed = replica.propose(command(replica, word), replica.role.term);
      if (!proposed.ok) throw new Error(`Cannot say ${word}: ${proposed.detail}`);
    }
    const last = words.at(-1)!;
    await this.eventually(`${last} at node ${node.nodeId}`, () => machine.said.includes(last));
  }

  /** Runs until every given node has heard all of the words in order. */
  async heard(
    words: readonly string[],
    on: readonly TestNode[] = this.nodes,
    logId = "g",
  ): Promise<void> {
    const wanted = JSON.stringify(words);
    for (const node of on) {
      const heard = () => JSON.stringify(this.on(node.nodeId, logId).machine.said);
      try {
        await this.eventually("the words", () => heard() === wanted);
      } catch {
        throw new Error(`Node ${node.nodeId} must hear ${wanted}, heard ${heard()}`);
      }
    }
  }
}

export function command(replica: Replica, word: string): EntryDraft {
  return {
    kind: entryKinds.command,
    baseOffset: replica.nextOffset,
    offsetCount: 0,
    maxTimestamp: -1,
    meta: new TextEncoder().encode(word),
    batch: null,
  };
}

/** One record whose batch is the word's bytes (the host does not look into batches). */
export function record(node: TestNode, replica: Replica, word: string): EntryDraft {
  const bytes = new TextEncoder().encode(word);
  const batch = node.slabs.allocate(bytes.length);
  batch.bytes.set(bytes);
  return {
    kind: entryKinds.data,
    baseOffset: replica.nextOffset,
    offsetCount: 1,
    maxTimestamp: 1,
    meta: null,
    batch,
  };
}
