// Whole nodes in virtual time with two buckets and one tiered partition, and the oracle for all that they answer about it.

import type { OffsetSpec } from "../../src/broker/broker.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import type { Refusal } from "../../src/errors.ts";
import type { Isolation, ReadConsistency } from "../../src/partition/append.ts";
import { baseOffsetAt, checkBatch, nextOffsetAt } from "../../src/records/batch-layout.ts";
import { batchOf, valuesIn } from "../broker/batches.ts";
import { Violation } from "../simulation/cluster/violation.ts";
import type { Machine } from "../simulation/controller/machine.ts";
import { Site } from "../simulation/controller/site.ts";
import { Stream } from "../world/random.ts";
import { SimulatedBucket } from "./simulated-bucket.ts";

export const place = { topic: "t", partition: 0 } as const;
export const tiered = {
  "remote.storage.enable": "true",
  "local.retention.bytes": "0",
  "retention.ms": "-1",
};
const settings = {
  "remote.log.manager.task.interval.ms": "300",
  "log.retention.check.interval.ms": "500",
};

export interface How {
  readonly consistency?: ReadConsistency;
  readonly isolation?: Isolation;
}

export function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation("tier", what);
}

export class TieredSite extends Site {
  readonly eu = new SimulatedBucket(this.time, new Stream(this.seed, "eu"));
  readonly us = new SimulatedBucket(this.time, new Stream(this.seed, "us"));
  /** By offset. A record's value is its timestamp. */
  readonly acknowledged = new Map<number, number>();
  /** Records before `asked` may be gone, those before `done` must be. */
  readonly deleted = { asked: 0, done: 0 };
  readonly faults: string[] = [];
  /** Of nodes that start from now on. */
  hasTier = true;
  #timestamp = 0;

  /** The nodes are in eu, us and ap in turn. Of fewer than three, node 1 has the only replica. */
  constructor(seed: number, nodes: number, configs: Record<string, string> = {}) {
    super(seed);
    const stores = new Map(Object.entries({ eu: this.eu, us: this.us }));
    const onFault = ({ message }: Error) => void this.faults.push(message);
    this.configure = (options) => ({
      ...options,
      settings,
      peer:
        nodes === 1
          ? null
          : { ...options.peer!, region: ["ap", "eu/a", "us"][options.http.port % 3] },
      ...(nodes === 1 && { network: undefined }),
      tier: this.hasTier ? { stores, onFault, objectBytes: 800, blockBytes: 250 } : undefined,
    });
    while (this.machines.length < nodes) {
      const machine = this.add();
      this.until("a node starts", () => machine.broker !== null);
    }
    if (nodes > 1) this.run(2_000);
    const replicas = [nodes < 3 ? [1] : [1, 2, 3]];
    this.await(
      this.broker.topics.create({ name: "t", replicas, configs: { ...tiered, ...configs } }),
    );
  }

  get broker(): LocalBroker {
    return this.brokers[0];
  }

  get leader(): Machine | undefined {
    return this.machines.find(
      ({ broker, nodeId }) => broker?.cluster.leaderOf("t", 0)?.nodeId === nodeId,
    );
  }

  /** In both buckets. */
  get keys(): number {
    return this.eu.objects.size + this.us.objects.size;
  }

  until(what: string, condition: () => boolean): void {
    check(this.waitFor(condition, 40_000), `never: ${what}; ${this.faults.at(-1)}`);
  }

  isolate({ nodeId }: Machine): void {
    this.network.isolate(
      nodeId,
      this.machines.map((one) => one.nodeId).filter((id) => id !== nodeId),
    );
  }

  restartAll(): void {
    for (const machine of this.machines) machine.kill();
    for (const machine of this.machines) machine.start();
    this.until("all start", () => this.brokers.length === this.machines.length);
  }

  alter(changes: Record<string, string | null>) {
    return this.await(this.broker.topics.alterConfigs("t", changes));
  }

  offset(at: OffsetSpec): number | null {
    const found = this.await(this.broker.records.listOffsets([{ ...place, at }]))?.[0];
    return found?.ok === true ? found.offset : null;
  }

