// What S2's own suite does not ask: several nodes, rights, trims, sweeps, broken frames.

import { afterAll, expect, spyOn, test } from "bun:test";
import { connect } from "node:http2";
import { mediaTypes } from "../../edge/contract/names.ts";
import { operations } from "../../edge/server/compat/s2/api.ts";
import { frameOf, inputOfProto } from "../../edge/server/compat/s2/wire.ts";
import { DoorMetrics } from "../../edge/server/metrics.ts";
import { Reading, type ReadBatch } from "../../src/s2/reading.ts";
import { S2 } from "../../src/s2/s2.ts";
import { startCluster } from "../../src/testing/index.ts";
import { systemWorld, withWallClock } from "../../src/world.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { compressBatch, record } from "../records/samples.ts";
import { startSecureNode } from "../security/secure-node.ts";

const basin = "my-basin";
const port = await sparePort();
const node = await startSecureNode({
  kafka: null,
  jobs: { s2: { host: "127.0.0.1", port, loopback: true } },
});
afterAll(() => node.stop());

interface Json {
  readonly code?: string;
  readonly records: readonly { seq_num: number; timestamp: number; body: string }[];
  readonly start: { readonly seq_num: number };
  readonly tail: { readonly seq_num: number };
  readonly [name: string]: unknown;
}

function clientOf(url: string, key: string | null, more = {}) {
  const headers = { "s2-basin": basin, ...(key && { authorization: `Bearer ${key}` }), ...more };
  return async (line: string, body?: object): Promise<Json & { status: number; text: string }> => {
    const [method, path] = line.split(" ");
    const init = { method, headers, ...(body && { body: JSON.stringify(body) }) };
    const answer = await fetch(`${url}/compat/s2/v1${path}`, init);
    const text = await answer.text();
    return {
      status: answer.status,
      text,
      ...(JSON.parse(text.startsWith("{") ? text : "{}") as Json),
    };
  };
}

const ask = clientOf(node.url, node.admin);
await ask(`PUT /basins/${basin}`, { config: { create_stream_on_append: true } });
const fence = (token: string) => ({ headers: [["", "fence"]], body: token });
const trim = (before: number) => ({
  headers: [["", "trim"]],
  body: "\0".repeat(7) + String.fromCharCode(before),
});
/** As a node that has just started. */
const anotherS2 = (aheadMs = 0) =>
  new S2(
    withWallClock(systemWorld, () => Date.now() + aheadMs),
    node.node.broker,
  );

test.each(["s2s/proto", "text/event-stream"])(
  "a session keeps no records that it has sent: %s",
  async (type) => {
    await ask("POST /streams/sent/records", { records: [{ body: "hello" }] });
    using next = spyOn(Reading.prototype, "next");
    const headers = {
      "s2-basin": basin,
      authorization: `Bearer ${node.admin}`,
      accept: type,
      "content-type": type,
    };
    const answer = await fetch(`${node.url}/compat/s2/v1/streams/sent/records?seq_num=0&count=1`, {
      headers,
    });
    expect(await answer.text()).toContain("hello");
    expect((await (next.mock.results[0].value as Promise<ReadBatch>)).records).toEqual([]);
  },
);

test("a stream that an append makes gets the configuration in s2-stream-config", async () => {
  const line = "POST /streams/kept/records";
  const append = (config: string) =>
    clientOf(node.url, node.admin, { "s2-stream-config": config })(line, { records: [{}] });
  for (const wrong of ["{", "7", '{"retention":1}', '{"retention_policy":{}}'])
    expect((await append(wrong)).status).toBeWithin(400, 423);
  expect((await ask("GET /streams/kept")).status).toBe(404);
  expect((await append('{"retention_policy":{"infinite":{}}}')).status).toBe(200);
  expect((await append('{"retention_policy":{"age":1}}')).status).toBe(200);
  expect((await ask("GET /streams/kept"))["retention_policy"]).toEqual({ infinite: {} });
});

