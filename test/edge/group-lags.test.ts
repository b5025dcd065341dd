import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { groupOverview, totalLag, type GroupPartition } from "../../src/broker/group-overview.ts";
import { waitingText } from "../../src/cli/format.ts";
import { searchesBehindMax } from "../../src/partition/search-lines.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { ask } from "../push/receiver.ts";

test("a list of groups tells every age, though that takes more searches than may wait at a node", async () => {
  await using broker = await startBroker();
  const [partitions, count] = [64, 100];
  expect(partitions * (count - 1)).toBeGreaterThan(searchesBehindMax);
  await ask(broker, "POST /v1/topics", { name: "t", partitions });
  const timestamp = Date.now() - 3_600_000;
  const records = Array.from({ length: partitions }, (_, partition) => {
    return { partition, value: "x", timestamp };
  });
  await ask(broker, "POST /v1/topics/t/records", { records });
  const move = (_: unknown, at: number) =>
    ask(broker, `PATCH /v1/groups/g${at}/offsets`, { topic: "t", to: "earliest" });
  await Promise.all(Array.from({ length: count }, move));
  const { items } = await ask(broker, "GET /v1/groups?lag=true");
  expect(items.filter(({ lagMs }) => Number(lagMs) >= 3_600_000).length).toBe(count);
}, 60_000);

test("a group without members is behind also where it has no offset, if its readers take whole topics", async () => {
  await using broker = await startBroker();
  await ask(broker, "POST /v1/topics", { name: "t", partitions: 1 });
  await ask(broker, "POST /v1/topics", { name: "app-changelog" });
  const polled = await ask(broker, "POST /v1/groups/left/poll", { topics: ["t"] });
  await ask(broker, "POST /v1/groups/left/leave", { token: Reflect.get(polled, "token") });
  const names = ["app", "connect-sink", "left", "own-choice"];
  for (const name of names)
    await ask(broker, `PATCH /v1/groups/${name}/offsets`, { topic: "t", to: "latest" });
  await ask(broker, "PATCH /v1/topics/t", { partitions: 2 });
  await broker.send("t", { partition: 1, value: "waits" });
  expect(await Promise.all(names.map((name) => broker.lagOf(name)))).toEqual([1, 1, 1, 0]);
});

test("a partition that cannot be read is not hidden by others in which nothing waits", () => {
  const total = totalLag([0, null].map((lagMs) => ({ lag: 0, lagMs }) as GroupPartition));
  expect(total).toEqual({ lag: 0, lagMs: null });
  expect(waitingText(total)).toBe("not known");
});

test("a node without a replica tells the lag of a sound partition, though it has never read there", async () => {
  await using cluster = await startCluster();
  const first = cluster.node(1);
  await ask(first, "POST /v1/topics", { name: "t", partitions: 3, replicationFactor: 1 });
  await ask(first, "PATCH /v1/groups/g/offsets", { topic: "t", to: "earliest" });
  await cluster.node(2).waitForLag("g");
  const timestamp = Date.now() - 3_600_000;
  const records = [0, 1, 2].map((partition) => ({ partition, value: "x", timestamp }));
  await ask(first, "POST /v1/topics/t/records", { records });
  const { partitions } = await connect(cluster.node(3).url).admin.describeGroup("g");
  expect(partitions.filter(({ lagMs }) => Number(lagMs) >= 3_600_000).length).toBe(3);
}, 60_000);

test("a group that keeps up is told so, also when the time for searches is used up", async () => {
  const told = { ok: true, type: "classic", groupId: "g", members: [] };
  const topics = [{ topic: "t", partitions: [{ partition: 0, offset: 5 }] }];
  const log = { partition: 0, logStartOffset: 0, highWatermark: 5, inSyncReplicas: [1] };
  const broker = {
    groups: { ask: () => ({ ...told, topics }) },
    topics: { named: () => null, describePartitions: () => [log] },
  };
  let now = 0;
  const world = { monotonic: () => (now += 60_000) };
  expect(await groupOverview({ broker, world } as never, "g")).toMatchObject({ lag: 0, lagMs: 0 });
});
