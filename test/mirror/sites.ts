// Clusters of whole brokers in one virtual time, with their mirrors, and a network between them that loses questions and answers.

import { unpack } from "msgpackr";
import { anonymous } from "../../src/authorize.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import "../../src/groups/machine.ts";
import { Mirrors } from "../../src/mirror/mirrors.ts";
import type { Question } from "../../src/mirror/protocol.ts";
import type { Connect } from "../../src/mirror/remote.ts";
import { granted } from "../../src/errors.ts";
import { batchBytes, buildBatch, type BatchOptions } from "../../src/records/batch-builder.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isControlAt } from "../../src/records/control-batch.ts";
import { openRecords } from "../../src/records/record-iterator.ts";
import { Security } from "../../src/security/security.ts";
import { clusterStore } from "../../src/security/store.ts";
import "../../src/transactions/machine.ts";
import { sleep } from "../../src/world.ts";
import { BrokerCluster, type BrokerNode } from "../broker/broker-cluster.ts";
import { at, fetchOf, produce } from "../broker/requests.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

export class Sites {
  readonly world: VirtualWorld;
  readonly byName = new Map<string, Site>();
  /** Of a question, and again of its answer. */
  lossChance = 0;
  /** Questions of this verb never arrive. */
  lostVerb = "";
  /** Added to the way of a question, and again of its answer. */
  delayMs = 0;
  /** Hears of each question for records as it leaves. */
  onFetch: (question: Question<"fetch">) => void = () => undefined;

  constructor(seed = 1) {
    this.world = new VirtualWorld(seed);
  }

  async add(name: string, nodes = 1, regions: readonly string[] = []): Promise<Site> {
    const site = new Site(this, name, await BrokerCluster.of(nodes, { seed: this.world, regions }));
    this.byName.set(name, site);
    return site;
  }

  readonly connect: Connect =
    () =>
    async ({ url, route, signal }, body) => {
      const { hostname, port } = new URL(url);
      const site = this.byName.get(hostname)!;
      const node = site.cluster.node(Number(port));
      const travel = async (): Promise<void> => {
        await sleep(this.world, this.delayMs + 5 + this.world.below(60));
        if (this.world.random() < this.lossChance || !site.processes.has(node) || site.isCutOff)
          throw new Error("lost");
      };
      const { verb, question } = unpack(body) as { verb: string; question: Question<"fetch"> };
      if (verb === "fetch") this.onFetch(question);
      await travel();
      if (verb === this.lostVerb) throw new Error("lost");
      const answer = await node.whileAlive(
        site.processes.get(node)!.mirrors.answer(route, body, { caller: anonymous }),
      );
      await travel();
      if (answer === null || signal.aborted) throw new Error("lost");
      return answer;
    };
}

export class Site {
  readonly name: string;
  readonly cluster: BrokerCluster;
  readonly processes = new Map<
    BrokerNode,
    { mirrors: Mirrors; security: Security; stop: AbortController }
  >();
  /** No other cluster gets an answer. */
  isCutOff = false;
  readonly #sites: Sites;

  constructor(sites: Sites, name: string, cluster: BrokerCluster) {
    this.#sites = sites;
    this.name = name;
    this.cluster = cluster;
    for (const node of cluster.nodes) this.#attach(node);
  }

  get endpoint() {
    return {
      urls: this.cluster.nodes.map(({ nodeId }) => `http://${this.name}:${nodeId}`),
      token: null,
      ca: null,
    };
  }
  get broker(): LocalBroker {
    return this.cluster.living[0].broker;
  }
  get mirrors(): Mirrors {
    return [...this.processes.values()][0].mirrors;
  }
  get security(): Security {
    return [...this.processes.values()][0].security;
  }
  get owner() {
    return this.broker.controller.state.topic("t")?.owner;
  }

  mirror(source: Site, name = "m") {
    return this.cluster.until(
      this.mirrors.create({ name, from: source.endpoint, topics: "t.*", acls: true }),
    );
  }

  kill(node: BrokerNode): void {
    this.processes.get(node)!.stop.abort();
    this.processes.delete(node);
    node.crash();
  }

  async start(node: BrokerNode): Promise<void> {
    await node.start();
    this.#attach(node);
  }

  /** As a committed reader sees it: "offset value". */
  async read(partition = 0, topic = "t"): Promise<string[]> {
    const { records } = this.broker;
    const lines: string[] = [];
    const [{ logStartOffset }] = granted(
      await this.cluster.until(records.currentBounds(topic, [partition])),
    );
    for (let fromOffset = logStartOffset; ;) {
      const read = granted(
        await this.cluster.until(
          records.fetch({ ...fetchOf(topic, at(partition, fromOffset)), plain: true }),
        ),
      );
      const { batches } = granted(read.partitions[0]);
      for (const batch of batches) {
        const cursor = granted(openRecords(batch, 0, { decodedBytesMax: 1 << 26, fromOffset }));
        while (!isControlAt(batch, 0) && cursor.next())
          lines.push(`${cursor.offset} ${Buffer.from(cursor.value!).toString()}`);
        fromOffset = nextOffsetAt(batch, 0);
      }
      read.release();
      if (batches.length === 0) return lines;
    }
  }

  #attach(node: BrokerNode): void {
    const { world, connect } = this.#sites;
    const { broker } = node;
    const security = new Security({
      world,
      store: clusterStore({ controller: broker.controller, calls: null }),
    });
    const stop = new AbortController();
    const mirrors = new Mirrors(
      { world, broker, security, connect, warn: () => undefined },
      stop.signal,
    );
    this.processes.set(node, { mirrors, security, stop });
  }
}

/** Each value's first letter is its key. */
export function keyedBatch(values: readonly string[], options?: BatchOptions) {
  const records = values.map((value) => ({
    key: Buffer.from(value[0]),
    value: Buffer.from(value),
    headers: [],
    timestamp: 1_700_000_000_000,
  }));
  const bytes = new Uint8Array(batchBytes(records));
  buildBatch(bytes, records, options);
  return privateSlice(bytes);
}

/** Writes to one partition of t, and names partition 0 too, which so gets a marker without records. Throws refusals. */
export async function beginTransaction(
  { transactions, records }: LocalBroker,
  value: string,
  partition = 0,
) {
  const transaction = { transactionalId: value, version: 1 } as const;
  const { producerId, producerEpoch } = granted(
    await transactions.init({ transactionalId: value, timeoutMs: 4_000, current: null }),
  );
  const known = { ...transaction, producerId, producerEpoch };
  const partitions = [...new Set([0, partition])].map((one) => ({ topic: "t", partition: one }));
  granted(await transactions.addPartitions({ ...known, partitions }));
  const batch = keyedBatch([value], {
    transactional: true,
    producer: { id: producerId, epoch: producerEpoch, baseSequence: 0 },
  });
  const { baseOffset } = granted(
    (await records.produce(produce("t", batch, { partition, transaction })))[0],
  );
  return {
    baseOffset,
    known,
    end: async (outcome: "commit" | "abort") =>
      granted(await transactions.end({ ...known, outcome })),
  };
}