test("a session ends with an error at another door's record that no frame can hold", async () => {
  await ask("POST /streams/huge/records", { records: [{ body: "hello" }] });
  const authorization = `Bearer ${node.admin}`;
  const huge = record({ value: new Uint8Array(2 ** 24 - 13), timestamp: Date.now() });
  const written = await fetch(`${node.url}/v1/topics/s2.${basin}.huge/partitions/0/records`, {
    method: "POST",
    headers: { authorization, "content-type": mediaTypes.batches },
    body: compressBatch([huge], "zstd").slice(),
  });
  expect(written.ok).toBe(true);
  const answer = await fetch(`${node.url}/compat/s2/v1/streams/huge/records?seq_num=0&count=2`, {
    headers: { authorization, "s2-basin": basin, "content-type": "s2s/proto" },
  });
  expect((await answer.text()).slice(0, 300)).toMatch(/hello.*"invalid".*Record 1 is too large/s);
});

test("writers at three nodes: one wins each sequence number, a fence holds at all, timestamps rise", async () => {
  await using cluster = await startCluster({ nodes: 3 });
  const asks = cluster.urls.map((url) => clientOf(url, null));
  await asks[0](`PUT /basins/${basin}`, { config: { create_stream_on_append: true } });
  const append = "POST /streams/a%2Fb/records";
  const all = (input: (i: number) => object) =>
    Promise.all([...asks, ...asks].map((one, i) => one(append, input(i))));
  for (let match_seq_num = 0; match_seq_num < 5; match_seq_num++) {
    const answers = await all((i) => ({ records: [{ body: String(i) }], match_seq_num }));
    expect(answers.map(({ status }) => status).sort((a, b) => a - b)).toEqual([
      200, 412, 412, 412, 412, 412,
    ]);
  }
  const free = await all((i) => ({ records: [{ body: String(i), timestamp: i }] }));
  expect(new Set(free.map(({ start }) => start.seq_num)).size).toBe(6);
  await asks[1](append, { records: [fence("new")] });
  for (const late of await all(() => ({ records: [{}], fencing_token: "" })))
    expect(late["fencing_token_mismatch"]).toBe("new");
  const { records } = await asks[2]("GET /streams/a%2Fb/records?seq_num=0");
  const times = records.map(({ timestamp }) => timestamp);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(times.length).toBe(12);

  // A writer that never rests does not keep another node from fencing it out.
  const leader = (await cluster.leaderOf(`s2.${basin}.a.b`, 0)) - 1;
  let written = 0;
  const busy = Array.from({ length: 4 }, async () => {
    const input = { records: [{}], fencing_token: "new" };
    while (written < 200 && (await asks[leader](append, input)).status === 200) written += 1;
  });
  await asks[(leader + 1) % 3](append, { records: [fence("newer")] });
  await Promise.all(busy);
  expect(written).toBeLessThan(200);
}, 60_000);

test("the leader is killed: what was acknowledged is where it was said, what was refused is nowhere", async () => {
  await using cluster = await startCluster({ nodes: 3 });
  await cluster.formed();
  const asks = cluster.urls.map((url) => clientOf(url, null));
  const append = "POST /streams/k/records";
  await asks[0](`PUT /basins/${basin}`, { config: { create_stream_on_append: true } });
  await asks[0](append, { records: [fence("mine")] });
  const leader = await cluster.leaderOf(`s2.${basin}.k`, 0);
  const survivors = asks.filter((_, i) => i + 1 !== leader);
  const [acknowledged, refused] = [new Map<string, number>(), new Set<string>()];
  const writers = survivors.map(async (one, writer) => {
    for (let i = 0; acknowledged.size < 24; i++) {
      const body = `${writer}-${i}`;
      const answering = one(append, { records: [{ body }], fencing_token: "mine" });
      if (body === "0-5") await cluster.kill(leader);
      const { status, start } = await answering;
      expect([200, 500, 503]).toContain(status);
      if (status === 200) acknowledged.set(body, start.seq_num);
      if (status === 503) refused.add(body);
    }
  });
  await Promise.all(writers);
  const { records } = await survivors[0]("GET /streams/k/records?seq_num=0");
  for (const [body, seqNum] of acknowledged) expect(records[seqNum].body).toBe(body);
  expect(records.filter(({ body }) => refused.has(body))).toEqual([]);
  expect(new Set(records.map(({ body }) => body)).size).toBe(records.length);
}, 90_000);

