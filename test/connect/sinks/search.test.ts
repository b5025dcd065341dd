// Records that the search sink must not send, or that a cluster refuses with their whole request.

import { expect, test } from "bun:test";
import type { RawConfig } from "../../../src/connect/config.ts";
import { searchSink } from "../../../src/connect/connectors/search/search.ts";
import type { ConnectRecord } from "../../../src/connect/data.ts";
import { failureOf, openSink, partitionOf, placed } from "./open-sink.ts";

/** Of one record from the topic t, at a cluster that answers each bulk request with `bulk`. */
async function outcomeOf(
  record: Partial<ConnectRecord>,
  { settings = {}, bulk }: { settings?: RawConfig; bulk?: Response } = {},
): Promise<string> {
  using server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch({ method, url }) {
      if (url.includes("/_bulk")) return bulk ?? Response.json({ errors: false, items: [] });
      return Response.json({}, { status: method === "GET" && url.includes("/_doc/") ? 404 : 200 });
    },
  });
  const connection = { "connection.url": server.url.origin, ...settings };
  await using sink = await openSink(searchSink, connection, { partitions: [partitionOf("t")] });
  return await failureOf(sink.write(placed({ topic: "t" }, [{ value: { a: 1 }, ...record }])));
}

test("half of a sign in a field's name is refused, for two such break the index", async () => {
  expect(await outcomeOf({ value: { a: [{ "b\ud83d": 1 }] } })).toStartWith("DataError");
  expect(await outcomeOf({ value: { "😀\\ud83d": "\ud83d" } })).toBe("no failure");
});

test.each([
  ["x_content_parse_exception", "DataError"],
  ["action_request_validation_exception", "Error"],
])("a request that is refused by %s ends in %s", async (type, name) => {
  const bulk = Response.json({ error: { type, reason: "because" } }, { status: 400 });
  const settings = { "write.method": "upsert" };
  expect(await outcomeOf({}, { settings, bulk })).toStartWith(`${name}:`);
});

test("a row's route that is no index's name is the row's fault", async () => {
  const settings = { "transforms.u.route.by.field": "place" };
  const unfit = [
    "a b",
    "a,b",
    "*",
    "..",
    ".kibana",
    "__a",
    "_",
    "ü".repeat(128),
    "Rivulet-Connect",
  ];
  for (const topic of unfit)
    expect(await outcomeOf({ topic }, { settings }), topic).toStartWith("DataError");
  for (const topic of ["t", "München", "_a.b-c"])
    expect(await outcomeOf({ topic }, { settings }), topic).toBe("no failure");
});
