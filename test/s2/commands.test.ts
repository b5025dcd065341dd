// Fences and trims in a cluster, whose callers may leave.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
// A first import takes real time.
import "../../edge/server/compat/s2/api.ts";
import { produceRecords } from "../../src/broker/produce-records.ts";
import { forNobody } from "../../src/leaving.ts";
import { S2 } from "../../src/s2/s2.ts";
import { appendVerb } from "../../src/s2/verb.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { holdUp, wayTo } from "../broker/hold-up.ts";
import { createDoor } from "../edge/web-door.ts";

setDefaultTimeout(30_000);

const [topic, records] = ["s2.my-basin.s", "streams/s/records"];

async function withStream() {
  const cluster = await BrokerCluster.of(3, { regions: ["eu", "us", "ap"], roundTripMs: 40 });
  const { world } = cluster;
  const s2s = cluster.nodes.map(({ broker }) => new S2(world, broker));
  const doors = cluster.nodes.map(({ broker, slabs }, at) => {
    const s2 = s2s[at];
    broker.internals.calls.serve(appendVerb, (call) => s2.answer(call));
    return createDoor({ broker, slabs, world, options: { s2: () => Promise.resolve(s2) } });
  });
  const post = async (nodeId: number, path: string, body: object, signal?: AbortSignal) => {
    const isSession = body instanceof ReadableStream;
    const headers = {
      "content-type": isSession ? "s2s/proto" : "application/json",
      "s2-basin": "my-basin",
    };
    const request = {
      method: "POST",
      headers,
      body: isSession ? body : JSON.stringify(body),
      signal,
    };
    const answer = await doors[nodeId - 1].fetch(
      new Request(`http://localhost/compat/s2/v1/${path}`, request),
    );
    await answer.arrayBuffer();
    return answer.status;
  };
  await cluster.until(post(1, "basins", { basin: "my-basin" }));
  await cluster.until(post(1, "streams", { stream: "s" }));
  await cluster.until(post(1, records, { records: [{ body: "x" }] }));
  return { cluster, world, s2s, post, leader: cluster.leaderOf(topic)!.nodeId };
}

/** Protocol Buffers' field of bytes, and a session's frame of one record. */
const field = (number: number, bytes: Iterable<number>) => [
  (number << 3) | 2,
  [...bytes].length,
  ...bytes,
];
const frame = (record: number[]) => [0, 0, record.length + 3, 0, ...field(1, record)];
const data = frame(field(3, [1]));
const command = (name: string, body: number[]) =>
  frame([...field(2, field(2, Buffer.from(name))), ...field(3, body)]);

const fenceOf = (body: string) => ({ records: [{ headers: [["", "fence"]], body }] });
const withNewToken = { records: [{ body: "x" }], fencing_token: "new" };

test("a late fence does not replace the next one", async () => {
  const { cluster, post, leader } = await withStream();
  const fence = (nodeId: number, body: string, signal?: AbortSignal) =>
    post(nodeId, records, fenceOf(body), signal);
  const way = await wayTo(leader, (gateway) => cluster.until(fence(gateway, "first")));
  const arrive = await holdUp(cluster, way, async (signal) => [
    await forNobody(() => fence(way.gateway, "old", signal)),
  ]);
  await cluster.until(fence(leader, "new"));
  await arrive();
  expect(await cluster.until(post(leader, records, withNewToken))).toBe(200);
});

test("nor does one whose client left while its stream was looked up", async () => {
  const { cluster, world, post, leader } = await withStream();
  const gateway = leader === 2 ? 3 : 2;
  const { transport } = cluster.node(gateway);
  const send = transport.send.bind(transport);
  const held: Parameters<typeof send>[] = [];
  const spy = spyOn(transport, "send").mockImplementation((...all) =>
    all[1] === "call" ? held.push(all) > 0 : send(...all),
  );
  const connection = new AbortController();
  void post(gateway, records, fenceOf("old"), connection.signal);
  await world.run(1_200);
  connection.abort();
  await cluster.until(post(leader, records, fenceOf("new")));
  await world.run(1_000);
  spy.mockRestore();
  for (const all of held) send(...all);
  await world.run(10_000);
  expect(await cluster.until(post(leader, records, withNewToken))).toBe(200);
});

