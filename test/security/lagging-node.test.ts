// Changes of the security tables at a node that has not heard of the rows yet, in virtual time.

import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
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
