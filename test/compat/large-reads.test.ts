// Many readers of large records take turns, at every door that shows records: else a hundred of them stop the node for seconds.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Turns } from "../../edge/server/turns.ts";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const large = "x".repeat(900_000);
const stream = "/compat/durable-streams/v1/stream/large";
const records = "/compat/s2/v1/streams/large/records";

async function ask(line: string, body?: object): Promise<string> {
  const [method, path] = line.split(" ");
  const headers = { "content-type": "application/json", "s2-basin": "my-basin" };
  return await (
    await fetch(broker.url + path, { method, headers, body: JSON.stringify(body) })
  ).text();
}

await ask(`PUT ${stream}`, [large]);
await ask("POST /compat/s2/v1/basins", {
  basin: "my-basin",
  config: { create_stream_on_append: true },
});
await ask(`POST ${records}`, { records: [{ body: large }] });
const lease = (group: string) => ask(`POST /v1/groups/${group}/lease`, { topics: ["large"] });

test.each([
  ["Durable Streams", () => ask(`GET ${stream}`)],
  ["S2", () => ask(`GET ${records}?seq_num=0`)],
  ["a lease", () => lease("first")],
])("%s asks for a turn", async (_, read) => {
  using asked = spyOn(Turns.prototype, "now");
  expect((await read()).length).toBeGreaterThan(large.length);
  expect(asked.mock.calls[0][1]).toBeGreaterThan(large.length);
});

test("a lease for which there is no room is made anew, and counts once", async () => {
  using _full = spyOn(Turns.prototype, "take").mockResolvedValueOnce(null);
  expect(JSON.parse(await lease("second"))).toMatchObject({ records: [{ deliveryCount: 1 }] });
});
