import { describe, expect, test } from "bun:test";
import { connect, RivuletError, type Consumer } from "../../../edge/client/client.ts";
import { EventParser } from "../../../edge/client/event-parser.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { events, json, overloaded, problem, recordEvent, scripted } from "./scripted-node.ts";

async function take(consumer: Consumer, count: number): Promise<(string | null)[]> {
  const texts: (string | null)[] = [];
  while (texts.length < count) {
    const { done, value } = await consumer.next();
    if (done === true) break;
    texts.push(value.text());
  }
  return texts;
}

describe("EventParser", () => {
  test("pieces may be cut anywhere", () => {
    const bytes = new TextEncoder().encode(
      ": hi\r\nretry: 1\r\n\r\nid: 1\r\ndata: h\u00e9\u{1f30a}\r\ndata:b\r\n\r\nevent: gap\rid: 2\rdata: {}\r\rid: 3\ndata: cut",
    );
    const wanted = [
      { type: "message", data: "h\u00e9\u{1f30a}\nb", id: "1" },
      { type: "gap", data: "{}", id: "2" },
    ];
    for (let size = 1; size <= bytes.length; size++) {
      const parser = new EventParser();
      const found = [];
      for (let at = 0; at < bytes.length; at += size) {
        found.push(...parser.push(bytes.subarray(at, at + size)));
      }
      expect(found).toEqual(wanted);
    }
  });
});

const problemEvent = (retryable: boolean): string =>
  `event: problem\ndata: ${JSON.stringify({ ...overloaded, title: "", detail: "x", retryable })}\n\n`;

/** One record, then nothing for ever. */
function speechless(): Response {
  const body = new ReadableStream({
    start: (controller) => controller.enqueue(new TextEncoder().encode(recordEvent(0))),
  });
  return new Response(body, { headers: { "content-type": "text/event-stream" } });
}

describe("coming back", () => {
  test("a broken connection goes on behind the last whole record", async () => {
    const half = recordEvent(2).slice(0, 30);
    const node = scripted([
      events(recordEvent(0), recordEvent(1) + half),
      "broken",
      events(recordEvent(2)),
      problem({ ...overloaded, status: 400, retryable: false }),
    ]);
    const consumer = node.client.consume("t", { from: "earliest" });
    expect(await take(consumer, 3)).toEqual(["v0", "v1", "v2"]);
    expect(consumer.cursor).toBe("after-2");
    expect(consumer.next()).rejects.toThrow(RivuletError);
    await consumer.next().catch(() => undefined);
    expect(node.asked.map(({ url }) => new URL(url).search)).toEqual([
      "?from=earliest",
      "?cursor=after-1",
      "?cursor=after-1",
      "?cursor=after-2",
    ]);
  });

  test("a problem that passes ends the connection, one that does not the iteration", async () => {
    const node = scripted([
      events(recordEvent(0), problemEvent(true)),
      events(recordEvent(1), problemEvent(false)),
    ]);
    const consumer = node.client.consume("t");
    expect(await take(consumer, 2)).toEqual(["v0", "v1"]);
    expect(consumer.next()).rejects.toMatchObject({ code: "overloaded" });
    await consumer.next().catch(() => undefined);
    expect(await consumer.next()).toEqual({ done: true, value: undefined });
  });

  test("comments and blank events, as proxies send them, are passed over", async () => {
    const blanks = ": ping\n\n\n\ndata:\n\ndata\ndata: \n\nevent: message\n\nevent: ping\n\n";
    const node = scripted([events(recordEvent(0), blanks, recordEvent(1))]);
    expect(await take(node.client.consume("t"), 2)).toEqual(["v0", "v1"]);
  });

  test("a silent connection is given up", async () => {
    const node = scripted([speechless, events(recordEvent(1))]);
    expect(await take(node.client.consume("t"), 2)).toEqual(["v0", "v1"]);
  });

  test("a node that is gone is left for the next one", async () => {
    const node = scripted([events(recordEvent(0)), "broken", events(recordEvent(1))], {
      urls: ["http://one", "http://two"],
    });
    expect(await take(node.client.consume("t"), 2)).toEqual(["v0", "v1"]);
    expect(node.asked.map(({ url }) => new URL(url).host)).toEqual(["one", "one", "two"]);
  });

  test("it tries for as long as it is read", async () => {
    const node = scripted([
      ...Array.from({ length: 40 }, () => "broken" as const),
      events(recordEvent(0)),
    ]);
    expect(await take(node.client.consume("t"), 1)).toEqual(["v0"]);
  });

  test("a topic that is not there yet is waited for, and read from its first record; one that went away ends the iteration", async () => {
    const unknown = {
      ...overloaded,
      status: 404,
      code: "unknown_topic_or_partition",
      retryable: false,
    };
    const early = scripted([problem(unknown), problem(unknown), events(recordEvent(0))]);
    expect(await take(early.client.consume("t"), 1)).toEqual(["v0"]);
    expect(early.asked.map(({ url }) => new URL(url).search)).toEqual([
      "?from=latest",
      "?from=earliest",
      "?from=earliest",
    ]);
    const gone = scripted([events(recordEvent(0)), problem(unknown)]).client.consume("t");
    expect(await take(gone, 2)).toEqual(["v0"]);
    expect(gone.topicDeleted).toBe(true);
  });

  test("an answer without events is no tail", () => {
    expect(
      scripted([json(200, {})])
        .client.consume("t")
        .next(),
    ).rejects.toMatchObject({
      code: "bad_answer",
    });
  });
});

