import { describe, expect, test } from "bun:test";
import type { ProduceRequest } from "../../src/broker/broker.ts";
import { FoldedLog } from "../../src/broker/folded-log.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { at, fetchOf, produce } from "./requests.ts";

const tripMs = 200;
const secondVoter = { "replica.second.voter.enable": "true" };

/** Node 1 leads, 2 and 3 follow in other regions, and node 4 stands beside node 2 without a replica. */
async function regions(settings: Record<string, string> = {}) {
  const cluster = await BrokerCluster.of(4, {
    settings,
    regions: ["eu", "us/a", "ap", "us/b"],
    roundTripMs: tripMs,
  });
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  await cluster.world.run(1_000);
  const write = async (nodeId: number, more: Partial<ProduceRequest> = {}) =>
    (await cluster.broker(nodeId).records.produce(produce("t", batchOf("v"), more)))[0];
  const read = async (nodeId: number, offset: number) => {
    const request = { ...fetchOf("t", at(0, offset)), consistency: "linearizable" } as const;
    const fetched = must(await cluster.broker(nodeId).records.fetch(request));
    fetched.release();
    return fetched.partitions[0];
  };
  /** The answer, and how many trips it took. */
  const timed = <T>(work: Promise<T>) => {
    const began = cluster.world.monotonic();
    return cluster.until(
      work.then((answer) => ({
        ...answer,
        trips: Math.round((2 * (cluster.world.monotonic() - began)) / tripMs) / 2,
      })),
    );
  };
  must(await cluster.until(write(4)));
  await cluster.world.run(tripMs);
  return { cluster, write, read, timed };
}

describe("the second voter", () => {
  test.each([
    [{}, 2],
    [secondVoter, 1],
  ])("with %j far writes and linearizable reads take %d trips", async (settings, trips) => {
    const { write, read, timed } = await regions(settings);
    expect(await timed(write(1))).toMatchObject({ baseOffset: 1, trips: 1 });
    expect(await timed(write(2))).toMatchObject({ baseOffset: 2, trips });
    expect(await timed(write(4))).toMatchObject({ baseOffset: 3, trips });
    expect(await timed(read(3, 3))).toMatchObject({ highWatermark: 4, trips });
    expect(await timed(read(3, 9))).toMatchObject({ code: "offset_out_of_range" });
  });

  test("a write that its leader never knew to be committed is read at home and outlives that leader", async () => {
    const { cluster, write, read } = await regions(secondVoter);
    cluster.network.cut(1, 3);
    must(await cluster.until(write(2)));
    expect(cluster.broker(1).records.bounds("t")).toMatchObject([{ highWatermark: 1 }]);
    cluster.node(1).crash();
    expect(await cluster.until(cluster.read(2, "t", { consistency: "local" }))).toHaveLength(2);
    expect(await cluster.until(read(3, 1))).toMatchObject({ highWatermark: 2 });
  });

  test("the leader's linearizable reads and deletions know such a write", async () => {
    const { cluster, write, read } = await regions(secondVoter);
    cluster.node(3).diskMs.append = 300;
    must(await cluster.until(write(2)));
    cluster.network.clog(2, 1);
    const both = Promise.all([read(1, 2), cluster.broker(1).records.deleteRecords("t", 0, 2)]);
    expect(await cluster.until(both)).toMatchObject([{ highWatermark: 2 }, { logStartOffset: 2 }]);
  });

  test("with a slow disk of its own it waits for the leader's commit", async () => {
    const { cluster, write } = await regions(secondVoter);
    cluster.node(2).diskMs.append = 4_000;
    expect(await cluster.until(write(2), 1_000)).toMatchObject({ baseOffset: 1 });
    cluster.node(3).crash();
    expect(await cluster.until(write(2, { timeoutMs: 2_000 }))).toMatchObject({
      sideEffects: "unknown",
    });
  });

  test("a node whose relay is gone asks the leader itself", async () => {
    const { cluster, write } = await regions(secondVoter);
    cluster.node(2).crash();
    await cluster.world.run(50);
    expect(await cluster.until(write(4), 1_000)).toMatchObject({ baseOffset: 1 });
  });

  test("an append that leaves its relay out does not pass one that went through it", async () => {
    const { cluster, write, timed } = await regions(secondVoter);
    const picky = { name: "u", replicas: [[1, 2, 3]], configs: { "min.insync.replicas": "4" } };
    must(await cluster.until(cluster.broker(4).topics.create(picky)));
    await cluster.until(cluster.append(1, "u", ["v"]));
    await cluster.until(cluster.read(4, "u"));
    cluster.network.delay(4, 2, { minMs: 20, maxMs: 20 });
    const refused = cluster.append(4, "u", ["v"]);
    const second = refused.then(() => write(4));
    await cluster.world.run(tripMs + 15);
    const answers = await cluster.until(Promise.all([refused, write(4), second]));
    expect(answers).toMatchObject([{ ok: false }, { baseOffset: 1 }, { baseOffset: 2 }]);
    expect(await timed(write(4))).toMatchObject({ trips: 2 });
  });

  test("no append is held behind one that waits for a lost region", async () => {
    const { cluster, write, timed } = await regions(secondVoter);
    cluster.network.cutOff("ap");
    void write(4, { acks: "all-regions", timeoutMs: 30_000 });
    const short = write(4, { acks: "all-regions", timeoutMs: 3_000 });
    expect(await cluster.until(short)).toMatchObject({ members: { missing: ["ap"] } });
    expect(await timed(write(4))).toMatchObject({ baseOffset: 3, trips: 1 });
  });

  test("a table is read while a write through its node is not yet committed at the leader", async () => {
    const { cluster, write } = await regions(secondVoter);
    const parts = { world: cluster.world, broker: cluster.node(2).broker };
    const table = new FoldedLog(parts, "t", () => ({ apply: () => undefined }));
    cluster.node(2).diskMs.append = 8;
    cluster.node(3).diskMs.append = 300;
    for (let ms = 0; ms < 10; ms += 1) {
      const written = write(2);
      await cluster.world.run(ms);
      await cluster.until(Promise.all([written, table.current()]));
    }
    expect(await cluster.until(table.current())).toMatchObject({ offset: 11 });
  });
});

