// Long lists are made as they are read.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { createDoor } from "./web-door.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { granted } from "../../src/errors.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { Monitor } from "../../src/monitoring/monitor.ts";
import { startNode } from "../../src/node/node.ts";
import { systemWorld as world } from "../../src/world.ts";

setDefaultTimeout(60_000);

const node = await startNode({
  storage: { memory: createMemoryStore() },
  http: { host: "127.0.0.1", port: 0, loopback: true },
  version: "0.1.0",
});
if ("heldBy" in node) throw new Error("The store is in memory");
const { broker } = node;
const monitor = new Monitor({ world, broker, webhook: null, sources: [] } as never);
const options = { monitor: () => Promise.resolve(monitor) };
const door = createDoor({ broker, slabs: createSlabPool(), world, options });
afterAll(async () => {
  door.close();
  await node.stop({ graceMs: 0 });
});

const name = "n".repeat(249);
granted(await broker.topics.create({ name, partitions: 500 }));
const v3 = `/compat/rest-proxy/v3/clusters/${broker.status().clusterId}`;
const partitions = `${v3}/topics/${name}/partitions`;
const get = async (path: string, headers = {}) =>
  await door.fetch(new Request(`http://localhost${path}`, { headers }));

test.each([
  ["metrics", "/metrics/kafka", /^kafka_partition_earliest_offset\{/gm],
  ["partitions", partitions, /"KafkaPartition"/g],
  ["replicas", `${v3}/brokers/1/partition-replicas`, /"KafkaReplica"/g],
])("%s come whole, in small pieces", async (_, path, item) => {
  const pieces = await Array.fromAsync<Uint8Array>((await get(path)).body!);
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(300_000);
  expect(Buffer.concat(pieces).toString().match(item)?.length).toBe(500);
});

test("who leaves gives its room and its encoder back", async () => {
  const first = await get(partitions);
  const gzip = { "accept-encoding": "gzip" };
  for (let n = 0; n < 110; n += 1) await (await get(partitions, gzip)).body!.cancel();
  const unpacked = Bun.gunzipSync(await (await get(partitions, gzip)).bytes());
  expect(JSON.parse(Buffer.from(unpacked).toString())).toEqual(await first.json());
});

test("of too many that lie unread the oldest breaks off", async () => {
  const answers: Response[] = [];
  for (let n = 0; n < 110; n += 1) answers.push(await get(partitions));
  expect(await answers[0].text().catch(() => "broken")).toBe("broken");
  expect(await answers[109].text()).toEndWith("]}\n");
});
