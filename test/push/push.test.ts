import { heapStats } from "bun:jsc";
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { Webhook } from "standardwebhooks";
import { Delivery } from "../../src/push/delivery.ts";
import type { Settings } from "../../src/push/subscription.ts";
import type { Outcome } from "../../src/push/target.ts";
import { connect } from "../../edge/client/client.ts";
import { leaseOnce } from "../../edge/client/queues.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { Semaphore } from "../../src/semaphore.ts";
import { until } from "../world/real-time.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { allowLoopback, ask, startReceiver, status, type Answering } from "./receiver.ts";

setDefaultTimeout(60_000);
const broker = await startBroker(allowLoopback);
afterAll(() => broker[Symbol.asyncDispose]());

const quick = { minMs: 1, maxMs: 5 };
let made = 0;

/** A topic with these records, whose keys are their first letters, and a subscription to it. */
async function subscribe(values: readonly string[], settings: object = {}, answer?: Answering) {
  const name = `s${(made += 1)}`;
  const path = `/v1/subscriptions/${name}`;
  const send = (...more: string[]) =>
    broker.send(
      name,
      more.map((value) => ({ key: value[0], value })),
    );
  await broker.createTopic(name);
  if (values.length > 0) await send(...values);
  const receiver = startReceiver(answer);
  const body = { group: name, topics: [name], url: receiver.url, retry: quick, ...settings };
  const put = await ask(broker, `PUT ${path}`, body);
  expect(put).toMatchObject({ http: 201 });
  const show = () => ask(broker, `GET ${path}`);
  return {
    name,
    path,
    body,
    receiver,
    send,
    show,
    secret: put.secret,
    done: () => until(async () => (await show()).status.lag === 0, "no lag"),
    async [Symbol.asyncDispose]() {
      await ask(broker, `DELETE ${path}`);
      await receiver[Symbol.asyncDispose]();
    },
  };
}

const acking = (records: readonly object[]) => Response.json({ ack: records }, { status: 207 });

test("the standardwebhooks library accepts a delivery, and both secrets while one is rotated", async () => {
  await using one = await subscribe(["aä€"]);
  await one.done();
  const accepts = (secret: string): boolean => {
    const { body, headers } = one.receiver.received.at(-1)!;
    try {
      return new Webhook(secret).verify(body, headers) !== undefined;
    } catch {
      return false;
    }
  };
  expect(one.receiver.received[0].records).toMatchObject([{ topic: one.name, value: "aä€" }]);
  expect(accepts(one.secret)).toBe(true);
  expect((await one.show()).secret).toBeUndefined();
  const rotate = async (body: object, value: string): Promise<string> => {
    const { secret } = await ask(broker, `POST ${one.path}/rotate`, body);
    await one.send(value);
    await one.done();
    return secret;
  };
  const second = await rotate({}, "b");
  expect([one.secret, second].map(accepts)).toEqual([true, true]);
  const third = await rotate({ keepMs: 0 }, "c");
  expect([one.secret, second, third].map(accepts)).toEqual([false, false, true]);
  const fourth = await rotate({}, "d");
  await rotate({ secret: fourth }, "e");
  expect([third, fourth].map(accepts)).toEqual([true, true]);
  await rotate({ secret: fourth, keepMs: 0 }, "f");
  expect([third, fourth].map(accepts)).toEqual([false, true]);
});

test("a batch that is too large for the target comes in halves, and only a record that is too large fails", async () => {
  const values = ["a", "b", "c".repeat(2_000), "d", "e"];
  const settings = { ordered: "partition", retry: { ...quick, attempts: 1 } };
  const taken: unknown[] = [];
  await using one = await subscribe(values, settings, ({ body, records }) => {
    if (body.length > 1_000) return status(413);
    taken.push(...records.map(({ value }) => value));
    return status(204);
  });
  await one.done();
  expect(taken).toEqual(["a", "b", "d", "e"]);
});

test.each([
  ["too large", () => "x".repeat(600_000)],
  ["endless", () => new ReadableStream({ start: (body) => body.enqueue("ok") })],
])("200 acknowledges, also with a body that is %s", async (_, bodyOf) => {
  await using one = await subscribe(["a"], { timeoutMs: 500 }, () => new Response(bodyOf()));
  await one.done();
});

