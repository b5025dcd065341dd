// A PUT at a node that stalls, while the client repeats it at another.

import { expect, spyOn, test } from "bun:test";
import { catalogOf } from "../../src/durable-streams/catalog-table.ts";
import { create } from "../../src/durable-streams/creation.ts";
import { Lifetimes } from "../../src/durable-streams/lifetimes.ts";
import { Streams } from "../../src/durable-streams/streams.ts";
import { Fault, refuse } from "../../src/errors.ts";
import { onBehalfOf } from "../../src/leaving.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

const values = [new Uint8Array(1)];
const settings = { ttlSeconds: null, expiresAt: null, contentType: null, fork: null };
const wish = { ...settings, path: "s", closes: false, valuesFor: async () => values };
const timedOut = new Fault("request_timed_out", "No answer");

async function twoDoors() {
  const cluster = await BrokerCluster.of(1);
  const [slow, other] = [0, 1].map(() => {
    const [{ world }, { broker }] = [cluster, cluster.node(1)];
    const catalog = catalogOf({ world, broker });
    const parts = { world, broker, catalog, lifetimes: new Lifetimes({ world, broker, catalog }) };
    return { ...parts, streams: new Streams(parts) };
  });
  return { cluster, slow, other };
}

test("a creation that fails late leaves the stream alone if others have written to it", async () => {
  const { cluster, slow, other } = await twoDoors();
  spyOn(slow.streams, "append").mockImplementationOnce(async (...given) => {
    await other.streams.append(...given);
    const { stream } = await create(other, wish);
    await other.streams.append(stream, { values, producer: null, seq: null, closes: false });
    throw timedOut;
  });
  expect(await cluster.until(create(slow, wish).catch((fault: unknown) => fault))).toBe(timedOut);
  const stream = await cluster.until(other.streams.find("s"));
  expect((await cluster.until(other.streams.extentOf(stream))).tail).toBe(2);
}, 60_000);

test("a creation that fails frees its path at once", async () => {
  const { cluster, slow, other } = await twoDoors();
  spyOn(slow.streams, "append").mockImplementationOnce(() => Promise.reject(timedOut));
  expect(await cluster.until(create(slow, wish).catch((fault: unknown) => fault))).toBe(timedOut);
  expect(await cluster.until(other.lifetimes.settled("s"))).toBeUndefined();
}, 60_000);

test("a held deletion that has tidied an expired stream away spares the next of its path", async () => {
  const { cluster, slow, other } = await twoDoors();
  await cluster.until(create(other, { ...wish, ttlSeconds: 1 }));
  await cluster.world.run(5_000);
  const caller = new AbortController();
  const change = slow.catalog.change.bind(slow.catalog);
  spyOn(slow.catalog, "change").mockImplementationOnce(async (decide) => {
    await change(decide);
    caller.abort();
    return (await create(other, wish)).isNew;
  });
  const remove = async () => await slow.lifetimes.delete(await slow.streams.find("s"));
  await cluster.until(onBehalfOf({ signal: caller.signal, graceEnd: 0 }, remove).catch(() => {}));
  const stream = await cluster.until(other.lifetimes.settled("s"));
  expect(stream).toMatchObject({ state: "live", ttlSeconds: null });
}, 60_000);

test("streams whose topics cannot be deleted do not keep later ones from expiring", async () => {
  const { cluster, other } = await twoDoors();
  for (let n = 0; n < 21; n += 1)
    await cluster.until(create(other, { ...wish, path: `s${n}`, ttlSeconds: 60 }));
  await cluster.world.run(70_000);
  spyOn(other.broker.topics, "delete").mockResolvedValue(refuse("policy_violation", "Not here"));
  for (let n = 0; n < 2; n += 1) await cluster.until(other.lifetimes.sweep(other.catalog.known()));
  expect(other.catalog.known().streams.get("s20")?.state).toBe("deleted");
}, 60_000);
