import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { createDoor } from "./web-door.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { refuse } from "../../src/errors.ts";
import { systemWorld } from "../../src/world.ts";
import { stubSecurity } from "../security/stub-security.ts";
import { openDoor, overriding, type Answered, type DoorUnderTest, type Json } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "orders", partitions: 2 });
});
afterEach(() => node.close());

const write = (partition: number, ...values: readonly string[]): Promise<Answered> =>
  node.ask(`POST /v1/topics/orders/partitions/${partition}/records`, {
    records: values.map((value) => ({ value })),
  });

const ask = async (verb: string, body: object, group = "billing"): Promise<Json> =>
  (await node.ask(`POST /v1/groups/${group}/${verb}`, body)).json;

/** For a door of the test's own. */
const post = (verb: string, body: object, signal: AbortSignal | null = null): Request =>
  new Request(`http://127.0.0.1:7480/v1/groups/billing/${verb}`, {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "content-type": "application/json" },
    signal,
  });

const join = (more: object = {}): Promise<Json> => ask("poll", { topics: ["orders"], ...more });
const poll = ({ token }: Json, more: object = {}): Promise<Json> => ask("poll", { token, ...more });
const sorted = (texts: readonly unknown[]): readonly string[] => texts.map(String).toSorted();
const values = ({ records }: Json): readonly string[] => sorted(records.map(({ value }) => value));

const place = (partition: number): object => ({ topic: "orders", partition });

/** Committed offsets by partition. */
async function offsets(group = "billing"): Promise<Readonly<Record<string, unknown>>> {
  const { json } = await node.ask(`GET /v1/groups/${group}/offsets`);
  return Object.fromEntries(json.items.map((one) => [String(one["partition"]), one["offset"]]));
}

/** Asks again until it holds; the group assigns at most once a second. */
async function until<T>(of: () => Promise<T>, holds: (found: T) => boolean): Promise<T> {
  for (;;) {
    const found = await of();
    if (holds(found)) return found;
    await Bun.sleep(20);
  }
}

const writeOther = (...texts: readonly string[]) =>
  node.ask("POST /v1/topics/other/records", { records: texts.map((value) => ({ value })) });

/** A poll that meets `change` just before its first read. */
async function pollMeeting({ token }: Json, change: () => Promise<unknown>): Promise<Json> {
  let changed: Promise<unknown> | undefined;
  const fetch: Broker["records"]["fetch"] = (request) =>
    (changed ??= change()).then(() => node.broker.records.fetch(request));
  const door = createDoor({ ...node, broker: overriding(node.broker, { records: { fetch } }) });
  const answer = await door.fetch(post("poll", { token }));
  door.close();
  return (await answer.json()) as Json;
}

describe("a member of which one topic is deleted", () => {
  const topics = ["orders", "other"];

  test("under its poll goes on with the others", async () => {
    await writeOther("x");
    const first = await join({ topics });
    const second = await pollMeeting(first, () => node.ask("DELETE /v1/topics/other"));
    expect(second).toMatchObject({ records: [], assignment: [{ topic: "orders" }] });
    await write(0, "a");
    expect(values(await poll(second))).toEqual(["a"]);
  });

  test("and made anew does not read that one from the former one's position", async () => {
    await writeOther("x");
    const second = await pollMeeting(await join({ topics }), async () => {
      await node.ask("DELETE /v1/topics/other");
      await writeOther("first", "second");
    });
    expect(second.records).toEqual([]);
  });

  test("may still say how far it got there", async () => {
    await writeOther("x");
    await write(0, "a");
    const { token } = await join({ topics });
    await node.ask("DELETE /v1/topics/other");
    const done = [
      { ...place(0), offset: 1 },
      { topic: "other", partition: 0, offset: 1 },
    ];
    const alive = await ask("heartbeat", { token, done });
    expect(await poll(alive, { done })).toMatchObject({ records: [] });
    const { json } = await node.ask("GET /v1/groups/billing/offsets?topic=orders");
    expect(json.items[0]).toMatchObject({ ...place(0), offset: 1 });
  });
});

