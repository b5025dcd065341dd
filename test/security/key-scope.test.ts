// A token for one key of a topic, against every form of read and write.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, mintToken } from "../../edge/client/client.ts";
import { mediaTypes } from "../../edge/contract/names.ts";
import { routes } from "../../edge/server/door.ts";
import { EventReader } from "../edge/events.ts";
import { ownOrders, startShop, type Shop } from "./shop.ts";

const orders = "/v1/topics/orders";
let shop: Shop;
let ann: string;

beforeAll(async () => {
  shop = await startShop();
  ann = await shop.tokenOf("ann");
  await shop.order("bob", "ann", "anna", "an", "Ann", null, "");
}, 60_000);
afterAll(() => shop.stop());

async function keysRead(token: string, path: string, headers = {}): Promise<string[]> {
  const answer = await shop.send(token, `GET ${path}`, undefined, headers);
  const text = await answer.text();
  expect([answer.status, text.includes("highWatermark")]).toEqual([200, false]);
  return Array.from(text.matchAll(/"key":"?(\w*)/g), ([, key]) => key).sort();
}

test("these routes, and no others, take a token for some keys", () => {
  expect(
    routes.filter(({ byKey, id }) => byKey && !id.endsWith("ById")).map(({ id }) => id),
  ).toEqual([
    "tailTopics",
    "writeRecords",
    "writeWebhook",
    "readRecords",
    "tailTopic",
    "putWebhook",
    "patchWebhook",
    "verifyWebhook",
  ]);
});

test.each([
  "",
  "last=1000",
  "timestamp=0",
  "before=latest",
  "keyPrefix=",
  "keyPrefix=a",
  "where=for",
  "where=-key:x",
  "as=preview",
  "waitMs=10",
  "isolation=uncommitted",
])("a read with ?%s has the token's key alone", async (query) => {
  expect(await keysRead(ann, `${orders}/records?${query}`)).toEqual(["ann"]);
});

test("so have lines, reads by id, and what is filtered ahead in steps", async () => {
  const { topicId } = await shop.ask(shop.admin, `GET ${orders}`);
  expect(await keysRead(ann, `/v1/topic-ids/${topicId}/records`)).toEqual(["ann"]);
  expect(await keysRead(ann, `${orders}/records`, { accept: mediaTypes.lines })).toEqual(["ann"]);
  await shop.ask(shop.admin, `POST ${orders}/records`, {
    records: [{ key: "bob", value: "for ".repeat(150_000) }],
  });
  expect(await keysRead(ann, `${orders}/records?where=f+o+r`)).toEqual(["ann"]);
  expect(await keysRead(ann, `${orders}/records?key=bob`)).toEqual([]);
});

test("rows add up, each for its own action and topic", async () => {
  const may = [
    { do: "read", topicPrefix: "ord", keyPrefix: "ann" },
    { do: "read", topic: "orders", key: "Ann" },
    { do: "write", topic: "orders" },
    { do: "read", topic: "*" },
  ];
  expect(await keysRead(await shop.tokenOf("x", { may }), `${orders}/records`)).toEqual([
    "Ann",
    "ann",
    "anna",
  ]);
});

test.each([
  "GET ",
  "GET /offsets?at=latest",
  "GET /histogram",
  "GET /records?partition=0",
  "GET /records?offset=0",
  "GET /records?as=raw",
  "GET /tail?partition=0",
  "GET /partitions/0/records",
  "POST /partitions/0/records",
  "PUT /partitions/0/fence",
])("%s does not follow from it", async (line) => {
  expect(await shop.status(ann, line.replace(" ", ` ${orders}`))).toBe(403);
});

test("nor do batches, producers, transactions, groups or new topics", async () => {
  const may = [
    ...ownOrders("ann"),
    { do: "read", group: "g" },
    { do: "write", topic: "new", key: "ann" },
  ];
  const token = await shop.tokenOf("ann", { may });
  const record = { key: "ann", value: "x" };
  expect([
    await shop.status(token, `GET ${orders}/records`, undefined, { accept: mediaTypes.batches }),
    await shop.status(token, "POST /v1/producers"),
    await shop.status(token, "POST /v1/transactions", {
      records: [{ topic: "orders", ...record }],
    }),
    await shop.status(token, "POST /v1/groups/g/poll", { topics: ["orders"] }),
    await shop.status(token, "POST /v1/topics/new/records", { records: [record] }),
  ]).toEqual([403, 403, 403, 403, 403]);
});

async function post(path: string, type: string, body: string, more = {}): Promise<Response> {
  const headers = {
    authorization: `Bearer ${await shop.tokenOf("cy")}`,
    "content-type": type,
    ...more,
  };
  return await fetch(shop.url + orders + path, { method: "POST", headers, body });
}

test.each([
  [
    "/records",
    mediaTypes.json,
    '{"records":[{"key":"cy","value":"x"},{"key":"KEY","value":null}]}',
  ],
  ["/records", mediaTypes.lines, '{"key":"KEY","value":"x"}\n'],
  ["/records?key=KEY", mediaTypes.text, "x"],
  ["/webhook?key=KEY", mediaTypes.text, "x"],
  ["/webhook?each=line&key=KEY", mediaTypes.text, "x\ny\n"],
])("a write to %s as %s must carry the key", async (path, type, body) => {
  const statusOf = async (key: string) =>
    (await post(path.replace("KEY", key), type, body.replace("KEY", key))).status;
  expect([await statusOf("cy"), await statusOf("cyril"), await statusOf("")]).toEqual([
    200, 403, 403,
  ]);
});

test.each(["hub.mode=subscribe&hub.challenge=12&hub.verify_token=v", "challenge=12"])(
  "a sender that may write some keys can verify its webhook's URL by %s",
  async (query) => {
    const path = `${orders}/webhook?key=ann&${query}`;
    const answer = await shop.send(ann, `GET ${path}`);
    expect([answer.status, await answer.text()]).toEqual([200, "12"]);
  },
);

test("lines end at the first foreign key; no partition, condition or sequence can be named", async () => {
  const lines = await post(
    "/records",
    mediaTypes.lines,
    '{"key":"cy","value":"x"}\n{"key":"dan","value":"x"}\n',
  );
  expect(await lines.text()).toMatch(/"offset".*\n.*topic_authorization_failed/);
  expect(await keysRead(await shop.tokenOf("dan"), `${orders}/records`)).toEqual([]);
  for (const record of ['"key":"cy","partition":0', '"key":null'])
    expect(
      (await post("/records", mediaTypes.json, `{"records":[{${record},"value":"x"}]}`)).status,
    ).toBe(403);
  for (const name of ["rivulet-producer-id", "rivulet-expected-offset", "rivulet-fence"])
    expect((await post("/records?key=cy", mediaTypes.text, "x", { [name]: "0" })).status).toBe(400);
});

test("tails of one URL share no records across rights", async () => {
  const prefixed = await shop.tokenOf("x", {
    may: [{ do: "read", topic: "orders", keyPrefix: "eve" }],
  });
  const tails = [];
  for (const token of [shop.admin, prefixed, await shop.tokenOf("eve"), await shop.tokenOf("fay")])
    tails.push(new EventReader(await shop.send(token, `GET ${orders}/tail`)));
  for (const [i, key] of ["gus", "evelyn", "eve", "fay"].entries()) {
    await shop.order(key);
    expect((await tails[i].record()).json["key"]).toBe(key);
  }
  for (const tail of tails) await tail.cancel();
});

test("the client writes, reads and follows with it; a foreign record fails alone", async () => {
  const token = await mintToken(shop.privateKey, {
    issuer: "shop",
    audience: shop.audience,
    subject: "hal",
    may: ownOrders("hal"),
  });
  const client = connect(shop.url, { token });
  await client.send("orders", { key: "hal", value: "1" });
  const producer = client.producer();
  const sent = await Promise.allSettled(
    ["bob", "hal"].map((key) => producer.send("orders", { key, value: "2" })),
  );
  expect(sent.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
  expect((await client.read("orders")).records).toHaveLength(2);
  expect((await client.readBackwards("orders")).records).toHaveLength(2);
  const tail = client.consume("orders", { from: "earliest" });
  expect((await tail.next()).value?.key).toBe("hal");
  await tail.return();
});
