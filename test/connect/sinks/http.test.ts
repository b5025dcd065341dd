import { expect, test } from "bun:test";
import { httpSink } from "../../../src/connect/connectors/http/sink.ts";
import { httpSource } from "../../../src/connect/connectors/http/source.ts";
import { searchSink } from "../../../src/connect/connectors/search/search.ts";
import { contextOf, readSource, writeSink } from "../../../src/connect/harness.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { connectAt, eventually } from "../rest.ts";
import { watchSource } from "../watch-source.ts";
import { failureOf, openSink, partitionOf, placed } from "./open-sink.ts";

/** `heard`: "METHOD /path body" of each request. */
function serve(
  answer: (request: Request, body: string) => Response | Promise<Response> = () => new Response(),
) {
  const heard: string[] = [];
  const server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch(request) {
      const [{ pathname, search }, body] = [new URL(request.url), await request.text()];
      heard.push(`${request.method} ${pathname}${search} ${body}`.trim());
      return await answer(request, body);
    },
  });
  return { url: server.url.origin, heard, [Symbol.asyncDispose]: () => server.stop(true) };
}

const records = [1, 2, 3].map((id) => ({ topic: "t", key: `k/${id}`, value: { id } }));
const status = (code: number) => new Response("because", { status: code });

test.each([
  [
    {
      "http.api.url": "/${topic}/${key}",
      "request.method": "put",
      "behavior.on.null.values": "delete",
    },
    ['PUT /t/k%2F1 {"id":1}', 'PUT /t/k%2F2 {"id":2}', 'PUT /t/k%2F3 {"id":3}', "DELETE /t/k%2F1"],
  ],
  [
    { "http.api.url": "/", "request.body.format": "json", "batch.max.size": "2" },
    ['POST / [{"id":1},{"id":2}]', 'POST / [{"id":3}]'],
  ],
  [
    {
      "http.api.url": "/",
      "batch.max.size": "9",
      "batch.prefix": "<",
      "batch.separator": ";",
      "batch.suffix": ">",
    },
    ['POST / <{"id":1};{"id":2};{"id":3}>'],
  ],
  [
    {
      "http.api.url": "/",
      "batch.max.size": "9",
      "batch.prefix": "< ",
      "batch.separator": "\n",
      "batch.suffix": "\n>",
    },
    ['POST / < {"id":1}\n{"id":2}\n{"id":3}\n>'],
  ],
])("the sink with %j", async (settings, requests) => {
  await using server = serve();
  const url = server.url + settings["http.api.url"];
  await writeSink(httpSink, { ...settings, "http.api.url": url }, [
    ...records,
    { ...records[0], value: null },
  ]);
  expect(server.heard).toEqual(requests);
});

test.each([
  [503, "RetriableError"],
  [429, "RetriableError"],
  [422, "DataError"],
  [401, "Error"],
  [302, "Error"],
])(
  "%d in the middle of a batch is a %s, and only the rest is sent again, under the same key",
  async (code, name) => {
    const keys: unknown[] = [];
    await using server = serve(({ headers }) =>
      keys.push(headers.get("idempotency-key")) === 2 ? status(code) : status(200),
    );
    await using sink = await openSink(
      httpSink,
      { "http.api.url": server.url },
      { partitions: [partitionOf("t")] },
    );
    const batch = placed({ topic: "t" }, records);
    expect(await failureOf(sink.write(batch))).toStartWith(`${name}: 127.0.0.1:`);
    await sink.write(batch);
    expect(keys).toEqual([0, 1, 1, 2].map((at) => `http-sink/0/id-of-t/0/${at}-${at}`));
  },
);

test("bytes are sent as they are, however many share a request", async () => {
  await using server = serve();
  const bytes = ["a", "é", "c"].map((text) => ({
    topic: "t",
    value: new TextEncoder().encode(text),
  }));
  await writeSink(httpSink, { "http.api.url": server.url, "batch.max.size": "2" }, bytes);
  expect(server.heard).toEqual(["POST / a,é", "POST / c"]);
});