test.each([
  ["poll", "latest", {}, { records: [] }],
  ["poll", "none", {}, { code: "no_committed_offset" }],
  ["join", "none", {}, { code: "no_committed_offset" }],
  ["poll", "none", { from: "earliest" }, { records: [{ value: "old" }] }],
])("a later %s of who joined from %s, with %j, gets %j", async (verb, from, more, expected) => {
  await node.ask("PATCH /v1/groups/billing/offsets", { topic: "orders", to: "earliest" });
  await writeOther("old");
  const { token } = await ask("heartbeat", { token: (await join({ from })).token });
  const answer = await until(
    () => ask(verb, { token, topics: ["other"], ...more }),
    (found) => JSON.stringify(found).includes('"topic":"other"'),
  );
  expect(answer).toMatchObject(expected);
});

test("a pattern takes the place of a member's topics, and topics that of its pattern", async () => {
  const member = await join();
  const readAfter = async (wants: object) => {
    await poll(member, wants);
    const request = { kind: "describeGroup", groupId: "billing" } as const;
    return await node.broker.groups.ask(request, { where: "anywhere" });
  };
  const byPattern = { members: [{ topics: [], pattern: "other.*" }] };
  expect(await readAfter({ pattern: "other.*" })).toMatchObject(byPattern);
  expect(await readAfter({})).toMatchObject(byPattern);
  const topics = ["orders"];
  expect(await readAfter({ topics })).toMatchObject({ members: [{ topics, pattern: "" }] });
});

test("a token of null, as a loop's first round has it, makes a new member", async () => {
  expect(await join({ token: null })).toMatchObject({ token: expect.any(String), records: [] });
});

test("a change whose first answer was lost is not refused as if nothing had happened", async () => {
  await ask("offsets", { offsets: [{ ...place(0), offset: 0 }] });
  const { groups } = node.broker;
  const lost = [refuse("node_unreachable", "no answer", { sideEffects: "unknown" })];
  const losing: typeof groups.ask = async (request, how) => {
    const answer = await groups.ask(request, how);
    return lost.pop() ?? answer;
  };
  const broker = overriding(node.broker, { groups: { ask: losing } });
  const door = createDoor({ ...node, world: systemWorld, broker });
  const url = "http://127.0.0.1:7480/v1/groups/billing";
  const answer = await door.fetch(new Request(url, { method: "DELETE" }));
  door.close();
  expect(await answer.json()).toMatchObject({ code: "node_unreachable", sideEffects: "unknown" });
});

