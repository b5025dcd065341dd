import { afterAll, expect, test } from "bun:test";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import type { KafkaOptions } from "../../src/node/kafka-options.ts";
import { startNode, type RunningNode } from "../../src/node/node.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { tlsOf } from "../transport/certificates.ts";
import { requestBytes, WireClient } from "./wire-client.ts";

const first = await startBroker();
afterAll(() => first[Symbol.asyncDispose]());
const taken = { host: "127.0.0.1", port: Number(first.kafka.split(":")[1]) };

async function start(kafka: KafkaOptions, messages: string[] = []): Promise<RunningNode> {
  const node = await startNode({
    storage: { memory: createMemoryStore() },
    http: { host: "127.0.0.1", port: 0, loopback: true },
    kafka,
    version: "0.1.0",
    log: { level: "info", write: (_, message) => void messages.push(message) },
  });
  if ("heldBy" in node) throw new Error("The store is in memory");
  return node;
}

test("beyond max.connections the quietest connection makes room", async () => {
  await using broker = await startBroker({ settings: { "max.connections": "1" } });
  const asked = { name: "ApiVersions", version: 0, body: {} };
  await using quiet = await WireClient.connect(broker.kafka);
  await quiet.ask(asked);
  await using next = await WireClient.connect(broker.kafka);
  expect(await next.ask(asked)).toMatchObject({ errorCode: 0 });
  expect(await quiet.frame()).toBeNull();
});

test("a port that nobody asked for may be the next free one, and that is said", async () => {
  const messages: string[] = [];
  const node = await start({ listen: taken, advertise: null, isMovable: true }, messages);
  await node.stop({ graceMs: 0 });
  expect(Number(node.kafka?.split(":")[1])).toBeGreaterThan(taken.port);
  expect(messages).toContain("The usual port of Kafka is taken, so the next free one is used");
});

test("a port that was asked for must be free", async () => {
  const starting = start({ listen: taken, advertise: null, isMovable: false });
  expect(await starting.catch((fault: unknown) => fault)).toMatchObject({
    members: { port: "kafka" },
    cause: { code: "EADDRINUSE" },
  });
});

test("a node that a test kills ends a connection whose request it will never answer", async () => {
  await using cluster = await startCluster({
    nodes: 1,
    settings: { "group.initial.rebalance.delay.ms": "60000" },
  });
  await using client = await WireClient.connect(cluster.kafka);
  const protocols = [{ name: "any", metadata: new Uint8Array(0) }];
  const body = {
    groupId: "g",
    sessionTimeoutMs: 60_000,
    memberId: "",
    protocolType: "any",
    protocols,
  };
  const versions = requestBytes({ name: "ApiVersions", version: 0, body: {} });
  await client.send(
    Buffer.concat([versions, requestBytes({ name: "JoinGroup", version: 0, body })]),
  );
  await client.frame();
  await cluster.kill(1);
  expect(await client.frame()).toBeNull();
});

test("a Kafka client at the HTTP port gets nothing to take for a length, and the log says so once", async () => {
  const messages: string[] = [];
  const node = await start({ listen: taken, advertise: null, isMovable: true }, messages);
  const heard: string[] = [];
  for (const correlationId of [1, 0x0a0a]) {
    await using client = await WireClient.connect(`127.0.0.1:${node.port}`);
    await client.send(requestBytes({ name: "ApiVersions", version: 0, body: {}, correlationId }));
    heard.push(await client.untilClosed());
  }
  await node.stop({ graceMs: 0 });
  expect(heard).toEqual(["", ""]);
  expect(messages.filter((message) => message.includes("to the HTTP port"))).toHaveLength(1);
});

test("the log tells of plain text at a port with TLS", async () => {
  const warned = Promise.withResolvers<unknown[]>();
  await using node = await startSecureNode({
    tls: tlsOf("server"),
    log: {
      level: "warn",
      write: (_, ...line) => void (line[0].startsWith("Plain") && warned.resolve(line)),
    },
  });
  await using client = await WireClient.connect(node.kafka);
  await client.send(requestBytes({ name: "ApiVersions", version: 0, body: {} }));
  expect(await warned.promise).toEqual([
    "Plain text was spoken to the Kafka port, which has TLS",
    { from: "127.0.0.1" },
  ]);
});

test("a warning of one kind hides none of another", async () => {
  const messages: string[] = [];
  const node = await start({ listen: taken, advertise: null, isMovable: true }, messages);
  const tlsHello = Buffer.from("1603010200010001fc0303", "hex");
  const negativeSize = Buffer.alloc(12, 0xff);
  messages.length = 0;
  for (const bytes of [tlsHello, negativeSize]) {
    await using client = await WireClient.connect(node.kafka!);
    await client.send(bytes);
    await client.frame();
  }
  await node.stop({ graceMs: 0 });
  expect(messages.filter((one) => one.includes("Kafka port"))).toEqual([
    "TLS was spoken to the Kafka port, which has none",
    "A connection to the Kafka port was closed",
  ]);
});
