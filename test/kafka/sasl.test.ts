// Logging in at the Kafka port, by real clients and byte by byte.

import { afterAll, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { Kafka, logLevel, type SASLOptions } from "kafkajs";
import { anonymous } from "../../src/authorize.ts";
import { limits } from "../../src/limits.ts";
import { startBroker } from "../../src/testing/index.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { tlsOf } from "../transport/certificates.ts";
import {
  authenticate,
  bearerMessage,
  clientFinal,
  handshake,
  scramLogin,
  startSaslNode,
  textOf,
} from "./sasl-client.ts";
import { framed, requestBytes, WireClient } from "./wire-client.ts";
import { runLine } from "../cli/memory-terminal.ts";

const node = await startSaslNode();
afterAll(node.stop);
const password = "pässword, with=signs";
await node.addUser("ann", password);
const key = await node.keyOf("ann");
for (const name of ["orders", "salaries"]) await node.node.broker.topics.create({ name });
for (const user of ["ann", "CN=node"]) await node.allow(user, "read", "topic", "orders");

const allTopics = { name: "Metadata", version: 12, body: { topics: null } };
const seesOrders = { topics: [{ name: "orders" }] };

async function expectShutOut(client: WireClient): Promise<void> {
  await client.send(requestBytes(allTopics));
  expect(await client.frame()).toBeNull();
}

test.each<[string, SASLOptions]>([
  ["SCRAM-SHA-256", { mechanism: "scram-sha-256", username: "ann", password }],
  ["SCRAM-SHA-512", { mechanism: "scram-sha-512", username: "ann", password }],
  ["PLAIN with a password", { mechanism: "plain", username: "ann", password }],
  ["PLAIN with a key", { mechanism: "plain", username: "ann", password: key }],
  [
    "PLAIN with a key and its id",
    { mechanism: "plain", username: key.split("_")[1], password: key },
  ],
  [
    "OAUTHBEARER",
    { mechanism: "oauthbearer", oauthBearerProvider: () => Promise.resolve({ value: key }) },
  ],
])("kafkajs logs in by %s, and sees its own topics", async (_, sasl) => {
  const admin = new Kafka({
    brokers: [node.kafkaTls],
    ssl: { ca: node.ca },
    sasl,
    connectionTimeout: 20_000,
    logLevel: logLevel.NOTHING,
  }).admin();
  await admin.connect();
  expect(await admin.listTopics()).toEqual(["orders"]);
  await admin.disconnect();
});

test("kafkajs goes on when it logs in before every request, as it does near a session's end", async () => {
  await using brief = await startSaslNode({ settings: { "connections.max.reauth.ms": "60000" } });
  const admin = new Kafka({
    brokers: [brief.kafkaTls],
    ssl: { ca: brief.ca },
    sasl: { mechanism: "plain", username: "admin", password: brief.admin },
    reauthenticationThreshold: 60_000,
    connectionTimeout: 20_000,
    logLevel: logLevel.NOTHING,
  }).admin();
  await admin.connect();
  for (let n = 0; n < 3; n += 1) expect(await admin.listTopics()).toBeArray();
  await admin.disconnect();
}, 30_000);

test("PLAIN takes a password that begins like an API key", async () => {
  await node.addUser("camper", "rv_park_password");
  await using client = await node.connect();
  await client.ask(handshake("PLAIN"));
  expect((await client.ask(authenticate("\0camper\0rv_park_password")))["errorCode"]).toBe(0);
});

test("an unknown user and a wrong password hear the same, and nothing more", async () => {
  for (const user of ["ann", "nobody"]) {
    await using client = await node.connect();
    expect(await scramLogin(client, { user, password: "wrong" })).toMatchObject({
      errorCode: 58,
      errorMessage: "Invalid user name or password",
    });
    expect(await client.frame()).toBeNull();
  }
});

test.each([
  ["a wrong password", "\0ann\0wrong"],
  ["no password", "\0ann\0"],
  ["another user's key", `\0admin\0${key}`],
  ["somebody to act as", `admin\0ann\0${password}`],
  ["nothing", ""],
])("PLAIN refuses %s", async (_, message) => {
  await using client = await node.connect();
  await client.ask(handshake("PLAIN"));
  expect(await client.ask(authenticate(message))).toMatchObject({ errorCode: 58 });
});

test("OAUTHBEARER tells a wrong token as JSON, then fails", async () => {
  await using client = await node.connect();
  await client.ask(handshake("OAUTHBEARER"));
  const { authBytes } = await client.ask(authenticate(bearerMessage("wrong")));
  expect(textOf(authBytes)).toBe('{"status":"invalid_token"}');
  expect(await client.ask(authenticate(bearerMessage(key)))).toMatchObject({ errorCode: 58 });
});

test.each(["PLAIN", "OAUTHBEARER", "GSSAPI"])(
  "without TLS there is SCRAM, but no %s",
  async (name) => {
    await using client = await WireClient.connect(node.kafka);
    expect(await client.ask(handshake(name))).toMatchObject({
      errorCode: 33,
      mechanisms: ["SCRAM-SHA-256", "SCRAM-SHA-512"],
    });
    expect(await client.frame()).toBeNull();
  },
);

test("SASL out of order, or with auth off, is an illegal state", async () => {
  await using early = await node.connect();
  expect(await early.ask(authenticate(`\0ann\0${key}`))).toMatchObject({ errorCode: 34 });
  await using broker = await startBroker();
  await using needless = await WireClient.connect(broker.kafka);
  expect(await needless.ask(handshake("SCRAM-SHA-256"))).toMatchObject({ errorCode: 34 });
});

test.each([password, "wrong"])(
  "after SaslHandshake 0 the messages have no headers: %s",
  async (given) => {
    await using client = await node.connect();
    await client.ask(handshake("SCRAM-SHA-256", 0));
    const first = "n,,n=ann,r=nonce";
    await client.send(framed(Buffer.from(first)));
    const challenge = textOf(await client.frame());
    await client.send(framed(Buffer.from(clientFinal({ first, challenge, password: given }))));
    if (given !== password) return expect(await client.frame()).toBeNull();
    expect(textOf(await client.frame())).toStartWith("v=");
    expect(await client.ask(allTopics)).toMatchObject(seesOrders);
  },
);

test("a certificate of the clients' CA is a login, one of the nodes' CA is none", async () => {
  await using known = await node.connect(tlsOf("clients"));
  expect(await known.ask(allTopics)).toMatchObject(seesOrders);
  await using other = await node.connect(tlsOf("kafka"));
  await expectShutOut(other);
});

test("a certificate's credential expires with it", async () => {
  const [server, client] = [tlsOf("kafka"), tlsOf("clients")];
  await using secure = await startSecureNode({ tls: { ...server, clientCa: client.ca } });
  const answer = await fetch(`${secure.url}/v1/whoami`, { tls: { ...client, ca: server.ca } });
  expect(await answer.json()).toMatchObject({
    expiresAt: Date.parse(new X509Certificate(client.cert).validTo),
  });
}, 30_000);

test("a stranger cannot make the node hold a large request", async () => {
  await using client = await node.connect();
  await client.send(
    requestBytes({
      name: "ApiVersions",
      version: 3,
      body: { clientSoftwareName: "x".repeat(limits.kafkaStrangerBytesMax - 1) },
    }),
  );
  expect(await client.frame()).toBeNull();
});

test("a stranger cannot make the node hold a thousand small requests", async () => {
  await using client = await node.connect();
  const one = requestBytes({ name: "ApiVersions", version: 0, body: {} });
  await client.send(Buffer.concat(Array.from({ length: 1_000 }, () => one)));
  let answers = 0;
  while ((await client.frame()) !== null) answers += 1;
  expect(answers).toBeLessThan(64);
});

test("strangers take each other's connections, not those of users", async () => {
  await using small = await startSaslNode({ settings: { "max.connections": "8" } });
  await using user = await small.logIn(small.admin);
  await using strangers = new AsyncDisposableStack();
  for (let n = 0; n < 12; n += 1)
    await strangers.use(await small.connect()).ask(handshake("PLAIN"));
  expect(await user.ask(allTopics)).toMatchObject({ errorCode: 0 });
});

test.each(["on", "observe"] as const)(
  "auth %s: strangers are served where an ACL names them, or nothing is refused",
  async (mode) => {
    await using open = await startSecureNode({ auth: { mode } });
    await open.node.broker.topics.create({ name: "orders" });
    if (mode === "on") await open.allow("ANONYMOUS", "read", "topic", "orders");
    await using client = await WireClient.connect(open.kafka);
    expect(await client.ask({ ...allTopics, body: seesOrders })).toMatchObject({
      topics: [{ errorCode: 0 }],
    });
  },
);

test("a removed user, a new password and a revoked token end idle connections", async () => {
  let isRevoked = false;
  node.security.checkToken = () => ({
    ...anonymous,
    principal: "User:ann",
    isRevoked: () => isRevoked,
  });
  const clients = [await node.logIn("token")];
  for (const user of ["bob", "eve"]) {
    await node.addUser(user, password);
    clients.unshift(await node.connect());
    expect(await scramLogin(clients[0], { user, password })).toMatchObject({ errorCode: 0 });
  }
  isRevoked = true;
  await node.send(node.admin, "DELETE /v1/users/bob");
  await node.addUser("eve", "another password");
  for (const client of clients) expect(await client.frame()).toBeNull();
});

const newToken = { name: "CreateDelegationToken", version: 3, body: { maxLifetimeMs: -1 } };

test.each(["expired", "its maker's password is changed"])(
  "a delegation token is its owner until it is %s",
  async (end) => {
    await node.addUser("job", password);
    await node.allow("job", "read", "topic", "orders");
    await using owner = await node.connect();
    await scramLogin(owner, { user: "job", password });
    const { tokenId, hmac } = await owner.ask(newToken);
    const login = {
      user: tokenId as string,
      password: Buffer.from(hmac as Uint8Array).toString("base64"),
      extensions: ",tokenauth=true",
    };
    await using worker = await node.connect();
    await scramLogin(worker, login);
    expect(await worker.ask(allTopics)).toMatchObject(seesOrders);
    expect(await worker.ask(newToken)).toMatchObject({ errorCode: 64 });

    const renew = { name: "RenewDelegationToken", version: 2, body: { hmac } };
    const describe = { name: "DescribeDelegationToken", version: 3, body: { owners: null } };
    await using other = await node.logIn(key);
    expect(await other.ask(renew)).toMatchObject({ errorCode: 63 });
    expect(await other.ask(describe)).toMatchObject({ tokens: [] });
    expect(await owner.ask(renew)).toMatchObject({ errorCode: 0 });
    expect(await owner.ask(describe)).toMatchObject({ tokens: [{ tokenId }] });

    if (end === "expired") await owner.ask({ ...renew, name: "ExpireDelegationToken" });
    else await node.addUser("job", "another password");
    await expectShutOut(worker);
    await using late = await node.connect();
    expect(await scramLogin(late, login)).toMatchObject({ errorCode: 58 });
  },
);

test("renewals of one delegation token that meet all succeed", async () => {
  await using one = await node.logIn(node.admin);
  await using two = await node.logIn(node.admin);
  await using three = await node.logIn(node.admin);
  const { hmac } = await one.ask(newToken);
  const answers = await Promise.all(
    [one, two, three].map((client, i) => {
      const body = { hmac, renewPeriodMs: (i + 1) * 60_000 };
      return client.ask({ name: "RenewDelegationToken", version: 2, body });
    }),
  );
  expect(answers.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);
});

const run = (line: string, input = "") =>
  runLine(line, { input, env: { RIVULET_URL: node.url, RIVULET_TOKEN: node.admin } });

test("rivulet users add needs no right to list the users", async () => {
  await node.allow("provisioner", "alter", "cluster", "kafka-cluster");
  expect((await run("acl add provisioner --deny describe --cluster")).code).toBe(0);
  const env = { RIVULET_URL: node.url, RIVULET_TOKEN: await node.keyOf("provisioner") };
  expect((await runLine("users list", { env })).code).not.toBe(0);
  expect(await runLine("users add fred", { env })).toMatchObject({ code: 0 });
});

test("rivulet users adds, lists and removes", async () => {
  const made = (await run("users add carl")).out.trim();
  expect((await run("users add dora --password-stdin", `${password}\n`)).out).toBe("");
  for (const login of [
    { user: "carl", password: made },
    { user: "dora", password },
  ]) {
    await using client = await node.connect();
    expect(await scramLogin(client, login)).toMatchObject({ errorCode: 0 });
  }
  expect((await run("users list")).out).toContain("carl\tSCRAM-SHA-256,SCRAM-SHA-512");
  expect((await run("users add carl")).err).toContain("former password no longer logs in");
  expect((await run("users add erik")).err).not.toContain("former");
  expect((await run("users remove carl")).code).toBe(0);
  for (const wrong of ["remove carl", "add local", "add ann@corp", "add carl --password-stdin"])
    expect((await run(`users ${wrong}`)).code).toBe(1);
});