describe("a fetch loop", () => {
  test("gets each record once, and the next poll commits it", async () => {
    await write(0, "a", "b");
    await write(1, "c");
    const first = await join();
    expect(values(first)).toEqual(["a", "b", "c"]);
    expect(first).toMatchObject({ assignment: [{ topic: "orders", partitions: [0, 1] }], lag: 0 });
    expect(first.records[0]["topic"]).toBe("orders");
    expect(await offsets()).toEqual({ 0: 0, 1: 0 });
    await write(0, "d");
    const second = await poll(first);
    expect(values(second)).toEqual(["d"]);
    expect(await offsets()).toEqual({ 0: 2, 1: 1 });
  });

  test("gets the same records again when they are not done, and the rest of those that are in part", async () => {
    await write(0, "a", "b", "c");
    const first = await join();
    const again = await poll(first, { done: false });
    expect(values(again)).toEqual(["a", "b", "c"]);
    const done = [{ topic: "orders", partition: 0, offset: 1 }];
    expect(values(await poll(again, { done }))).toEqual(["b", "c"]);
    expect(await offsets()).toEqual({ 0: 1, 1: 0 });
  });

  test("is told what lies behind an answer that is full", async () => {
    await write(0, "a", "b", "c");
    const first = await join({ maxRecords: 2 });
    expect([values(first), first["lag"]]).toEqual([["a", "b"], 1]);
    expect(values(await poll(first, { maxBytes: 1 }))).toEqual(["c"]);
  });

  test("that comes too late takes no commit back", async () => {
    await write(0, "a");
    const first = await join();
    await write(0, "b");
    const second = await poll(first);
    await poll(second);
    await poll(first);
    expect(await offsets()).toEqual({ 0: 2, 1: 0 });
  });

  test("waits for a record", async () => {
    const first = await join();
    const waiting = poll(first, { waitMs: 20_000 });
    await write(1, "late");
    expect(values(await waiting)).toEqual(["late"]);
  });

  test("begins at the end with from: latest, and misses nothing that comes before its next poll", async () => {
    await write(0, "old");
    await join({ from: "latest" });
    expect(await offsets()).toEqual({ 0: 1, 1: 0 });
  });

  test("is refused with from: none where nothing is committed", async () => {
    expect(await join({ from: "none" })).toMatchObject({
      code: "no_committed_offset",
      topic: "orders",
      partition: 0,
    });
  });

  test("goes on at the log's start when retention has passed it, and is told of the gap", async () => {
    await write(0, "a", "b", "c");
    const first = await join({ maxRecords: 1 });
    await node.ask("DELETE /v1/topics/orders/partitions/0/records?before=2");
    const second = await poll(first);
    expect(values(second)).toEqual(["c"]);
    expect(second["gaps"]).toEqual([{ topic: "orders", partition: 0, wanted: 1, offset: 2 }]);
  });

  test("hears of a topic that is not there", async () => {
    const refused = await ask("poll", { topics: ["ordres"] });
    expect(refused.code).toBe("unknown_topic_or_partition");
    expect(refused.detail).toContain("create it: curl");
  });

  test("is not told to create a topic that cannot be", async () => {
    const refused = await ask("poll", { topics: ["orders,refunds"] });
    expect(refused.code).toBe("unknown_topic_or_partition");
    expect(refused.detail).toContain("cannot exist: only a-z");
  });

  test.each([
    ["nothing to read", {}],
    ["two ways to say it", { topics: ["orders"], pattern: "o.*" }],
    ["no topic", { topics: [] }],
    ["a session that is too short", { topics: ["orders"], sessionTimeoutMs: 100 }],
    ["a token of nobody", { token: "AAAA" }],
  ])("is refused: %s", async (_, body) => {
    expect((await ask("poll", body)).code).toBe("invalid_request");
  });

  test("cannot use a token of another group, or a damaged one", async () => {
    const { token } = await join();
    const damaged = `${String(token).slice(0, -1)}_`;
    expect((await ask("poll", { token }, "audit")).code).toBe("invalid_request");
    expect((await ask("poll", { token: damaged })).code).toBe("invalid_request");
  });

  test("cannot say that it has done what the log does not hold", async () => {
    await write(0, "a");
    const first = await join();
    const beyond = (partition: number, offset: number): Promise<Json> =>
      poll(first, { done: [{ topic: "orders", partition, offset }] });
    expect(await beyond(0, 9)).toMatchObject({ code: "offset_out_of_range", highWatermark: 1 });
    expect((await beyond(7, 1)).code).toBe("invalid_request");
  });
});

