// Changes of the security tables at a node that has not heard of the rows yet, in virtual time.

import { expect, test } from "bun:test";
import { anonymous, callerOf, theCluster } from "../../src/authorize.ts";
import { silentLog as log } from "../../src/node/logs.ts";
import { openSecurity } from "../../src/node/security.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { alterQuota } from "../../src/security/quota-table.ts";
import { alterUser } from "../../src/security/scram-users.ts";
import { credentialOf } from "../../src/security/scram.ts";
import { Security } from "../../src/security/security.ts";
import { clusterStore } from "../../src/security/store.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";

const limit = (security: Security, rates: Readonly<Record<string, number>>) =>
  alterQuota(security, anonymous, { user: "ann", rates });

test("a node that lags revokes a key, removes a password and changes a quota that it did not know", async () => {
  const cluster = await BrokerCluster.of(3);
  const [current, lagging] = [1, 3].map((nodeId) => {
    const { controller } = cluster.node(nodeId).broker;
    return new Security({ world: cluster.world, store: clusterStore({ controller, calls: null }) });
  });
  const mechanism = "SCRAM-SHA-256";
  const put = [
    credentialOf(new Uint8Array(32), { mechanism, iterations: 4_096, salt: "c2FsdA==" }),
  ];
  cluster.network.clog(1, 3);
  const { id } = must(
    await cluster.until(addApiKey(current, anonymous, { principal: "User:ann" })),
  );
  must(await cluster.until(alterUser(current, anonymous, { name: "ann", put, remove: [] })));
  must(await cluster.until(limit(current, { producer_byte_rate: 1 })));
  const changes = Promise.all([
    revokeApiKey(lagging, anonymous, id),
    alterUser(lagging, anonymous, { name: "ann", put: [], remove: [mechanism] }),
    limit(lagging, { consumer_byte_rate: 2 }),
  ]);
  cluster.network.unclog(1, 3);
  expect(await cluster.until(changes)).toMatchObject([
    { ok: true },
    { ok: true },
    { quota: { rates: { producer_byte_rate: 1, consumer_byte_rate: 2 } } },
  ]);
}, 30_000);

test.each([
  ["has failed", true],
  ["hangs", true],
  ["is slow", false],
  ["hangs behind a cut", false],
])("a node whose disk %s refuses callers: %p", async (fate, refuses) => {
  const cluster = await BrokerCluster.of(3);
  const [{ world }, node] = [cluster, cluster.node(3)];
  const { journal } = node.broker.internals;
  const options = { auth: { mode: "on" } } as const;
  const needs = { world, journal, log, options, key: null, opened: { dir: null } };
  const calls = { serve: () => null, call: async () => ({ head: true }) };
  const security = await cluster.until(openSecurity(needs, node.broker, calls as never));
  await world.run(1_000);
  const usualMs = node.diskMs.append;
  if (fate === "has failed") node.store.disk.failNext("append", "storage_failed");
  else node.diskMs.append = fate === "is slow" ? 14_000 : 35_000;
  const { controller } = cluster.node(1).broker;
  must(await cluster.until(controller.submit({ kind: "changeSecurity", changes: [] })));
  await world.run(5_000);
  expect(security.unavailable(anonymous) !== null).toBe(fate === "has failed");
  if (fate === "hangs behind a cut") cluster.network.isolate(3);
  await world.run(25_000);
  expect(security.unavailable(anonymous)?.code === "shutting_down").toBe(refuses);
  const admin = callerOf({ ...theNode, principal: "User:admin" }, "");
  expect(security.authorize(admin, "alter", theCluster)).toBe(!refuses);
  expect(security.authorize(admin, "describe", theCluster)).toBe(true);
  expect(await security.authenticate("unknown", "")).toMatchObject({
    code: refuses ? "security_metadata_stale" : "authentication_failed",
  });
  if (fate !== "hangs") return;
  node.diskMs.append = usualMs;
  await world.run(15_000);
  expect(security.unavailable(anonymous)).toBeNull();
});
