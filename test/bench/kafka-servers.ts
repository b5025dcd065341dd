// The servers that the benches of Kafka's protocol compare, as processes: Apache Kafka and Rivulet, of one node or three.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import { kafkaVersion, startKafkaNodes } from "../clients/apache-kafka.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { WireClient } from "../kafka/wire-client.ts";
import { ClusterProcesses, until } from "../node/cluster-processes.ts";
import { usageOf, type ProcessUsage } from "./process-usage.ts";

export interface Server extends AsyncDisposable {
  readonly name: string;
  /** Kafka port of the first node. */
  readonly address: string;
  readonly pids: readonly number[];
  /** Holds the data of all nodes. */
  readonly folder: string;
  readonly startMs: number;
}

export async function kafkaServer(classes: string, count = 1): Promise<Server> {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-bench-"));
  const nodes = await startKafkaNodes(classes, folder, count);
  return {
    name: `Kafka ${kafkaVersion}`,
    address: nodes[0].address,
    pids: nodes.map(({ pid }) => pid),
    folder,
    startMs: Math.max(...nodes.map(({ startMs }) => startMs)),
    async [Symbol.asyncDispose]() {
      await Promise.all(nodes.map((node) => node.stop()));
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** `args`: of `rivulet start`. */
export async function rivuletServer(
  count = 1,
  args: readonly string[] = [],
): Promise<Server & { readonly url: string }> {
  const cluster = new ClusterProcesses();
  const address = `127.0.0.1:${await sparePort()}`;
  const startedAt = performance.now();
  const own = ["--kafka", address, "--config", "max.connections=10100", ...args];
  const nodes = [
    count === 1
      ? await startNodeProcess({ data: cluster.folder("data"), args: own })
      : (await cluster.add(...own)).process,
  ];
  while (nodes.length < count) nodes.push((await cluster.add(...args)).process);
  return {
    name: ["Rivulet", ...args].join(" "),
    address,
    url: nodes[0].url,
    pids: nodes.map(({ pid }) => pid),
    folder: cluster.folder(""),
    startMs: performance.now() - startedAt,
    async [Symbol.asyncDispose]() {
      await nodes[0].killHard();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/** Of all its nodes together; NaN where the system does not tell. */
export function used({ pids }: Server, what: keyof ProcessUsage): number {
  return pids.reduce((sum, pid) => sum + (usageOf(pid)?.[what] ?? Number.NaN), 0);
}

/** Its large files leave the system's memory. */
export async function dropPageCache({ folder }: Server): Promise<void> {
  const drop = ["dd", "of={}", "oflag=nocache", "conv=notrunc,nocreat,fdatasync", "count=0"];
  const files = ["find", folder, "-type", "f", "-size", "+1M"];
  await Bun.spawn([...files, "-exec", ...drop, ";"], { stderr: "ignore" }).exited;
}

/** With a replica on each node. Returns the address of the node that serves partition 0. */
export async function makeTopic(
  { address, pids }: Server,
  name: string,
  numPartitions: number,
): Promise<string> {
  await using client = await WireClient.connect(address);
  const body = { topics: [{ name, numPartitions, replicationFactor: pids.length }] };
  const { topics } = await client.ask({ name: "CreateTopics", version: 7, body });
  const [{ errorCode }] = topics as readonly { readonly errorCode: number }[];
  if (errorCode !== 0) throw new Error(`Cannot make topic ${name}: error ${errorCode}`);
  const { brokers } = await client.ask({ name: "DescribeCluster", version: 0, body: {} });
  const all = (brokers as readonly { readonly port: number }[]).map(
    ({ port }) => `127.0.0.1:${port}`,
  );
  let leader = -1;
  await until(`a leader of ${name}`, async () => {
    leader = (await Promise.all(all.map((one) => serves(one, name)))).indexOf(true);
    return leader >= 0;
  });
  return all[leader];
}

async function serves(address: string, name: string): Promise<boolean> {
  await using client = await WireClient.connect(address);
  const body = { replicaId: -1, topics: [{ name, partitions: [{ timestamp: -1 }] }] };
  const { topics } = await client.ask({ name: "ListOffsets", version: 1, body });
  return (topics as { partitions: { errorCode: number }[] }[])[0].partitions[0].errorCode === 0;
}
