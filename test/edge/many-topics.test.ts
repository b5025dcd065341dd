import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { connect } from "node:net";
import { RE2JS } from "re2js";
import { serve, type Served } from "../../edge/serve.ts";
import { startCluster } from "../../src/testing/index.ts";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { systemWorld } from "../../src/world.ts";
import { aclOf, startSecureNode } from "../security/secure-node.ts";
import { startShop } from "../security/shop.ts";
import { openDoor, type DoorUnderTest } from "./harness.ts";
import { openTail } from "./tail-socket.ts";

let door: DoorUnderTest;
let served: Served;
beforeEach(async () => {
  door = await openDoor();
  served = await serve({ door: door.door, world: systemWorld, host: "127.0.0.1", port: 0 });
});
afterEach(async () => {
  await served.stop({ graceMs: 0 });
  await door.close();
});

const write = (topic: string, ...values: string[]) =>
  door.ask(`POST /v1/topics/${topic}/records`, { records: values.map((value) => ({ value })) });

test("a pattern follows topics that come and go, and a cursor goes on exactly", async () => {
  await write("a1", "old");
  const tail = await openTail(served.url, "pattern=a.");
  expect(tail.first).toMatchObject({ type: "checkpoint", topics: ["a1"] });
  await write("b1", "other");
  await write("a2", "first");
  expect(await tail.next()).toMatchObject({ type: "added", topic: "a2" });
  const { values, cursor } = await tail.take(1);
  expect(values).toEqual(["a2:first"]);
  tail.socket.close(4_000);
  expect(await tail.closed).toBe(4_000);

  for (const topic of ["a1", "a2", "a3"]) await write(topic, "away");
  const again = await openTail(served.url, `pattern=a.&cursor=${cursor}`);
  expect((await again.take(3)).values.sort()).toEqual(["a1:away", "a2:away", "a3:away"]);
  await door.ask("DELETE /v1/topics/a1");
  expect(await again.next()).toMatchObject({ type: "deleted", topic: "a1" });
  await write("a1", "anew");
  expect((await again.take(1)).values).toEqual(["a1:anew"]);
  await served.stop({ graceMs: 5_000 });
  expect(await again.closed).toBe(1012);
});

test("a topic that is deleted while the tail begins leaves no cursor without the others", async () => {
  for (const topic of ["a", "b"]) await write(topic, "old");
  const { records, topics } = door.broker;
  const bounds = await records.currentBounds("a", []);
  spyOn(records, "currentBounds").mockImplementationOnce(() =>
    topics.delete("a").then(() => bounds),
  );
  const tail = await openTail(served.url, "topic=a&topic=b");
  const again = await openTail(served.url, `topic=b&cursor=${tail.first.cursor}`);
  await write("b", "new");
  expect((await again.take(1)).values).toEqual(["b:new"]);
  expect(await tail.next()).toMatchObject({ type: "deleted", topic: "a" });
});

test("tails that wait keep no compiled pattern, which may weigh 14 MB", async () => {
  await write("a1", "old");
  const compile = spyOn(RE2JS, "compile");
  for (let i = 0; i < 20; i++) await openTail(served.url, "pattern=a.");
  const made = compile.mock.results.map(({ value }) => new WeakRef(value as RE2JS));
  compile.mockRestore();
  // A WeakRef keeps its target for the turn in which it was made.
  await write("b1", "other");
  Bun.gc(true);
  expect(made.length).toBeGreaterThanOrEqual(20);
  // The collector takes what it finds on the stack for alive.
  expect(made.filter((one) => one.deref() !== undefined).length).toBeLessThan(5);
});

test("a new topic compiles no pattern of those who may not read it", async () => {
  await using node = await startSecureNode();
  const follow = (key: string, pattern: string) =>
    openTail(node.url, `pattern=${pattern}`, { authorization: `Bearer ${key}` });
  await follow(await node.keyOf("nobody"), "a.*");
  const allowed = await follow(node.admin, "a.");
  using compile = spyOn(RE2JS, "compile");
  await node.send(node.admin, "POST /v1/topics", { name: "a1" });
  expect(await allowed.next()).toMatchObject({ type: "added", topic: "a1" });
  expect(compile.mock.calls.flat()).not.toContain("a.*");
});

