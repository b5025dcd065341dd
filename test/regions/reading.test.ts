// What a read costs and tells in another region than the leader's, and in one that is cut off.

import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { at, openDoors } from "./doors.ts";

setDefaultTimeout(60_000);
const records = "GET /v1/topics/t/records";

describe.each([
  ["with a replica", 2],
  ["beside one", 4],
])("a far node %s", (_, node) => {
  test("asks once for the ends of all partitions, and for nothing else", async () => {
    const { ask, begin, write, world, cluster } = await openDoors(4);
    await write(30);
    await world.run(500);
    for (const level of ["leader", "linearizable"]) {
      const history = await ask(node, `${records}?maxRecords=10`, at(level));
      expect([history.trips, history.json.records.length, Number(history.age) > 0]).toEqual([
        0,
        10,
        true,
      ]);
    }
    await write(1, { partition: 3 });
    const all = await ask(node, records);
    expect([
      all.trips,
      all.json.records.length,
      all.age,
      all.headers.get("rivulet-region"),
    ]).toEqual([1, 31, null, "us"]);
    await world.run(500);
    const bounded = await ask(node, `${records}?last=1`, at("bounded=1s"));
    expect([bounded.trips, bounded.json.records.length]).toEqual([0, 2]);
    expect(Number(bounded.age)).toBeWithin(80, 250);

    const session = { "rivulet-session": (await write(1)).headers.get("rivulet-session")! };
    const own = await ask(node, records, { ...at("local"), ...session });
    expect([own.trips, own.json.records.length]).toEqual([0, 32]);
    const waiting = begin(node, `${records}?cursor=${own.json.cursor}&waitMs=9000`);
    await world.run(1_000);
    await write(1);
    expect((await cluster.until(waiting)).ms).toBeWithin(1_000, 1_160);
    for (const level of ["leader", "local"])
      expect((await ask(node, `${records}?partition=0&offset=99`, at(level))).status).toBe(416);
  });

  test("reads linearizably in one trip where it can be the second voter", async () => {
    const { ask, write } = await openDoors(2, { "replica.second.voter.enable": "true" });
    await write(3);
    const named = `${records}?partition=0&partition=1`;
    const { trips, json } = await ask(node, named, at("linearizable"));
    expect([trips, json.records.length]).toEqual([1, 3]);
  });

  test("does not take a replica that lags for the log", async () => {
    const { ask, write, world, cluster } = await openDoors();
    for (let i = 0; i < 60; i++) await write(1, { value: "x".repeat(3_000) });
    await world.run(500);
    expect([
      cluster.broker(1).cluster.freshReplicas("t", 0),
      cluster.broker(2).cluster.followerState("t", 0),
    ]).toEqual([[1, 2, 3], "serving"]);
    cluster.node(2).diskMs.append = 60_000;
    // More than one page.
    await write(5, { value: "x".repeat(45_000) });
    await world.run(6_000);
    expect([
      cluster.broker(1).cluster.freshReplicas("t", 0),
      cluster.broker(2).cluster.followerState("t", 0),
    ]).toEqual([[1, 3], "lagging"]);
    const local = await ask(node, records, at("local"));
    expect([local.json.records.length, Number(local.age) > 6_000]).toEqual([60, true]);
    for (const level of ["leader", "bounded=5s"])
      expect((await ask(node, records, at(level))).json.records).toHaveLength(65);
    await ask(1, "DELETE /v1/topics/t/partitions/0/records?before=62");
    expect((await ask(node, `${records}?last=9`)).json.records).toHaveLength(3);
  });
});

test("a compacted topic is not read from a replica that lags", async () => {
  const { ask, write, world, cluster } = await openDoors();
  await ask(1, "PATCH /v1/topics/t/configs", {}, { "cleanup.policy": "compact" });
  for (let i = 0; i < 3; i++) await write(1);
  await world.run(500);
  cluster.node(2).diskMs.append = 60_000;
  await write(1);
  await world.run(6_000);
  expect((await ask(2, `${records}?maxBytes=1`)).age).toBeNull();
  expect(cluster.broker(2).metrics()["forwarded_fetch_bytes_total"]).toBeGreaterThan(0);
});

