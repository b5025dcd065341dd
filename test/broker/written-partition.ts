// A partition whose nodes are restored from older copies, step by step.

import { expect } from "bun:test";

import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move } from "./lost-vote-sweep.ts";
import { recover } from "./restore-sweep.ts";

/** Five nodes; "t" has "a" on `nodes`. */
export async function written(nodes: readonly number[]) {
  const cluster = await BrokerCluster.of(5);
  const { broker } = cluster.node(1);
  const write = async (value: string): Promise<void> => {
    must(await cluster.until(cluster.append(1, "t", [value])));
    await cluster.world.run(1_000);
  };
  const moveTo = async (to: readonly number[]): Promise<void> => {
    await move(cluster, 1, to);
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
  };
  const start = async (...started: BrokerNode[]): Promise<void> => {
    for (const node of started) await cluster.until(node.start());
    await cluster.world.run(8_000);
  };
  const expectRecovery = async (kept: readonly string[]): Promise<void> => {
    const refused = await cluster.until(cluster.append(1, "t", ["x"], { timeoutMs: 5_000 }));
    expect(refused).toMatchObject({ ok: false });
    await recover(cluster);
    await write("c");
    expect(await cluster.until(cluster.read(1, "t"))).toEqual([...kept, "c"]);
  };
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[nodes[0]]] })));
  await moveTo(nodes);
  await write("a");
  const logId = `${broker.topics.named("t")!.topicId}/0`;
  return { cluster, logId, write, moveTo, start, expectRecovery };
}

/** The answer stops the node, and puts back its folder as it is now. */
export function backUp(node: BrokerNode): () => void {
  const copy = node.store.copy();
  return () => {
    node.crash();
    node.store = copy;
  };
}
