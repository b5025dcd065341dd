// Requests that are small on the wire and heavy at work begin a few at a time, and all are answered.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { createDoor } from "./web-door.ts";
import { waiterPlacesOf, weightOfPartitions } from "../../edge/server/heavy-requests.ts";
import { Turns } from "../../edge/server/turns.ts";
import { Security } from "../../src/security/security.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { openDoor, overriding, type DoorUnderTest } from "./harness.ts";
import { expectPollsCollected } from "./kept-polls.ts";

let node: DoorUnderTest;
/** While it is pending, the broker answers nothing about a topic's first partition. */
let stuck: PromiseWithResolvers<void>;
let begun: number;

beforeEach(async () => {
  [stuck, begun] = [Promise.withResolvers(), 0];
  const hold = async (topic: string, partition = 0): Promise<void> => {
    if (topic.startsWith("light") || partition > 0) return;
    begun += 1;
    await stuck.promise;
  };
  node = await openDoor({}, (broker) => {
    const { records } = broker;
    return overriding(broker, {
      records: {
        currentBounds: (...all) => hold(all[0]).then(() => records.currentBounds(...all)),
        listOffsets: (some, how) =>
          hold(some[0].topic, some[0].partition).then(() => records.listOffsets(some, how)),
        produce: async (request) => {
          const [first] = request.appends;
          await hold(first.topic, first.partition);
          // One stands for all: 50,000 appends would take seconds.
          const [outcome] = await records.produce({ ...request, appends: [first] });
          return request.appends.map(({ partition }) => ({ ...outcome, partition }));
        },
      },
    });
  });
  await node.ask("PUT /v1/topics/wide", { partitions: 500 });
  await node.ask("PUT /v1/topics/narrow", { partitions: 1 });
});
afterEach(() => node.close());

/** The door's clock goes on, so that its steps do. */
async function turn(): Promise<void> {
  await nextTurn(systemWorld);
  node.world.advance(1);
}

async function whenDone<T>(promise: Promise<T>): Promise<T> {
  while (Bun.peek.status(promise) === "pending") await turn();
  return await promise;
}

const records = Array.from({ length: 500 }, (_, partition) => ({ value: "v", partition }));
const crowd = 100;

test.each([
  ["GET /v1/topics/wide/offsets?at=1", undefined, 8_388_608 / 256_000],
  ["GET /v1/topics/wide/histogram", undefined, 8_388_608 / 256_000],
  ["GET /v1/topics/narrow/records?before=latest", undefined, 4],
  ["POST /v1/topics/wide/records", { records }, 8_388_608 / 320_000],
  ["POST /compat/upstash/produce/wide", records, 8_388_608 / 320_000],
])("of a crowd of %s only some begin, and light requests pass", async (line, body, begunMax) => {
  const init = { body: JSON.stringify(body), headers: { "content-type": "application/json" } };
  const all = Array.from({ length: crowd }, () => node.send(line, body && init));
  const haveBegun = (): boolean => begun >= begunMax / 2;
  while (!haveBegun()) await turn();
  for (let before = -1; before < begun;) {
    before = begun;
    for (let i = 0; i < 200; i += 1) await turn();
  }
  // An address of which nobody waited had the spare room.
  expect(begun).toBeLessThanOrEqual(Math.min(crowd - 1, begunMax * 1.25));
  const light = node.ask("POST /v1/topics/light/records", { records: [{ value: "v" }] });
  expect((await whenDone(light)).status).toBe(200);
  stuck.resolve();
  const answers = await whenDone(Promise.all(all));
  expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([200]));
});

test("a long poll takes no turn from others, and counts among the waiters by its partitions", async () => {
  stuck.resolve();
  const poll = () => node.send("GET /v1/topics/wide/records?from=latest&waitMs=30000");
  const polls = Array.from({ length: 313 }, poll);
  // 32 each, of 10,000.
  const first = await whenDone(Promise.race(polls));
  expect(await first.json()).toMatchObject({ records: [] });
  const { text } = await whenDone(node.ask("GET /metrics"));
  expect(text).toContain("\nrivulet_http_waiting 312\n");
});