test("storing a subscription gives up no record, however often it has changed hands", async () => {
  const [group, topics] = ["handed", ["handed"]];
  await broker.createTopic(group);
  await broker.send(group, [{ value: "a" }]);
  const { records } = await ask(broker, `POST /v1/groups/${group}/lease`, { topics });
  await ask(broker, `POST /v1/groups/${group}/nack`, { leases: [records[0].lease] });
  await ask(broker, `PATCH /v1/groups/${group}/configs`, { "share.delivery.count.limit": 1 });
  await using one = await subscribe([], { group, topics });
  await one.done();
  expect(one.receiver.values()).toEqual(["a"]);
});

test("a request that the node's own stop cuts off is not the last attempt", async () => {
  const settled: string[] = [];
  const delivery: Delivery = new Delivery({
    world: new VirtualWorld(1),
    settings: { ordered: "none", retry: { attempts: 1, ...quick } } as Settings,
    lanes: new Semaphore(1),
    leaseMs: () => 6_000,
    quietMs: () => 0,
    isCurrent: () => Promise.resolve(true),
    send() {
      delivery.stop();
      return Promise.resolve({ attempt: { status: null } } as Outcome);
    },
    charge: () => undefined,
    waitOutDebt: () => Promise.resolve(true),
    settle: (all) => Promise.resolve(settled.push(...all.map(({ type }) => type)) > 0),
    decided: () => undefined,
  });
  const place = { topic: "t", partition: 0, offset: 0 };
  delivery.add([{ ...place, lease: "l", text: "", bytes: 0, failures: 0 }], 6_000);
  await delivery.run([]);
  expect(settled).toEqual(["return"]);
});

test("a retry is the same message, whatever was written meanwhile, and heeds Retry-After", async () => {
  const answers = [status(429, { "retry-after": "1" })];
  await using one = await subscribe(["a"], { concurrency: 1 }, () => answers.pop() ?? status(200));
  await until(() => one.receiver.received.length > 0, "an attempt");
  await one.send("b");
  await one.done();
  const [first, second, third] = one.receiver.received;
  expect(one.receiver.values()).toEqual(["a", "a", "b"]);
  expect(second.body).toBe(first.body);
  expect(second.headers["webhook-id"]).toBe(first.headers["webhook-id"]);
  expect(third.headers["webhook-id"]).not.toBe(first.headers["webhook-id"]);
  expect(second.at - first.at).toBeGreaterThan(990);
  const { items } = await ask(broker, `GET ${one.path}/attempts`);
  expect(items.map((attempt) => attempt["status"])).toEqual([200, 200, 429]);
});

test.each(["none", "key", "partition"])(
  "ordered %s: after 207 the poisoned record alone becomes a dead letter",
  async (ordered) => {
    const deadLetterTopic = `dead-${ordered}`;
    const settings = { ordered, deadLetterTopic, retry: { ...quick, attempts: 3 } };
    const handled: unknown[] = [];
    await using one = await subscribe(["a1", "a!", "a3"], settings, ({ records }) => {
      const at = records.findIndex(({ value }) => value === "a!");
      const done =
        ordered === "partition" && at >= 0
          ? records.slice(0, at)
          : records.filter((_, i) => i !== at);
      handled.push(...done.map(({ value }) => value));
      return acking(done);
    });
    await one.done();
    expect(handled).toEqual(["a1", "a3"]);
    expect(one.receiver.values().filter((value) => value === "a!")).toHaveLength(3);
    const dead = await broker.waitFor(deadLetterTopic, 1);
    expect(dead.map((record) => record.value)).toEqual(["a!"]);
    expect(JSON.stringify(dead[0].headers)).toContain("Attempt 3 failed. The target answered 207");
  },
);

test("without a dead-letter topic nothing is given up, and a redirect is a failure", async () => {
  await using elsewhere = startReceiver();
  await using one = await subscribe(["a"], {}, () => status(307, { location: elsewhere.url }));
  await until(() => one.receiver.received.length > 12, "many attempts");
  expect((await one.show()).status).toMatchObject({ lag: 1, givenUp: 0 });
  expect(elsewhere.received).toEqual([]);
  one.receiver.answer = () => status(200);
  await one.done();
});