test("a trim takes records away, and the fencing token outlives them", async () => {
  await ask("POST /streams/t/records", { records: [fence("mine"), { body: "a" }, trim(1)] });
  expect((await ask("GET /streams/t/records?seq_num=0")).records[0].body).toBe("a");
  await ask("POST /streams/t/records", { records: [trim(99)] });
  expect((await ask("GET /streams/t/records?seq_num=0")).records).toEqual([]);
  const s2 = anotherS2();
  const { log } = s2.streams.open((await s2.streams.current({ basin, name: "t" }))!);
  expect(await log.end()).toMatchObject({ seqNum: 4, token: "mine" });
  s2.close();
});

test("a client's small timestamps are found, and other doors' records are read", async () => {
  for (const times of [[1, 2, 2], [2, 5], [8]])
    await ask("POST /streams/n/records", { records: times.map((timestamp) => ({ timestamp })) });
  const topic = `/v1/topics/s2.${basin}.n/records`;
  await node.send(node.admin, `POST ${topic}`, { records: [{ value: "other" }] });
  const found = [];
  for (const timestamp of [0, 2, 3, 8, 9])
    found.push((await ask(`GET /streams/n/records?timestamp=${timestamp}&count=1`)).records[0]);
  expect(found.map(({ seq_num }) => seq_num)).toEqual([0, 1, 4, 5, 6]);
  expect(found[4].body).toBe("other");
  expect((await ask("POST /streams/n/records", { records: [{}] })).start.seq_num).toBe(7);
  const resumed = clientOf(node.url, node.admin, {
    accept: "text/event-stream",
    "last-event-id": "3,4,32",
  });
  expect((await resumed("GET /streams/n/records?seq_num=0&count=5")).text).toBe(
    'event: batch\nid: 4,5,40\ndata: {"records":[{"seq_num":4,"timestamp":5}]}\n\ndata: [DONE]\n\n',
  );
});

test("an append is not decided on an end that another door has moved", async () => {
  await ask("POST /streams/m/records", { records: [{}] });
  await node.send(node.admin, `POST /v1/topics/s2.${basin}.m/records`, {
    records: [{ value: "" }],
  });
  const late = await ask("POST /streams/m/records", { records: [{}], match_seq_num: 1 });
  expect(late["seq_num_mismatch"]).toBe(2);
});

test("a sweep deletes a stream that was empty for long enough, and no other", async () => {
  for (const name of ["empty", "written", "young"])
    await ask(`PUT /streams/e-${name}`, {
      delete_on_empty: { min_age_secs: name === "young" ? 900 : 60 },
    });
  const [now, later] = [anotherS2(), anotherS2(100_000)];
  await now.sweep();
  await ask("POST /streams/e-written/records", { records: [{}] });
  await later.sweep();
  expect((await ask("GET /streams?prefix=e-"))["streams"]).toMatchObject([
    { name: "e-written" },
    { name: "e-young" },
  ]);
  for (const s2 of [now, later]) s2.close();
});

const withToken = (token: string) => clientOf(node.url, node.admin, { "s2-request-token": token });

test("a repeated request token is answered again; what is not supported says so", async () => {
  const statuses = [];
  for (const token of ["a", "a", "b"])
    statuses.push((await withToken(token)("POST /streams", { stream: "once" })).status);
  expect(statuses).toEqual([201, 201, 409]);
  expect((await ask(`PATCH /basins/${basin}`, { stream_cipher: "aegis-256" })).text).toContain(
    "not supported",
  );
  expect((await ask("GET /access-tokens")).code).toBe("not_implemented");
});

test("a session over HTTP/2 acknowledges up to a broken frame, and writes nothing behind it", async () => {
  const session = connect(`http://127.0.0.1:${port}`);
  const stream = session.request({
    ":method": "POST",
    ":path": "/v1/streams/s/records",
    authorization: `Bearer ${node.admin}`,
    "content-type": "s2s/proto",
    "s2-basin": basin,
  });
  const input = Buffer.from("0a031a0178", "hex");
  stream.write(
    Buffer.concat([
      frameOf(input),
      frameOf(Bun.gzipSync(input), 0x40),
      frameOf(Buffer.of(10, 9)),
      frameOf(input),
    ]),
  );
  const answer = Buffer.concat(await Array.fromAsync<Buffer>(stream));
  session.close();
  expect(answer.toString("latin1")).toContain('\x80\x01\x90{"code":"bad_proto"');
  expect((await ask("GET /streams/s/records/tail")).tail.seq_num).toBe(2);
});

