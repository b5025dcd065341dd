// A topic and a share group on whole brokers in virtual time, as tests use them.

import type { Broker } from "../../src/broker/broker.ts";
import type { LeasedRecord, LeaseRequest, Settlement } from "../../src/broker/shares.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { granted } from "../../src/errors.ts";
import { batchBytes, buildBatch, type RecordHeader } from "../../src/records/batch-builder.ts";
import { openRecords } from "../../src/records/record-iterator.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";

export const [topic, groupId, deadLetterTopic] = ["t", "workers", "dead"];

export const textOf = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString();
export const valuesOf = (records: readonly LeasedRecord[]): string[] =>
  records.map(({ value }) => textOf(value));

/** One batch. What stands before a colon is the record's key as well. */
export async function send(
  broker: Broker,
  values: readonly string[],
  partition = 0,
  headers: readonly RecordHeader[] = [],
) {
  const records = values.map((value) => ({
    key: value.includes(":") ? Buffer.from(value.split(":")[0]) : null,
    value: Buffer.from(value),
    headers,
    timestamp: -1,
  }));
  const bytes = new Uint8Array(batchBytes(records));
  buildBatch(bytes, records);
  const appends = [{ topic, partition, batch: privateSlice(bytes) }];
  const request = { acks: "all", timeoutMs: 10_000, appends, trusted: false } as const;
  return (await broker.records.produce(request))[0];
}

/** Of partition 0: each with its value, and its headers without their prefix. */
export async function deadLetters(broker: Broker): Promise<readonly Record<string, string>[]> {
  const letters: Record<string, string>[] = [];
  for (let offset = 0; broker.topics.named(deadLetterTopic) !== null;) {
    const positions = [{ topic: deadLetterTopic, partition: 0, offset, maxBytes: 1 << 20 }];
    const asked = { positions, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0, plain: true };
    const fetched = await broker.records.fetch(asked);
    if ("ok" in fetched) throw new Error(fetched.detail);
    const { batches } = granted(fetched.partitions[0]);
    for (const batch of batches) {
      for (const one = must(openRecords(batch, 0, { decodedBytesMax: 1 << 24 })); one.next();) {
        const headers = one
          .headers()
          .map(([name, fact]) => [name.slice(13), textOf(fact)] as const);
        letters.push({ value: textOf(one.value), ...Object.fromEntries(headers) });
      }
      offset = nextOffsetAt(batch, 0);
    }
    fetched.release();
    if (batches.length === 0) break;
  }
  return letters;
}

/** Modules are not loaded in virtual time. */
export async function loadShares(): Promise<void> {
  await import("../../src/broker/shares/share-service.ts");
  await import("../../src/shares/state-machine.ts");
  await import("../../src/groups/machine.ts");
}

export const usualLease: LeaseRequest = {
  groupId,
  topics: [topic],
  maxRecords: 100,
  maxBytes: 1 << 20,
  waitMs: 0,
  from: "earliest",
};

type Without<T, K extends string> = T extends unknown ? Omit<T, K> : never;

/** Requests go to the last node, which leads nothing at first where there are several. */
export class Queue {
  readonly cluster: BrokerCluster;

  private constructor(cluster: BrokerCluster) {
    this.cluster = cluster;
  }

  static async of({
    nodes = 1,
    partitions = 1,
    configs = {},
    settings = {},
    regions = [],
  }: {
    nodes?: number;
    partitions?: number;
    configs?: Record<string, string>;
    settings?: Record<string, string>;
    regions?: string[];
  } = {}): Promise<Queue> {
    const cluster = await BrokerCluster.of(nodes, { settings, regions });
    await loadShares();
    const { topics } = cluster.broker(nodes);
    must(await cluster.until(topics.create({ name: topic, partitions, configs })));
    return new Queue(cluster);
  }

  get broker(): Broker {
    return this.cluster.living.at(-1)!.broker;
  }

  async send(values: readonly string[], partition = 0): Promise<void> {
    must(await this.cluster.until(send(this.broker, values, partition)));
  }

  /** It may still wait when this returns. */
  async asking(more: Partial<LeaseRequest> = {}, broker = this.broker) {
    return await (await broker.shares()).lease({ ...usualLease, ...more });
  }

  async lease(more: Partial<LeaseRequest> = {}): Promise<readonly LeasedRecord[]> {
    return must(await this.cluster.until(this.asking(more), 600_000)).records;
  }

  async values(more: Partial<LeaseRequest> = {}): Promise<string[]> {
    return valuesOf(await this.lease(more));
  }

  /** "ok", or the code, for each. */
  async settle(records: readonly { readonly lease: string }[], how: Without<Settlement, "lease">) {
    const settlements = records.map(({ lease }) => ({ ...how, lease }));
    const shares = await this.broker.shares();
    const { outcomes } = must(await this.cluster.until(shares.settle({ groupId, settlements })));
    return outcomes.map((one) => one?.code ?? "ok");
  }

  async configure(configs: Readonly<Record<string, string>>) {
    const changes = Object.entries(configs).map(([name, value]) => ({ name, value }));
    const request = { kind: "alterConfigs", groupId, changes, validateOnly: false } as const;
    return await this.cluster.until(this.broker.groups.ask(request, { where: "anywhere" }));
  }

  async progress() {
    const shares = await this.broker.shares();
    const { partitions } = must(await this.cluster.until(shares.progress(groupId)));
    return partitions.map(({ startOffset, lag }) => ({ startOffset, lag }));
  }

  deadLetters() {
    return this.cluster.until(deadLetters(this.broker));
  }

  async pass(ms: number): Promise<void> {
    const { world } = this.cluster;
    await this.cluster.until(new Promise<void>((end) => void world.setTimer(ms, end)), 2 * ms + 1);
  }

  async restartAll(): Promise<void> {
    for (const node of this.cluster.nodes) node.crash();
    await this.cluster.until(Promise.all(this.cluster.nodes.map((node) => node.start())), 90_000);
  }
}