test("a neighbour that has not heard of its replica yet does not call it current", async () => {
  const { cluster } = await regions();
  cluster.node(2).diskMs.append = 4_000;
  must(await cluster.until(cluster.broker(4).topics.create({ name: "u", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "u", ["v"])));
  expect(cluster.broker(2).topics.named("u")).toBeNull();
  expect(await cluster.until(cluster.broker(4).records.age("u", [0]))).toMatchObject({
    ms: Infinity,
  });
});

test("acks=all-regions waits for every region, also when it is repeated", async () => {
  const { cluster, write, timed } = await regions(secondVoter);
  const reached = ["ap", "eu", "us"];
  expect(await timed(write(1, { acks: "all-regions" }))).toMatchObject({ reached, trips: 1 });
  cluster.network.cutOff("ap");
  const idempotency = { principal: "", key: "k", bodyHash: new Uint8Array(16), partitionCount: 1 };
  const keyed = { acks: "all-regions", timeoutMs: 3_000, idempotency } as const;
  for (const nodeId of [1, 4])
    expect(await cluster.until(write(nodeId, keyed))).toMatchObject({
      code: "request_timed_out",
      sideEffects: "unknown",
      members: { reached: ["eu", "us"], missing: ["ap"] },
    });
  cluster.network.heal();
  expect(await cluster.until(write(2, keyed))).toMatchObject({
    baseOffset: 2,
    duplicate: true,
    reached,
  });
});

test("acks=all-regions waits for a region that placement.readers wants, unless it is drained", async () => {
  const cluster = await BrokerCluster.of(5, {
    regions: ["eu", "eu", "eu", "us", "ap"],
    roundTripMs: tripMs,
  });
  const { topics, records, cluster: admin } = cluster.broker(1);
  const configs = { "placement.survive": "machine", "placement.readers": "all" };
  const createAndWrite = async (name: string) => {
    must(await cluster.until(topics.create({ name, partitions: 1, configs })));
    return await write(name);
  };
  const write = async (name: string) => {
    const request = produce(name, batchOf("v"), { acks: "all-regions", timeoutMs: 20_000 });
    return (await cluster.until(Promise.resolve(records.produce(request)), 30_000))[0];
  };
  await cluster.world.run(2_000);
  expect(await createAndWrite("new")).toMatchObject({ reached: ["ap", "eu", "us"] });
  cluster.network.cutOff("ap");
  await cluster.world.run(3_000);
  expect(await createAndWrite("cut")).toMatchObject({
    code: "request_timed_out",
    members: { reached: ["eu", "us"], missing: ["ap"] },
  });
  must(await cluster.until(admin.setMaintenance(5, "drain")));
  expect(await write("cut")).toMatchObject({ reached: ["eu", "us"] });
}, 60_000);
