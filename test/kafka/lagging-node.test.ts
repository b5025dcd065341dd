// Offsets and transactions through a node whose metadata lags while its other logs go on, in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { createDoor } from "../../edge/server/door.ts";
import { offsetsTopic, partitionOfKey, shareStateTopic } from "../../src/broker/coordinators.ts";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { must } from "../broker/harness.ts";
import { groupId, Queue, send, topic } from "../shares/queue.ts";
import { askHttp, KafkaDoor } from "../simulation/controller/doors.ts";
import { Writer } from "../transactions/writer.ts";

setDefaultTimeout(120_000);

/** Node 1 is current; node 3 hears nothing of the controller between lag() and its end. */
async function rig() {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  const { world } = cluster;
  const [current, lagging] = [1, 3].map((nodeId) => cluster.node(nodeId).broker);
  const coordinateAt = async (nodeId: number, name = offsetsTopic) => {
    const internal = must(await cluster.until(current.internals.admin.internal(name)));
    const place = { topic: name, partition: partitionOfKey(internal, groupId) };
    must(await cluster.until(current.cluster.transferLeadership(place, nodeId)));
    await world.run(100);
  };
  await coordinateAt(1);
  const lag = () => {
    const { replica } = lagging.controller;
    const own = replica as unknown as { receive: (message: unknown) => void };
    const held: unknown[] = [];
    const spy = spyOn(own, "receive").mockImplementation((message) => void held.push(message));
    return () => {
      spy.mockRestore();
      for (const message of held) own.receive(message);
    };
  };
  const recreate = async () => {
    must(await cluster.until(current.topics.delete(topic)));
    must(await cluster.until(current.topics.create({ name: topic, replicas: [[1, 2]] })));
  };
  const lease = async () => {
    must(await cluster.until(send(current, ["a"])));
    must(await cluster.until(queue.asking({}, current)));
  };
  const ask = async (nodeId: number, [name, version]: [string, number], body: object) => {
    const security = new Security({ world, auth: { mode: "off" } });
    const node = { broker: cluster.broker(nodeId), security } as RunningNode;
    const connection = new KafkaDoor(node, world, "gateway").connect();
    const asked = { name, version, body: { groupId, ...body } };
    return JSON.stringify(await cluster.until(connection(asked)));
  };
  const commit = (partitionIndex = 0) => {
    const partitions = [{ partitionIndex, committedOffset: 7, committedMetadata: "" }];
    return ask(1, ["OffsetCommit", 7], { memberId: "", topics: [{ name: topic, partitions }] });
  };
  const steps = { coordinateAt, lag, recreate, lease, ask, commit };
  return { queue, cluster, world, current, lagging, ...steps };
}

const loading = '"errorCode":14';

test("a gateway does not say that nothing is committed in a topic that was made anew", async () => {
  const { world, lag, recreate, ask, commit } = await rig();
  const end = lag();
  await recreate();
  await commit();
  const topics = [{ name: topic, partitionIndexes: [0] }];
  expect(await ask(3, ["OffsetFetch", 7], { topics })).toContain(loading);
  end();
  await world.run(100);
  expect(await ask(3, ["OffsetFetch", 7], { topics })).toContain('"committedOffset":7');
});

test("a commit may be tried again when only its coordinator does not know the topic", async () => {
  const { world, coordinateAt, lag, recreate, commit } = await rig();
  await coordinateAt(3);
  const end = lag();
  await recreate();
  expect(await commit()).toContain(loading);
  end();
  await world.run(100);
  expect(await commit()).toContain('"errorCode":0');
});

test("a new coordinator deletes offsets only when it knows their partitions", async () => {
  const { cluster, current, coordinateAt, lag, ask, commit } = await rig();
  lag();
  must(await cluster.until(current.topics.addPartitions(topic, 2, { replicas: [[1, 2, 3]] })));
  await commit(1);
  await coordinateAt(3);
  const topics = [{ name: topic, partitions: [{ partitionIndex: 1 }] }];
  expect(await ask(3, ["OffsetDelete", 0], { topics })).toContain(loading);
});

test("a share group's offsets are told, and not said to be deleted while they stay", async () => {
  const { queue, world, lag, recreate, lease, ask } = await rig();
  const behind = async () => {
    const end = lag();
    await recreate();
    await lease();
    world.setTimer(300, end);
  };
  for (const unknown of [shareStateTopic, topic]) {
    await behind();
    expect(await queue.progress(), unknown).toEqual([{ startOffset: 0, lag: 1 }]);
  }
  await behind();
  const topics = [{ topicName: topic }];
  expect(await ask(3, ["DeleteShareGroupOffsets", 0], { topics })).toContain('"errorCode":3');
  // The states of the former topics are still there, and are no reason to ask the controller.
  lag();
  expect(await queue.progress()).toHaveLength(1);
});

test("the cluster's first share group takes its offsets along", async () => {
  const { queue, cluster, world, current, lag, recreate, lease, ask } = await rig();
  const end = lag();
  await recreate();
  await lease();
  world.setTimer(300, end);
  expect(await ask(3, ["DeleteGroups", 1], { groupsNames: [groupId] })).toContain('"errorCode":0');
  await world.run(1_000);
  must(await cluster.until((await current.shares()).configs(groupId)));
  expect(await queue.progress()).toEqual([]);
});

test.each([
  ["GET", '"offset":0', [0]],
  ["POST", '"committed":1', [1]],
  ["DELETE", '"deleted":1', []],
] as const)("%s of offsets knows the cluster's first share group", async (method, told, left) => {
  const { queue, cluster, world, lagging, lag, lease } = await rig();
  const door = createDoor({ broker: lagging, slabs: cluster.node(3).slabs, world });
  const end = lag();
  await lease();
  world.setTimer(300, end);
  const path = `/v1/groups/${groupId}/offsets`;
  const body = JSON.stringify({ offsets: [{ topic, partition: 0, offset: 1 }] });
  const asking =
    method === "POST"
      ? askHttp(door, path, { method, body })
      : askHttp(door, `${path}?topic=${topic}`, { method });
  expect((await cluster.until(asking)).text).toContain(told);
  expect(await queue.progress()).toMatchObject(left.map((startOffset) => ({ startOffset })));
});

test("a transaction that has added the former topic is refused, and the next one writes", async () => {
  const { cluster, world, current, lagging, lag, recreate } = await rig();
  let broker = current;
  const writer = new Writer((ask) => cluster.until(ask(broker)), {
    transactionalId: "x",
    version: 1,
  });
  must(await writer.init());
  await world.run(100);
  const end = lag();
  await recreate();
  broker = lagging;
  must(await writer.add({ partitions: [{ topic, partition: 0 }] }));
  broker = current;
  expect(await writer.prepare("a")()).toMatchObject({ code: "transaction_abortable" });
  end();
  must(await writer.init());
  must(await writer.send("a"));
  const who = { transactionalId: "x", version: 1, ...writer.producer } as const;
  must(await cluster.until(current.transactions.end({ ...who, outcome: "commit" })));
  await world.run(1_000);
  expect(await current.records.currentBounds(topic, [0])).toMatchObject([{ lastStableOffset: 2 }]);
});