  /** A batch of two records. */
  async write(broker: LocalBroker, first = (this.#timestamp += 2)): Promise<void> {
    const batch = batchOf(
      ...[first, first + 1].map((timestamp) => ({ value: String(timestamp), timestamp })),
    );
    const how = { acks: "all", timeoutMs: 3_000, trusted: false } as const;
    const [outcome] = await broker.records.produce({ ...how, appends: [{ ...place, batch }] });
    if (outcome.ok)
      for (const i of [0, 1]) this.acknowledged.set(outcome.baseOffset + i, first + i);
  }

  fill(batches: number): void {
    for (let i = 0; i < batches; i++) this.await(this.write(this.broker));
  }

  untilEvicted(): void {
    this.until(
      "the disks are freed",
      () => (this.offset("earliestLocal") ?? -1) === this.offset("latest"),
    );
  }

  async deleteBefore(broker: LocalBroker, offset: number): Promise<void> {
    this.deleted.asked = Math.max(this.deleted.asked, offset);
    const { ok } = await broker.records.deleteRecords("t", 0, offset);
    if (ok) this.deleted.done = Math.max(this.deleted.done, offset);
  }

  /** One fetch of an acknowledged offset, checked. Answers where the next one begins. */
  async read(broker: LocalBroker, offset: number, how: How = {}): Promise<number | Refusal> {
    const mustBeGone = how.consistency === "linearizable" && offset < this.deleted.done;
    const positions = [{ ...place, offset, maxBytes: 400 }];
    const fetched = await broker.records.fetch({
      positions,
      maxBytes: 400,
      minBytes: 1,
      maxWaitMs: 0,
      ...how,
    });
    if ("ok" in fetched) return fetched;
    using _ = { [Symbol.dispose]: () => fetched.release() };
    const [part] = fetched.partitions;
    if (!part.ok) {
      check(part.code !== "offset_out_of_range" || offset < this.deleted.asked, part.detail);
      return part;
    }
    check(!mustBeGone, `deleted offset ${offset} is served`);
    check(part.logStartOffset <= this.deleted.asked, `the log starts at ${part.logStartOffset}`);
    return part.batches.reduce((next, batch) => this.#checkBatch(batch, next), offset);
  }

  /** Looks an acknowledged record up by its time. */
  async seek(broker: LocalBroker, offset: number): Promise<void> {
    const timestamp = this.acknowledged.get(offset)!;
    const [found] = await broker.records.listOffsets([{ ...place, at: { timestamp } }], {
      consistency: "linearizable",
    });
    if (!found.ok || offset < this.deleted.asked) return;
    check(
      found.timestamp >= timestamp && found.offset <= offset,
      `${offset} is found at ${found.offset}`,
    );
  }

  /** Nobody here has a transaction, so committed readers get to the end. */
  async askBounds(broker: LocalBroker): Promise<void> {
    const told = await broker.records.currentBounds("t");
    if ("ok" in told) return;
    const [{ logStartOffset, lastStableOffset, highWatermark }] = told;
    check(logStartOffset <= this.deleted.asked, `the earliest offset is ${logStartOffset}`);
    check(lastStableOffset === highWatermark, `the latest offset is ${lastStableOffset}`);
  }

  /** Every node serves all that is not deleted. */
  readAll(): void {
    const end = Math.max(...this.acknowledged.keys());
    for (const broker of this.brokers)
      for (let offset = this.deleted.asked; offset <= end;) {
        const next = this.await(this.read(broker, offset));
        check(
          typeof next === "number" && next > offset,
          `offset ${offset}: ${JSON.stringify(next)}`,
        );
        offset = next as number;
      }
  }

  #checkBatch(batch: Uint8Array, wanted: number): number {
    const [base, next] = [baseOffsetAt(batch, 0), nextOffsetAt(batch, 0)];
    check(
      checkBatch(batch, 0).ok && base <= wanted && wanted < next,
      `a wrong batch for ${wanted}`,
    );
    for (const [i, value] of valuesIn(batch).entries())
      check(String(this.acknowledged.get(base + i) ?? value) === value, `${base + i} has changed`);
    return next;
  }
}

/** Modules that a start loads on demand take real time the first time. */
async function loadModules(): Promise<void> {
  using site = new Site(0);
  site.configure = (options) => ({
    ...options,
    tier: { stores: new Map(), onFault: () => undefined },
  });
  for (const machine = site.add(); machine.broker === null; site.run(10)) {
    if (machine.failure !== null) throw machine.failure;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

await loadModules();