test("while memory is shortest a wide poll takes four times its places, and a narrow one no more", () => {
  const world = { ...systemWorld, memoryShortage: () => 3 };
  const weights = [500, 64].map(weightOfPartitions);
  expect(weights.map((bytes) => waiterPlacesOf(world, bytes))).toEqual([125, 1]);
});

const hasBegun = (): boolean => begun > 0;

const turns = async (count: number): Promise<void> => {
  for (let i = 0; i < count; i += 1) await turn();
};

test("writes that wait for a partition hold up no heavy request for another topic", async () => {
  await node.ask("PUT /v1/topics/light-wide", { partitions: 500 });
  const writes = Array.from({ length: crowd }, () =>
    node.ask("POST /v1/topics/wide/records", { records }),
  );
  while (!hasBegun()) await turn();
  const other = await whenDone(node.ask("GET /v1/topics/light-wide/offsets?at=1"));
  expect(other.status).toBe(200);
  stuck.resolve();
  await whenDone(Promise.all(writes));
});

test("a heavy poll that is pushed out answers a second later, so that consumers do not chase each other", async () => {
  stuck.resolve();
  const beganAt = node.world.monotonic();
  const poll = () => node.send("GET /v1/topics/wide/records?from=latest&waitMs=30000");
  const first = Promise.race(Array.from({ length: 313 }, poll));
  const fetches = spyOn(node.broker.records, "fetch");
  const isAnswered = (): boolean => Bun.peek.status(first) !== "pending";
  const isPushedOut = (): boolean => fetches.mock.calls.some(([{ signal }]) => signal?.aborted);
  while (!isPushedOut() && !isAnswered()) await turn();
  await turns(500);
  expect(isAnswered()).toBe(false);
  expect((await whenDone(first)).status).toBe(200);
  expect(node.world.monotonic() - beganAt).toBeLessThan(30_000);
});

test("a poll whose cursor names one partition of a wide topic counts as one waiter", async () => {
  stuck.resolve();
  const { json } = await whenDone(node.ask("GET /v1/topics/wide/records?partition=3"));
  using takes = spyOn(Crowd.prototype, "take");
  await whenDone(
    node
      .ask(`GET /v1/topics/wide/records?cursor=${json.cursor}&waitMs=50`)
      .then(({ status }) => expect(status).toBe(200)),
  );
  expect(takes.mock.calls.map(([, amount]) => amount)).toEqual([1]);
});

test("a heavy poll is not kept alive once it is answered", async () => {
  stuck.resolve();
  await whenDone(
    node.ask("POST /v1/topics/wide/partitions/1/records", { records: [{ value: "v" }] }),
  );
  await expectPollsCollected(() =>
    whenDone(node.ask("GET /v1/topics/wide/records?waitMs=30000")).then(() => turns(20)),
  );
});

test("a caller sleeps off its debt before it takes a turn", async () => {
  const security = new Security({ world: node.world });
  Object.defineProperty(security.quotas, "isEmpty", { value: false });
  spyOn(security.quotas, "charge").mockReturnValue(900);
  const door = createDoor({ ...node, options: { security } });
  using taken = spyOn(Turns.prototype, "now");
  stuck.resolve();
  const answer = door.fetch(new Request("http://127.0.0.1/v1/topics/wide/offsets?at=1"));
  await turns(100);
  expect(taken).not.toHaveBeenCalled();
  node.world.advance(900);
  expect((await whenDone(Promise.resolve(answer))).status).toBe(200);
  expect(taken).toHaveBeenCalled();
  door.close();
});