describe("members", () => {
  test("hand over at once what they leave, with what they have done", async () => {
    await write(0, "a");
    const first = await join();
    expect(await ask("leave", { token: first["token"] })).toMatchObject({ left: true });
    expect(await offsets()).toEqual({ 0: 1, 1: 0 });
    await write(0, "b");
    expect(values(await join())).toEqual(["b"]);
    expect(await ask("leave", { token: first["token"] })).toMatchObject({ left: true });
  });

  test("that are gone hear what they lost, and that they should join again", async () => {
    await write(0, "a");
    const first = await join();
    await ask("leave", { token: first["token"], done: false });
    const { status, json } = await node.ask("POST /v1/groups/billing/poll", {
      token: first["token"],
    });
    expect([status, json]).toMatchObject([
      409,
      { code: "fenced_member_epoch", rejoin: true, lost: [place(0)] },
    ]);
    expect(await offsets()).toEqual({ 0: 0, 1: 0 });
  });

  test("that are gone have lost nothing of what an earlier try has committed", async () => {
    await write(0, "a");
    const first = await join();
    await ask("leave", { token: first["token"] });
    expect(await poll(first)).toMatchObject({ code: "fenced_member_epoch", lost: [] });
  });

  test("share partitions: one that works keeps its records until they are done, and none comes twice", async () => {
    await write(0, "a");
    await write(1, "b");
    let first = await join();
    let second = await join();
    expect(second).toMatchObject({ records: [], assignment: [] });
    const alive = await until(
      () => ask("heartbeat", { token: first["token"] }),
      ({ wantedBack }) => (wantedBack as readonly unknown[]).length > 0,
    );
    expect(alive["wantedBack"]).toHaveLength(1);
    expect(values((second = await poll(second)))).toEqual([]);
    expect(values((first = await poll(alive)))).toEqual([]);
    await write(0, "c");
    await write(1, "d");
    second = await until(
      () => poll(second),
      ({ records }) => records.length > 0,
    );
    expect(sorted([...values(second), ...values(await poll(first))])).toEqual(["c", "d"]);
  });

  test("whose answers are lost do not read again what others did meanwhile", async () => {
    const first = await join();
    let second = await join();
    // Each answer to the first member is lost: it asks with the same token again.
    second = await until(
      () => poll(first).then(() => poll(second)),
      ({ assignment }) => (assignment as readonly unknown[]).length > 0,
    );
    const [{ partitions }] = second["assignment"] as readonly { partitions: readonly number[] }[];
    await write(partitions[0], "once");
    second = await poll(second);
    expect(values(second)).toEqual(["once"]);
    await ask("leave", { token: second["token"] });
    const last = await until(
      () => poll(first),
      ({ assignment }) => JSON.stringify(assignment).includes("[0,1]"),
    );
    expect(values(last)).toEqual([]);
  });

  test("commit on the way how far long work has got", async () => {
    await write(0, "a", "b", "c");
    const first = await join();
    const done = [{ ...place(0), offset: 1 }];
    const alive = await ask("heartbeat", { token: first["token"], done });
    expect(await offsets()).toEqual({ 0: 1, 1: 0 });
    expect(values(await poll(alive, { done: false }))).toEqual(["b", "c"]);
    expect(values(await poll(alive))).toEqual([]);
    expect(await offsets()).toEqual({ 0: 3, 1: 0 });
  });

  test("that hang up before they have a token leave at once", async () => {
    const leaving = new AbortController();
    const body = JSON.stringify({ topics: ["orders"], waitMs: 20_000 });
    const init = { body, signal: leaving.signal, headers: { "content-type": "application/json" } };
    const answered = node.send("POST /v1/groups/billing/poll", init).catch(() => null);
    const state = async (): Promise<unknown> =>
      (await node.ask("GET /v1/groups/billing")).json["state"];
    await until(state, (found) => found === "Stable");
    leaving.abort();
    await until(state, (found) => found === "Empty");
    await answered;
  });

  test("that hang up before their first answer commit none of its records", async () => {
    await write(0, "a", "b");
    const leaving = new AbortController();
    const door = createDoor({
      ...node,
      broker: overriding(node.broker, {
        records: {
          fetch: (request) => node.broker.records.fetch(request).finally(() => leaving.abort()),
        },
      }),
    });
    await door.fetch(post("poll", { topics: ["orders"] }, leaving.signal));
    door.close();
    expect(values(await join())).toEqual(["a", "b"]);
  });

  test.each(["poll", "join"])("whose first %s is refused keep no partitions", async (verb) => {
    await write(0, "a");
    expect((await ask(verb, { topics: ["orders"], from: "none" })).code).toBe(
      "no_committed_offset",
    );
    expect(values(await join())).toEqual(["a"]);
  });

  test("who read by other routes go on where their heartbeat said they were", async () => {
    await write(0, "a", "b");
    const { token } = await ask("join", { topics: ["orders"] });
    const alive = await ask("heartbeat", { token, done: [{ ...place(0), offset: 2 }] });
    expect(values(await poll(alive))).toEqual([]);
  });

  test("commit nothing for a topic that they may not read", async () => {
    const door = createDoor({
      ...node,
      options: { security: stubSecurity((_, __, { type }) => type !== "topic") },
    });
    const answer = await door.fetch(post("offsets", { offsets: [{ ...place(0), offset: 0 }] }));
    door.close();
    expect([answer.status, await offsets()]).toEqual([403, {}]);
  });

  test.each(["poll", "leave"])("get no right to a topic from a token: %s", async (verb) => {
    await write(0, "a");
    const { token } = await join();
    const door = createDoor({
      ...node,
      options: { security: stubSecurity((_, __, { type }) => type !== "topic") },
    });
    const answer = await door.fetch(post(verb, { token }));
    door.close();
    expect([answer.status, await offsets()]).toEqual([403, { 0: 0, 1: 0 }]);
  });

  test("commit at a node that has yet to hear of their topic", async () => {
    await write(0, "a");
    const first = await join();
    const { topics, cluster } = node.broker;
    let knows = false;
    const late = createDoor({
      ...node,
      broker: overriding(node.broker, {
        topics: { withId: (id) => (knows ? topics.withId(id) : null) },
        cluster: {
          catchUp() {
            knows = true;
            return cluster.catchUp();
          },
        },
      }),
    });
    const answer = await late.fetch(post("poll", { token: first["token"] }));
    expect([answer.status, await offsets()]).toEqual([200, { 0: 1, 1: 0 }]);
    late.close();
  });

  test("who read by other routes are told where, and commit with their token", async () => {
    await write(0, "a", "b");
    const joined = await ask("join", { topics: ["orders"] });
    expect(joined["positions"]).toEqual([
      { topic: "orders", partition: 0, offset: 0 },
      { topic: "orders", partition: 1, offset: 0 },
    ]);
    const wanted = [{ topic: "orders", partition: 0, offset: 2 }];
    expect((await ask("offsets", { offsets: wanted })).code).toBe("unknown_member_id");
    const committed = await ask("offsets", { offsets: wanted, token: joined["token"] });
    expect(committed).toMatchObject({ committed: 1 });
    expect(await offsets()).toEqual({ 0: 2, 1: 0 });
  });
});