describe("waiting", () => {
  const unknown = {
    ...overloaded,
    status: 404,
    code: "unknown_topic_or_partition",
    retryable: false,
  };

  test.each([{ timestamp: 7 }, { offset: 7 }])("for a topic keeps the start %j", async (from) => {
    const { client, asked } = scripted([problem(unknown), events(recordEvent(7))]);
    await client.consume("t", { from }).next();
    expect(asked[1].url).toBe(asked[0].url);
  });

  test.each([
    ["cursor", [0, 1], "new"],
    ["latest", [1], "new"],
    ["latest", [0, 1], "unknown_topic_or_partition"],
  ])("for a partition neither ends nor repeats: %s of %j", async (start, partitions, wanted) => {
    await using broker = await startBroker();
    const writer = connect(broker.url);
    await writer.send("t", { value: "old" });
    const { cursor } = await writer.read("t");
    async function growOnceMissed(url: string, init: RequestInit): Promise<Response> {
      const answer = await fetch(url, init);
      if (answer.status !== 404) return answer;
      await writer.admin.addPartitions("t", 2);
      await writer.send("t", { value: "new", partition: 1 });
      return answer;
    }
    const from = start === "cursor" ? { cursor } : "latest";
    const consumer = connect(broker.url, { fetch: growOnceMissed }).consume("t", {
      from,
      partitions,
    });
    const texts = await take(consumer, 1).catch((error: RivuletError) => [error.code]);
    await consumer.return();
    expect(texts).toEqual([wanted]);
  });
});

test("a cursor that is no text is refused like any damaged one", async () => {
  await using broker = await startBroker();
  await broker.createTopic("t");
  const consumer = connect(broker.url).consume("t", { from: { cursor: 5 as never } });
  const thrown = await consumer.next().catch((error: unknown) => error);
  expect(thrown).toMatchObject({ code: "invalid_request" });
});

describe("gaps", () => {
  const gap = 'event: gap\nid: at-9\ndata: {"partition":0,"wanted":3,"logStartOffset":9}\n\n';

  test("they reject by default; the cursor goes on behind them", async () => {
    const node = scripted([events(recordEvent(2), gap, recordEvent(9))]);
    const consumer = node.client.consume("t");
    await take(consumer, 1);
    const thrown = await consumer.next().catch((error: unknown) => error);
    expect(thrown).toMatchObject({ code: "gap", retryable: false });
    expect(consumer.cursor).toBe("at-9");
  });

  test("a function is told and reading goes on", async () => {
    const gaps: unknown[] = [];
    const node = scripted([events(recordEvent(2), gap, recordEvent(9))]);
    const consumer = node.client.consume("t", { onGap: (one) => void gaps.push(one) });
    expect(await take(consumer, 2)).toEqual(["v2", "v9"]);
    expect(gaps).toEqual([{ partition: 0, wanted: 3, logStartOffset: 9 }]);
  });

  test("a node tells what retention took", async () => {
    await using broker = await startBroker();
    const client = connect(broker.url);
    await client.send("t", [{ value: "0" }, { value: "1" }, { value: "2" }]);
    const { cursor } = await client.read("t", { maxRecords: 1 });
    await client.admin.deleteRecords("t", { partition: 0, before: 2 });
    const gaps: unknown[] = [];
    const consumer = client.consume("t", { from: { cursor }, onGap: (one) => void gaps.push(one) });
    expect(await take(consumer, 1)).toEqual(["2"]);
    expect(gaps).toEqual([{ partition: 0, wanted: 1, logStartOffset: 2 }]);
    await consumer.return();
  });
});

