// Where `rivulet consume` ends, and what it says of records that it does not print.

import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { Admin } from "../../edge/client/admin.ts";
import { defaultEnvironment } from "../../edge/client/environment.ts";
import { startBroker, startCluster, type TestBroker } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";
import { Writer } from "../transactions/writer.ts";
import { runLine } from "./memory-terminal.ts";

let broker: TestBroker;
beforeAll(async () => {
  broker = await startBroker();
});
afterAll(() => broker[Symbol.asyncDispose]());

const consume = (line: string) => runLine(`consume ${line} --url ${broker.url}`);
const fill = (topic: string, length: number) =>
  broker.send(
    topic,
    Array.from({ length }, (_, value) => ({ value })),
  );

/** Runs `before` ahead of each request whose URL holds `part`. */
function intercept(part: string, before: (count: number, url: string) => unknown): Disposable {
  const real = fetch;
  let count = 0;
  return spyOn(globalThis, "fetch").mockImplementation((async (url: string, init: RequestInit) => {
    if (url.includes(part)) await before(count++, url);
    return await real(url, init);
  }) as typeof fetch);
}

test("a member fails where no node has ever answered", async () => {
  const { code, err } = await runLine("consume orders --group g --url http://127.0.0.1:1");
  expect(err).toContain("No answer from");
  expect(code).toBe(1);
});

test.each([
  ["polled", "--group polled --max 1001", "/poll"],
  ["paged", "--until-end", "cursor="],
])("a topic that is %s is printed whole over a broken connection", async (topic, flags, part) => {
  await fill(topic, 1_001);
  using _ = intercept(part, (count) => {
    if (count < 2) throw new TypeError("connection reset");
  });
  const { code, out } = await consume(`${topic} ${flags}`);
  expect([code, out.split("\n").length]).toEqual([0, 1_002]);
});

test("--until-end ends a member while records keep coming", async () => {
  await fill("busy", 2);
  using _ = intercept("/poll", (count) => count > 0 && broker.send("busy", { value: "new" }));
  expect(await consume("busy --group busy --until-end --max 9")).toEqual({
    code: 0,
    out: "0\n1\nnew\n",
    err: "",
  });
  expect(await broker.lagOf("busy")).toBe(0);
});

test("--until-end does not take a partition whose lag is not known for read", async () => {
  await fill("unknown", 2);
  using _ = intercept("/poll", (count) => count > 0 && broker.send("unknown", { value: "new" }));
  // As a node tells a partition that is offline.
  const partitions = [{ topic: "unknown", partition: 0, offset: 1, lag: 0, lagMs: null }];
  using _group = spyOn(Admin.prototype, "describeGroup").mockResolvedValue({ partitions } as never);
  const { out } = await consume("unknown --group unknown --until-end --max 4");
  expect(out).toBe("0\n1\nnew\nnew\n");
});

test("a member says that records were deleted before it read them", async () => {
  await fill("cut", 4);
  await consume("cut --group cut --max 1");
  await fetch(`${broker.url}/v1/topics/cut/partitions/0/records?before=3`, { method: "DELETE" });
  const { out, err } = await consume("cut --group cut --max 1");
  expect(out).toBe("3\n");
  expect(err).toMatch(/^Records are missing.*"wanted":1,"logStartOffset":3/);
});

test.each([
  ["", 0],
  [" --max 2", 1],
])("a tail%s whose topic is deleted after one record exits with %d", async (flag, wanted) => {
  const topic = `ended-${wanted}`;
  await fill(topic, 1);
  const onOut = () => void fetch(`${broker.url}/v1/topics/${topic}`, { method: "DELETE" });
  const line = `consume ${topic} --from earliest${flag} --url ${broker.url}`;
  expect(await runLine(line, { onOut })).toEqual({
    code: wanted,
    out: "0\n",
    err: "The topic was deleted",
  });
});

