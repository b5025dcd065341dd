// A single node stamps at once by a clock that leaps ahead soon after the boot. Nothing may end by it before ten minutes are over.

import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { leapMsMin } from "../../src/consensus/liveness/agreed-clock.ts";
import { catalogOf } from "../../src/durable-streams/catalog-table.ts";
import { create } from "../../src/durable-streams/creation.ts";
import { Lifetimes } from "../../src/durable-streams/lifetimes.ts";
import { Streams } from "../../src/durable-streams/streams.ts";
// A node loads it on demand, which would take real time.
import "../../src/durable-streams/durable-streams.ts";
import { granted } from "../../src/errors.ts";
import { openSecurity } from "../../src/node/security.ts";
import { silentLog } from "../../src/node/logs.ts";
import { S2 } from "../../src/s2/s2.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { providers } from "../../src/security/providers.ts";
import { revocations, revokeSubject } from "../../src/security/revocations.ts";
import { withWallClock } from "../../src/world.ts";
import { BrokerCluster } from "./broker-cluster.ts";

const day = 86_400_000;

async function justBooted() {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  node.crash();
  node.bootedAt = cluster.world.uptime();
  await cluster.until(node.start());
  const world = withWallClock(cluster.world, () => cluster.world.now() + node.clockAheadMs);
  return { cluster, node, world, broker: node.broker };
}

test("a durable stream outlives its TTL until the leap is believed", async () => {
  const { cluster, node, world, broker } = await justBooted();
  const catalog = catalogOf({ world, broker });
  const lifetimes = new Lifetimes({ world, broker, catalog });
  const parts = { world, broker, catalog, lifetimes };
  const settings = { ttlSeconds: 30 * 86_400, expiresAt: null, contentType: null, fork: null };
  const stream = { ...settings, path: "s", closes: false, valuesFor: async () => [] };
  await cluster.until(create({ ...parts, streams: new Streams(parts) }, stream));
  node.clockAheadMs = 40 * day;
  expect(await cluster.until(lifetimes.settled("s"))).toMatchObject({ state: "live" });
  await cluster.world.run(leapMsMin);
  expect(await cluster.until(lifetimes.settled("s"))).toBeUndefined();
});

test("a durable stream outlives its TTL until the clock of a start is believed", async () => {
  const { cluster, node, world } = await justBooted();
  const open = ({ broker } = node) => {
    const parts = { world, broker, catalog: catalogOf({ world, broker }) };
    return { ...parts, lifetimes: new Lifetimes(parts) };
  };
  const parts = open();
  const settings = { ttlSeconds: 30 * 86_400, expiresAt: null, contentType: null, fork: null };
  const stream = { ...settings, path: "s", closes: false, valuesFor: async () => [] };
  await cluster.until(create({ ...parts, streams: new Streams(parts) }, stream));
  node.crash();
  node.clockNote = [];
  node.clockAheadMs = 40 * day;
  await cluster.until(node.start());
  const { lifetimes } = open();
  expect(await cluster.until(lifetimes.settled("s"))).toMatchObject({ state: "live" });
  await cluster.world.run(leapMsMin);
  expect(await cluster.until(lifetimes.settled("s"))).toBeUndefined();
});

test("an empty stream of S2 stays until the leap is believed", async () => {
  const { cluster, node, world, broker } = await justBooted();
  const s2 = new S2(world, broker);
  const how = { mode: "create", config: {}, requestHash: null } as const;
  await cluster.until(s2.basins.provision({ name: "my-basin", location: null }, how));
  const name = { basin: "my-basin", name: "s" };
  const config = { delete_on_empty: { min_age_secs: 30 * 86_400 } };
  await cluster.until(s2.streams.provision(name, { ...how, config }));
  await cluster.until(s2.sweep());
  node.clockAheadMs = 40 * day;
  await cluster.until(s2.sweep());
  expect(await cluster.until(s2.streams.current(name))).toMatchObject({ name: "s" });
  await cluster.world.run(leapMsMin + 60_000);
  expect(await cluster.until(s2.streams.current(name))).toBeFalsy();
});

test.each(["API key", "revocation"])("no %s is removed for its age", async (what) => {
  const { cluster, node, world, broker } = await justBooted();
  const { journal } = broker.internals;
  const needs = { world, journal, log: silentLog, options: {}, key: null, opened: { dir: null } };
  const security = await cluster.until(openSecurity(needs, broker, null));
  granted(await cluster.until(security.change([providers.put("idp", {} as never)])));
  const addBoth = async (subject: string) => {
    granted(await revokeSubject(security, anonymous, { issuer: "idp", subject }));
    return granted(await addApiKey(security, anonymous, { principal: "User:ann", ttlMs: day }));
  };
  const { id } = await cluster.until(addBoth("ann"));
  node.clockAheadMs = 400 * day;
  await cluster.until(addBoth("bob"));
  if (what === "revocation") expect(security.rows(revocations).size).toBe(2);
  else
    expect(await cluster.until(revokeApiKey(security, anonymous, id))).toMatchObject({ ok: true });
});
