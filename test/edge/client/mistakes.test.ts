// What a program without a type checker may pass.

import { expect, test } from "bun:test";
import { connect, type Client } from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";
import { receipts, scripted } from "./scripted-node.ts";

const record = { value: "x" };
const unset = undefined as never;

const rows: [string, (client: Client) => unknown][] = [
  ['no option "key"', (client) => client.send("t", record, { key: "k" } as never)],
  ['no option "key"', (client) => client.producer().send("t", record, { key: "k" } as never)],
  ['no option "ack"', (client) => client.producer({ ack: "all-regions" } as never)],
  ['no option "partition"', (client) => client.read("t", { partition: 0 } as never)],
  ['no option "cursor"', (client) => client.readBackwards("t", { cursor: "c" } as never)],
  ['no option "cursor"', (client) => client.consume("t", { cursor: "c" } as never)],
  ['no option "where"', (client) => client.group("g").consume("t", { where: "a:1" } as never)],
  ['no option "apiKey"', () => connect("http://one", { apiKey: "secret" } as never)],
  ["consistency must be", (client) => client.read("t", { consistency: "strong" as never })],
  ["consistency must be", (client) => client.read("t", { consistency: "bounded=0.5s" })],
  ["from is empty", (client) => client.consume("t", { from: { cursor: null as never } }).open()],
  ["from is empty", (client) => client.consume("t", { from: { cursor: unset } }).next()],
  ["from is empty", (client) => client.consume("t", { from: { offset: unset } }).next()],
  ["from is empty", (client) => client.read("t", { from: { cursor: unset } })],
  ["from is empty", (client) => client.read("t", { from: Promise.resolve("latest") as never })],
  ["partitions is an empty", (client) => client.consume("t", { partitions: [] }).open()],
  [
    "partitions is an empty",
    (client) => client.consume("t", { partitions: [], from: { cursor: "256~a~b" } }).next(),
  ],
  ["topics is an empty", (client) => client.admin.stats({ topics: [] })],
  ["topics is an empty", (client) => client.admin.followStats({ topics: [] }).next()],
  ['no option "expect"', ({ admin }) => admin.setFence("t", { token: "a", expect: "b" } as never)],
  ["got Infinity", ({ admin }) => admin.alterConfigs("t", { "retention.ms": Infinity })],
  ["got Map", ({ admin }) => admin.createTopic("t", { configs: new Map([["a", 1]]) as never })],
  ["must be an object", (client) => client.consume("t", (() => 0) as never)],
  ["name must be text", (client) => client.consume(["a", "b"] as never).open()],
  ["name must be text", (client) => client.send(unset, record)],
  ["name must be text", (client) => client.producer().send(unset, record)],
  ["name must be text", (client) => client.group(unset).consume("t")],
];

test.each(rows)("is refused before anything is asked (%#): %s", async (words, call) => {
  const { client, asked } = scripted([], { retryMsMax: 0 });
  const thrown = await Promise.try(call, client).catch((error: unknown) => error);
  expect(thrown).toMatchObject({ code: "invalid_option", message: expect.stringContaining(words) });
  expect(asked).toEqual([]);
});

test("an idempotencyKey of null is no key that writes share", async () => {
  const { client, asked } = scripted([receipts(0), receipts(1), receipts(2)]);
  const options = { idempotencyKey: null as never };
  await client.send("t", record, options);
  await client.send("t", record, options);
  await client.atomically([{ topic: "t", ...record }], {
    ...options,
    fence: { id: "f", epoch: 0 },
  });
  const [first, second, fenced] = asked.map(({ headers }) => headers["idempotency-key"]);
  expect(first).not.toBe(second);
  expect(fenced).toBeUndefined();
});

test("a time limit of Infinity does not expire at once", async () => {
  let hasFired = false;
  const cancel = defaultEnvironment.setTimer(Infinity, () => (hasFired = true));
  await new Promise<void>((resolve) => defaultEnvironment.setTimer(2, resolve));
  cancel();
  expect(hasFired).toBe(false);
});

test.each([
  ["Headers", new Headers({ "x-team": "a, b" })],
  ["a Map", new Map([["x-team", "a, b"]])],
  [
    "pairs",
    [
      ["x-team", "a"],
      ["x-team", "b"],
    ],
  ],
] as const)("a request's headers may be %s", async (_, headers) => {
  const [always, once] = [scripted([receipts(0)], { headers }), scripted([Response.json({})])];
  await always.client.send("t", record);
  await once.client.fetch("/v1/topics", { headers });
  for (const { asked } of [always, once]) expect(asked[0].headers["x-team"]).toBe("a, b");
});
