// `_schemas` as other registries see it and write it.

import { expect, test } from "bun:test";
import { RegistryState } from "../../src/registry/state.ts";
import { readTopic } from "../../src/testing/records.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { recordOf, registryAt } from "./client.ts";

async function start() {
  const node = await startSecureNode({ kafka: null });
  await node.allow("ANONYMOUS", "all", "topic", "*");
  const read = async () => {
    const records = await readTopic(node.url, "_schemas", { enough: () => false, waitMsMax: 0 });
    return records.map(({ key, value }) => [key, value]);
  };
  const write = (key: string, value: string) =>
    node.send(null, "POST /v1/topics/_schemas/records", { records: [{ key, value }] });
  return {
    ...node,
    read,
    write,
    ask: registryAt(node.node.registry, { authorization: `Bearer ${node.admin}` }),
  };
}

test("records are Confluent's, byte for byte, and reading makes no topic", async () => {
  await using node = await start();
  expect((await node.ask("GET /subjects")).text).toBe("[]");
  expect(node.node.broker.topics.named("_schemas")).toBeNull();
  await node.ask("PUT /config", { compatibility: "full" });
  await node.ask("POST /subjects/:.eu:a/versions", { schema: "{}", schemaType: "JSON" });
  await node.ask("DELETE /subjects/:.eu:a");
  expect((await node.read()).flat()).toEqual([
    '{"keytype":"CONFIG","subject":null,"magic":0}',
    '{"compatibilityLevel":"FULL"}',
    '{"keytype":"CONTEXT","tenant":"default","context":".eu","magic":0}',
    '{"tenant":"default","context":".eu"}',
    '{"keytype":"SCHEMA","subject":":.eu:a","version":1,"magic":1}',
    '{"subject":":.eu:a","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":false}',
    '{"keytype":"DELETE_SUBJECT","subject":":.eu:a","magic":0}',
    '{"subject":":.eu:a","version":1}',
  ]);
}, 60_000);

test("another registry's topic is read, taken over, and given back", async () => {
  await using node = await start();
  const { ask, write } = node;
  await node.node.broker.topics.create({ name: "_schemas", partitions: 1 });
  const key = '{"subject": "a", "version": 1, "magic": 1, "keytype": "SCHEMA"}';
  const spaced = JSON.stringify(JSON.parse(recordOf("x")), null, 2);
  await write("no JSON", "{");
  await write(key, JSON.stringify({ subject: "a", version: 1, id: 41, schema: spaced }));
  const register = async (field: string) =>
    (await ask("POST /subjects/a/versions", { schema: recordOf(field) })).json;
  expect(await register("x")).toMatchObject({ id: 41 });
  expect(await register("y")).toMatchObject({ error_code: 42205 });

  await ask("POST /take-over", {});
  expect((await write(key, "{}")).status).toBe(400);
  expect(await register("y")).toMatchObject({ id: 42, version: 2 });
  await ask("DELETE /subjects/a");
  await ask("DELETE /subjects/a?permanent=true");
  expect(await node.read()).toContainEqual([key, null]);

  await ask("POST /take-over", { writer: "external" });
  expect((await write("no JSON", "{")).status).toBe(200);
}, 60_000);

test.each<[string, [offset: number, seq: number | undefined, schema: string | null][]]>([
  [
    "a race",
    [
      [5, 5, "won"],
      [6, 5, "lost"],
      [7, 4, "lost"],
    ],
  ],
  [
    "a race, copied to lower offsets",
    [
      [4, 5, "won"],
      [5, 5, "lost"],
    ],
  ],
  [
    "a retry, copied to higher offsets",
    [
      [16, 5, "lost"],
      [17, 7, "won"],
    ],
  ],
  [
    "a copy that repeats records",
    [
      [0, 7, "won"],
      [1, 5, null],
      [2, 7, "won"],
    ],
  ],
  [
    "a second Redpanda on a copy",
    [
      [0, 9, "old"],
      [1, 1, "won"],
    ],
  ],
  [
    "a take-over",
    [
      [5, 5, "old"],
      [6, undefined, "won"],
    ],
  ],
])("of Redpanda's writes the right one holds after %s", (_, writes) => {
  const state = new RegistryState();
  for (const [offset, seq, schema] of writes) {
    const key = JSON.stringify({ keytype: "SCHEMA", subject: "a", version: 1, seq, node: offset });
    state.apply({ key, value: schema && JSON.stringify({ id: 1, schema }), offset });
  }
  expect(state.withId(1)).toMatchObject([{ schema: "won" }]);
  // A loser that stayed in the log would count once compaction had taken the winner.
  const removal = state.encode({ keytype: "SCHEMA", subject: "a", version: 1, value: null });
  expect(removal).toHaveLength(writes.filter(([, , schema]) => schema !== null).length + 1);
});
