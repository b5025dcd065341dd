import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Client, connect, type GroupRecord } from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";
import { startBroker, type TestBroker } from "../../../src/testing/index.ts";
import { json, problem, receipts, scripted } from "./scripted-node.ts";

let broker: TestBroker;
let client: Client;
beforeAll(async () => {
  broker = await startBroker();
  client = connect(broker.url);
});
afterAll(() => broker[Symbol.asyncDispose]());

let topics = 0;
/** A topic of the test's own, with values 0 to `count`. */
async function topicOf(count: number, partitions = 1): Promise<string> {
  const name = `topic-${(topics += 1)}`;
  await broker.createTopic(name, { partitions });
  await write(name, 0, count);
  return name;
}

const write = (topic: string, from: number, count: number): Promise<unknown> =>
  broker.send(
    topic,
    Array.from({ length: count }, (_, at) => ({ key: `k${at}`, value: from + at })),
  );

const lagOf = async (group: string): Promise<number> => {
  const answer = await client.fetch(`/v1/groups/${group}`);
  return ((await answer.json()) as { readonly lag: number }).lag;
};

const numbers = (records: readonly GroupRecord[]): readonly number[] =>
  records.map((record) => record.json<number>()).toSorted((a, b) => a - b);

const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, at) => at);

/** A client whose time moves only by the test, and whose timers never get their turn. */
const clientAt = (monotonic: () => number): Client =>
  new Client(
    [broker.url],
    {},
    { ...defaultEnvironment, monotonic, setTimer: () => () => undefined },
  );

describe("group().consume()", () => {
  test("commits its progress though the work leaves no turn to the heartbeat's timer", async () => {
    let now = 0;
    const consumer = clientAt(() => now)
      .group("busy")
      .consume(await topicOf(4));
    await consumer.next();
    now += 7_000;
    expect((await consumer.next()).value?.json()).toBe(1);
    expect(await lagOf("busy")).toBe(3);
    await consumer.return();
  });

  test.each([0, 3_000])("does not take long work for idleness (idleMs %d)", async (idleMs) => {
    let now = 0;
    const group = clientAt(() => now).group(`slow-${idleMs}`);
    const consumer = group.consume(await topicOf(2), { idleMs, maxRecords: 1 });
    await consumer.next();
    now += 4_000;
    expect((await consumer.next()).value?.json()).toBe(1);
    await consumer.return();
  });

  test("calls a handler with each record, and ends when nothing comes for a while", async () => {
    const topic = await topicOf(25, 3);
    const seen: GroupRecord[] = [];
    await client.group("handler").consume(topic, (record) => seen.push(record), { idleMs: 50 });
    expect(numbers(seen)).toEqual(upTo(25));
    expect(seen[0].topic).toBe(topic);
    expect(await lagOf("handler")).toBe(0);
  });

  test("is not idle while records wait, however long the last one took", async () => {
    const node = scripted([polled([0]), polled([1]), polled([]), json(200, { left: true })]);
    const seen: number[] = [];
    await node.client.group("g").consume("t", ({ offset }) => seen.push(offset), { idleMs: 0 });
    expect(seen).toEqual([0, 1]);
  });

  test("hands over without repetition when it is stopped", async () => {
    const topic = await topicOf(10);
    const seen: GroupRecord[] = [];
    for (const end of [3, 7, 10]) {
      const consumer = client.group("stopped").consume(topic);
      for await (const record of consumer) {
        seen.push(record);
        if (seen.length === end) consumer.stop();
      }
    }
    expect(numbers(seen)).toEqual(upTo(10));
    expect(await lagOf("stopped")).toBe(0);
  });

  test("brings a record again whose handler failed", async () => {
    const topic = await topicOf(4);
    const seen: number[] = [];
    const work = (record: GroupRecord): void => {
      seen.push(record.json());
      if (seen.length === 3) throw new Error("disk on fire");
    };
    const group = client.group("failing");
    const failure = await group.consume(topic, work).catch(String);
    expect(failure).toBe("Error: disk on fire");
    await group.consume(topic, work, { idleMs: 50 });
    expect(seen).toEqual([0, 1, 2, 2, 3]);
  });

  test("ends by its signal, also while it waits", async () => {
    const topic = await topicOf(1);
    const leaving = new AbortController();
    const seen: GroupRecord[] = [];
    await client.group("signal").consume(
      topic,
      (record) => {
        seen.push(record);
        setTimeout(() => leaving.abort(), 20);
      },
      { signal: leaving.signal },
    );
    expect(seen).toHaveLength(1);
    expect(await lagOf("signal")).toBe(0);
  });

  test("waits for a topic that is made later", async () => {
    const consumer = client.group("early").consume("made-later");
    const first = consumer.next();
    await write("made-later", 0, 1);
    expect((await first).value?.json()).toBe(0);
    await consumer.return();
  });

  test("is idle also while its topic is not there", async () => {
    const consumer = client.group("idle").consume("never-made", { idleMs: 0 });
    expect((await consumer.next()).done).toBe(true);
  });

  test("two share the partitions, and together have each record once", async () => {
    const topic = await topicOf(200, 4);
    const seen: GroupRecord[] = [];
    const counts = [0, 0];
    const group = client.group("shared");
    const leaving = new AbortController();
    const { signal } = leaving;
    const members = counts.map((_, member) =>
      group.consume(
        topic,
        async (record) => {
          seen.push(record);
          counts[member] += 1;
          await Bun.sleep(0);
        },
        { signal, maxRecords: 10 },
      ),
    );
    for (let written = 200; Math.min(...counts) === 0; written += 20) {
      await write(topic, written, 20);
      await Bun.sleep(50);
    }
    while ((await lagOf("shared")) > 0) await Bun.sleep(20);
    leaving.abort();
    await Promise.all(members);
    expect(numbers(seen)).toEqual(upTo(seen.length));
  });
});

