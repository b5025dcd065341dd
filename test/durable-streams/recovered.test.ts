// A catalog that `cluster recover` took from a replica that was behind lacks the rows since.

import { expect, test } from "bun:test";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { rows, catalogOf } from "../../src/durable-streams/catalog-table.ts";
import { create } from "../../src/durable-streams/creation.ts";
import { Lifetimes } from "../../src/durable-streams/lifetimes.ts";
import { StreamLog } from "../../src/durable-streams/stream-log.ts";
import { Streams } from "../../src/durable-streams/streams.ts";
import { topicOf } from "../../src/durable-streams/names.ts";
// A node loads it on demand, which would take real time.
import "../../src/durable-streams/durable-streams.ts";
import { formed } from "../simulation/controller/formed.ts";
import { Site } from "../simulation/controller/site.ts";
import { demand } from "../simulation/controller/upkeep.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld } from "../world/virtual-time.ts";

const valuesFor = async () => [new Uint8Array(1)];

function partsAt(site: Site, broker: LocalBroker) {
  const world = new ProcessWorld(site.time, new Stream(site.seed, "door"));
  const catalog = catalogOf({ world, broker });
  const parts = { world, broker, catalog, lifetimes: new Lifetimes({ world, broker, catalog }) };
  return { ...parts, streams: new Streams(parts) };
}

test("a stream whose renewals may be lost gets its TTL anew, once", () => {
  using site = new Site(1);
  const { node, lose, recover } = formed(site, 3, [1, 2, 3]);
  const at = (nodeId: number) => partsAt(site, node(nodeId).broker!);
  const settings = { ttlSeconds: 60, expiresAt: null, contentType: null, fork: null };
  site.await(create(at(2), { ...settings, path: "s", closes: false, valuesFor }));
  site.run(1_000);
  lose([1]);
  site.run(45_000);
  site.await(at(2).streams.use("s"));
  const usedAt = site.time.now;
  lose([2, 3]);
  node(1).start();
  demand(site, "the survivor runs", () => node(1).broker !== null);
  site.run(6_000);
  site.await(recover(1));
  site.run(10_000);
  demand(site, "it runs again", () => node(1).broker !== null);
  const found = site.await(at(1).lifetimes.settled("s"));
  expect(site.time.now - usedAt).toBeLessThan(60_000);
  expect(found?.state).toBe("live");
  // No other clock is left to confirm the downtime: each deadline comes later by it.
  const { unconfirmedMs } = node(1).broker!;
  site.run(unconfirmedMs);
  expect(site.await(at(1).lifetimes.settled("s"))?.state).toBe("live");
  site.run(70_000 + unconfirmedMs);
  expect(site.await(at(1).lifetimes.settled("s"))).toBeUndefined();
}, 60_000);

test("a stream whose row says that it is being made lives if it has content, and else expires", () => {
  using site = new Site(1);
  const parts = partsAt(site, formed(site, 3, [1, 2, 3]).node(1).broker!);
  const settings = { ttlSeconds: null, expiresAt: null, contentType: null, fork: null };
  const leftCreating = (path: string, content: typeof valuesFor) => {
    const wish = { ...settings, path, closes: false, valuesFor: content };
    const { stream } = site.await(create(parts, wish))!;
    const row = rows.stream(path, { ...stream, state: "creating", deadline: 0 });
    site.await(parts.catalog.change(() => [row]));
    return site.await(parts.lifetimes.settled(path));
  };
  expect(leftCreating("full", valuesFor)).toMatchObject({ state: "live", deadline: null });
  expect(
    site.await(parts.streams.find("full").then((one) => parts.streams.extentOf(one)))?.tail,
  ).toBe(1);
  expect(leftCreating("empty", async () => [])).toBeUndefined();
}, 60_000);

test("a node that has seen an append which is then lost does not take its retry for a duplicate", () => {
  using site = new Site(1);
  const { node, lose, recover } = formed(site, 3, [1, 2, 3]);
  const at = (nodeId: number) => partsAt(site, node(nodeId).broker!);
  const settings = { ttlSeconds: null, expiresAt: null, contentType: null, fork: null };
  const { stream } = site.await(
    create(at(2), { ...settings, path: "s", closes: false, valuesFor }),
  )!;
  const topic = { topic: topicOf("s"), topicId: stream.topicId };
  const producer = { id: "p", epoch: 0, seq: 0 };
  const append = { values: [new Uint8Array(1)], producer, seq: null, closes: false };
  site.run(1_000);
  lose([1]);
  site.run(10_000);
  const before = new StreamLog(at(2), topic);
  site.await(before.append(append));
  lose([2, 3]);
  node(1).start();
  demand(site, "the survivor runs", () => node(1).broker !== null);
  site.run(6_000);
  site.await(recover(1));
  site.run(10_000);
  demand(site, "it runs again", () => node(1).broker !== null);
  // As at a node without a replica, which runs on while single partitions are recovered.
  const after = Object.assign(new StreamLog(at(1), topic), { known: before.known });
  expect(site.await(after.append(append))?.kind).toBe("written");
}, 60_000);