test("each credit brings one message, and topics that are behind take turns", async () => {
  for (let i = 0; i < 6; i++) await write(["a", "b"][i % 2], "x".repeat(70_000));
  const tail = await openTail(served.url, "topic=a&topic=b&from=earliest&credit=0");
  const order = [];
  for (let i = 0; i < 6; i++) {
    // A whole other tail has passed meanwhile, so this one had its time to send too much.
    await (await openTail(served.url, "topic=a&topic=b&from=earliest")).take(6);
    expect(tail.unread).toEqual([]);
    tail.socket.send('{"credit":1}');
    order.push((await tail.take(1)).values[0][0]);
  }
  expect(order.join("")).toMatch(/^(ababab|bababa)$/);
  tail.socket.send("hello");
  expect(await tail.closed).toBe(1008);
});

test("a client's own heartbeat is answered by a checkpoint, and the tail goes on", async () => {
  await write("a", "old");
  const tail = await openTail(served.url, "topic=a");
  for (const beat of ["ping", "PING", '"ping"', '{"type": "ping"}', "heartbeat", ""])
    tail.socket.send(beat);
  expect(await tail.next()).toEqual({ type: "checkpoint", cursor: tail.first.cursor });
  await write("a", "new");
  expect((await tail.take(1)).values).toEqual(["a:new"]);
});

test("a client that asks for a subprotocol is told that there is none", async () => {
  await write("a", "old");
  const headers = {
    connection: "Upgrade",
    upgrade: "websocket",
    "sec-websocket-version": "13",
    "sec-websocket-key": `${"A".repeat(22)}==`,
    "sec-websocket-protocol": "json",
  };
  const answer = await fetch(`${served.url}/v1/tail?topic=a`, { headers });
  expect(answer.status).toBe(400);
  expect(await answer.text()).toContain("no subprotocol");
});

test("readers that break off anywhere get every record of 20 busy topics once, in order", async () => {
  const topics = Array.from({ length: 20 }, (_, i) => `t${i}`);
  const writing = Promise.all(
    topics.map(async (topic) => {
      for (let i = 0; i < 30; i++) await write(topic, String(i));
    }),
  );
  const got: string[] = [];
  for (let start = "from=earliest"; got.length < 600;) {
    const tail = await openTail(served.url, `pattern=t.*&credit=2&${start}`);
    tail.socket.addEventListener("message", () => tail.socket.send('{"credit":1}'));
    tail.socket.send('{"credit":1}');
    const { values, cursor } = await tail.take(Math.min(37, 600 - got.length));
    got.push(...values);
    start = `cursor=${cursor}`;
    tail.socket.close();
  }
  await writing;
  for (const topic of topics)
    expect(got.filter((one) => one.startsWith(`${topic}:`))).toEqual(
      Array.from({ length: 30 }, (_, i) => `${topic}:${i}`),
    );
});