test("as many requests are under way as concurrency says, and never two of one key", async () => {
  const gate = Promise.withResolvers<void>();
  const open = new Set<string | null>();
  let [most, clashes] = [0, 0];
  const values = ["a1", "a2", "b1", "c1", "d1", "b2", "e1", "a3"];
  const settings = { ordered: "key", concurrency: 3, batch: { maxRecords: 1 } };
  await using one = await subscribe(values, settings, async ({ records: [{ key }] }) => {
    clashes += Number(open.has(key));
    most = Math.max(most, open.add(key).size);
    await gate.promise;
    open.delete(key);
    return status(200);
  });
  await until(() => open.size >= 3, "three requests");
  await one.show();
  gate.resolve();
  await one.done();
  expect({ most, clashes }).toEqual({ most: 3, clashes: 0 });
  expect(one.receiver.values().filter((value) => value![0] === "a")).toEqual(["a1", "a2", "a3"]);
});

test.each(["none", "partition"])("ordered %s: a batch lingers for more", async (ordered) => {
  await using one = await subscribe([], { ordered, batch: { maxRecords: 3, lingerMs: 700 } });
  await Promise.all(["a", "b"].map((value) => one.send(value)));
  await one.send("c");
  await one.done();
  expect(one.receiver.received.map(({ records }) => records.length)).toEqual([3]);
});

test("deliveries leave nothing behind at those that wait for another attempt", async () => {
  const retry = { minMs: 600_000, maxMs: 600_000 };
  const settings = { concurrency: 1, batch: { maxRecords: 1 }, retry };
  await using one = await subscribe([], settings, ({ records }) =>
    acking(records.filter(({ value }) => value === "good")),
  );
  const reactionsAfter = async (length: number, value: string): Promise<number> => {
    const count = one.receiver.received.length + length;
    await one.send(...Array.from({ length }, () => value));
    await until(() => one.receiver.received.length >= count, "the deliveries", 50_000);
    Bun.gc(true);
    return Object.entries(heapStats().objectTypeCounts)
      .filter(([type]) => type.endsWith("PromiseReaction"))
      .reduce((sum, [, objects]) => sum + objects, 0);
  };
  const before = await reactionsAfter(64, "bad");
  expect(await reactionsAfter(24, "good")).toBeLessThan(before + 1_000);
});

test("a filter and fields choose what is sent; from: latest begins behind what was there", async () => {
  const settings = { filter: { where: "n>1" }, fields: "n", from: "latest" };
  await using one = await subscribe(['{"n":9}'], settings);
  await one.send('{"n":1,"x":0}', '{"n":2,"x":0}');
  await one.done();
  const records = one.receiver.received.flatMap((received) => received.records);
  expect(records.map(({ valueJson }) => valueJson)).toEqual([{ n: 2 }]);
});

test("moving its group back delivers the records again", async () => {
  await using one = await subscribe(["a", "b"]);
  await one.done();
  const offsets = `/v1/groups/${one.name}/offsets`;
  const moved = await ask(broker, `PATCH ${offsets}`, { topic: one.name, to: { shiftBy: -1 } });
  expect(moved.items).toMatchObject([{ old: 2, new: 1 }]);
  await until(() => one.receiver.values().length === 3, "a record again");
  expect(one.receiver.values()).toEqual(["a", "b", "b"]);
  expect(await ask(broker, `DELETE ${offsets}?topic=${one.name}`)).toMatchObject({ deleted: 1 });
  expect((await ask(broker, `GET /v1/groups/${one.name}/lag`)).http).toBe(200);
});

test("a subscription outlasts its topic, and a restart", async () => {
  await using own = await startBroker(allowLoopback);
  await using receiver = startReceiver();
  await own.createTopic("t");
  await ask(own, "PUT /v1/subscriptions/s", { group: "g", topics: ["t"], url: receiver.url });
  await ask(own, "DELETE /v1/topics/t");
  await own.send("t", { value: "a" });
  await until(() => receiver.values().includes("a"), "a record of the new topic");
  await own.restart();
  await own.send("t", { value: "b" });
  await until(() => receiver.values().includes("b"), "a record after the restart");
});

test("410 ends it, a pause holds it, and nothing is lost by either", async () => {
  await using one = await subscribe(["a"], {}, () => status(410));
  await until(async () => (await one.show()).state === "ended", "its end");
  one.receiver.answer = () => status(200);
  await ask(broker, `POST ${one.path}/pause`);
  await one.send("b");
  expect(await ask(broker, `POST ${one.path}/test`)).toMatchObject({ status: 200, error: null });
  expect(one.receiver.values()).toEqual(["a"]);
  await ask(broker, `POST ${one.path}/resume`);
  await one.done();
  expect(new Set(one.receiver.values().slice(1))).toEqual(new Set(["a", "b"]));
});