test("--from takes a day", async () => {
  await fill("dated", 1);
  expect((await consume("dated --from 2020-01-31 --until-end")).out).toBe("0\n");
});

test("--from takes a time of day only with its zone", async () => {
  await fill("zoned", 1);
  const from = "zoned --until-end --from 2020-01-31T12:00:00.000";
  for (const zone of ["Z", "z", "+05:30", "-0800"])
    expect((await consume(`${from}${zone}`)).out).toBe("0\n");
  expect((await consume(from)).err).toContain("a time with its zone");
});

test("--until-end asks for pages that a slow link brings in time", async () => {
  for (let i = 0; i < 20; i++) await broker.send("far", { value: "x".repeat(100_000) });
  const realNow = systemWorld.monotonic.bind(systemWorld);
  const pagesMs: number[] = [];
  using _clock = spyOn(systemWorld, "monotonic").mockImplementation(() =>
    pagesMs.reduce((sum, ms) => sum + ms, realNow()),
  );
  using _ = intercept("maxBytes=", (_count, url) =>
    pagesMs.push(Number(new URL(url).searchParams.get("maxBytes")) / 35),
  );
  expect((await consume("far --until-end")).out.split("\n")).toHaveLength(21);
  expect(Math.max(...pagesMs)).toBeLessThan(15_000);
});

const standing = (offset: number, members: object[] = []) => ({
  members,
  partitions: [{ topic: "shared", partition: 0, offset, lag: 1 - offset, lagMs: 0 }],
});
const member = (lastHeardMs: number, topic = "shared") => ({
  lastHeardMs,
  partitions: [{ topic, partitions: [0] }],
});

test.each([
  ["lives", 0, (ms: number) => standing(0, [member(ms % 5_000)])],
  ["finishes", 0, () => standing(1)],
  ["has died", 1, (ms: number) => standing(0, [member(ms)])],
  ["leaves", 1, () => standing(0)],
  ["leaves, having never committed", 1, () => ({ members: [], partitions: [] })],
  ["turns to another topic", 1, () => standing(0, [member(0, "other")])],
])("when the member with the rest %s, --until-end exits with %d", async (_fate, code, later) => {
  await fill("shared", 1);
  let [now, pausedMs] = [0, 0];
  using _idle = spyOn(defaultEnvironment, "monotonic").mockImplementation(() => (now += 3_000));
  using _group = spyOn(Admin.prototype, "describeGroup").mockImplementation(() =>
    Promise.resolve((pausedMs === 0 ? standing(0, [member(0)]) : later(pausedMs)) as never),
  );
  const onPause = () => Promise.resolve(void (pausedMs += 1_000));
  const line = `consume shared --group shared --until-end --url ${broker.url}`;
  expect((await runLine(line, { onPause })).code).toBe(code);
});

test("--until-end prints what is left when a deletion overtakes it, says so, and fails", async () => {
  await fill("overtaken", 1_003);
  const path = "/v1/topics/overtaken/partitions/0/records?before=1002";
  using _ = intercept("cursor=", () => fetch(broker.url + path, { method: "DELETE" }));
  const { code, out, err } = await consume("overtaken --until-end");
  expect([code, out.slice(-9)]).toEqual([1, "999\n1002\n"]);
  expect(err).toEndWith('{"partition":0,"wanted":1000,"logStartOffset":1002}');
});

test("--until-end says that it ends before an open transaction", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await cluster.send("t", [{ value: "before" }]);
  const { broker: own } = cluster.node(1).running!;
  const writer = new Writer((ask) => ask(own), { transactionalId: "w", version: 2 });
  await writer.init();
  await writer.send("open");
  const line = `consume t --until-end --url ${cluster.url}`;
  const { out, err } = await runLine(line);
  expect([out, err]).toEqual([
    "before\n",
    "Partition 0 ends before a transaction that is still open. --uncommitted reads on",
  ]);
  expect(await runLine(`${line} --uncommitted`)).toMatchObject({ out: "before\nopen\n", err: "" });
});
