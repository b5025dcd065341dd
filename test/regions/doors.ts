// The HTTP doors of whole nodes in virtual time: 1 in eu, 2 and 4 in us, 3 in ap. Topic "t" is led by 1; 4 has no replica.

import { createDoor } from "../edge/web-door.ts";
// Loading it takes real time, in which virtual time would run on.
import "../../src/groups/machine.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { checkAnswer } from "../edge/conformance.ts";
import type { Json } from "../edge/harness.ts";

export const tripMs = 80;
export const at = (level: string) => ({ "rivulet-consistency": level });

export async function openDoors(partitions = 1, settings = {}) {
  const cluster = await BrokerCluster.of(4, {
    regions: ["eu", "us", "ap", "us"],
    settings,
    roundTripMs: tripMs,
  });
  const { world } = cluster;
  const replicas = Array.from({ length: partitions }, () => [1, 2, 3]);
  const { topicId } = must(
    await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })),
  );
  const doors = cluster.nodes.map(({ broker, slabs }) => createDoor({ broker, slabs, world }));
  /** With a new door: the former one would ask the broker that crashed. */
  async function restart(nodeId: number): Promise<void> {
    const node = cluster.node(nodeId);
    node.crash();
    await cluster.until(node.start());
    doors[nodeId - 1] = createDoor({ broker: node.broker, slabs: node.slabs, world });
  }
  await world.run(4_000);

  /** Time does not pass by itself meanwhile. */
  async function begin(
    nodeId: number,
    line: string,
    more: Record<string, string> = {},
    body?: object,
  ) {
    const [method, path] = line.split(" ");
    const began = world.monotonic();
    const init = {
      method,
      headers: { "content-type": "application/json", ...more },
      body: JSON.stringify(body),
    };
    const answer = await doors[nodeId - 1].fetch(new Request(`http://localhost${path}`, init));
    const { status, headers } = answer;
    const text = await answer.text();
    const contentType = headers.get("content-type") ?? "";
    if (method !== "HEAD") checkAnswer({ method, path }, { status, contentType, text });
    const json = JSON.parse(text.trimEnd().split("\n").at(-1) || "null") as Json;
    const ms = world.monotonic() - began;
    return {
      status,
      headers,
      text,
      json,
      ms,
      trips: Math.floor(ms / tripMs),
      age: headers.get("rivulet-age-ms"),
    };
  }
  const ask = (...request: Parameters<typeof begin>) => cluster.until(begin(...request));
  const write = (count: number, { value = "x", partition = 0 } = {}) =>
    ask(
      1,
      "POST /v1/topics/t/records",
      {},
      { records: Array.from({ length: count }, () => ({ key: "k", value, partition })) },
    );
  // Node 4 finds the leaders.
  await ask(4, "GET /v1/topics/t/records");
  return { cluster, world, topicId, doors, begin, ask, write, restart };
}