test("a read from the start goes on when the start has just moved, or the replica next door is gone", async () => {
  const { ask, write, cluster } = await openDoors();
  await write(5);
  await ask(1, "DELETE /v1/topics/t/partitions/0/records?before=2");
  expect((await ask(4, records)).json.records).toHaveLength(3);
  cluster.node(2).crash();
  expect((await ask(4, `${records}?last=1`, at("local"))).json.records).toHaveLength(1);
});

test.each([
  ["eu", 1],
  ["us", 2],
  ["us", 4],
])(
  "cut off in %s, node %d says no within a second, and how old the rest is",
  async (region, node) => {
    const { ask, begin, write, world, cluster } = await openDoors();
    await write(3);
    // By the phase of the heartbeats: if the leader's region falls silent before the third, the first write hears node_unreachable.
    await world.run(575);
    cluster.network.cutOff(region);
    const body = { records: [{ value: "y" }] };
    const attempts = () =>
      cluster.until(
        Promise.all([
          begin(node, "POST /v1/topics/t/records", {}, body),
          begin(node, "POST /v1/topics/new/records", {}, body),
          begin(node, "POST /v1/topics", {}, { name: "other" }),
          begin(node, records, at("linearizable")),
        ]),
      );
    const early = await attempts();
    expect(early.map(({ json, ms }) => [json.code, ms < 1_100])).toEqual(
      early.map(() => ["region_cut_off", true]),
    );
    expect(early[0].json["sideEffects"]).toBe("unknown");
    await world.run(10_000);
    const late = [
      ...(await attempts()),
      await ask(node, records),
      await ask(node, records, at("bounded=5s")),
      await ask(node, "GET /v1/topics/t/offsets?at=latest"),
      await ask(node, "POST /v1/groups/g/poll", {}, { topics: ["t"] }),
      await ask(
        node,
        "POST /v1/transactions",
        { "idempotency-key": "k" },
        { records: [{ topic: "t", value: "z" }] },
      ),
    ];
    expect(late.map(({ json, trips }) => [json.code, trips])).toEqual(
      late.map(() => ["region_cut_off", 0]),
    );
    expect(late[0].json).toMatchObject({
      sideEffects: "none",
      detail: expect.stringContaining("for 11 s"),
    });
    for (const level of ["local", "bounded=1m"]) {
      const { json, age } = await ask(node, records, at(level));
      expect(json.records).toHaveLength(3);
      expect(Number(age)).toBeWithin(10_000, 13_500);
    }
    for (const [line, status] of [
      ["GET /readyz", 503],
      ["GET /readyz?for=reads", 200],
      ["HEAD /v1/topics/t/tail", 200],
    ] as const)
      expect((await ask(node, line)).status).toBe(status);
    expect((await ask(3, "POST /v1/topics/t/records", {}, body)).status).toBe(200);
    cluster.network.heal();
    await world.run(2_000);
    expect((await ask(node, "POST /v1/topics/t/records", {}, body)).status).toBe(200);
  },
);

test("a topic that lies only in a lost region says so, and no local read is advised", async () => {
  const { ask, world, cluster } = await openDoors();
  await ask(1, "POST /v1/topics", {}, { name: "far", configs: { "placement.only": "ap" } });
  await world.run(1_000);
  cluster.network.cutOff("ap");
  await world.run(3_000);
  const { json } = await ask(2, "GET /v1/topics/far/records", at("local"));
  expect(json["detail"]).toContain("all voters of this log are there");
  expect(json["detail"]).not.toContain("local");
});