describe("against a node", () => {
  test("each record comes once, over restarts and cut connections", async () => {
    await using broker = await startBroker({ storage: "disk" });
    await broker.createTopic("t", { partitions: 2 });
    let bytesLeft = 2_000;
    const client = connect(broker.url, {
      // A tail is cut in the middle of whatever it sends, further on each time.
      async fetch(url, init) {
        const response = await fetch(url, init);
        if (!url.includes("/tail") || response.body === null) return response;
        let left = (bytesLeft += 2_000);
        const cut = new TransformStream<Uint8Array, Uint8Array>({
          transform(chunk, controller) {
            controller.enqueue(chunk.subarray(0, left));
            left -= chunk.length;
            if (left <= 0) controller.error(new TypeError("connection reset"));
          },
        });
        return new Response(response.body.pipeThrough(cut), response);
      },
    });
    const consumer = client.consume("t", { from: "earliest" });
    const write = (from: number) =>
      client.send(
        "t",
        Array.from({ length: 100 }, (_, i) => ({ key: `k${i}`, value: from + i })),
      );
    await write(0);
    const seen: number[] = [];
    for await (const record of consumer) {
      seen.push(record.json<number>());
      if (seen.length === 100) {
        await broker.restart();
        await write(100);
      }
      if (seen.length === 200) break;
    }
    expect(seen.sort((a, b) => a - b)).toEqual(Array.from({ length: 200 }, (_, i) => i));
    const rest = client.consume("t", { from: { cursor: consumer.cursor ?? "" } });
    await rest.open();
    await client.send("t", { value: "after" });
    expect(await take(rest, 1)).toEqual(["after"]);
    await rest.return();
  });

  test("open() fixes the position; partitions made later join", async () => {
    await using broker = await startBroker();
    await broker.createTopic("t");
    const client = connect(broker.url);
    const consumer = client.consume("t");
    await consumer.open();
    expect(consumer.cursor).not.toBeNull();
    await client.admin.addPartitions("t", 3);
    await client.send("t", { value: "new", partition: 2 });
    expect(await take(consumer, 1)).toEqual(["new"]);
    const waiting = consumer.next();
    await client.admin.deleteTopic("t");
    expect(await waiting).toEqual({ done: true, value: undefined });
    expect(consumer.topicDeleted).toBe(true);
  });

  test("one that nobody reads holds back the node, and goes on", async () => {
    await using broker = await startBroker();
    const client = connect(broker.url);
    const value = "x".repeat(10_000);
    // More than the buffers of both sides' sockets hold.
    for (let i = 0; i < 60; i++)
      await client.send(
        "t",
        Array.from({ length: 50 }, () => ({ value })),
      );
    const consumer = client.consume("t", { from: "earliest" });
    await take(consumer, 1);
    const page = await (await broker.fetch("/metrics")).text();
    const sent = Number(/rivulet_http_records_tailed_total(?:\{[^}]*\})? (\d+)/.exec(page)?.[1]);
    expect(sent).toBeLessThan(3_000);
    expect(await take(consumer, 2_999)).toHaveLength(2_999);
    await consumer.return();
  });

  test("an abort rejects with its reason and leaves nobody waiting", async () => {
    await using broker = await startBroker();
    await broker.createTopic("t");
    const leaving = new AbortController();
    const consumer = connect(broker.url).consume("t", { signal: leaving.signal });
    await consumer.open();
    const waiting = consumer.next();
    leaving.abort(new Error("enough"));
    expect(waiting).rejects.toThrow("enough");
    await waiting.catch(() => undefined);
    for (;;) {
      const page = await (await broker.fetch("/metrics")).text();
      if (/rivulet_http_waiting 0\b/.test(page)) break;
    }
  });

  test("return() ends a next() that waits", async () => {
    await using broker = await startBroker();
    await broker.createTopic("t");
    const consumer = connect(broker.url).consume("t");
    await consumer.open();
    const waiting = consumer.next();
    await consumer.return();
    expect(await waiting).toEqual({ done: true, value: undefined });
  });
});

