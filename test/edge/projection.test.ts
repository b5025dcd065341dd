import { afterAll, expect, test } from "bun:test";
import * as fc from "fast-check";
import { parseProjection } from "../../edge/server/projection.ts";
import { openDoor } from "./harness.ts";

function projected(fields: string, json: string): string | null {
  const projection = parseProjection(fields);
  return "ok" in projection ? projection.detail : projection.apply(json);
}

test.each([
  ["n,id", '{"id":9007199254740993,"x":1,"n":1.50e3}', '{"id":9007199254740993,"n":1.50e3}'],
  ["a.b, c", '{ "a": {"b": [1], "z": 2}, "c": null }', '{"a":{"b":[1]},"c":null}'],
  ["a.b,a", '{"a":{"b":1,"z":2}}', '{"a":{"b":1,"z":2}}'],
  ["a,a.b", '{"a":{"b":1,"z":2}}', '{"a":{"b":1,"z":2}}'],
  ["a.b", '{"a":[{"b":1,"z":2},7,[{"z":3}]]}', '{"a":[{"b":1},null,[{}]]}'],
  ["a.b,gone", '{"a":7}', "{}"],
  ['"a.b","c,d",é', '{"a.b":1,"c,d":2,"\\u00e9":3}', '{"a.b":1,"c,d":2,"é":3}'],
  ["a", '{"a":1,"b":}', null],
  ["a", '{"a":1} x', null],
  ["a", "12", null],
  ["a", "[".repeat(100_000), null],
  ["a,,b", "{}", 'fields must be like id,address.city, got "a,,b"'],
  ...["$.id", "$", "$['id']", "a,items[*].sku", "items[0]"].map(
    (path) =>
      [
        path,
        "{}",
        `fields is no JSONPath: write id,items.sku, without $ and [], got "${path}"`,
      ] satisfies [string, string, string],
  ),
  ['$id,"$".a,"b[0]"', '{"$id":1,"$":{"a":2},"b[0]":3}', '{"$id":1,"$":{"a":2},"b[0]":3}'],
  ['"a', "{}", "fields has a quote that is not closed"],
])("fields=%s", (fields, json, wanted) => expect(projected(fields, json)).toBe(wanted));

test("a projection keeps what picking from the parsed value keeps", () => {
  const name = fc.constantFrom("a", "b", "c");
  fc.assert(
    fc.property(fc.dictionary(name, fc.jsonValue()), name, name, (value, ...names) => {
      const picked = Object.entries(value).filter(([one]) => names.some((own) => own === one));
      expect(projected(names.join(), JSON.stringify(value))).toBe(
        JSON.stringify(Object.fromEntries(picked)),
      );
    }),
  );
});

const door = await openDoor();
afterAll(() => door.close());
const values = ['{"id":1,"state":"paid"}', "plain", null];
await door.ask("POST /v1/topics/t/records", { records: values.map((value) => ({ value })) });
const shown = [
  { valueJson: { id: 1 } },
  { value: "plain", valueError: expect.stringContaining("shown whole") },
  { value: null },
];

test("reads in both directions and polls project; filters see the whole value", async () => {
  const read = async (query: string) =>
    (await door.ask(`GET /v1/topics/t/records?fields=id&${query}`)).json.records;
  expect(await read("")).toMatchObject(shown);
  expect(await read("before=latest")).toMatchObject(shown.toReversed());
  expect(await read("where=state:paid&as=auto")).toMatchObject([{ value: '{"id":1}' }]);
  const polled = await door.ask("POST /v1/groups/g/poll", { topics: ["t"], fields: "id" });
  expect(polled.json.records).toMatchObject(shown);
  expect(polled.text).not.toContain("paid");
  expect((await door.ask("GET /v1/topics/t/records?fields=")).status).toBe(400);
});

test("tails with other fields do not share their events", async () => {
  const tails = await Promise.all(
    ["id", "state"].map(async (fields) =>
      (await door.send(`GET /v1/topics/t/tail?fields=${fields}`)).body!.getReader(),
    ),
  );
  await door.ask("POST /v1/topics/t/records", { records: [{ value: values[0] }] });
  for (const [i, tail] of tails.entries()) {
    let text = "";
    while (!text.includes("valueJson")) text += new TextDecoder().decode((await tail.read()).value);
    expect(text).toContain(['"valueJson":{"id":1},', '"valueJson":{"state":"paid"},'][i]);
    await tail.cancel();
  }
});

test("large values of which little is shown all come, over many pages", async () => {
  const records = Array.from({ length: 9 }, (_, id) => ({ valueJson: { id, x: "x".repeat(1e5) } }));
  await door.ask("POST /v1/topics/large/records", { records });
  const read = await door.ask("GET /v1/topics/large/records?fields=id");
  const polled = await door.ask("POST /v1/groups/l/poll", { topics: ["large"], fields: "id" });
  for (const { json } of [read, polled])
    expect(json.records.map((one) => one["valueJson"])).toEqual(records.map((_, id) => ({ id })));
});