test("a service that hangs, a key that would climb the path, and a placeholder in the host are told", async () => {
  await using server = serve(() => new Promise(() => {}));
  const hanging = writeSink(
    httpSink,
    { "http.api.url": server.url, "http.request.timeout.ms": "50" },
    records,
  );
  expect(await failureOf(hanging)).toMatch(
    /^RetriableError.*did not answer within 50 ms.*raise http\.request\.timeout\.ms/,
  );
  const climbing = writeSink(httpSink, { "http.api.url": `${server.url}/a/\${key}` }, [
    { ...records[0], key: ".." },
  ]);
  expect(await failureOf(climbing)).toStartWith("DataError");
  expect(
    await failureOf(writeSink(httpSink, { "http.api.url": "https://${key}.localhost" }, [])),
  ).toContain("in its host");
});

test.each(["${orderId}", "${address.city}"])(
  "%s is refused, not sent as it stands",
  async (field) => {
    const settings = { "http.api.url": `https://shop.localhost/\${topic}/${field}` };
    expect(await failureOf(writeSink(httpSink, settings, []))).toContain(`has ${field}`);
  },
);

test("the source refuses in its parameters what it refuses in its URL", async () => {
  const settings = {
    url: "https://shop.localhost/orders",
    topic: "orders",
    "http.request.parameters": "of=${entityName}&from=${offset}&since=${lastId}",
  };
  expect(await failureOf(readSource(httpSource, settings, { count: 0 }))).toContain(
    "has ${lastId}",
  );
});

test("an OAuth token is fetched once, and again when it is refused", async () => {
  let tokens = 0;
  await using server = serve(({ url, headers }, body) => {
    if (url.endsWith("/token")) return Response.json({ access_token: `t${++tokens}` });
    return status(
      headers.get("authorization") === (body === '{"id":3}' ? "Bearer t2" : "Bearer t1")
        ? 200
        : 401,
    );
  });
  const oauth = {
    "oauth2.token.url": `${server.url}/token`,
    "oauth2.client.id": "me",
    "oauth2.client.secret": "s",
  };
  await writeSink(
    httpSink,
    { "http.api.url": server.url, "auth.type": "OAUTH2", ...oauth },
    records,
  );
  expect(tokens).toBe(2);
});

test.each([
  [{ "http.offset.mode": "SIMPLE_INCREMENTING" }, (offset: number) => offset],
  [
    { "http.offset.mode": "CHAINING", "http.offset.json.pointer": "/id" },
    (offset: number) => offset,
  ],
  [
    { "http.offset.mode": "CHAINING", "http.offset.json.pointer": "/id" },
    (offset: number) => Math.max(0, offset - 1),
  ],
  [
    { "http.offset.mode": "CURSOR_PAGINATION", "http.next.page.json.pointer": "/next" },
    (offset: number) => offset,
  ],
])("the source with %j takes each record once, over restarts", async (mode, startOf) => {
  const items = [1, 2, 3].map((id) => ({ id }));
  await using server = serve(({ url }) => {
    const start = startOf(Number(new URL(url).searchParams.get("after")));
    return Response.json({
      data: items.slice(start, start + 2),
      next: start + 2 < items.length ? start + 2 : null,
    });
  });
  const settings = {
    ...mode,
    url: `${server.url}/?after=\${offset}`,
    topic: "t",
    "http.response.data.json.pointer": "/data",
    "request.interval.ms": "10",
  };
  const first = await readSource(httpSource, settings, { count: 3 });
  items.push({ id: 4 }, { id: 5 });
  const second = await readSource(httpSource, settings, { count: 2, offsets: first.offsets });
  expect([...first.records, ...second.records].map(({ value }) => value)).toEqual(items);
});

test("a new record is not taken for the repeated one, wherever that stands", async () => {
  const pages = [[1], [2, 1]];
  await using server = serve(() => Response.json(pages.shift()!.map((id) => ({ id }))));
  const settings = {
    url: `${server.url}/?since=\${offset}`,
    topic: "t",
    "http.offset.mode": "CHAINING",
    "http.offset.json.pointer": "/id",
  };
  const read = await readSource(httpSource, settings, { count: 2 });
  expect(read.records.map(({ value }) => value)).toEqual([{ id: 1 }, { id: 2 }]);
});

