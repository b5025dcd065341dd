import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { createConnection } from "node:net";
import { Readable } from "node:stream";
import { connect } from "../../edge/client/client.ts";
import { defaultEnvironment } from "../../edge/client/environment.ts";
import { lease, leaseOnce } from "../../edge/client/queues.ts";
import { Connection } from "../../edge/http/connection.ts";
import { Outbox } from "../../edge/http/outbox.ts";
import { SharePartition } from "../../src/shares/share-partition.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { ask } from "../push/receiver.ts";
import { until } from "../world/real-time.ts";

setDefaultTimeout(60_000);
const broker = await startBroker();
const client = connect(broker.url);
afterAll(() => broker[Symbol.asyncDispose]());

let made = 0;

/** A topic and a group of one name; keys are the values' first letters. */
async function queueOf(...values: string[]) {
  const group = `q${(made += 1)}`;
  await broker.createTopic(group);
  if (values.length > 0)
    await broker.send(
      group,
      values.map((value) => ({ key: value[0], value })),
    );
  const post = (verb: string, body: object) =>
    ask(broker, `POST /v1/groups/${group}/${verb}`, body);
  const take = async (more: object = {}) =>
    (await post("lease", { topics: [group], ...more })).records;
  const keepDead = () =>
    ask(broker, `PATCH /v1/groups/${group}/configs`, {
      "errors.deadletterqueue.topic.name": `${group}.dead`,
      "share.delivery.count.limit": 2,
    });
  const names = { group, topics: [group] };
  return { ...names, names, post, take, keepDead };
}

const run = (line: string, input = "") => runLine(`${line} --url ${broker.url}`, { input });
const leasesOf = (records: readonly { lease: string }[]) => records.map((record) => record.lease);

test("two workers share a partition, and what one does not acknowledge in time goes to the other", async () => {
  const { post, take, group } = await queueOf("a", "b");
  const [a] = await take({ maxRecords: 1 });
  const [b] = await take({ leaseMs: 100 });
  expect([a, b]).toMatchObject([{ topic: group, value: "a", deliveryCount: 1 }, { value: "b" }]);
  const again = await take({ waitMs: 20_000, ack: [a.lease] });
  expect(again).toMatchObject([{ value: "b", deliveryCount: 2 }]);
  const late = await post("ack", { leases: [b.lease, again[0].lease, "nonsense"] });
  expect(late).toMatchObject({ http: 207, settled: 1 });
  expect(late.failed.map(({ code }) => code)).toEqual(["invalid_record_state", "invalid_request"]);
  expect(await ask(broker, `GET /v1/groups/${group}`)).toMatchObject({ type: "share", lag: 0 });
  const { items } = await ask(broker, `GET /v1/groups?type=share&lag=true&prefix=${group}`);
  expect(items).toMatchObject([{ name: group, type: "share", lag: 0 }]);
  expect((await ask(broker, `GET /v1/groups?lag=true&topic=${group}`)).items).toEqual(items);
});