test.each([
  ["POST /v1/groups/g/poll", { topics: ["wide"], waitMs: 1 }, 32],
  ["POST /v1/groups/g/lease", { topics: ["wide"], waitMs: 1 }, 94],
])("%s counts among the waiters by its partitions", async (line, body, count) => {
  stuck.resolve();
  using takes = spyOn(Crowd.prototype, "take");
  const { json } = await whenDone(node.ask(line, body));
  await whenDone(node.ask(line, { ...body, token: json.token }));
  expect(takes.mock.calls.filter(([, amount]) => amount === count)).toHaveLength(2);
});

test("a lease is heavy from a third of the partitions on", async () => {
  stuck.resolve();
  await whenDone(node.ask("PUT /v1/topics/middling", { partitions: 64 }));
  using takes = spyOn(Crowd.prototype, "take");
  await whenDone(node.ask("POST /v1/groups/g/lease", { topics: ["middling"], waitMs: 1 }));
  expect(takes.mock.calls.map(([, amount]) => amount)).toContain(13);
});

test("a wide lease that is refused its turn has acknowledged nothing", async () => {
  stuck.resolve();
  await whenDone(node.ask("POST /v1/topics/wide/records", { records: records.slice(0, 1) }));
  const lease = (more = {}) =>
    whenDone(node.ask("POST /v1/groups/g/lease", { topics: ["wide"], ...more }));
  const ack = [(await lease()).json.records[0].lease];
  {
    using _ = spyOn(Turns.prototype, "now").mockReturnValue(null);
    using __ = spyOn(Turns.prototype, "take").mockResolvedValue(null);
    expect((await lease({ ack })).json.detail).toContain("nothing was applied");
  }
  expect((await lease({ ack })).json.failed).toEqual([]);
});

test("the first poll of a pattern counts as one of a wide topic", async () => {
  stuck.resolve();
  using takes = spyOn(Crowd.prototype, "take");
  await whenDone(node.ask("POST /v1/groups/g/poll", { pattern: "wid.*", waitMs: 1 }));
  expect(takes.mock.calls.map(([, amount]) => amount)).toContain(63);
});

test.each([
  ["poll", { topics: ["wide"] }],
  ["lease", { topics: ["wide"] }],
])(
  "wide %ss whose coordinators are silent leave the turns to others",
  async (verb, body) => {
    const { groups } = node.broker;
    const ask = groups.ask.bind(groups);
    const shares = await node.broker.shares();
    const lease = shares.lease.bind(shares);
    const held = (): Promise<void> => ((begun += 1), stuck.promise);
    using _ = spyOn(groups, "ask").mockImplementation((...all) => held().then(() => ask(...all)));
    using __ = spyOn(shares, "lease").mockImplementation((asked) =>
      held().then(() => lease(asked)),
    );
    await node.ask("PUT /v1/topics/light-wide", { partitions: 500 });
    const all = Array.from({ length: 3 * 40 }, (___, i) =>
      node.ask(`POST /v1/groups/g${i % 3}/${verb}`, body),
    );
    await turns(1_000);
    const others = Array.from({ length: 30 }, () =>
      node.ask("GET /v1/topics/light-wide/histogram"),
    );
    await turns(4_000);
    expect(others.filter((one) => Bun.peek.status(one) === "pending")).toHaveLength(0);
    expect(begun).toBeLessThan(all.length);
    stuck.resolve();
    await whenDone(Promise.all(all));
    expect((await whenDone(node.ask("GET /metrics"))).text).toContain("\nrivulet_http_waiting 0\n");
  },
  60_000,
);

test("a read by id that waits for its turn shows nothing of a topic that took the name", async () => {
  const { topics } = node.broker;
  const path = `/v1/topic-ids/${topics.named("narrow")!.topicId}/records?before=latest`;
  const reads = Array.from({ length: 8 }, () => node.ask(`GET ${path}`));
  while (!hasBegun()) await turn();
  await topics.delete("narrow");
  await topics.create({ name: "narrow", partitions: 1 });
  stuck.resolve();
  const answers = await whenDone(Promise.all(reads));
  expect(answers.at(-1)?.json).toMatchObject({ code: "unknown_topic_id" });
});