const [counted, chained, cursor] = ["SIMPLE_INCREMENTING", "CHAINING", "CURSOR_PAGINATION"];
const upTo5 = (from: number) => [1, 2, 3, 4, 5].filter((id) => id > from).slice(0, 2);
test.each<[string, string, string | null, (at: number) => [number[], unknown?], string?]>([
  ["counts", counted, null, (at) => [upTo5(at)]],
  ["repeats the offset's record", chained, null, (at) => [upTo5(at - 1)]],
  ["ends with false", cursor, null, (at) => [upTo5(at), at < 4 && at + 2]],
  ["has a new token each time", cursor, null, (at) => [[], at + 1]],
  ["ignores the offset", counted, "again", () => [[1, 2]]],
  ["ends with 0", cursor, "again", (at) => [upTo5(at), (at + 2) % 6]],
  ["has the newest first", chained, "again", (at) => [upTo5(at).toReversed()]],
  ["fills a page with ties", chained, "larger", () => [Array.from({ length: 10 }, () => 1)]],
  ["goes on behind ties", chained, "unique", (at) => [at === 0 ? [1, 1] : upTo5(at)]],
  ["has its token elsewhere", cursor, "first page", (at) => [upTo5(at)]],
  ["numbers its pages", counted, "passes over", (at) => [upTo5(2 * at)], "page=${offset}"],
  ["is not given the token", cursor, "never asks", (at) => [upTo5(at), 2], "at=0"],
])("an API that %s is left in peace by %s, with the warning: %p", async (...given) => {
  const [, mode, told, pageAt, query = "at=${offset}"] = given;
  await using server = serve(({ url }): Response => {
    const [ids, next] = pageAt(Number(url.split("=")[1]) || 0);
    return server.heard.length > 20
      ? status(400)
      : Response.json({ data: ids.map((id) => ({ id })), next });
  });
  const settings = {
    url: `${server.url}/?${query}`,
    topic: "t",
    "http.offset.mode": mode,
    "http.response.data.json.pointer": "/data",
    "http.offset.json.pointer": "/id",
    "http.next.page.json.pointer": "/next",
    "request.interval.ms": "10",
  };
  const { warnings } = await watchSource(httpSource, settings, { pauses: 3 });
  expect(warnings).toEqual(told === null ? [] : [expect.stringContaining(told)]);
});

test("an answer may begin with a byte order mark", async () => {
  await using server = serve(() => new Response("\ufeff[1]"));
  const { records } = await readSource(httpSource, { url: server.url, topic: "t" }, { count: 1 });
  expect(records).toEqual([{ topic: "t", value: 1 }]);
});

test("the search sink says so when another kind of server answers", async () => {
  await using server = serve(() => new Response("<html>Log in"));
  const writing = writeSink(searchSink, { "connection.url": server.url }, records);
  expect(await failureOf(writing)).toMatch(/200 <html>Log in.*See to connection.url/);
});

test("the token of an empty page is committed, for it may stand for now", async () => {
  await using server = serve(({ url }) =>
    Response.json({ data: url.endsWith("=") ? [] : [1], next: "now" }),
  );
  const settings = {
    url: `${server.url}/?at=\${offset}`,
    topic: "t",
    "http.offset.mode": cursor,
    "http.response.data.json.pointer": "/data",
    "http.next.page.json.pointer": "/next",
  };
  const { offsets } = await readSource(httpSource, settings, { count: 0 });
  expect([...offsets.values()]).toMatchObject([{ offset: "now", seen: 0 }]);
});