test("as events: filters, fields, a gap, and Last-Event-ID", async () => {
  async function events(until: string, headers = {}): Promise<string> {
    const query = "topic=a&from=earliest&where=n>1&fields=n";
    const reader = (await door.send(`GET /v1/tail?${query}`, { headers })).body!.getReader();
    let text = "";
    while (!text.includes(until)) text += new TextDecoder().decode((await reader.read()).value);
    await reader.cancel();
    return text;
  }
  await write("a", '{"n":1}', '{"n":\n2,"x":0}');
  const text = await events("records");
  expect(text).toMatch(/data: {"type":"records","records":\[{"topic":"a",.*{"n":2},.*\]}\n\n$/);
  await write("a", '{"n":3}', '{"n":4}');
  await door.ask("DELETE /v1/topics/a/partitions/0/records?before=3");
  const id = [...text.matchAll(/^id: (.*)$/gm)].at(-1)![1];
  expect(await events('{"n":4}', { "last-event-id": id })).toContain(
    '{"type":"gap","topic":"a","partition":0,"wanted":2,"logStartOffset":3}',
  );
});

test.each([
  ["", "invalid_request"],
  ["topic=none", "unknown_topic_or_partition"],
  ["pattern=(", "invalid_regular_expression"],
  ["pattern=a&cursor=1.x", "invalid_request"],
  ["pattern=a&cursor=1", "invalid_request"],
  ["pattern=a&credit=1", "invalid_request"],
])("?%s is refused with %s", async (query, code) => {
  expect((await door.ask(`GET /v1/tail?${query}`)).json.code).toBe(code);
});

test("a cursor of some partitions is refused: others would share its feed", async () => {
  await door.ask("POST /v1/topics", { name: "a", partitions: 2 });
  const { cursor } = (await door.ask("GET /v1/topics/a/records?partition=1")).json;
  const answer = await fetch(`${served.url}/v1/tail?topic=a&cursor=1.${cursor}`);
  await answer.body?.cancel();
  expect(answer.status).toBe(400);
});

/** A socket behind its handshake; `until` gives all that came, as hex, once that holds the text. */
async function rawSocket() {
  const socket = connect(served.port, "127.0.0.1").on("error", () => undefined);
  const chunks = socket[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  let hex = "";
  const until = async (wanted: string): Promise<string> => {
    while (!hex.includes(wanted)) hex += (await chunks.next()).value.toString("hex");
    return hex;
  };
  socket.write(
    "GET /v1/tail?pattern=a&credit=0 HTTP/1.1\r\nHost: localhost\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n" +
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
  );
  await until(Buffer.from("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=").toString("hex"));
  return { until, send: (frames: string) => socket.write(Buffer.from(frames, "hex")) };
}

const masked = (first: string, text: string): string =>
  `${first}${(0x80 + text.length).toString(16)}00000000${Buffer.from(text).toString("hex")}`;

test.each([
  [
    "a ping amid a message",
    masked("01", '{"cre') + masked("89", "hi") + masked("80", 'dit":1}') + masked("88", ""),
    "8a026869880203e8",
  ],
  ["3,000 pongs, then a ping", masked("8a", "").repeat(3_000) + masked("89", "hi"), "8a026869"],
  ["no mask", "8100", "880203ea"],
  ["a reserved bit", masked("c1", ""), "880203ea"],
  ["an unknown opcode", masked("83", ""), "880203ea"],
  ["a continuation of nothing", masked("80", ""), "880203ea"],
  ["a ping in pieces", masked("09", ""), "880203ea"],
  ["a close code that is never sent", "88820000000003ed", "880203ea"],
  ["text that is no UTF-8", "818100000000ff", "880203ef"],
  ["a huge length", "81ff7fffffffffffffff", "880203f1"],
  ["many small pieces", masked("01", "") + masked("00", "x".repeat(100)).repeat(11), "880203f1"],
])("frames: %s", async (_, frames, answer) => {
  const socket = await rawSocket();
  socket.send(frames);
  expect(await socket.until(answer)).toEndWith(answer);
});

test("a caller that answers no ping is closed", async () => {
  const socket = await rawSocket();
  door.world.advance(50_000);
  expect(await socket.until(Buffer.from("not answered").toString("hex"))).toContain("8900");
});

test("under auth: tickets, keys of a token, foreign pages, and a right that ends", async () => {
  const shop = await startShop();
  try {
    await shop.ask(shop.admin, "POST /v1/topics", { name: "secrets" });
    await shop.order("ann", "bob", "ann");
    const made = async (key: string, topicPrefix: string) =>
      `pattern=.*&from=earliest&ticket=${(await shop.ask(key, "POST /v1/tickets", { topicPrefix }))["ticket"]}`;
    const query = await made(await shop.tokenOf("ann"), "");
    const tail = await openTail(shop.url, query);
    expect(tail.first["topics"]).toEqual(["orders"]);
    await shop.order("bob", "ann");
    expect((await tail.take(3)).values).toEqual(Array(3).fill("orders:for ann"));
    const narrow = await openTail(shop.url, await made(shop.admin, "sec"));
    expect(narrow.first["topics"]).toEqual(["secrets"]);
    expect(await shop.status(await shop.tokenOf("ann"), "GET /v1/tail?topic=secrets")).toBe(403);
    for (const refused of [
      () => openTail(shop.url, "pattern=.*"),
      () => openTail(shop.url, query, { origin: "https://evil.example" }),
    ])
      expect(await refused().catch(() => "refused")).toBe("refused");
    const deny = { ...aclOf("shop", "read", "topic", "orders"), permission: "deny" } as const;
    await addAcls(shop.security, theNode, [deny]);
    expect(await tail.closed).toBe(1008);
    expect(tail.unread.at(-1)).toMatchObject({ problem: { code: "topic_authorization_failed" } });
  } finally {
    await shop.stop();
  }
}, 30_000);

test("in a cluster, topics that are made through another node join, and a killed leader ends no tail", async () => {
  await using cluster = await startCluster({ nodes: 3 });
  await cluster.formed();
  const tail = await openTail(cluster.urls[2], "pattern=c.*");
  const send = (through: number, topic: string) =>
    fetch(`${cluster.urls[through]}/v1/topics/${topic}/webhook`, {
      method: "POST",
      body: "x",
      headers: { "idempotency-key": `k${through}` },
    });
  for (let i = 0; i < 5; i++) await send(0, `c${i}`);
  expect((await tail.take(5)).values.sort()).toEqual([0, 1, 2, 3, 4].map((i) => `c${i}:x`));
  await cluster.kill(1);
  for (let i = 0; i < 5; i++) while (!(await send(1, `c${i}`)).ok) continue;
  expect(new Set((await tail.take(5)).values).size).toBe(5);
}, 60_000);
