// A stream without a majority holds up no other.

import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { durableStreamsTopic } from "../../src/cluster/topic-names.ts";
import { rows } from "../../src/durable-streams/catalog-table.ts";
import { DurableStreams } from "../../src/durable-streams/durable-streams.ts";
import { topicOf } from "../../src/durable-streams/names.ts";
import { isPending, wakeIdOf } from "../../src/durable-streams/wakes.ts";
import { ownerFrom } from "../../src/security/owners.ts";
import { Sites } from "../mirror/sites.ts";

const settings = { ttlSeconds: null, expiresAt: null, contentType: null, fork: null };
const append = { values: [new Uint8Array(1)], producer: null, seq: null, closes: false };

/** The stream `offline` needs the nodes `lost`; nothing else does. */
async function fiveNodes() {
  const site = await new Sites().add("a", 5);
  const { cluster } = site;
  const { world } = cluster;
  const doors = Array.from(site.processes, ([{ broker }, { security, stop }]) => {
    const parts = { world, broker, security, allowPrivate: [], warn: () => undefined };
    return new DurableStreams(parts, stop.signal);
  });
  const paths = "abcdefgh".split("");
  for (const path of paths)
    await world.until(
      doors[0].create({ ...settings, path, closes: false, valuesFor: async () => [] }),
    );
  const votersOf = (name: string) =>
    idsOf(site.broker.controller.state.topic(name)!.assignments[0]);
  const voters = votersOf(durableStreamsTopic);
  const lost = [2, 3, 4, 5].filter((id) => !voters.includes(id));
  const isLost = (name: string) => lost.every((id) => votersOf(name).includes(id));
  const offline = paths.find((path) => isLost(topicOf(path)))!;
  const [online, wakes] = paths.filter((path) => !isLost(topicOf(path)));
  const { streams, subscriptions } = doors[0];
  const delivery = { type: "pull-wake", stream: wakes } as const;
  const subscribe = (id: string, ...named: string[]) => {
    const config = { pattern: null, streams: named, delivery, leaseMs: 30_000, description: null };
    const owner = ownerFrom(site.security, anonymous);
    return world.until(subscriptions.create({ id, config, owner, rootUrl: "" }));
  };
  const told = async () => (await streams.extentOf(await streams.find(wakes))).tail;
  const write = (path: string) =>
    world.until(streams.use(path).then((one) => streams.append(one, append)));
  return {
    site,
    doors,
    cluster,
    world,
    lost,
    offline,
    online,
    subscriptions,
    subscribe,
    told,
    write,
  };
}

/** Claims "both", acknowledges all, and answers which streams had work. */
async function work(subscriptions: DurableStreams["subscriptions"]) {
  const { subscription, links } = await subscriptions.claim("both", "worker");
  await subscriptions.report("both", {
    token: subscriptions.signer()!.token(subscription),
    wakeId: wakeIdOf(subscription),
    generation: subscription.generation,
    acks: new Map(links.map(({ path, tail }) => [path, tail])),
    isDone: true,
  });
  return links.filter(isPending).map(({ path }) => path);
}

test("subscriptions are woken at once while a stream is offline", async () => {
  const { site, cluster, world, lost, offline, online, subscribe, told, write } = await fiveNodes();
  await subscribe("offline", offline);
  await world.run(1_000);
  for (const id of lost) site.kill(cluster.node(id));
  await world.run(5_000);
  for (const count of [1, 2]) {
    await subscribe(`online${count}`, online);
    await write(online);
    await world.run(2_000);
    expect(await world.until(told())).toBe(count);
  }
  for (const id of lost) await world.until(site.start(cluster.node(id)));
  await write(offline);
  await world.run(11_000);
  expect(await world.until(told())).toBe(3);
}, 120_000);

test("a subscription goes on with its other streams, and gets the offline one's work when that is back", async () => {
  const { site, cluster, world, lost, offline, online, subscriptions, subscribe, told, write } =
    await fiveNodes();
  await subscribe("both", offline, online);
  await write(offline);
  await world.run(1_000);
  for (const id of lost) site.kill(cluster.node(id));
  await world.run(5_000);
  for (const count of [1, 2]) {
    await write(online);
    // A leader that sleeps notices its lost majority only when it is asked.
    await world.run(4_000);
    expect(await world.until(told())).toBe(count);
    expect(await world.until(work(subscriptions))).toEqual([online]);
  }
  await world.run(2_000);
  expect(await world.until(subscriptions.find("both"))).toMatchObject({
    // One more was begun for the offline stream, before it was known to be so, and told to nobody.
    generation: 3,
    wake: null,
  });
  for (const id of lost) await world.until(site.start(cluster.node(id)));
  await world.run(12_000);
  expect(await world.until(told())).toBe(3);
  expect(await world.until(work(subscriptions))).toEqual([offline]);
}, 120_000);

test("a worker at a node that alone cannot reach the work does not spin, and leaves it to others", async () => {
  const { doors, cluster, world, offline, subscribe, told, write } = await fiveNodes();
  await subscribe("both", offline);
  const waker = cluster.leaderOf(durableStreamsTopic)!.nodeId;
  const voters = idsOf(
    cluster.node(1).broker.controller.state.topic(topicOf(offline))!.assignments[0],
  );
  const blind = [2, 3, 4, 5].find((id) => id !== waker && !voters.includes(id))!;
  for (const id of voters) cluster.network.cut(blind, id);
  await world.run(5_000);
  await write(offline);
  const tryAt = (nodeId: number) => work(doors[nodeId - 1].subscriptions).catch(() => null);
  for (const end = world.monotonic() + 3_000; world.monotonic() < end; await world.run(30))
    await world.until(tryAt(blind));
  expect(await world.until(told())).toBeLessThan(6);
  expect(await world.until(Promise.all([blind, waker].map(tryAt)))).toEqual([null, [offline]]);
}, 120_000);

test("a creation that broke off as its stream went offline holds up no wake", async () => {
  const { site, doors, cluster, world, lost, offline, online, subscribe, told, write } =
    await fiveNodes();
  const cut = { state: "creating", deadline: world.now() + 20_000 } as const;
  await world.until(
    doors[0].catalog.change(({ streams }) => [
      rows.stream(offline, { ...streams.get(offline)!, ...cut }),
    ]),
  );
  for (const id of lost) site.kill(cluster.node(id));
  await world.run(21_000);
  for (const count of [1, 2]) {
    await subscribe(`online${count}`, online);
    await write(online);
    await world.run(2_000);
    expect(await world.until(told())).toBe(count);
  }
}, 120_000);
