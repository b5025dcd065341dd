// Changes that a node has let in by rights of whose end it had not heard.

import { expect, spyOn, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { table } from "../../src/cluster/security-state.ts";
import { jobsTopic } from "../../src/cluster/topic-names.ts";
import { granted, refuse } from "../../src/errors.ts";
import { forNobody, onBehalfOf } from "../../src/leaving.ts";
import { schemasTopic } from "../../src/registry/topic.ts";
import { topicOf } from "../../src/s2/names.ts";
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

const put = (rule: Acl) => aclTable.put(keyOf(rule), rule);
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

test("nor does a revoked key leave anything behind that does not pass the controller", async () => {
  await using cluster = await startCluster({ jobs: { allowDeploy: true } });
  await cluster.createTopic("t");
  const { url, running } = cluster.node(1);
  const { security, broker } = running!;
  granted(await security.change([facts.put("auth", "on")]));
  const made: object = await addKey(url, security.localKey);
  const { key } = made as { key: string };
  const ended = spyOn(security, "ended");
  const { replica } = broker.controller;
  const readBarrier = replica.readBarrier.bind(replica);
  const deletion = "DELETE /v1/topics/t/partitions/0/records?before=0";
  const app = { code: "export default 1", shards: 1 };
  granted(await broker.internals.admin.internal(jobsTopic));
  // The node hears of the revocation only if it asks.
  spyOn(replica, "readBarrier").mockImplementation((ms) => {
    ended.mockReturnValue(refuse("authentication_failed", "Revoked"));
    return readBarrier(ms);
  });
  const answers = [];
  for (const [line, body] of [
    [deletion],
    ["POST /v1/cluster/invitations"],
    ["POST /v1/mirrors", { name: "m", from: { urls: [url] }, pattern: "t" }],
    ["POST /v1/sql", { sql: "TERMINATE nothing;" }],
    ["PUT /v1/apps/a", app],
  ] as const) {
    ended.mockReturnValue(null);
    answers.push(await ask({ url, key }, line, body));
  }
  expect(answers).toMatchObject(answers.map(() => ({ http: 401, detail: "Revoked" })));
  ended.mockReturnValue(null);
  expect(await ask({ url, key: security.localKey }, deletion)).toMatchObject({ http: 200 });
}, 60_000);

test("a change whose right cannot be checked ends with its node", async () => {
  await using cluster = await startCluster();
  const { controller } = cluster.node(1).running!.broker;
  spyOn(controller.replica, "readBarrier").mockResolvedValue(refuse("shutting_down", "Stopping"));
  const caller = { signal: new AbortController().signal, graceEnd: 0, lapsed: () => null };
  const change = () => controller.submit({ kind: "pauseRebalance", paused: true });
  expect(await onBehalfOf(caller, change)).toMatchObject({ code: "shutting_down" });
}, 60_000);

test("the right that is checked again may be one that the handler has found", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("t");
  const { url, running } = cluster.node(1);
  const { security, broker } = running!;
  granted(await security.change([facts.put("auth", "observe")]));
  const { controller } = broker;
  const submit = controller.submit.bind(controller);
  spyOn(controller, "submit").mockImplementation((command) => {
    if (command.kind === "deleteTopic") spyOn(security, "enforces").mockReturnValue(true);
    return submit(command);
  });
  const path = `/compat/rest-proxy/v3/clusters/${controller.state.clusterId}/topics/t`;
  expect((await fetch(url + path, { method: "DELETE" })).status).toBe(401);
}, 60_000);

test("a deletion by id spares the topic that has the name once the node has caught up", async () => {
  await using cluster = await startCluster();
  const { url, running } = cluster.node(1);
  const { security, broker } = running!;
  granted(await security.change([facts.put("auth", "on")]));
  const made: object = await addKey(url, security.localKey);
  const { key } = made as { key: string };
  const client = connect(url, { token: security.localKey });
  const purge = ({ topicId }: { topicId: string }) =>
    ask({ url, key }, `DELETE /v1/topic-ids/${topicId}/partitions/0/records?before=1`, {});
  const former = await client.admin.createTopic("t");
  const { replica } = broker.controller;
  // Its timer catches up too.
  security.freshness!.close();
  spyOn(replica, "readBarrier").mockImplementationOnce(async (ms) => {
    await client.admin.deleteTopic("t");
    await client.admin.createTopic("t");
    await client.send("t", { value: "kept" });
    return await replica.readBarrier(ms);
  });
  expect(await purge(former)).toMatchObject({ http: 404 });
  expect(await client.admin.listPartitions("t")).toMatchObject([{ logStartOffset: 0 }]);
  const present = broker.topics.named("t")!;
  expect(await purge(present)).toMatchObject({ http: 200, logStartOffset: 1 });
  const path = `/v1/topic-ids/${present.topicId}`;
  expect((await connect(url, { token: key }).fetch(path, { method: "DELETE" })).ok).toBe(true);
}, 60_000);

test("a revoked key registers no schema through a node that hands the change on", async () => {
  await using cluster = await startCluster();
  const first = cluster.node(1).running!;
  await (await first.broker.schemas()).setWriter("rivulet");
  const leader = first.broker.cluster.leaderIdOf(schemasTopic, 0);
  const { url, running } = cluster.node(leader === 1 ? 2 : 1);
  const { security, broker } = running!;
  granted(await security.change([facts.put("auth", "on")]));
  const made: object = await addKey(url, security.localKey);
  const { key } = made as { key: string };
  const register = (subject: string) =>
    ask({ url, key }, `POST /compat/registry/subjects/${subject}/versions`, { schema: '"int"' });
  expect(await register("before")).toMatchObject({ http: 200 });
  // Its timer catches up too.
  security.freshness!.close();
  const caughtUp = spyOn(broker.cluster, "catchUp");
  expect(await register("before")).toMatchObject({ http: 200 });
  expect(caughtUp, "a known schema needs no controller").not.toHaveBeenCalled();
  const { replica } = broker.controller;
  spyOn(replica, "readBarrier").mockImplementationOnce((ms) => {
    spyOn(security, "ended").mockReturnValue(refuse("authentication_failed", "Revoked"));
    return replica.readBarrier(ms);
  });
  expect(await register("after")).toMatchObject({ http: 401 });
}, 60_000);

test("every right that a change has used is checked again", async () => {
  await using cluster = await startCluster();
  const { url, running } = cluster.node(1);
  const { security, broker } = running!;
  const all: Acl = { ...acl, operation: "all", resourceType: "topic", name: "*" };
  granted(await security.change([facts.put("auth", "on"), put({ ...all, principal: "User:*" })]));
  const local = { url, key: security.localKey };
  const made: object = await ask(local, "POST /v1/api-keys", { principal: "User:ann" });
  const headers = { authorization: `Bearer ${(made as typeof local).key}`, "s2-basin": "my-basin" };
  const s2 = async (method: string, path: string) =>
    (await fetch(`${url}/compat/s2/v1/${path}`, { method, headers })).status;
  expect([await s2("PUT", "basins/my-basin"), await s2("PUT", "streams/s")]).toEqual([201, 201]);
  const name = topicOf("my-basin", "s");
  const denial = put({ ...all, principal: "User:ann", permission: "deny", name });
  // Its timer catches up too.
  security.freshness!.close();
  spyOn(broker.cluster, "catchUp").mockImplementationOnce(() =>
    forNobody(() => security.change([denial])),
  );
  expect(await s2("DELETE", "basins/my-basin")).toBe(403);
  expect(broker.topics.named(name)).not.toBeNull();
}, 60_000);