test.each(operations.map(([line, action], i) => [line, action, i] as const))(
  "%s needs the right to %s",
  async (line, action, i) => {
    const own = `rights-${i}-basin`;
    const as = (key: string | null) => clientOf(node.url, key, { "s2-basin": own });
    await as(node.admin)(`PUT /basins/${own}`);
    await as(node.admin)("PUT /streams/s");
    const bodies: Record<string, object> = {
      "POST /basins": { basin: own },
      "POST /streams": { stream: "s" },
      "POST /streams/{name}/records": { records: [{}] },
    };
    const call = (key: string | null) =>
      as(key)(line.replace("{name}", line.includes("basins") ? own : "s"), bodies[line]);
    const key = await node.keyOf(own);
    await node.allow(own, "all", "topic", "s2.another-basin.*");
    expect((await call(null)).code).toBe("authn");
    const refused = await call(key);
    if (line.match(/^GET \/\w+$/)) expect(refused[line.slice(5)]).toEqual([]);
    else expect(refused.code).toBe("permission_denied");
    await node.allow(own, action, "topic", `s2.${own}.*`);
    if (line.startsWith("PUT")) await node.allow(own, "alter_configs", "topic", `s2.${own}.*`);
    expect([200, 202, 409, 416]).toContain((await call(key)).status);
  },
);

test("a writer may not trim nor make streams, and a session ends with its right", async () => {
  await node.allow("writer", "write", "topic", "s2.*");
  await node.allow("writer", "read", "topic", "s2.*");
  const key = await node.keyOf("writer");
  const writer = clientOf(node.url, key);
  await ask("PUT /streams/w");
  expect((await writer("POST /streams/w/records", { records: [trim(1)] })).status).toBe(403);
  expect((await writer("POST /streams/new/records", { records: [{}] })).status).toBe(403);
  const headers = { "s2-basin": basin, accept: "text/event-stream" };
  const events = await node.send(key, "GET /compat/s2/v1/streams/w/records", undefined, headers);
  const deny = { resourceType: "topic", name: "*", patternType: "literal", operation: "read" };
  const acls = [{ ...deny, principal: "User:writer", host: "*", permission: "deny" }];
  expect((await node.send(node.admin, "POST /v1/acls", { acls })).ok).toBe(true);
  expect(await events.text()).toContain('event: error\ndata: {"code":"permission_denied"');
});

test("a batch of nothing but headers is refused before all of it is read", () => {
  const record = Buffer.from(`0a9003${"12020a00".repeat(100)}`, "hex");
  const broken = Buffer.of(10, 1, 0xff);
  const batch = Buffer.concat([...Array.from({ length: 201 }, () => record), broken]);
  expect(() => inputOfProto(batch)).toThrow("20000 headers at most");
});

test("a reader that hangs up is no failure of the node", async () => {
  await ask("POST /streams/left/records", { records: [{ body: "hello" }] });
  const leave = new AbortController();
  const answered = Promise.withResolvers<number>();
  using _status = spyOn(DoorMetrics.prototype, "answered").mockImplementation((_, status) =>
    answered.resolve(status),
  );
  using next = spyOn(Reading.prototype, "next").mockImplementation(function (this: Reading, how) {
    next.mockRestore();
    leave.abort();
    return this.next(how);
  });
  await fetch(`${node.url}/compat/s2/v1/streams/left/records?seq_num=1&wait=60`, {
    headers: { "s2-basin": basin, authorization: `Bearer ${node.admin}` },
    signal: leave.signal,
  }).catch(() => null);
  expect(await answered.promise).toBe(499);
});

test.each([
  ["curl", 400, 0],
  ["s2-sdk-go", 200, 1],
])("through a proxy, an append session of %s gets %d", async (agent, status, written) => {
  await ask(`PUT /streams/${agent}`);
  const answer = await fetch(`${node.url}/compat/s2/v1/streams/${agent}/records`, {
    method: "POST",
    headers: {
      authorization: `Bearer ${node.admin}`,
      "content-type": "s2s/proto",
      "s2-basin": basin,
      "user-agent": agent,
      "x-forwarded-for": "192.0.2.1",
    },
    body: Buffer.from(frameOf(Buffer.from("0a031a0178", "hex"))),
  });
  await answer.arrayBuffer();
  const { tail } = await ask(`GET /streams/${agent}/records/tail`);
  expect([answer.status, tail.seq_num]).toEqual([status, written]);
});
