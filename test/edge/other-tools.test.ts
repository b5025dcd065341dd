// What common tools and webhook senders send by default is stored as they meant it, or refused with the reason.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { deflateRawSync, deflateSync, gzipSync, zstdCompressSync } from "node:zlib";
import { limits } from "../../src/limits.ts";
import { EventReader } from "./events.ts";
import { openDoor, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 1 });
});
afterEach(() => node.close());

const write = "POST /v1/topics/t/records";
const webhook = "POST /v1/topics/t/webhook";
const stored = async (query = "") =>
  (await node.ask(`GET /v1/topics/t/records${query}`)).json.records;
const line = '{"value":"café"}\n';
const form = "application/x-www-form-urlencoded";
const json = `{"records":[${line}]}`;

test.each([
  ["text/plain; charset=ISO-8859-1", "identity", Buffer.from("café", "latin1")],
  ["text/plain; charset=ISO-8859-1", "UTF-8", Buffer.from("café")],
  ["text/plain", "", Buffer.from("\uFEFFcafé", "utf16le").swap16()],
  ['application/json;charset="windows-1252"', "identity", Buffer.from(json, "latin1")],
  ["application/json", "identity", Buffer.from(`\uFEFF${json}`, "utf16le")],
  ["application/json", "deflate", deflateSync(json)],
  ["application/ndjson", "deflate", deflateSync(line)],
  ["application/json", "zlib", deflateSync(json)],
  ["application/json", "deflate", deflateRawSync(json)],
  ["application/ndjson", "deflate", deflateRawSync(line)],
  ["application/json", "gzip", Buffer.concat([gzipSync(json)], 256)],
  ["application/ndjson", "gzip", Buffer.concat([gzipSync(line)], 256)],
  ["application/ndjson", "deflate", Buffer.concat([deflateSync(line), Buffer.from("\r\n")])],
  ["application/jsonl", "identity", Buffer.from(line)],
])("%s with Content-Encoding %j is written", async (type, encoding, body) => {
  await node.ask(write, body, { "content-type": type, "content-encoding": encoding });
  expect(await stored()).toMatchObject([{ value: "café" }]);
});

test.each([
  ["deflate", [deflateSync(line), deflateSync(line)]],
  ["deflate", [deflateRawSync(line), deflateRawSync(line)]],
  [
    "gzip",
    [gzipSync(line), ...Array.from({ length: 50 }, () => Buffer.alloc(8_192)), gzipSync(line)],
  ],
])(
  "records behind the end of a %s stream are refused, not passed over",
  async (encoding, parts) => {
    const headers = { "content-type": "application/ndjson", "content-encoding": encoding };
    const chunks = new ReadableStream<Uint8Array>({
      start(controller) {
        for (const part of parts) controller.enqueue(new Uint8Array(part));
        controller.close();
      },
    });
    const answers = [
      await node.ask(webhook, Buffer.concat(parts), headers),
      await node.ask(write, Buffer.concat(parts), headers),
      { text: await (await node.send(write, { headers, body: chunks })).text() },
    ];
    expect(answers.map(({ text }) => text.includes(`not whole ${encoding}`))).toEqual([
      true,
      true,
      true,
    ]);
  },
);

test("a request that forgot its Content-Length gets no receipt for an empty record", async () => {
  const { status, json } = await node.ask(write, undefined, { "content-type": "text/plain" });
  expect([status, json.detail.includes("Content-Length"), await stored()]).toEqual([400, true, []]);
});

test("a query may hold an unencoded plus, Python's True and a cache buster", async () => {
  await node.ask(`${write}?keyBase64=++8=`, "x", { "content-type": "text/plain" });
  expect(await stored("?timestamp=1970-01-01T02:00:00+02:00&_=17")).toMatchObject([
    { keyBase64: "++8=" },
  ]);
  expect((await node.ask("GET /v1/topics?internal=True")).status).toBe(200);
});

test.each([
  ["application/json", "identity", Buffer.from(json.padEnd(64))],
  ["application/x-ndjson", "zstd", zstdCompressSync(line.padEnd(9_000))],
])("%s in %s on a slow uplink is not taken for silence", async (type, encoding, sent) => {
  const bytes = [...sent];
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        await new Promise((resolve) => setImmediate(resolve));
        node.world.advance(limits.bodyMsMax / 3);
        controller.enqueue(Uint8Array.from(bytes.splice(0, 8)));
        if (bytes.length === 0) controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  const headers = { "content-type": type, "content-encoding": encoding };
  await (await node.send(write, { headers, body })).text();
  expect(await stored()).toMatchObject([{ value: "café" }]);
});