const commit = (partition: number, offset: number): Promise<Json> =>
  ask("offsets", { offsets: [{ topic: "orders", partition, offset }] });
const move = async (to: unknown, more: object = {}): Promise<Json> =>
  (await node.ask("PATCH /v1/groups/billing/offsets", { topic: "orders", to, ...more })).json;

describe("offsets without membership", () => {
  beforeEach(async () => {
    await write(0, "a", "b", "c");
    await commit(0, 2);
  });

  test("lose their leader epoch, which may be that of another offset or cluster", async () => {
    await ask("offsets", { offsets: [{ ...place(0), offset: 1, leaderEpoch: 7 }] });
    const { json } = await node.ask("GET /v1/groups/billing/offsets");
    expect(json.items).toMatchObject([{ offset: 1, leaderEpoch: -1 }]);
  });

  test("are refused beyond the log and the topic", async () => {
    expect(await commit(0, 4)).toMatchObject({ code: "offset_out_of_range" });
    expect((await commit(2, 0)).code).toBe("unknown_topic_or_partition");
    expect(await offsets()).toEqual({ 0: 2 });
  });

  test.each([
    ["earliest", 0],
    ["latest", 3],
    [{ offset: 1 }, 1],
    [{ shiftBy: -1 }, 1],
    [{ shiftBy: 100 }, 3],
    [{ timestamp: "2020-01-01T00:00:00Z" }, 0],
    [{ timestamp: 32_503_680_000_000 }, 3],
  ])("move to %j", async (to, offset) => {
    const items = [{ topic: "orders", partition: 0, old: 2, new: offset }];
    const dry = await move(to, { partitions: [0], dryRun: true });
    expect(dry as unknown).toEqual({ dryRun: true, items });
    expect(await offsets()).toEqual({ 0: 2 });
    expect(await move(to, { partitions: [0] })).toMatchObject({ dryRun: false, items });
    expect(await offsets()).toEqual({ 0: offset });
  });

  test("move to where another group stands", async () => {
    const group = "audit";
    const one = { offsets: [{ topic: "orders", partition: 0, offset: 1 }] };
    expect((await move({ group })).code).toBe("no_committed_offset");
    await node.ask(`POST /v1/groups/${group}/offsets`, one);
    expect((await move({ group }, { partitions: [1] })).code).toBe("no_committed_offset");
    await move({ group });
    expect(await offsets()).toEqual({ 0: 1 });
  });

  test("move no further back than the log start", async () => {
    const stale = { offsets: [{ topic: "orders", partition: 0, offset: 0 }] };
    await node.ask("POST /v1/groups/audit/offsets", stale);
    await node.ask("DELETE /v1/topics/orders/partitions/0/records?before=1");
    for (const to of [{ offset: 0 }, { group: "audit" }]) {
      expect(await move(to, { partitions: [0] })).toMatchObject({ items: [{ new: 1 }] });
      expect(await offsets()).toEqual({ 0: 1 });
    }
  });

  test("do not follow another group's -1, by which Kafka's clients mean no offset", async () => {
    const { topicId } = node.broker.topics.named("orders")!;
    const partitions = [{ partition: 0, offset: -1, leaderEpoch: -1, metadata: "" }];
    const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
    const topics = [{ topic: "orders", topicId, partitions }];
    const request = { kind: "commitOffsets", groupId: "audit", ...nobody, topics } as const;
    await node.broker.groups.ask(request, { where: "anywhere" });
    expect(await move({ group: "audit" })).toMatchObject({ code: "no_committed_offset" });
  });

  test("move once, however often a partition is named", async () => {
    const moved = await move({ timestamp: 1 }, { partitions: [0, 0, 0] });
    expect(moved).toMatchObject({ items: [{ partition: 0, new: 0 }] });
  });

  test("stay where they are while the group has members, and with a place that is none", async () => {
    expect((await move({ offset: 9 }, { partitions: [0] })).code).toBe("offset_out_of_range");
    expect((await move({ offset: 0, shiftBy: 1 })).code).toBe("invalid_request");
    expect((await move("latest", { partitions: [] })).code).toBe("invalid_request");
    expect((await move("newest")).code).toBe("invalid_request");
    await join();
    expect((await move("earliest")).code).toBe("unknown_member_id");
    expect(await offsets()).toEqual({ 0: 2, 1: 0 });
  });

  test("are deleted by partition or topic, but not under a member's feet", async () => {
    const remove = "DELETE /v1/groups/billing/offsets?topic=orders";
    const member = await join();
    expect((await node.ask(remove)).json.code).toBe("group_subscribed_to_topic");
    await ask("leave", { token: member["token"], done: false });
    expect((await node.ask(`${remove}&partition=1`)).json).toMatchObject({ deleted: 1 });
    expect(await offsets()).toEqual({ 0: 2 });
    await ask("offsets", { offsets: [{ ...place(1), offset: 0 }] });
    expect((await node.ask(remove)).json).toMatchObject({ deleted: 2 });
    expect(await offsets()).toEqual({});
  });
});

