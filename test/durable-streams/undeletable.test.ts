// Streams of both protocols under delete.topic.enable=false.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { appendMs } from "../../src/broker/conditional-append.ts";
import { catalogOf } from "../../src/durable-streams/catalog-table.ts";
import { create } from "../../src/durable-streams/creation.ts";
import { Lifetimes } from "../../src/durable-streams/lifetimes.ts";
import { Streams } from "../../src/durable-streams/streams.ts";
import { Fault } from "../../src/errors.ts";
import { S2 } from "../../src/s2/s2.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

setDefaultTimeout(60_000);

const settings = { ttlSeconds: null, expiresAt: null, contentType: null, fork: null };
const wish = { ...settings, path: "s", closes: false, valuesFor: async () => [new Uint8Array(1)] };
const how = { mode: "create", config: {}, requestHash: null } as const;
const name = { basin: "my-basin", name: "s" };

async function start() {
  const cluster = await BrokerCluster.of(1, { settings: { "delete.topic.enable": "false" } });
  const [{ world }, { broker }] = [cluster, cluster.node(1)];
  const catalog = catalogOf({ world, broker });
  const parts = { world, broker, catalog, lifetimes: new Lifetimes({ world, broker, catalog }) };
  const s2 = new S2(world, broker);
  await cluster.until(s2.basins.provision({ name: name.basin, location: null }, how));
  return { cluster, s2, door: { ...parts, streams: new Streams(parts) } };
}

test("a Durable Stream whose deletion was refused lives on", async () => {
  const { cluster, door } = await start();
  const { stream } = await cluster.until(create(door, wish));
  const refused = await cluster.until(door.lifetimes.delete(stream).catch(String));
  expect(refused).toContain("delete.topic.enable");
  expect(await cluster.until(door.streams.find("s"))).toMatchObject({ state: "live" });
});

test("one whose time is up, or whose creation has failed, frees its path", async () => {
  const { cluster, door } = await start();
  await cluster.until(create(door, { ...wish, ttlSeconds: 1 }));
  await cluster.world.run(5_000);
  expect(await cluster.until(door.lifetimes.settled("s"))).toBeUndefined();
  const timedOut = new Fault("request_timed_out", "No answer");
  spyOn(door.streams, "append").mockImplementationOnce(() => Promise.reject(timedOut));
  expect(await cluster.until(create(door, wish).catch((fault: unknown) => fault))).toBe(timedOut);
  await cluster.world.run(2 * appendMs);
  expect(await cluster.until(door.lifetimes.settled("s"))).toBeUndefined();
});

test("one whose first content was written, though its creation heard no answer, becomes live", async () => {
  const { cluster, door } = await start();
  const append = door.streams.append.bind(door.streams);
  spyOn(door.streams, "append").mockImplementationOnce(async (...given) => {
    await append(...given);
    throw new Fault("request_timed_out", "No answer");
  });
  expect(await cluster.until(create(door, wish).catch(String))).toContain("No answer");
  expect(await cluster.until(create(door, wish))).toMatchObject({ isNew: false, tail: 1 });
});

test("a basin whose deletion was refused lives on", async () => {
  const { cluster, s2 } = await start();
  const { row } = await cluster.until(s2.streams.provision(name, how));
  const refused = await cluster.until(s2.basins.delete(name.basin, () => {}).catch(String));
  expect(refused).toContain("delete.topic.enable");
  expect(await cluster.until(s2.streams.current(name))).toEqual(row);
});

test("a stream of S2 that was closed for being empty goes", async () => {
  const { cluster, s2 } = await start();
  const config = { delete_on_empty: { min_age_secs: 1 } };
  await cluster.until(s2.streams.provision(name, { ...how, config }));
  await cluster.until(s2.sweep());
  await cluster.world.run(5_000);
  await cluster.until(s2.sweep());
  expect(await cluster.until(s2.streams.current(name))).toBeNull();
});