describe("a topic of more partitions than one tail follows", () => {
  test("is followed whole, goes on at its cursor, and gains those that are made later", async () => {
    await using broker = await startBroker();
    const client = connect(broker.url);
    await client.admin.createTopic("wide", { partitions: 450 });
    const spread = [0, 199, 200, 399, 449];
    const sendAll = (text: string) =>
      client.send(
        "wide",
        spread.map((partition) => ({ value: `${text}${partition}`, partition })),
      );
    await sendAll("a");
    const consumer = client.consume("wide", { from: "earliest" });
    expect(new Set(await take(consumer, 5))).toEqual(new Set(spread.map((p) => `a${p}`)));
    const { cursor } = consumer;
    await consumer.return();
    await sendAll("b");
    const later = client.consume("wide", { from: { cursor: cursor! } });
    expect(new Set(await take(later, 5))).toEqual(new Set(spread.map((p) => `b${p}`)));
    await later.return();
    // The same cursor is the node's too.
    const page = await client.read("wide", { from: { cursor: cursor! } });
    expect(new Set(page.records.map((record) => record.text()))).toEqual(
      new Set(spread.map((p) => `b${p}`)),
    );
  });

  test("is read from its first record if it was waited for", async () => {
    await using broker = await startBroker();
    const writer = connect(broker.url);
    async function createOnceMissed(url: string, init: RequestInit): Promise<Response> {
      const answer = await fetch(url, init);
      if (answer.status !== 404) return answer;
      await writer.admin.createTopic("wide", { partitions: 201 });
      await writer.send("wide", { value: "first", partition: 0 });
      return answer;
    }
    const consumer = connect(broker.url, { fetch: createOnceMissed }).consume("wide");
    await consumer.open();
    await writer.send("wide", { value: "second", partition: 0 });
    const texts = await take(consumer, 1);
    await consumer.return();
    expect(texts).toEqual(["first"]);
  });

  test("a consumer that runs while its topic outgrows one tail goes on", async () => {
    await using broker = await startBroker();
    const client = connect(broker.url);
    await client.admin.createTopic("grows", { partitions: 2 });
    const consumer = client.consume("grows");
    await consumer.open();
    await client.admin.addPartitions("grows", 300);
    await client.send("grows", { value: "new", partition: 299 });
    expect(await take(consumer, 1)).toEqual(["new"]);
    await consumer.return();
    await client.send("grows", { value: "later", partition: 0 });
    const later = client.consume("grows", { from: { cursor: consumer.cursor! } });
    expect(await take(later, 1)).toEqual(["later"]);
    await later.return();
  });

  test("keeps its cursor when the new tails fail", async () => {
    const refused = { ...overloaded, status: 400, retryable: false };
    const { client } = scripted([
      events(recordEvent(0)),
      problem({ ...refused, partitionsMax: 1 }),
      json(200, { partitions: 2 }),
      problem(refused),
      problem(refused),
    ]);
    const consumer = client.consume("t");
    expect(await take(consumer, 2).catch((thrown: unknown) => thrown)).toBeInstanceOf(RivuletError);
    expect(consumer.cursor).toBe("after-0");
  });

  test("a cursor of named partitions gains no others", async () => {
    await using broker = await startBroker();
    const client = connect(broker.url);
    await client.admin.createTopic("wide", { partitions: 202 });
    const partitions = Array.from({ length: 201 }, (_, at) => at + 1);
    const consumer = client.consume("wide", { partitions });
    await consumer.open();
    await consumer.return();
    const page = await client.read("wide", { from: { cursor: consumer.cursor! } });
    expect(page.partitions.length).toBe(201);
  });

  test.each([
    ["one", 1, null],
    ["more than a tail follows", 201, null],
    ["more than a URL holds", 400, 414],
    ["more than a head holds", 400, 431],
  ])(
    "goes on at its cursor with only the named partitions: %s",
    async (_, length, status) => {
      await using broker = await startBroker();
      const client = connect(broker.url, {
        fetch: async (url, init) =>
          status && url.length > 5_000 ? new Response(null, { status }) : await fetch(url, init),
      });
      await client.admin.createTopic("wide", { partitions: 401 });
      await client.send("wide", { value: "old", partition: length });
      const all = client.consume("wide");
      await all.open();
      await all.return();
      await client.send("wide", { value: "unwanted", partition: 0 });
      await client.send("wide", { value: "wanted", partition: length });
      const partitions = Array.from({ length }, (_none, at) => at + 1);
      const some = client.consume("wide", { from: { cursor: all.cursor! }, partitions });
      const texts = await take(some, 1);
      await some.return();
      expect(texts).toEqual(["wanted"]);
      const page = await client.read("wide", { from: { cursor: some.cursor! } });
      expect([page.partitions.length, page.records.length]).toEqual([length, 0]);
    },
    30_000,
  );

  test("has a cursor though one tail is silent, and goes on there with partitions named", async () => {
    await using broker = await startBroker();
    const client = connect(broker.url);
    await client.admin.createTopic("wide", { partitions: 201 });
    await client.send("wide", [{ value: "a" }, { value: "b" }], { partition: 0 });
    const partitions = Array.from({ length: 201 }, (_, at) => at);
    const consumer = client.consume("wide", { from: "earliest", partitions });
    await take(consumer, 1);
    await consumer.return();
    expect(consumer.cursor).not.toBeNull();
    const later = client.consume("wide", { from: { cursor: consumer.cursor! }, partitions });
    expect(await take(later, 1)).toEqual(["b"]);
    await later.return();
  });
});

test("after an abort a consumer hands out nothing of what it has received", async () => {
  const { client } = scripted([events(recordEvent(0) + recordEvent(1))]);
  const stop = new AbortController();
  const consumer = client.consume("t", { signal: stop.signal });
  await consumer.next();
  stop.abort("enough");
  expect(await consumer.next().catch((thrown: unknown) => thrown)).toBe("enough");
  expect(consumer.cursor).toBe("after-0");
});