describe("a group is seen", () => {
  test("with its members, its lag in records and in time, and why it rebalanced", async () => {
    const timestamp = node.world.now() - 60_000;
    await node.ask("POST /v1/topics/orders/partitions/0/records", {
      records: [{ value: "a" }, { value: "b", timestamp }],
    });
    const { token } = await join({ maxRecords: 1 });
    await ask("poll", { token, maxRecords: 1 });
    const { json } = await node.ask("GET /v1/groups/billing");
    expect(json).toMatchObject({
      name: "billing",
      type: "consumer",
      state: "Stable",
      lag: 1,
      members: [{ partitions: [{ topic: "orders", partitions: [0, 1] }], lag: 1 }],
      partitions: [
        { partition: 0, offset: 1, highWatermark: 2, lag: 1 },
        { partition: 1, lag: 0 },
      ],
    });
    expect(json["lagMs"]).toBe(60_000);
    expect((json["rebalance"] as { reason: string }).reason).toContain("joined");
  });

  test("in a list by name, state and type; deleted when nobody is in it", async () => {
    await join();
    const offset = { offsets: [{ topic: "orders", partition: 0, offset: 0 }] };
    await node.ask("POST /v1/groups/audit/offsets", offset);
    const names = async (query: string): Promise<unknown> =>
      (await node.ask(`GET /v1/groups?${query}`)).json.items.map(({ name }) => name);
    expect(await names("")).toEqual(["audit", "billing"]);
    expect(await names("prefix=b")).toEqual(["billing"]);
    expect(await names("state=empty")).toEqual(["audit"]);
    expect(await names("type=consumer")).toEqual(["billing"]);
    expect(await names("limit=1&after=audit")).toEqual(["billing"]);
    const { items } = (await node.ask("GET /v1/groups?lag=true")).json;
    expect(items).toMatchObject([
      { name: "audit", members: 0, lag: 0, lagMs: 0 },
      { name: "billing", members: 1 },
    ]);
    expect((await node.ask("DELETE /v1/groups/billing")).json.code).toBe("non_empty_group");
    expect((await node.ask("DELETE /v1/groups/audit")).json).toMatchObject({ deleted: true });
    expect((await node.ask("GET /v1/groups/audit")).json.code).toBe("group_id_not_found");
  });
});