test("a region that has recovered is not cut off, also at a node without a replica", async () => {
  const cluster = await BrokerCluster.of(4, { regions: ["eu", "us", "ap", "us"] });
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  for (const nodeId of [1, 3]) cluster.node(nodeId).crash();
  await cluster.world.run(5_000);
  const { cluster: admin, controller } = cluster.node(2).broker;
  must(await cluster.until(admin.recover(controller.state.clusterId!)));
  const survivors = [2, 4].map((nodeId) => cluster.node(nodeId));
  for (const node of survivors) node.crash();
  await cluster.until(Promise.all(survivors.map((node) => node.start())), 60_000);
  await cluster.world.run(10_000);
  must(await cluster.until(cluster.append(4, "t", ["b"])));
  expect(await cluster.until(cluster.read(4, "t"))).toEqual(["a", "b"]);
});

test("a node without a replica counts the leaderships that it has just been told", async () => {
  const { ask, cluster } = await openDoors();
  must(
    await cluster.until(
      cluster.broker(1).cluster.transferLeadership({ topic: "t", partition: 0 }, 3),
    ),
  );
  await cluster.world.run(1_000);
  await ask(4, "GET /v1/cluster/partitions");
  expect((await ask(4, "GET /v1/cluster")).json).toMatchObject({
    nodes: [0, 0, 1, 0].map((leads) => ({ leads })),
  });
});

test("a full block is the same at every node, and what crosses regions is compressed", async () => {
  const { ask, write, world, cluster, topicId } = await openDoors();
  await write(1_200, { value: "x".repeat(100) });
  await world.run(500);
  const bytes = () =>
    cluster.node(1).journal.liveBytes(cluster.node(1).host.replica(`${topicId}/0`)!.number);
  expect(bytes()).toBeLessThan(12_000);
  const answers = new Set<string>();
  for (const node of [1, 2, 4]) {
    const { text, headers, trips } = await ask(
      node,
      `GET /v1/topic-ids/${topicId}/partitions/0/blocks/0.ndjson`,
    );
    expect([trips, text.split("\n").length]).toEqual([0, 1_002]);
    answers.add(JSON.stringify([text, ...headers]));
  }
  expect(answers.size).toBe(1);
  await ask(1, "PATCH /v1/topics/t/configs", {}, { "compression.type": "uncompressed" });
  await write(1_200, { value: "x".repeat(100) });
  expect(bytes()).toBeGreaterThan(120_000);
});

test("a far loop polls without a trip, hands over without a repeat, and loses no commit with its node", async () => {
  const { ask, write, world, cluster } = await openDoors(2);
  for (const partition of [0, 1]) await write(300, { partition });
  const seen: string[] = [];
  const tokens: unknown[] = [];
  async function poll(member: number, node: number) {
    const answer = await ask(
      node,
      "POST /v1/groups/g/poll",
      {},
      { topics: ["t"], token: tokens[member], maxRecords: 2 },
    );
    tokens[member] = answer.json["token"];
    seen.push(...answer.json.records.map(({ partition, offset }) => `${partition}/${offset}`));
    return answer;
  }
  await poll(0, 2);
  await world.run(11_000);
  await poll(0, 2);
  for (let i = 0; i < 5; i++) expect((await poll(0, 2)).trips).toBe(0);
  for (let i = 0; i < 40; i++) {
    await poll(1, 3);
    await poll(0, i % 3 === 0 ? 4 : 2);
    await world.run(50);
  }
  expect((await poll(1, 3)).json["assignment"]).toMatchObject([
    { partitions: [expect.any(Number)] },
  ]);
  expect(new Set(seen).size).toBe(seen.length);

  await world.run(11_000);
  await poll(0, 2);
  cluster.network.isolate(2);
  const { json } = await poll(0, 2);
  cluster.node(2).crash();
  await ask(1, "POST /v1/groups/g/leave", {}, { token: tokens[0], done: false });
  const { partition, offset } = json.records[0];
  expect((await ask(1, "GET /v1/groups/g/offsets")).text).toContain(
    `"partition":${partition},"offset":${offset},`,
  );
});