test("compressed lines that break off do not claim that nothing was written", async () => {
  const headers = { "content-type": "application/x-ndjson", "content-encoding": "gzip" };
  const { text } = await node.ask(write, gzipSync(line.repeat(2)).subarray(0, -4), headers);
  expect(text).toContain("what was receipted is appended");
  expect(await stored()).toHaveLength(text.split('"offset"').length - 1);
});

test("an EventSource polyfill resumes by lastEventId in the query", async () => {
  await node.ask(write, { records: [{ value: "a" }, { value: "b" }] });
  const tail = "GET /v1/topics/t/tail?from=earliest";
  const { id } = await new EventReader(await node.send(tail)).record();
  const resumed = new EventReader(await node.send(`${tail}&lastEventId=${id}`));
  expect((await resumed.record()).json["value"]).toBe("b");
});

test("records that are older than retention are counted in the answer", async () => {
  const { headers } = await node.ask(write, {
    records: [{ value: "a", timestamp: 1 }, { value: "b" }],
  });
  expect(headers.get("rivulet-records-expired")).toBe("1");
});

test("a webhook answers the challenges of Slack and Microsoft Graph, and writes neither", async () => {
  const slack = await node.ask(webhook, { type: "url_verification", challenge: "3eZ", token: "t" });
  const graph = await node.ask(`${webhook}?validationToken=Validation%3a+Testing`);
  expect([slack.text, graph.text, await stored()]).toEqual(["3eZ", "Validation: Testing", []]);
});

const token = "3eZbrw1aBm2rZgRNFdxV2595E9CY3gmd";
const twitch = (type: string) => ({ "twitch-eventsub-message-type": type });

test("a webhook answers Twitch in plain text, monday.com and Okta in JSON, and writes what may be an event", async () => {
  const subscription = { challenge: token, subscription: { type: "channel.follow" } };
  const okta = { "x-okta-verification-challenge": token };
  const answers = [
    await node.ask(webhook, subscription, twitch("webhook_callback_verification")),
    await node.ask(webhook, { challenge: token }),
    await node.ask("GET /v1/topics/t/webhook?source=okta", undefined, okta),
  ];
  expect(answers.map(({ headers, text }) => [headers.get("content-type"), text])).toEqual([
    [expect.stringContaining("text/plain"), token],
    ["application/json", `{"challenge":"${token}"}`],
    ["application/json", `{"verification":"${token}"}`],
  ]);
  expect(await stored()).toMatchObject([{ value: `{"challenge":"${token}"}` }]);
});

test.each<[string, object | undefined, Record<string, string>]>([
  ["", { challenge: token, player: "ann" }, {}],
  ["", { challenge: "won" }, {}],
  ["", { challenge: "run five miles a day" }, {}],
  ["", { challenge: [token] }, {}],
  ["", { challenge: token, event: {} }, twitch("notification")],
  ["", { a: 1 }, { "x-okta-verification-challenge": token }],
  ["?challenge=12", undefined, {}],
  ["?validationToken=12", { challenge: 1 }, {}],
])("an event that only looks like a challenge is written: %s %j", async (query, body, headers) => {
  await node.ask(webhook + query, body, headers);
  expect(await stored()).toHaveLength(1);
});

test.each(["token", "access_token", "apikey", "api_key", "secret", "password"])(
  "a webhook stores %s neither as a parameter nor as a header",
  async (name) => {
    await node.ask(`${webhook}?${name}=hidden&page_token=2`, "a", { [name]: "hidden" });
    const text = JSON.stringify(await stored());
    expect([text.includes("hidden"), text.includes("page_token=2")]).toEqual([false, true]);
  },
);

test.each(["PUT", "PATCH"])("a webhook takes a sender that uses %s", async (method) => {
  const { status } = await node.ask(`${method} /v1/topics/t/webhook?key=k`, "[1]");
  expect([status, await stored()]).toMatchObject([200, [{ key: "k", value: "[1]" }]]);
});