test.each(["identity", "gzip"])(
  "an answer that the node breaks off is no delivery, and does not push out the next: %s",
  async (encoding) => {
    const { take, group, topics } = await queueOf("a".repeat(900_000));
    using settled = spyOn(SharePartition.prototype, "acknowledge");
    using asked = spyOn(Connection.prototype, "data");
    using clogged = spyOn(Outbox.prototype, "write").mockImplementation(function (this: Outbox) {
      this.unsentBytes += 1;
    });
    const body = JSON.stringify({ topics });
    const socket = createConnection(Number(new URL(broker.url).port), "127.0.0.1");
    socket
      .on("error", () => undefined)
      .write(
        `POST /v1/groups/${group}/lease HTTP/1.1\r\nhost: localhost\r\naccept-encoding: ${encoding}\r\n` +
          `content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
      );
    await until(() => clogged.mock.calls.length > 1, "its answer waits");
    clogged.mockRestore();
    (asked.mock.contexts[0] as Connection).drop();
    expect(await take()).toEqual([]);
    expect(settled.mock.calls).toMatchObject([[{ type: "return" }, expect.any(Number)]]);
  },
);

test("a nack's delay holds a record back, keyOrder those behind it; too many deliveries make a dead letter", async () => {
  const { post, take, keepDead, group } = await queueOf("a1", "a2", "b1");
  expect((await keepDead()).items).toContainEqual({
    name: "share.delivery.count.limit",
    value: "2",
    source: "group",
  });
  const [a, b, ...more] = await take({ keyOrder: true });
  expect([a.value, b.value, more]).toEqual(["a1", "b1", []]);
  const began = performance.now();
  const nack = { leases: [a.lease], delayMs: 200 };
  const again = await take({ keyOrder: true, nack, waitMs: 20_000 });
  expect(performance.now() - began).toBeGreaterThan(190);
  expect(again).toMatchObject([{ value: "a1", deliveryCount: 2 }]);
  await post("nack", { leases: leasesOf(again), reason: "out of stock" });
  const [dead] = await broker.waitFor(`${group}.dead`, 1);
  expect(JSON.stringify([dead.value, dead.headers])).toMatch(/a1.*out of stock/);
  expect(await take({ keyOrder: true, waitMs: 20_000 })).toMatchObject([{ value: "a2" }]);
});

test("a lease waits for a record, shows some fields of it, and is refused for a consumer group", async () => {
  const { take, group, topics } = await queueOf();
  const waiting = take({ waitMs: 20_000, fields: "id" });
  await broker.send(group, { value: { id: 1, note: "x" } });
  expect((await waiting)[0].valueJson).toEqual({ id: 1 });
  await ask(broker, "POST /v1/groups/polling/poll", { topics });
  const refused = await ask(broker, "POST /v1/groups/polling/lease", { topics });
  expect(refused).toMatchObject({ http: 409, code: "inconsistent_group_protocol" });
});

test("lease() keeps its records for longer than a lease lasts, and finishes them when it is stopped", async () => {
  const queue = await queueOf("a", "b", "c");
  const [stop, gate] = [new AbortController(), Promise.withResolvers<void>()];
  let begun = 0;
  const options = { ...queue.names, concurrency: 2, leaseMs: 900, signal: stop.signal };
  const working = lease(client, options, () => ((begun += 1), gate.promise));
  await until(() => begun === 2, "two handlers");
  expect(await queue.take()).toMatchObject([{ value: "c" }]);
  expect(await queue.take({ waitMs: 1_200 })).toEqual([]);
  stop.abort();
  gate.resolve();
  expect(await working).toEqual({ acknowledged: 2, failed: 0, lost: 0 });
});

test("lease() hands back what throws, gives up what is rejected, and lets go of what hangs", async () => {
  const queue = await queueOf("throws", "rejected", "hangs");
  await queue.keepDead();
  using timers = spyOn(defaultEnvironment, "setTimer");
  const errors: unknown[] = [];
  const [stop, hanging] = [new AbortController(), Promise.withResolvers<string>()];
  // No lease ends, and none is looked at, before the test says so.
  const times = { leaseMs: 3_000_000, workMsMax: 0, retryDelayMs: () => 0, signal: stop.signal };
  let again = 0;
  const working = lease(
    client,
    { ...queue.names, ...times, concurrency: 3, onError: (error) => errors.push(error) },
    async (record) => {
      if (record.deliveryCount > 1) return void (again += 1);
      if (record.text() === "throws") throw new Error("once");
      if (record.text() === "rejected") return record.reject("never");
      hanging.resolve(record.lease);
      await new Promise((resolve) => record.signal.addEventListener("abort", resolve));
    },
  );
  const leases = [await hanging.promise];
  await until(() => again === 1, "what threw comes again");
  const at = timers.mock.calls.findLastIndex(([ms]) => ms === times.leaseMs / 3);
  const [[, renew], cancel] = [timers.mock.calls[at], timers.mock.results[at].value as () => void];
  cancel();
  renew();
  expect(await queue.post("extend", { leases, leaseMs: 100 })).toMatchObject({ settled: 1 });
  await until(() => again === 2, "what hung comes again");
  stop.abort();
  const worked = await working;
  expect([worked, errors]).toEqual([{ acknowledged: 2, failed: 2, lost: 1 }, [new Error("once")]]);
  expect((await broker.waitFor(`${queue.group}.dead`, 1))[0].value).toBe("rejected");
});

test.each(["onError", "retryDelayMs"])("a worker outlasts its %s that throws", async (hook) => {
  using logged = spyOn(console, "error").mockReturnValue();
  const mishap = new Error(hook);
  const fail = (): never => {
    throw mishap;
  };
  const options = { ...(await queueOf("no JSON", "1")).names, [hook]: fail };
  const worked = await leaseOnce(client, options, (record) => JSON.parse(record.text()!));
  expect(worked).toEqual({ acknowledged: 1, failed: 1, lost: 0 });
  expect(logged.mock.calls.flat()).toEqual([mishap, expect.any(SyntaxError)]);
});

test.each([NaN, -1, Infinity])("a record is given back though retryDelayMs is %p", async (ms) => {
  const options = { ...(await queueOf("no JSON")).names, retryDelayMs: () => ms, onError() {} };
  const worked = await leaseOnce(client, options, (record) => JSON.parse(record.text()!));
  expect(worked).toEqual({ acknowledged: 0, failed: 1, lost: 0 });
});

test("lease() with a short idleMs does not ask without a pause while a handler works", async () => {
  const queue = await queueOf("a");
  const waits: number[] = [];
  const gate = Promise.withResolvers<void>();
  const counting = connect(broker.url);
  const asking = counting.ask.bind(counting);
  counting.ask = (request) => {
    if (request.path.endsWith("/lease") && waits.push(request.waitMs!) === 2) gate.resolve();
    return asking(request);
  };
  await lease(counting, { ...queue.names, concurrency: 2, idleMs: 0 }, () => gate.promise);
  expect(waits[1]).toBeGreaterThan(0);
});

test("leaseOnce() has settled all of its records when it resolves", async () => {
  const queue = await queueOf("a", "b", "c");
  const seen: unknown[] = [];
  const worked = await leaseOnce(client, { ...queue.names, maxRecords: 2 }, (record) =>
    seen.push(record.text()),
  );
  expect([seen, worked.acknowledged, await broker.lagOf(queue.group)]).toEqual([["a", "b"], 2, 1]);
});

test("the commands settle what they have leased", async () => {
  const { group } = await queueOf("a");
  const first = await run(`queue lease ${group} ${group} --for 1m`);
  expect((await run(`queue extend ${group} --for 2m`, first.out)).code).toBe(0);
  expect((await run(`queue nack ${group}`, first.out)).code).toBe(0);
  const second = await run(`queue lease ${group} ${group} --wait 20s`);
  expect((await run(`queue ack ${group}`, first.out)).code).toBe(1);
  expect((await run(`queue ack ${group}`, second.out)).err).toBe("Done for 1 lease");
  const configs = await run(`groups configs ${group} --set share.delivery.count.limit=3`);
  expect(configs.out).toMatch(/share.delivery.count.limit +3 +group/);
});

test.each([
  [2, 0, "No record is available"],
  [Infinity, 1, "rivulet: Away (node_unreachable)"],
])("queue lease, refused %p times with 503, exits with %p", async (refusals, code, err) => {
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ method }) =>
      method === "POST" && refusals-- > 0
        ? Response.json({ code: "node_unreachable", detail: "Away" }, { status: 503 })
        : Response.json({ records: [] }),
  });
  expect(await runLine(`queue lease g t --url ${node.url.origin}`)).toMatchObject({ code, err });
});

test("queue ack settles each line as it comes, not at the end of a slow pipe", async () => {
  const { group } = await queueOf("a", "b");
  const { out } = await run(`queue lease ${group} ${group} --max 2`);
  const lags: (number | null)[] = [];
  async function* input() {
    for (const line of out.trim().split("\n")) {
      yield Buffer.from(`${line}\n`);
      lags.push(await broker.lagOf(group));
    }
  }
  const { err } = await runLine(`queue ack ${group} --url ${broker.url}`, { input: input() });
  expect([lags, err]).toEqual([[1, 0], "Done for 2 leases"]);
});

test("a group's share.auto.offset.reset counts where the request does not say", async () => {
  const { take, group } = await queueOf("old");
  await ask(broker, `PATCH /v1/groups/${group}/configs`, { "share.auto.offset.reset": "latest" });
  expect(await take()).toEqual([]);
  await broker.send(group, { value: "new" });
  expect(await take({ waitMs: 20_000 })).toMatchObject([{ value: "new" }]);
});

test("a dead letter that is given up again is not written once more", async () => {
  const { post, take, keepDead, group } = await queueOf("a");
  await keepDead();
  const dead = `${group}.dead`;
  await broker.createTopic(dead);
  for (const topic of [group, dead]) {
    const leases = leasesOf(await take({ topics: [topic], waitMs: 20_000 }));
    expect(await post("nack", { leases, reject: true })).toMatchObject({ settled: 1 });
  }
  expect(await take({ topics: [dead], waitMs: 200 })).toEqual([]);
});

const refused = (work: Promise<unknown>) => work.catch((thrown: unknown) => thrown);

test("leaseOnce() takes no record without a group or a handler, and lease() tells of a topic that is missing", async () => {
  const { group, topics, take } = await queueOf("a");
  expect(await refused(leaseOnce(client, { topics } as never, () => 0))).toBeInstanceOf(TypeError);
  expect(await refused(leaseOnce(client, { group, topics }, null as never))).toBeInstanceOf(
    TypeError,
  );
  expect(await take()).toMatchObject([{ deliveryCount: 1 }]);
  const stop = new AbortController();
  const waiting = { group, topics: ["mistyped"], signal: stop.signal, idleMs: 5_000 };
  await lease(client, { ...waiting, onError: (error) => stop.abort(error) }, () => 0);
  expect(stop.signal.reason).toMatchObject({ code: "unknown_topic_or_partition" });
});

test("lease() and leaseOnce() take no record with an option that they do not know", async () => {
  const { group, topics, take } = await queueOf("a");
  const rows = [
    [lease, "keyOrdered", { idleMs: 0 }],
    [lease, "waitMs", { idleMs: 0 }],
    [leaseOnce, "idleMs", {}],
  ] as const;
  for (const [work, name, known] of rows) {
    const thrown = await refused(work(client, { group, topics, ...known, [name]: 1 }, () => 0));
    expect(String(thrown)).toContain(`TypeError: There is no option "${name}"`);
  }
  expect(await take()).toMatchObject([{ deliveryCount: 1 }]);
});

test("large records come whole to many groups at once, and compressed where that is asked for", async () => {
  const values = ["a", "b", "c"].map((letter) => `${letter}"é\n`.repeat(100_000));
  const { topics } = await queueOf();
  for (const value of values) await broker.send(topics[0], [{ value }]);
  const leaseFor = async (_: unknown, group: number) => {
    const response = await fetch(`${broker.url}/v1/groups/large${group}/lease`, {
      method: "POST",
      headers: { "content-type": "application/json", "accept-encoding": "gzip" },
      body: JSON.stringify({ topics, maxBytes: 4_194_304, waitMs: 20_000 }),
    });
    expect(response.headers.get("content-encoding")).toBe("gzip");
    expect(await response.json()).toMatchObject({
      records: values.map((value) => ({ value, deliveryCount: 1 })),
    });
  };
  await Promise.all(Array.from({ length: 8 }, leaseFor));
});

test("records whose text would be too long for one answer come with the next, and that was no delivery", async () => {
  const value = Array.from({ length: 600_000 }, (_, i) => String.fromCharCode(i % 35)).join("");
  const { topics } = await queueOf();
  for (let i = 0; i < 4; i += 1) await broker.send(topics[0], [{ value }]);
  for (const offsets of [
    [0, 1],
    [2, 3],
  ]) {
    const response = await fetch(`${broker.url}/v1/groups/escapes/lease`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ topics, maxBytes: 4_194_304, waitMs: 20_000 }),
    });
    expect(await response.json()).toMatchObject({
      records: offsets.map((offset) => ({ offset, value, deliveryCount: 1 })),
    });
  }
});

test("a leased record is written again as it is", async () => {
  const { group, topics } = await queueOf("a1");
  await leaseOnce(client, { group, topics }, (record) => client.send(group, record));
  expect(await broker.read(group)).toMatchObject([{ value: "a1" }, { key: "a", value: "a1" }]);
});

test("queue ack tells a refusal at once, so also when a later line ends it", async () => {
  const { group, take } = await queueOf("a");
  await take();
  const input = Readable.from(["nonsense\n", "{}\n"].map((line) => Buffer.from(line)));
  const { err } = await runLine(`queue ack ${group} --url ${broker.url}`, { input });
  expect(err).toMatch(/^nonsense: .*\n.*names no lease/);
});