/** Until the answer is called. */
function holdChanges({ catalog }: S2): () => void {
  const [change, mayGoOn] = [catalog.change.bind(catalog), Promise.withResolvers<void>()];
  spyOn(catalog, "change").mockImplementation((what) => mayGoOn.promise.then(() => change(what)));
  return mayGoOn.resolve;
}

/** As another door does. */
function writePlain(cluster: BrokerCluster, nodeId: number) {
  const { broker, slabs } = cluster.node(nodeId);
  const record = { key: null, value: null, headers: [], timestamp: cluster.world.now() };
  const plain = { topic, partition: 0, records: [record] };
  const how = { timeoutMs: 5_000, trusted: true };
  return cluster.until(produceRecords({ slabs, producing: broker.records }, plain, how));
}

test("a fence holds though another door wrote and a reader looked before it was acknowledged", async () => {
  const { cluster, world, s2s, post, leader } = await withStream();
  const { catalog, streams } = s2s[leader - 1];
  await cluster.until(post(leader, records, fenceOf("old")));
  const mayCopy = holdChanges(s2s[leader - 1]);
  const fenced = post(leader, records, fenceOf("new"));
  await world.run(500);
  await writePlain(cluster, leader);
  const { log } = streams.open(catalog.known().stream({ basin: "my-basin", name: "s" })!);
  expect(await cluster.until(log.end())).toMatchObject({ seqNum: 4 });
  mayCopy();
  expect(await cluster.until(fenced)).toBe(200);
  const withOldToken = { ...withNewToken, fencing_token: "old" };
  expect(await cluster.until(post(leader, records, withOldToken))).toBe(412);
  expect(await cluster.until(post(leader, records, withNewToken))).toBe(200);
});

for (const former of ["old", ""])
  test(`so does one after "${former}" though the next leader appended meanwhile`, async () => {
    const { cluster, world, s2s, post, leader } = await withStream();
    if (former !== "") await cluster.until(post(leader, records, fenceOf(former)));
    const mayCopy = holdChanges(s2s[leader - 1]);
    const fenced = post(leader, records, fenceOf("new"));
    await world.run(500);
    await writePlain(cluster, leader);
    const next = leader === 2 ? 3 : 2;
    await cluster.until(
      cluster.broker(leader).cluster.transferLeadership({ topic, partition: 0 }, next),
    );
    await world.run(2_000);
    expect(cluster.leaderOf(topic)!.nodeId).toBe(next);
    const withOldToken = { ...withNewToken, fencing_token: former };
    await cluster.until(post(next, records, withOldToken));
    mayCopy();
    expect(await cluster.until(fenced)).toBe(200);
    expect(await cluster.until(post(next, records, withOldToken))).toBe(412);
    expect(await cluster.until(post(next, records, withNewToken))).toBe(200);
  });

test("an old session may send its last frames and hang up", async () => {
  const { cluster, world, post, leader } = await withStream();
  const { readable, writable } = new TransformStream<Uint8Array>();
  const [frames, connection] = [writable.getWriter(), new AbortController()];
  void post(leader, records, readable, connection.signal);
  void frames.write(Uint8Array.from(data));
  await world.run(2_000);
  void frames.write(Uint8Array.from([...data, ...command("fence", [65]), ...data]));
  await world.run(10);
  connection.abort();
  await world.run(5_000);
  expect(cluster.broker(leader).records.bounds(topic, [0])).toMatchObject([{ highWatermark: 5 }]);
});

test("a session with many trims does not hold up another writer", async () => {
  const { cluster, world, post, leader } = await withStream();
  const pair = [...data, ...command("trim", [0, 0, 0, 0, 0, 0, 0, 1])];
  const frames = Uint8Array.from(Array.from({ length: 100 }, () => pair).flat());
  const session = post(leader, records, new Blob([frames]).stream());
  await world.run(20);
  const began = world.monotonic();
  expect(await cluster.until(post((leader % 3) + 1, records, { records: [{ body: "y" }] }))).toBe(
    200,
  );
  expect(world.monotonic() - began).toBeLessThan(2_000);
  await cluster.until(session);
});