test("a target that hangs, or whose 207 has no end, has failed", async () => {
  await using one = await subscribe([], { timeoutMs: 100 }, () => new Promise(() => undefined));
  expect((await ask(broker, `POST ${one.path}/test`)).error).toContain("within 100 ms");
  await ask(broker, `PUT ${one.path}`, { ...one.body, timeoutMs: 30_000 });
  one.receiver.answer = () => new Response("x".repeat(600_000), { status: 207 });
  expect((await ask(broker, `POST ${one.path}/test`)).error).toContain("more than 524288 bytes");
});

test.each([
  [{ url: "http://127.0.0.2/" }, 400, "--push-allow 127.0.0.2"],
  [{ url: "http://[::1]/" }, 400, "--push-allow ::1"],
  [{ url: "file:///etc/passwd" }, 400, "http://"],
  [{ url: "http://a:b@127.0.0.1/" }, 400, "password"],
  [{ topics: [] }, 400, "at least one"],
  [{ topics: ["missing"] }, 404, "missing"],
  [{ deadLetterTopic: "there" }, 400, "deadLetterTopic"],
  [{ retry: { minMs: 9, maxMs: 1 } }, 400, "minMs"],
  [{ filter: { where: '"' } }, 400, "quote"],
  [{ secret: "whsec_short" }, 400, "secret"],
])("%j is refused", async (change, http, words) => {
  await broker.send("there", { value: "" });
  const body = { group: "g", topics: ["there"], url: "http://127.0.0.1:1/", ...change };
  const refused = await ask(broker, "PUT /v1/subscriptions/wrong", body);
  expect(refused).toMatchObject({ http, detail: expect.stringContaining(words) });
  expect((await ask(broker, "GET /v1/subscriptions/wrong")).code).toBe("subscription_not_found");
});

