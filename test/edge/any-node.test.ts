// The door of a node that does not take the writes, in virtual time: partitions come, replicas move, the metadata is late.

import { describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Instances } from "../../edge/server/compat/kafka-rest/instances.ts";
import { createDoor } from "./web-door.ts";
import * as filters from "../../edge/server/record-filter.ts";
// Loading these takes real time, in which virtual time would run on.
import "../../edge/server/compat/rest-proxy/api.ts";
import "../../edge/server/compat/upstash/api.ts";
import "../../edge/server/many-topics/answer.ts";
import "../../src/broker/shares/share-service.ts";
import "../../src/groups/machine.ts";
import "../../src/shares/state-machine.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { at, fetchOf } from "../broker/requests.ts";
import { keepLeaders } from "../cluster/kept-leaders.ts";
import { Writer } from "../transactions/writer.ts";
import { EventReader } from "./events.ts";
import type { Json } from "./harness.ts";

setDefaultTimeout(30_000);

/** Four nodes, and a topic "t" of one partition on these. Changes and writes go through node 1. */
async function withTopic(nodes: readonly number[]) {
  const cluster = await BrokerCluster.of(4);
  const { world } = cluster;
  const { topics } = cluster.broker(1);
  const { topicId } = must(await cluster.until(topics.create({ name: "t", replicas: [nodes] })));
  await world.run(1_000);
  const doors = new Map<object, ReturnType<typeof createDoor>>();
  const send = async (nodeId: number, path: string, init?: RequestInit) => {
    const { broker, slabs } = cluster.node(nodeId);
    const options = { instances: () => Promise.resolve(new Instances(world, broker)) };
    if (!doors.has(broker)) doors.set(broker, createDoor({ broker, slabs, world, options }));
    return await doors.get(broker)!.fetch(new Request(`http://localhost${path}`, init));
  };
  const write = async (value: string, partition = 0) => {
    const path = `/v1/topics/t/partitions/${partition}/records?key=k`;
    expect((await cluster.until(send(1, path, { method: "POST", body: value }))).status).toBe(200);
    await world.run(1_000);
  };
  /** The values and the codes of problems that have come so far. */
  const tail = async (nodeId: number, path = "/v1/topics/t/tail", init?: RequestInit) => {
    const events = new EventReader(await cluster.until(send(nodeId, path, init)));
    const values: string[] = [];
    void (async () => {
      for (let event = await events.next(); event !== null; event = await events.next())
        values.push(...(event.data.match(/(?<="(?:value|code)":")\w+/g) ?? []));
    })();
    await world.run(1_000);
    return values;
  };
  const grow = async (on: readonly number[]) =>
    must(await cluster.until(topics.addPartitions("t", 2, { replicas: [on] })));
  const cursor = async () => {
    const page = await cluster.until(send(1, "/v1/topics/t/records"));
    return ((await page.json()) as Json).cursor;
  };
  return { cluster, topics, topicId, send, write, tail, grow, cursor };
}

describe.each(["/v1/topics/t/tail", "/v1/topics/t/tail?key=k", "/v1/tail?topic=t"])(
  "%s",
  (path) => {
    test.each([
      ["leads", [2, 1, 3]],
      ["follows", [1, 2, 3]],
      ["has no replica of", [1, 3, 4]],
    ])("shows a new partition that its node %s", async (_, nodes) => {
      const { write, tail, grow } = await withTopic([1, 2, 3]);
      const values = await tail(2, path);
      await grow(nodes);
      await write("a", 1);
      await write("b", 1);
      expect(values).toEqual(["a", "b"]);
    });

    test("goes on when the replica leaves its node, and when it returns", async () => {
      const { cluster, write, tail } = await withTopic([1, 2, 3]);
      const values = await tail(2, path);
      for (const nodeId of [4, 2]) {
        const wanted = [{ topic: "t", partition: 0, nodes: [1, nodeId, 3] }];
        must((await cluster.until(cluster.broker(1).cluster.reassign(wanted)))[0]);
        await cluster.world.run(20_000);
        await write(`on${nodeId}`);
        expect(values.splice(0)).toEqual([`on${nodeId}`]);
      }
    });

    test.each([
      ["a follower that has lost its leader", 2, [3]],
      ["a node without a replica that has lost the leader", 4, [3]],
      ["a leader that has lost all others", 3, [1, 2, 4]],
    ])("ends at %s, unless it is local", async (_, nodeId, lost) => {
      const { cluster, tail } = await withTopic([3, 2, 1]);
      const values = await tail(nodeId, path);
      const local = await tail(nodeId, path, { headers: { "rivulet-consistency": "local" } });
      cluster.network.isolate(nodeId, lost);
      await cluster.world.run(20_000);
      expect([values, local]).toEqual([["node_unreachable"], []]);
    });

    test("outlives a leader, and a partition that nobody leads", async () => {
      const { cluster, write, tail, grow } = await withTopic([3, 2, 1]);
      await grow([3]);
      const tails = [await tail(2, path), await tail(4, path)];
      cluster.node(3).crash();
      await cluster.world.run(20_000);
      await write("a");
      expect(tails).toEqual([["a"], ["a"]]);
    });

    test("goes on at a follower whose disk hangs", async () => {
      const { cluster, write, tail } = await withTopic([1, 4, 3]);
      const values = await tail(4, path);
      Object.assign(cluster.node(4).diskMs, { append: 600_000 });
      for (const value of ["a", "b"]) {
        await write(value);
        await cluster.world.run(6_000);
        expect(values.splice(0)).toEqual([value]);
      }
    });

    test("does so beside an offline partition", async () => {
      const { cluster, write, tail, grow, cursor } = await withTopic([2]);
      await grow([1, 4, 3]);
      const id = (path.startsWith("/v1/tail") ? "1." : "") + (await cursor());
      cluster.node(2).crash();
      await cluster.world.run(5_000);
      const values = await tail(4, path, { headers: { "last-event-id": id } });
      Object.assign(cluster.node(4).diskMs, { append: 600_000 });
      await write("a", 1);
      await cluster.world.run(6_000);
      expect(values).toEqual(["a"]);
    });
  },
);

test("a follower that has lost its leader sends readers away, but no EventSource that returns", async () => {
  const { cluster, send, cursor } = await withTopic([3, 2, 1]);
  const place = await cursor();
  using _ = keepLeaders();
  cluster.network.cut(3, 2);
  await cluster.world.run(15_000);
  const asked = ["records?waitMs=30000&cursor=", "tail?cursor=", "tail?lastEventId="];
  const answers = Promise.all(asked.map((path) => send(2, `/v1/topics/t/${path}${place}`)));
  expect((await cluster.until(answers)).map(({ status }) => status)).toEqual([503, 503, 200]);
});

test("a tail that returns after a power cut of all nodes gets the last write", async () => {
  const { cluster, write, tail, cursor } = await withTopic([1, 2, 3]);
  const place = await cursor();
  await write("a");
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  await cluster.world.run(10_000);
  const values = await tail(2, `/v1/topics/t/tail?lastEventId=${place}`);
  await cluster.world.run(10_000);
  expect(values).toEqual(["a"]);
});

test("idle tails of different partitions share their questions to a leader", async () => {
  const { cluster, topics, send } = await withTopic([1, 2, 3]);
  const replicas = Array.from({ length: 8 }, () => [1, 2, 3]);
  must(await cluster.until(topics.create({ name: "u", replicas })));
  const paths = replicas.map((_, partition) => `/v1/topics/u/tail?partition=${partition}`);
  await cluster.until(Promise.all(paths.map((path) => send(2, path))));
  await cluster.world.run(2_000);
  const calls = () => cluster.broker(2).metrics()["forwarded_requests_total"];
  const before = calls();
  await cluster.world.run(3_000);
  expect(calls() - before).toBe(1);
});

test.each([-2, 2 ** 63])("offset %d is out of range at every node", async (offset) => {
  const { cluster } = await withTopic([1, 2, 3]);
  for (const { broker } of cluster.nodes) {
    const { partitions } = must(
      await cluster.until(broker.records.fetch(fetchOf("t", at(0, offset)))),
    );
    expect(partitions[0]).toMatchObject({ code: "offset_out_of_range" });
  }
});

/** Node 4 hears of the change only after the request has come. */
async function late() {
  const rig = await withTopic([1, 2, 3]);
  const { cluster, topics, send } = rig;
  cluster.network.isolate(4, [1, 2, 3]);
  const ask = (path: string, init?: RequestInit) => {
    cluster.world.setTimer(10, () => cluster.network.heal());
    return cluster.until(send(4, path, init));
  };
  const recreate = async () => {
    must(await cluster.until(topics.delete("t")));
    must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  };
  return { ...rig, ask, recreate };
}

describe("a node whose metadata is late", () => {
  describe.each(["grown", "recreated"])("takes a cursor of the %s topic", (change) => {
    test.each([
      "/v1/topics/t/records?cursor=",
      "/v1/topics/t/records?before=",
      "/v1/topics/t/tail?lastEventId=",
      "/v1/tail?topic=t&cursor=1.",
    ])("in %s", async (path) => {
      const { ask, grow, recreate, cursor } = await late();
      await (change === "grown" ? grow([1, 2, 3]) : recreate());
      expect((await ask(path + (await cursor()))).status).toBe(200);
    });
  });

  test("does not set the configs of a topic's successor by the former id", async () => {
    const { ask, recreate, topics, topicId } = await late();
    await recreate();
    const headers = { "content-type": "application/json" };
    const init = { method: "PATCH", headers, body: '{"retention.ms":1}' };
    expect((await ask(`/v1/topic-ids/${topicId}/configs`, init)).status).toBe(404);
    expect(topics.named("t")?.retentionMs).toBeGreaterThan(1);
  });

  test.each([
    ["/v1/groups/g/lease", json("POST", { topics: ["u"] })],
    ["/v1/groups/g/poll", json("POST", { topics: ["u"] })],
    ["/v1/groups/g/offsets", json("PATCH", { topic: "u", to: "earliest" })],
    ["/v1/stats?topic=u", {}],
  ])("finds a new topic in %s", async (path, init) => {
    const { cluster, ask, topics } = await late();
    must(await cluster.until(topics.create({ name: "u", replicas: [[1, 2, 3]] })));
    const answer = await ask(path, init);
    expect(answer.status, await answer.text()).toBe(200);
  });

  test("moves a group in a new partition too", async () => {
    const { ask, grow } = await late();
    await grow([1, 2, 3]);
    const answer = await ask("/v1/groups/g/offsets", json("PATCH", { topic: "t", to: "latest" }));
    expect(((await answer.json()) as Json).items).toHaveLength(2);
  });

  const record = { partition: 1, value: "YQ==" };
  test.each([
    ["/v1/topics/t/records", json("POST", { records: [record] })],
    ["/v1/topics/t/records", json("POST", record, "application/x-ndjson")],
    ["/compat/upstash/produce/t", json("POST", record)],
    [
      "/compat/rest-proxy/topics/t",
      json("POST", { records: [record] }, "application/vnd.kafka.binary.v2+json"),
    ],
    ["/compat/rest-proxy/topics/t/partitions/1/offsets", {}],
  ])("finds a new partition in %s (%#)", async (path, init) => {
    const { cluster, ask, grow } = await late();
    await grow([1, 2, 3]);
    const answer = await ask(path, init);
    expect(await cluster.until(answer.text())).toContain('offset":0');
  });

  test("finds a new partition in the REST Proxy's v3", async () => {
    const { cluster, ask, grow } = await late();
    await grow([1, 2, 3]);
    const path = `/compat/rest-proxy/v3/clusters/${cluster.broker(1).status().clusterId}/topics/t/records:batch`;
    const answer = await ask(path, json("POST", { entries: [{ id: "a", partition_id: 1 }] }));
    expect(await answer.json()).toMatchObject({ successes: [{ partition_id: 1 }] });
  });

  test("takes a member's token that has a new partition", async () => {
    const { cluster, send, ask, grow, write } = await late();
    await grow([1, 2, 3]);
    await write("a", 1);
    const path = "/v1/groups/g/poll";
    const first = await cluster.until(
      send(1, path, json("POST", { topics: ["t"], waitMs: 9_000 })),
    );
    const { token, records } = (await first.json()) as Json;
    expect(records).toHaveLength(1);
    await write("b", 1);
    const answer = await ask(
      path,
      json("POST", { token, done: [{ topic: "t", partition: 1, offset: 2 }] }),
    );
    expect(answer.status, await answer.text()).toBe(200);
  });

  describe.each([
    ["deletes", { method: "DELETE" }, undefined],
    ["grows", json("PATCH", { partitions: 2 }), 2],
  ])("%s a topic's successor", (_, init, partitions) => {
    test("by its name", async () => {
      const { ask, recreate, topics } = await late();
      await recreate();
      expect((await ask("/v1/topics/t", init)).status).toBe(200);
      expect(topics.named("t")?.partitions).toBe(partitions);
    });

    test("never by the former id", async () => {
      const { ask, recreate, topics, topicId } = await late();
      await recreate();
      expect((await ask(`/v1/topic-ids/${topicId}`, init)).status).toBe(404);
      expect(topics.named("t")?.partitions).toBe(1);
    });
  });
});

const toProxy = (body: object) => json("POST", body, "application/vnd.kafka.v2+json");

function json(method: string, body: object, type = "application/json"): RequestInit {
  return { method, headers: { "content-type": type }, body: JSON.stringify(body) };
}

test.each([
  ["a new group", false],
  ["a group with offsets", true],
])("%s polls on beside offline partitions, and reads them when they return", async (_, isOld) => {
  const { cluster, topics, send, write } = await withTopic([4]);
  must(await cluster.until(topics.addPartitions("t", 4, { replicas: [[4], [4], [2]] })));
  for (const partition of [0, 1, 2, 3]) await write(`p${partition}`, partition);
  const moved = json("PATCH", { topic: "t", to: "earliest" });
  await cluster.until(send(1, `/v1/groups/${isOld ? "g" : "other"}/offsets`, moved));
  let token: unknown;
  const poll = async (): Promise<unknown> => {
    const began = cluster.world.monotonic();
    const init = json("POST", { topics: ["t"], token, waitMs: 2_000 });
    const page = (await (await cluster.until(send(1, "/v1/groups/g/poll", init))).json()) as Json;
    expect(cluster.world.monotonic() - began).toBeLessThan(3_000);
    token = page["token"] ?? token;
    return page.code ?? page.records.map(({ value }) => value);
  };
  cluster.node(4).crash();
  await cluster.world.run(5_000);
  expect(await poll()).toEqual(["p3"]);
  expect(await poll()).toEqual(isOld ? "not_leader_or_follower" : []);
  await cluster.until(cluster.node(4).start());
  await cluster.world.run(5_000);
  const rest = [await poll(), await poll(), await poll()].flat();
  expect(rest.map(String).sort()).toEqual(["p0", "p1", "p2"]);
});

describe.each(["deleted", "aborted"])("beside an offline partition, %s records", (kind) => {
  /** `block` takes partition 0 offline, and writes "kept" to partition 1 behind records that nobody is shown. */
  async function withObstacle() {
    const { cluster, send, write, grow } = await withTopic([4]);
    await grow([2]);
    const broker = cluster.broker(1);
    const ask = async (path: string, init?: RequestInit) =>
      await cluster.until((await cluster.until(send(1, path, init))).text());
    const block = async (batches = 1) => {
      const transaction = { transactionalId: "k", version: 2 } as const;
      const writer = new Writer((call) => cluster.until(call(broker)), transaction);
      must(await writer.init());
      for (let i = 0; i < batches; i++) must(await writer.send("x".repeat(70_000), [1], 8));
      must(await writer.end("abort"));
      if (kind === "deleted") must(await cluster.until(broker.records.deleteRecords("t", 1, 8)));
      await write("kept", 1);
      cluster.node(4).crash();
      await cluster.world.run(5_000);
    };
    return { ask, block };
  }

  test.each([0, 500])("do not stop polls that wait %d ms", async (waitMs) => {
    const { ask, block } = await withObstacle();
    let token: unknown;
    const poll = async () => {
      const text = await ask("/v1/groups/g/poll", json("POST", { topics: ["t"], token, waitMs }));
      token = (JSON.parse(text) as Json)["token"] ?? token;
      return text;
    };
    await poll();
    await block();
    const answers = [];
    for (let i = 0; i < 12; i++) answers.push(await poll());
    expect(answers.filter((text) => text.includes('"kept"'))).toHaveLength(1);
    expect(answers.at(-1)).toContain("not_leader_or_follower");
  });

  test("do not stop Upstash's fetch", async () => {
    const { ask, block } = await withObstacle();
    await block(3);
    const offsets = [0, kind === "deleted" ? 8 : 0];
    const topicPartitionOffsets = offsets.map((offset, partition) => {
      return { topic: "t", partition, offset };
    });
    const wanted = json("POST", { topicPartitionOffsets, timeout: 100 });
    expect(await ask("/compat/upstash/fetch", wanted)).toContain('"kept"');
  });

  test("do not stop a REST Proxy consumer", async () => {
    const { ask, block } = await withObstacle();
    const path = "/compat/rest-proxy/consumers/r";
    await ask(path, toProxy({ name: "c", "auto.offset.reset": "earliest" }));
    await ask(`${path}/instances/c/subscription`, toProxy({ topics: ["t"] }));
    const poll = () => ask(`${path}/instances/c/records?timeout=100&max_bytes=100000`);
    await poll();
    await block();
    const answers = [];
    for (let i = 0; i < 12; i++) answers.push(await poll());
    expect(answers.filter((text) => text.includes(btoa("kept")))).toHaveLength(1);
    expect(answers.at(-1)).toContain("has no leader");
  });
});

test("a poll does not wait for partitions whose known leader has lost its majority", async () => {
  const { cluster, topics, send, write } = await withTopic([2, 4]);
  must(await cluster.until(topics.addPartitions("t", 2, { replicas: [[2, 3]] })));
  await write("lost");
  const poll = async (token?: unknown) => {
    const init = json("POST", { topics: ["t"], token, waitMs: 2_000 });
    return (await (await cluster.until(send(1, "/v1/groups/g/poll", init))).json()) as Json;
  };
  const first = await poll();
  cluster.node(4).crash();
  await cluster.world.run(15_000);
  await write("kept", 1);
  const began = cluster.world.monotonic();
  expect(await poll(first["token"])).toMatchObject({ records: [{ value: "kept" }] });
  expect(cluster.world.monotonic() - began).toBeLessThan(3_000);
});

test("a poll does not wait for offline partitions that are being moved off their dead node", async () => {
  const { cluster, topics, send, write } = await withTopic([4, 2]);
  must(await cluster.until(topics.addPartitions("t", 2, { replicas: [[2, 1]] })));
  await write("p1", 1);
  cluster.node(4).crash();
  await cluster.world.run(5_000);
  const removal = await cluster.until(send(1, "/v1/cluster/nodes/4", { method: "DELETE" }));
  expect(removal.status).toBe(200);
  const init = json("POST", { topics: ["t"], waitMs: 2_000 });
  const began = cluster.world.monotonic();
  const page = (await (await cluster.until(send(1, "/v1/groups/g/poll", init))).json()) as Json;
  expect(cluster.world.monotonic() - began).toBeLessThan(3_000);
  expect(page.records.map(({ value }) => value)).toEqual(["p1"]);
});

test.each(["", "?key=k"])(
  "a tail%s that is behind in an offline partition goes on",
  async (query) => {
    const path = `/v1/topics/t/tail${query}`;
    // As under a token for one key, whose feed sleeps.
    const { filterOf } = filters;
    const keys = [{ bytes: new TextEncoder().encode("k"), isPrefix: false }];
    using _ = spyOn(filters, "filterOf").mockImplementation((call) => {
      const filter = filterOf(call);
      return filter && Object.assign(filter, { keys });
    });
    const { cluster, grow, cursor, tail, write } = await withTopic([4]);
    await grow([2]);
    const headers = { "last-event-id": await cursor() };
    const live = await tail(1, path);
    await write("a");
    cluster.node(4).crash();
    await cluster.world.run(5_000);
    const late = await tail(1, path, { headers });
    await write("b", 1);
    await cluster.until(cluster.node(4).start());
    await cluster.world.run(3_000);
    expect([live.join(), late.join()]).toEqual(["a,b", "b,a"]);
  },
);

describe.each([
  ["its only replica", [4], [2]],
  ["one of two replicas", [3, 4], [2, 3]],
])("beside partitions that have each lost %s", (_, lost, kept) => {
  /** Partitions 0 to 2 are offline, 3 is not; each has a record behind `start`. */
  async function withOutage() {
    const parts = await withTopic(lost);
    const { cluster, topics, send, write } = parts;
    must(await cluster.until(topics.addPartitions("t", 4, { replicas: [lost, lost, kept] })));
    const start = await parts.cursor();
    for (const partition of [0, 1, 2, 3]) await write(`p${partition}`, partition);
    const ask = async (path: string, init?: RequestInit) => {
      const text = await (await cluster.until(send(1, path, init))).text();
      return JSON.parse(text || "{}") as Json;
    };
    await ask("/v1/groups/g/offsets", json("PATCH", { topic: "t", to: "earliest" }));
    cluster.node(4).crash();
    await cluster.world.run(15_000);
    const restore = async () => {
      await cluster.until(cluster.node(4).start());
      await cluster.world.run(8_000);
    };
    return { ...parts, start, ask, restore };
  }

  test.each(["/v1/topics/t/tail", "/v1/topics/t/tail?key=k", "/v1/tail?topic=t"])(
    "%s goes on, and misses nothing",
    async (path) => {
      const { cluster, tail, write, start, restore } = await withOutage();
      const id = path.startsWith("/v1/tail") ? `1.${start}` : start;
      const values = await tail(1, path, { headers: { "last-event-id": id } });
      // Each remembered leader takes a second to say that it leads no more.
      await cluster.world.run(3_000);
      expect(values).toEqual(["p3"]);
      await cluster.world.run(40_000);
      await write("q3", 3);
      expect(values).toEqual(["p3", "q3"]);
      await restore();
      await write("q0");
      expect(values.toSorted()).toEqual(["p0", "p1", "p2", "p3", "q0", "q3"]);
    },
  );

  test("a tail does not poll the other partitions meanwhile", async () => {
    const { cluster, tail, start } = await withOutage();
    await tail(1, undefined, { headers: { "last-event-id": start } });
    await cluster.world.run(5_000);
    using fetch = spyOn(cluster.broker(1).records, "fetch");
    await cluster.world.run(5_000);
    const asked = fetch.mock.calls.flatMap(([{ positions }]) => positions);
    expect(new Set(asked.map(({ partition }) => partition))).toEqual(new Set([0, 1, 2]));
  });

  test("a tail of offline partitions alone says so", async () => {
    const { cluster, tail, start } = await withOutage();
    const path = "/v1/topics/t/tail?partition=0&partition=1";
    const values = await tail(1, path, { headers: { "last-event-id": start } });
    await cluster.world.run(12_000);
    expect(values).toEqual(["not_leader_or_follower"]);
  });

  test("a page is refused after one wait for a leader", async () => {
    const { cluster, ask, start } = await withOutage();
    const began = cluster.world.monotonic();
    expect((await ask(`/v1/topics/t/records?cursor=${start}`)).code).toBe("not_leader_or_follower");
    expect(cluster.world.monotonic() - began).toBeLessThan(15_000);
  });

  test("keyless records go to the others, unless an Idempotency-Key places them", async () => {
    const { ask } = await withOutage();
    const init = { method: "POST", body: "x" };
    for (let i = 0; i < 4; i++)
      expect(await ask("/v1/topics/t/records", init)).toMatchObject({
        receipts: [{ partition: 3 }],
      });
    const commit = json("POST", { records: [{ topic: "t", value: "x" }] });
    for (let i = 0; i < 4; i++)
      expect(await ask("/v1/transactions", commit)).toMatchObject({ receipts: [{ partition: 3 }] });
    const fixed = await ask("/v1/topics/t/records", {
      ...init,
      headers: { "idempotency-key": "a" },
    });
    expect(fixed.code).toBe("not_leader_or_follower");
  });

  test("a new member that finds no records gets its token", async () => {
    const { ask } = await withOutage();
    await ask("/v1/groups/g/offsets", json("PATCH", { topic: "t", partitions: [3], to: "latest" }));
    const first = await ask("/v1/groups/g/poll", json("POST", { topics: ["t"] }));
    expect(first.records).toEqual([]);
    const next = json("POST", { topics: ["t"], token: first["token"] });
    expect((await ask("/v1/groups/g/poll", next)).code).toBe("not_leader_or_follower");
  });

  test("a REST Proxy consumer begins with the others of its assignment", async () => {
    const { ask, restore } = await withOutage();
    // The first read finds out that a remembered leader has lost its majority.
    await ask("/v1/topics/t/records");
    await ask(
      "/compat/rest-proxy/consumers/r",
      toProxy({ name: "c", "auto.offset.reset": "earliest" }),
    );
    const partitions = [0, 3].map((partition) => ({ topic: "t", partition }));
    await ask("/compat/rest-proxy/consumers/r/instances/c/assignments", toProxy({ partitions }));
    const poll = (): Promise<unknown> => ask("/compat/rest-proxy/consumers/r/instances/c/records");
    expect(await poll()).toMatchObject([{ partition: 3, offset: 0 }]);
    await restore();
    expect(await poll()).toMatchObject([{ partition: 0, offset: 0 }]);
  });
});

test.each(["/v1/topics/t/tail", "/v1/tail?topic=t"])(
  "%s ends when only its node has lost a single replica",
  async (path) => {
    const { cluster, grow, cursor, tail, write } = await withTopic([4]);
    await grow([1]);
    const id = (path.startsWith("/v1/tail") ? "1." : "") + (await cursor());
    const resume = (nodeId: number) => tail(nodeId, path, { headers: { "last-event-id": id } });
    const live = await tail(2, path);
    cluster.network.isolate(2, [4]);
    await cluster.world.run(5_000);
    const tails = [live, await resume(2), await resume(3)];
    await write("a");
    await cluster.world.run(10_000);
    expect(tails).toEqual([["node_unreachable"], ["node_unreachable"], ["a"]]);
  },
);