const polled = (records: readonly number[], more: object = {}): Response =>
  json(200, {
    token: `t${records.join("")}`,
    heartbeatMs: 100,
    records: records.map((offset) => {
      return { topic: "t", partition: 0, offset, timestamp: 0, value: `v${offset}`, headers: [] };
    }),
    ...more,
  });

describe("a member", () => {
  test("that has waited for its topic reads it from the first record", async () => {
    const unknown = { code: "unknown_topic_or_partition", status: 404, retryable: false };
    const node = scripted([
      problem({ ...unknown, sideEffects: "none" }),
      polled([0]),
      json(200, { left: true }),
    ]);
    const consumer = node.client.group("g").consume("t", { from: "latest" });
    await consumer.next();
    await consumer.return();
    expect(JSON.parse(node.asked[1].body ?? "")).toMatchObject({ from: "earliest" });
  });

  test("whose session has ended joins again without its token", async () => {
    const fenced = { code: "fenced_member_epoch", status: 409, retryable: false } as const;
    const node = scripted([
      polled([0]),
      problem({ ...fenced, sideEffects: "none" }),
      polled([0]),
      json(200, { left: true }),
    ]);
    const consumer = node.client.group("g").consume("t");
    expect((await consumer.next()).value?.text()).toBe("v0");
    expect((await consumer.next()).value?.text()).toBe("v0");
    await consumer.return();
    const tokens = node.asked.map(
      ({ body }) => (JSON.parse(body ?? "") as { token?: string }).token,
    );
    expect(tokens).toEqual([undefined, "t0", undefined, "t0"]);
  });

  test("says during long work how far it is, and gives back what others wait for", async () => {
    const node = scripted([
      polled([0, 1, 2]),
      polled([], {
        token: "kept",
        records: undefined,
        wantedBack: [{ topic: "t", partitions: [0] }],
      }),
      polled([1]),
      json(200, { left: true }),
    ]);
    const consumer = node.client.group("g").consume("t");
    await consumer.next();
    while (node.asked.length < 2) await Bun.sleep(1);
    expect((await consumer.next()).value?.text()).toBe("v1");
    await consumer.return();
    const said = node.asked.map(({ url, body }) => {
      const { token, done } = JSON.parse(body ?? "") as { token?: string; done?: object };
      return [url.split("/").at(-1), token, done];
    });
    const behindFirst = [{ topic: "t", partition: 0, offset: 1 }];
    expect(said).toEqual([
      ["poll", undefined, undefined],
      ["heartbeat", "t012", []],
      ["poll", "kept", behindFirst],
      ["leave", "t1", []],
    ]);
  });
});

test.each([10, 35, 100_000])("pages fit into a session at %d KB/s", async (bytesPerMs) => {
  let now = 0;
  const pages: number[] = [];
  const fetch = (_: string, { body }: RequestInit) => {
    const { maxBytes = 2 ** 20 } = JSON.parse(body as string) as { maxBytes?: number };
    pages.push(maxBytes);
    now += maxBytes / bytesPerMs;
    const records = [{ topic: "t", partition: 0, offset: pages.length, headers: [] }];
    return Promise.resolve(json(200, { token: "t", heartbeatMs: 1_000, records }));
  };
  const environment = { ...defaultEnvironment, monotonic: () => now };
  const member = new Client([broker.url], { fetch }, environment).group("g").consume("t");
  while (pages.length < 10) await member.next();
  const largest = Math.max(...pages);
  await member.return();
  expect(largest / bytesPerMs).toBeLessThanOrEqual(7_500);
  expect(largest).toBeGreaterThanOrEqual(Math.min(2 ** 20, 3_750 * bytesPerMs));
});

test.each([35, 100, 100_000])("output fits into a session at %d KB/s", async (bytesPerMs) => {
  let now = 0;
  const commits: number[] = [];
  const stop = new AbortController();
  const fetch = (url: string, init: RequestInit) => {
    if (!url.endsWith("/transactions")) return Promise.resolve(polled(upTo(100)));
    const body = init.body as string;
    if (commits.push(body.length) === 6) stop.abort();
    now += body.length / bytesPerMs;
    return Promise.resolve(receipts(0)({ url, method: "POST", headers: {}, body }));
  };
  const environment = {
    ...defaultEnvironment,
    monotonic: () => now,
    setTimer: () => () => undefined,
  };
  const group = new Client([broker.url], { fetch }, environment).group("g");
  const value = "x".repeat(30_000);
  const options = { exactlyOnce: true, signal: stop.signal } as const;
  await group.consume("t", (_, output) => output.send("out", { value }), options);
  const largest = Math.max(...commits);
  expect(largest / bytesPerMs).toBeLessThan(10_000);
  expect(largest).toBeGreaterThanOrEqual(Math.min(2e6, 3_750 * bytesPerMs));
});
