// Changes that a node has let in by rights of whose end it had not heard.

import { expect, spyOn, test } from "bun:test";
import { table } from "../../src/cluster/security-state.ts";
import { granted } from "../../src/errors.ts";
import { aclTable, keyOf, type Acl } from "../../src/security/acls.ts";
import { facts } from "../../src/security/auth-mode.ts";
import { startCluster } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";
import { ask } from "../push/receiver.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";
import { until } from "../world/real-time.ts";

const acl: Acl = {
  principal: "User:ANONYMOUS",
  host: "*",
  operation: "alter_configs",
  permission: "allow",
  resourceType: "cluster",
  patternType: "literal",
  name: "kafka-cluster",
};

const addKey = (url: string, key: string) =>
  ask({ url, key }, "POST /v1/api-keys", { principal: "User:admin" });

test("a revoked key makes no key, and a removed ACL sets no quota, through a node that lags", async () => {
  await using cluster = await startCluster();
  const nodes = cluster.nodes.map(({ url, running }) => ({ url, node: running! }));
  const current = nodes.find(({ node }) => node.broker.controller.leads)!;
  const lagging = nodes.find((one) => one !== current)!;
  const { security, broker } = current.node;
  granted(await security.change([facts.put("auth", "observe"), aclTable.put(keyOf(acl), acl)]));
  const made: object = await addKey(current.url, security.localKey);
  const { id, key } = made as { id: string; key: string };

  const { controller } = lagging.node.broker;
  const replica = controller.replica as unknown as { receive: () => void };
  const deaf = spyOn(replica, "receive").mockImplementation(() => undefined);
  const changes = [table("apiKeys").remove(id), aclTable.remove(keyOf(acl))];
  granted(await broker.controller.submit({ kind: "changeSecurity", changes }));
  const asked = spyOn(lagging.node.security, "authorize");
  const entity = [{ entityType: "user", entityName: "ann" }];
  const ops = [{ key: "producer_byte_rate", value: 1, remove: false }];
  const body = { entries: [{ entity, ops }], validateOnly: false };
  const kafka = new KafkaDoor(lagging.node, systemWorld, "gateway").connect();
  const submitted = spyOn(controller, "submit");
  const answers = [
    addKey(lagging.url, key),
    kafka({ name: "AlterClientQuotas", version: 0, body }),
  ];
  await until(() => asked.mock.calls.length > 1 && submitted.mock.calls.length > 0, "both");
  deaf.mockRestore();
  expect(await Promise.all(answers)).toMatchObject([
    { http: 403 },
    { entries: [{ errorCode: 31 }] },
  ]);
}, 60_000);