test("a webhook's URL can be verified by GET or HEAD, but data in a GET gets no 200", async () => {
  const path = "/v1/topics/t/webhook?key=k";
  const meta = await node.ask(`GET ${path}&hub.mode=subscribe&hub.challenge=12&hub.verify_token=v`);
  expect([meta.status, meta.text]).toEqual([200, "12"]);
  const asked = [`GET ${path}`, `HEAD ${path}`, `GET ${path}&celsius=21`];
  const answers = await Promise.all(asked.map((one) => node.send(one)));
  expect([answers.map(({ status }) => status), await stored()]).toEqual([[200, 200, 400], []]);
});

test("a summary of lines of known length begins only when all have come: nginx passes on no body after that", async () => {
  let left = 5;
  const body = new ReadableStream<Uint8Array>(
    {
      // Each line comes only when those before it are written, as a batch of its own.
      async pull(controller) {
        while ((await stored()).length < 5 - left) await new Promise(setImmediate);
        controller.enqueue(Buffer.from(line));
        left -= 1;
        if (left === 0) controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  const length = String(5 * Buffer.byteLength(line));
  const headers = { "content-type": "application/x-ndjson", "content-length": length };
  const answer = await node.send(`${write}?receipts=summary`, { headers, body });
  expect(left).toBe(0);
  expect(await answer.json()).toMatchObject({ done: true, count: 5 });
});

test("a webhook keeps the sender's query, without credentials", async () => {
  const secrets = "token=s&client_secret=s&Api-Key=s&authToken=s&hub.secret=s&api%5Fkey=s";
  await node.ask(`${webhook}?key=k&data.id=7&timestamp=17&${secrets}`, "{}", {
    "x-gitlab-token": "s",
  });
  const [{ key, headers, timestamp }] = await stored();
  expect([key, timestamp === 17]).toEqual(["k", false]);
  expect(headers).toEqual([
    ["content-type", "application/json"],
    ["query", "data.id=7&timestamp=17"],
  ]);
});

test("polls with large bodies give their room back, so that large writes go on", async () => {
  const large = { records: [{ value: "x".repeat(100_000) }] };
  await node.ask(write, large);
  const padded = '{"topics":["t"],"waitMs":30000}'.padEnd(limits.adminBodyBytesMax);
  const polls = Array.from({ length: 17 }, (_, i) =>
    node.ask(`POST /v1/groups/g${i}/poll`, padded),
  );
  for (const { json } of await Promise.all(polls)) expect(json.records).toHaveLength(1);
  expect((await node.ask(write, large)).status).toBe(200);
}, 20_000);

test("a webhook's headers are bounded, most of all where each line repeats them", async () => {
  const many = Object.fromEntries(Array.from({ length: 1_001 }, (_, i) => [`h${i}`, "v"]));
  expect((await node.ask(webhook, "a", many)).status).toBe(431);
  const long = { long: "x".repeat(10_000) };
  expect((await node.ask(`${webhook}?each=line`, "a\nb\n", long)).status).toBe(431);
  expect((await node.ask(webhook, "a", long)).status).toBe(200);
});

test("of two media types in one header the first counts", async () => {
  await node.ask(write, json, { "content-type": `application/json, ${form}` });
  expect(await stored()).toMatchObject([{ value: "café" }]);
});

test("null for a record's partition, timestamp or headers is none, as Go, Jackson and .NET write it", async () => {
  const record = { key: null, value: "a", partition: null, timestamp: null, headers: null };
  await node.ask(write, { records: [record] });
  expect(await stored()).toMatchObject([{ value: "a", timestamp: node.world.now(), headers: [] }]);
});

test.each(["application/json", form])("an empty body of type %s is no body", async (type) => {
  const headers = { "content-type": type, "content-length": "0" };
  expect((await node.ask("PUT /v1/topics/u", "", headers)).status).toBe(201);
});

test("a base URL that ends in a slash is told the path that it meant", async () => {
  const { json } = await node.ask("POST //v1/topics/t/records", "a");
  expect(json.detail).toContain(`did you mean ${write}?`);
});

test.each(["id=7&timestamp=2026-01-31T10:00:00Z", "timestamp=1767225600.5"])(
  "a webhook takes a sender's own %s",
  async (query) => {
    await node.ask(`${webhook}?${query}`, "{}");
    const [{ headers, timestamp }] = await stored();
    expect(headers).toContainEqual(["query", query]);
    expect(timestamp).toBe(node.world.now());
  },
);

test("a webhook dates its record by a timestamp that stands alone", async () => {
  await node.ask(`${webhook}?key=k&timestamp=17`, "{}");
  expect(await stored()).toMatchObject([{ timestamp: 17 }]);
});

test("a shipper's line that is not UTF-8 is a record as it came, and so are those behind it", async () => {
  const { status } = await node.ask(
    `${webhook}?each=line`,
    Buffer.from("a\r\né\r\nb\né", "latin1"),
  );
  const odd = { valueBase64: "6Q==" };
  expect([status, await stored()]).toMatchObject([200, [{ value: "a" }, odd, { value: "b" }, odd]]);
});

// U+010A holds the byte of a line feed.
const wideLines = ["café", "\u010A😀", "end"];
const utf16 = (mark: string) => Buffer.from(mark + wideLines.join("\r\n"), "utf16le");

test.each([
  ["text/plain", "identity", utf16("\uFEFF"), 1_000],
  ["text/plain", "identity", utf16("\uFEFF").swap16(), 1],
  ["text/plain", "gzip", gzipSync(utf16("\uFEFF")), 7],
  ["text/plain; charset=UTF-16", "identity", utf16(""), 3],
  ["text/plain; charset=UTF-16", "identity", utf16("\uFEFF").swap16(), 1],
  ["text/plain; charset=utf-16be", "identity", utf16("").swap16(), 1],
])(
  "a webhook's lines in UTF-16 are stored as UTF-8: %s, %s (%#)",
  async (type, encoding, sent, step) => {
    const bytes = [...sent];
    const body = new ReadableStream<Uint8Array>({
      pull(controller) {
        controller.enqueue(Uint8Array.from(bytes.splice(0, step)));
        if (bytes.length === 0) controller.close();
      },
    });
    const headers = { "content-type": type, "content-encoding": encoding };
    await node.send(`${webhook}?each=line`, { headers, body });
    expect(await stored()).toMatchObject(wideLines.map((value) => ({ value })));
  },
);

test("a webhook's line of one byte is not lost to the search for a byte order mark", async () => {
  await node.ask(`${webhook}?each=line`, Uint8Array.of(0xff));
  expect(await stored()).toMatchObject([{ valueBase64: "/w==" }]);
});

test.each([
  "hub.mode=subscribe&hub.challenge=12&hub.verify_token=v&hub_mode=subscribe&hub_challenge=12&hub_verify_token=v",
  "hub.mode=subscribe&hub.topic=https%3A%2F%2Fexample.com&hub.challenge=12&hub.lease_seconds=60",
  "source=shop&challenge=12",
])("a webhook echoes a challenge whatever stands beside it: %s", async (query) => {
  const { status, text } = await node.ask(`GET /v1/topics/t/webhook?${query}`);
  expect([status, text, await stored()]).toEqual([200, "12", []]);
});

test.each([
  "application/msgpack",
  "application/x-protobuf",
  "application/gzip",
  "multipart/form-data",
])("a body of type %s is not cut into lines", async (type) => {
  const { status } = await node.ask(`${webhook}?each=line`, "a\nb", { "content-type": type });
  expect([status, await stored()]).toEqual([415, []]);
});

test.each([
  ["line", gzipSync("a\nb")],
  ["item", gzipSync("[1,2]")],
  ["line", zstdCompressSync("a\nb")],
  ["item", zstdCompressSync("[1,2]")],
])("a packed body that is labelled as text is not cut by each=%s", async (each, body) => {
  const headers = { "content-type": "application/json" };
  const { status } = await node.ask(`${webhook}?each=${each}`, body, headers);
  expect([status, await stored()]).toEqual([415, []]);
});

test("a later line that looks packed does not cost the lines behind it", async () => {
  const body = Buffer.from("a\n\x1f\x8b\x08\nb", "latin1");
  await node.ask(`${webhook}?each=line`, body, { "content-type": "text/plain" });
  expect(await stored()).toHaveLength(3);
});

test("lines whose type and coding both say gzip are written", async () => {
  const headers = { "content-type": "application/gzip", "content-encoding": "gzip" };
  await node.ask(`${webhook}?each=line`, gzipSync("a\nb"), headers);
  expect(await stored()).toMatchObject([{ value: "a" }, { value: "b" }]);
});

test.each([
  ["/v1/topics/t/tail", "python-requests/2.32.3", "text/event-stream; charset=utf-8"],
  ["/v1/tail?topic=t", "python-requests/2.32.3", "text/event-stream; charset=utf-8"],
  ["/v1/topics/t/tail", "Mozilla/5.0", "text/event-stream"],
  ["/v1/topics/t/records", "Mozilla/5.0 WindowsPowerShell/5.1", "application/json; charset=utf-8"],
  ["/v1/topics/t/records", "python-requests/2.32.3", "application/json"],
])("the answer of %s comes to %s as %s", async (path, agent, type) => {
  const response = await node.send(`GET ${path}`, { headers: { "user-agent": agent } });
  await response.body!.cancel();
  expect(response.headers.get("content-type")).toBe(type);
});

test("a shipper that sends its own lines as records is told of the webhook", async () => {
  const { json } = await node.ask(write, '{"log":"a"}\n', {
    "content-type": "application/x-ndjson",
  });
  expect(json.detail).toContain("webhook?each=line");
});

test.each([
  ['[{"a":[1,2]},"],\\"",3]', ['{"a":[1,2]}', '"],\\""', "3"]],
  ['\uFEFF[\r\n {\r\n"a": 1},\n {}\n]\n', ['{  "a": 1}', "{}"]],
  ['{\n"a":1,"b":[2]}\n{"c":3}', ['{ "a":1,"b":[2]}', '{"c":3}']],
  ["[[1,2]][3]", ["[1,2]", "3"]],
  ["[]", []],
])("each=item cuts %j into its items", async (body, values) => {
  const { status } = await node.ask(`${webhook}?each=item`, body);
  expect([status, await stored()]).toMatchObject([200, values.map((value) => ({ value }))]);
});

test("each item of a batch of CloudEvents says that it is one event", async () => {
  const type = "application/cloudevents-batch+json; charset=utf-8";
  await node.ask(`${webhook}?each=item`, '[{"id":"1"}]', { "content-type": type });
  expect(await stored()).toMatchObject([
    { headers: [["content-type", "application/cloudevents+json; charset=utf-8"]] },
  ]);
});

test("each=item takes a packed list that is larger than a record may be", async () => {
  const items = Array.from({ length: 300 }, (_, i) => ({ i, text: "é,]".repeat(1_000) }));
  const body = gzipSync(Buffer.from(`\uFEFF${JSON.stringify(items)}`, "utf16le"));
  await node.ask(`${webhook}?each=item`, body, { "content-encoding": "gzip" });
  const records = await stored("?as=json&maxBytes=4000000");
  expect(records).toMatchObject(items.map((valueJson) => ({ valueJson })));
});

test("a webhook stores signatures and the parts of a CloudEvent, and no credentials", async () => {
  const kept = ["ce-secret", "x-continuation-token", "x-hub-signature-256", "x-partition-key"];
  const credentials = [
    "aeg-sas-key",
    "cf-access-client-secret",
    "cf-access-jwt-assertion",
    "x-amz-firehose-access-key",
    "x-amz-security-token",
    "x-api-key",
    "x-forwarded-access-token",
    "x-gitlab-token",
    "x-telegram-bot-api-secret-token",
  ];
  const headers = Object.fromEntries([...kept, ...credentials].map((name) => [name, "1"]));
  await node.ask(webhook, "x", headers);
  const [record] = await stored();
  const names = (record.headers as [string, string][]).map(([name]) => name);
  expect(names.filter((name) => name in headers)).toEqual(kept);
});

test("nor a header in which a proxy repeats a URL with a credential", async () => {
  const urls = {
    "ce-source": "/a?token=1",
    "x-callback": "/a?compass=1",
    "x-envoy-original-path": "/a?b=1&ticket=1",
    "x-original-uri": "/a?token=1",
    "x-original-url": "/a?topic=t&pass=1",
  };
  await node.ask(webhook, "x", urls);
  const [record] = await stored();
  const names = (record.headers as [string, string][]).map(([name]) => name);
  expect(names.filter((name) => name in urls)).toEqual(["ce-source", "x-callback"]);
});
