// A request counts until its handler has ended, in whichever line it waits; who waits for records or for its own body does not.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import type { HttpAnswer, HttpBody, HttpRequest } from "../../edge/http/message.ts";
import { createDoor } from "../../edge/server/door.ts";
import { limits } from "../../src/limits.ts";
import { S2 } from "../../src/s2/s2.ts";
import { startCluster } from "../../src/testing/index.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";

const cluster = await startCluster({ nodes: 1 });
const { broker } = cluster.nodes[0].running!;
const { underWayBytesMax } = limits;
Object.assign(limits, { underWayBytesMax: 3_000_000 });
const s2 = new S2(systemWorld, broker);
const options = { s2: () => Promise.resolve(s2) };
const door = createDoor({ broker, slabs: broker.internals.slabs, world: systemWorld, options });
Object.assign(limits, { underWayBytesMax });
afterAll(() => (door.close(), s2.close(), cluster[Symbol.asyncDispose]()));
for (const topic of ["stuck", "fine"]) await cluster.createTopic(topic, { partitions: 1 });

const ignore = (): void => undefined;
const bodyOf = (parts: Partial<HttpBody>) =>
  ({ keep: ignore, onGone: ignore, cancel: ignore, ...parts }) as HttpBody;

async function ask(line: string, more: Partial<HttpRequest> = {}): Promise<HttpAnswer> {
  const [method, target] = line.split(" ");
  const headers = { host: "localhost", "content-type": "text/plain" };
  const { signal } = new AbortController();
  return await door.answer({
    method,
    target,
    headers,
    body: null,
    ip: "",
    address: "a",
    signal,
    ...more,
  });
}

const write = (topic: string, more: Partial<HttpRequest> = {}) =>
  ask(`POST /v1/topics/${topic}/records`, {
    body: bodyOf({ whole: () => Buffer.alloc(20_000, "x") }),
    ...more,
  });

const statusesOf = async (answers: readonly Promise<HttpAnswer>[]) =>
  (await Promise.all(answers)).map(({ status }) => status);

test("writes whose callers have left take their address's share until they are done", async () => {
  const free = Promise.withResolvers<void>();
  const produce = broker.records.produce.bind(broker.records);
  using _ = spyOn(broker.records, "produce").mockImplementation(async (request) => {
    if (request.appends[0].topic === "stuck") await free.promise;
    return await produce(request);
  });
  const left = Array.from({ length: 200 }, () => write("stuck", { signal: AbortSignal.abort() }));
  const others = [write("fine"), write("fine", { address: "b" }), ask("GET /livez")];
  expect(await statusesOf(others)).toEqual([200, 200, 200]);
  const later = [write("stuck", { address: "b" }), write("stuck", { isLoggedIn: true })];
  free.resolve();
  expect((await statusesOf(left)).filter((status) => status !== 503)).toHaveLength(41);
  expect(await statusesOf([...later, write("stuck")])).toEqual([200, 200, 200]);
});

test("long polls and unfinished bodies turn nobody away, nor once their callers have left", async () => {
  const leaving = new AbortController();
  const broken = Promise.withResolvers<null>();
  const waiting: Promise<HttpAnswer>[] = [];
  for (let n = 0; n < 400; n += 1) {
    const body = bodyOf({ whole: () => null, read: () => broken.promise });
    waiting.push(write("fine", { body }));
    waiting.push(
      ask("GET /v1/topics/fine/records?from=latest&waitMs=30000", { signal: leaving.signal }),
    );
    await nextTurn(systemWorld);
  }
  expect(waiting.filter((one) => Bun.peek.status(one) !== "pending")).toEqual([]);
  expect((await write("stuck")).status).toBe(200);
  leaving.abort();
  broken.reject(new Error("The body broke off"));
  expect(await statusesOf(waiting)).not.toContain(503);
  expect((await write("fine")).status).toBe(200);
});

const rows = Array.from({ length: 900 }, () => '{"value":""}');

test.each([
  ["application/json", `{"records":[${rows.join()}]}`],
  ["application/x-ndjson", `${rows.join("\n")}\n`],
])("a short body of %s counts for its records while they wait", async (type, text) => {
  const free = Promise.withResolvers<void>();
  const produce = broker.records.produce.bind(broker.records);
  using held = spyOn(broker.records, "produce").mockImplementation(async (request) => {
    await free.promise;
    return await produce(request);
  });
  const headers = { host: "localhost", "content-type": type, "content-length": `${text.length}` };
  const send = (): Promise<HttpAnswer> => {
    const pieces = [Buffer.from(text)];
    const read = () => Promise.resolve(pieces.pop() ?? null);
    return write("stuck", { headers, body: bodyOf({ whole: () => null, read }) });
  };
  const answers: Promise<HttpAnswer>[] = [];
  while (held.mock.calls.length === answers.length && answers.length < 20) {
    const answer = send();
    answers.push(answer);
    while (held.mock.calls.length < answers.length && Bun.peek.status(answer) === "pending")
      await nextTurn(systemWorld);
  }
  free.resolve();
  expect((await statusesOf(answers)).indexOf(503)).toBeWithin(4, 10);
  expect((await send()).status).toBe(200);
});

test("writes that are stuck at a path leave room for reads of it", async () => {
  const free = Promise.withResolvers<void>();
  const produce = broker.records.produce.bind(broker.records);
  using _ = spyOn(broker.records, "produce").mockImplementation(async (request) => {
    await free.promise;
    return await produce(request);
  });
  const body = bodyOf({ whole: () => Buffer.from("x") });
  const stuck = Array.from({ length: 300 }, () => write("stuck", { body }));
  await nextTurn(systemWorld);
  const { status } = await ask("GET /v1/topics/stuck/records?from=latest");
  free.resolve();
  expect(await statusesOf(stuck)).toContain(503);
  expect(status).toBe(200);
});

test("the frames of S2's sessions take their address's share until they are written", async () => {
  const headers = { host: "localhost", "s2-basin": "my-basin", "content-type": "application/json" };
  const config = bodyOf({
    whole: () => Buffer.from('{"config":{"create_stream_on_append":true}}'),
  });
  await ask("PUT /compat/s2/v1/basins/my-basin", { headers, body: config });
  // A thousand empty records.
  const frame = Buffer.from(`0007d100${"0a00".repeat(1_000)}`, "hex");
  const open = async () => {
    const frames = [frame];
    const { body } = await ask("POST /compat/s2/v1/streams/s/records", {
      headers: { ...headers, "content-type": "s2s/proto" },
      body: bodyOf({ read: () => Promise.resolve(frames.pop() ?? null) }),
    });
    return new Response(body as ReadableStream);
  };
  const refusedOf = async (count: number): Promise<number> => {
    const sessions = await Promise.all(Array.from({ length: count }, open));
    const told = await Promise.all(sessions.map((session) => session.text()));
    return told.filter((text) => text.includes("unavailable")).length;
  };
  expect([await refusedOf(1), await refusedOf(20), await refusedOf(7)]).toEqual([0, 12, 0]);
});