test("the commands make, show and delete one", async () => {
  await using receiver = startReceiver();
  await broker.send("cli", { value: "a" });
  const run = (line: string) => runLine(`subscriptions ${line} --url ${broker.url}`);
  expect((await run(`put cli cli ${receiver.url} --ordered key --linger 1ms`)).out).toStartWith(
    "whsec_",
  );
  await until(async () => (await run("describe cli")).out.includes("0 records"), "no lag");
  expect((await run("list")).out).toBe(`cli\tactive\tcli\t${receiver.url}\n`);
  expect((await run("attempts cli")).out).toMatch(/#1 +1 record +\d+ ms +204/);
  const again = async () => (await run(`put cli cli ${receiver.url} --linger 1ms`)).err;
  expect(await again()).toBe('Changed cli\n  ordered was "key", is "none"');
  expect(await again()).toBe("Changed cli");
  const narrowed = await run(`put cli cli ${receiver.url} --linger 1ms --fields id`);
  expect(narrowed.err).toBe('Changed cli\n  fields was not set, is "id"');
  expect(await again()).toBe('Changed cli\n  fields was "id", is not set');
  for (const verb of ["test", "pause", "resume", "rotate", "delete"])
    expect(await run(`${verb} cli`)).toMatchObject({ code: 0 });
  expect((await run("describe cli")).err).toContain("subscription_not_found");
});

test("when the node that drives it is killed another goes on, in order, with the same message", async () => {
  await using cluster = await startCluster({ nodes: 3, ...allowLoopback });
  await cluster.createTopic("t");
  await ask(cluster, "PUT /v1/topics/unused", { replicationFactor: 1 });
  const [unused] = (await ask(cluster, "GET /v1/topics/unused/partitions")).items;
  expect(unused["inSyncReplicas"]).toEqual(unused["replicas"]);
  await cluster.send(
    "t",
    ["a", "b", "c"].map((value) => ({ value })),
  );
  await using receiver = startReceiver(({ records }) =>
    records[0].value === "b" ? new Promise(() => undefined) : status(200),
  );
  const body = {
    group: "g",
    topics: ["t"],
    url: receiver.url,
    ordered: "partition",
    batch: { maxRecords: 1 },
  };
  await ask(cluster, "PUT /v1/subscriptions/s", body);
  const { node } = (await ask(cluster, "GET /v1/subscriptions/s")).status;
  // Its leases then end with it, and need not be waited for. kill.ts has the other case.
  await ask(cluster, "POST /v1/cluster/transfer", { topic: "t", partition: 0, to: node });
  await until(() => receiver.values().includes("b"), "a request that hangs");
  await cluster.kill(node);
  receiver.answer = () => status(200);
  await until(() => receiver.values().includes("c"), "the rest", 40_000);
  expect([...new Set(receiver.values())]).toEqual(["a", "b", "c"]);
  const again = receiver.received.filter(({ records }) => records[0].value === "b");
  expect(again.length).toBeGreaterThan(1);
  expect(new Set(again.map(({ headers }) => headers["webhook-id"])).size).toBe(1);
});

test("a subscription's group is neither shared with another nor deleted under it", async () => {
  await using one = await subscribe([]);
  const rival = await ask(broker, "PUT /v1/subscriptions/rival", one.body);
  expect(rival).toMatchObject({ http: 409, detail: expect.stringContaining(one.name) });
  expect((await ask(broker, `DELETE /v1/groups/${one.name}`)).code).toBe("non_empty_group");
  await ask(broker, `DELETE ${one.path}`);
  expect((await ask(broker, `DELETE /v1/groups/${one.name}`)).http).toBe(200);
});

test("of two subscriptions that are made at once with one group, one is refused", async () => {
  await using one = await subscribe([]);
  const paths = ["/v1/subscriptions/left", "/v1/subscriptions/right"];
  const body = { ...one.body, group: "contested" };
  const answers = await Promise.all(paths.map((path) => ask(broker, `PUT ${path}`, body)));
  for (const path of paths) await ask(broker, `DELETE ${path}`);
  expect(new Set(answers.map(({ http }) => http))).toEqual(new Set([201, 409]));
});

test("describe tells of a target that fails, and rotate needs no body", async () => {
  await using one = await subscribe(["a"], { retry: { minMs: 60_000 } }, () => status(500));
  const describe = () => runLine(`subscriptions describe ${one.name} --url ${broker.url}`);
  await until(async () => (await describe()).out.includes("#1"), "an attempt");
  expect(await describe()).toMatchObject({ code: 1, out: expect.stringContaining("failing") });
  const { out } = await runLine(`subscriptions list --url ${broker.url}`);
  expect(out).toContain(`${one.name}\tfailing\t`);
  expect((await fetch(`${broker.url}${one.path}/rotate`, { method: "POST" })).status).toBe(200);
});

test("a target still counts as failing when its records are given up", async () => {
  await using one = await subscribe(["a"], { retry: { attempts: 1 } }, () => status(500));
  const series = `rivulet_subscription_failing_seconds{subscription="${one.name}"}`;
  const isTold = async () => (await (await fetch(`${broker.url}/metrics`)).text()).includes(series);
  await one.done();
  expect(await isTold()).toBe(true);
  one.receiver.answer = () => status(200);
  await one.send("b");
  await one.done();
  expect(await isTold()).toBe(false);
});

test("the group of a subscription counts as hosted until that is paused", async () => {
  await using one = await subscribe(["a"]);
  const series = `rivulet_group_hosted{group="${one.name}"} 1`;
  const isTold = async () => (await (await fetch(`${broker.url}/metrics`)).text()).includes(series);
  await until(isTold, "the series");
  await ask(broker, `POST ${one.path}/pause`, {});
  await until(async () => !(await isTold()), "its end");
});

test("leases and deliveries decode by schemas, and filters see what was decoded", async () => {
  const fields = [
    { name: "id", type: "long" },
    { name: "note", type: "string" },
  ];
  const schema = JSON.stringify({ type: "record", name: "Order", fields });
  await ask(broker, "POST /compat/registry/subjects/order/versions", { schema });
  const shown = { decode: true, fields: "id" };
  await using one = await subscribe([], { ...shown, filter: { where: "id>1" } });
  await ask(broker, `PATCH /v1/topics/${one.name}/configs`, { "value.schema.subject": "order" });
  const records = Array.from({ length: 3 }, (_, id) => ({ valueJson: { id, note: "n" } }));
  expect((await ask(broker, `POST /v1/topics/${one.name}/records`, { records })).http).toBe(200);
  await one.done();
  const pushed = one.receiver.received.flatMap((delivery) => delivery.records);
  expect(pushed.map(({ valueJson }) => valueJson)).toEqual([{ id: 2 }]);
  const seen: unknown[] = [];
  const queue = { group: "decoding", topics: [one.name], schema: true };
  while (seen.length < 3)
    await leaseOnce(connect(broker.url), queue, (record) => seen.push(record.json()));
  expect(seen).toEqual(records.map(({ valueJson }) => valueJson));
});