test("ever new tokens of empty pages are committed once a minute, the last one too", async () => {
  let asked = 0;
  await using server = serve(() =>
    Response.json({ data: ++asked < 12 ? [] : [1], next: Math.min(asked, 5) }),
  );
  const settings = {
    url: `${server.url}/?at=\${offset}`,
    topic: "t",
    "http.offset.mode": cursor,
    "http.response.data.json.pointer": "/data",
    "http.next.page.json.pointer": "/next",
    "request.interval.ms": "10",
  };
  const context = contextOf(httpSource, settings, new AbortController().signal);
  const world = { ...context.world, monotonic: () => asked * 20_000 };
  const batches = httpSource.read({ ...context, world, offset: () => null, preview: false });
  const tokens: unknown[] = [];
  for await (const { records, offset } of batches) {
    if (records.length > 0) break;
    tokens.push(offset?.["offset"]);
  }
  expect(tokens).toEqual(["1", "4", "5"]);
});

test.each([
  [{ "http.offset.json.pointer": "/time" }, {}],
  [{}, { "http.offset.mode": counted }],
  [
    { "http.offset.mode": counted, "http.request.parameters": "a=1" },
    { "http.offset.mode": counted },
  ],
])("an offset taken with %j is not used with %j", async (before, after) => {
  await using server = serve(() => Response.json([{ id: 7, time: 1_700_000_000 }]));
  const settings = {
    url: server.url,
    topic: "t",
    "http.request.parameters": "at=${offset}",
    "http.offset.mode": chained,
    "http.offset.json.pointer": "/id",
  };
  const { offsets } = await readSource(httpSource, { ...settings, ...before }, { count: 1 });
  const next = readSource(httpSource, { ...settings, ...after }, { count: 1, offsets });
  expect(await failureOf(next)).toContain("was taken by");
});

test("a node calls no private address but those that its operator allows", async () => {
  await using server = serve();
  await using broker = await startBroker({ jobs: { allowPrivate: ["localhost"] } });
  await broker.send("t", { value: { id: 1 } });
  const connect = connectAt(broker.url);
  const sink = { "connector.class": "io.confluent.connect.http.HttpSinkConnector", topics: "t" };
  await connect.put("named", {
    ...sink,
    "http.api.url": `${server.url.replace("127.0.0.1", "localhost")}/named`,
  });
  await connect.put("other", { ...sink, "http.api.url": `${server.url}/other` });
  await connect.task("other", (task) => JSON.stringify(task).includes("--allow-private 127.0.0.1"));
  expect(
    await eventually(
      () => server.heard,
      ({ length }) => length > 0,
    ),
  ).toEqual(['POST /named {"id":1}']);
}, 60_000);

test("a request that was taken is not repeated for the sake of its answer's body", async () => {
  await using server = serve(() => new Response(new Uint8Array(33 * 1_048_576)));
  await writeSink(httpSink, { "http.api.url": server.url }, records.slice(0, 1));
  expect(server.heard).toHaveLength(1);
});

test("a topic that a row has named does not climb the URL's path", async () => {
  await using server = serve();
  const settings = { "http.api.url": `${server.url}/in/\${topic}/all` };
  const writing = writeSink(httpSink, settings, [{ topic: "..", value: 1 }]);
  expect(await failureOf(writing)).toStartWith("DataError: The record's topic");
});

test.each([
  ["latin1", "ISO-8859-1"],
  ["latin1", '"windows-1252"'],
  ["utf8", "ISO-8859-1"],
] as const)("the source reads an answer in %s that declares %s", async (encoding, charset) => {
  const headers = { "content-type": `application/json; charset=${charset}` };
  await using server = serve(() => new Response(Buffer.from('["Müller"]', encoding), { headers }));
  const read = await readSource(httpSource, { url: server.url, topic: "t" }, { count: 1 });
  expect(read.records).toEqual([{ topic: "t", value: "Müller" }]);
});

test.each([414, 431])("a key that is too long for the URL is its fault, by %d", async (code) => {
  await using service = serve(() => status(code));
  const write = (key: string) =>
    writeSink(httpSink, { "http.api.url": `${service.url}/\${key}` }, [{ ...records[0], key }]);
  expect(await failureOf(write("k".repeat(3_000)))).toStartWith("DataError");
  expect(await failureOf(write("k"))).toStartWith("Error");
});
