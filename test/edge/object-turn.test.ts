// Bodies that are read in steps stay in memory side by side, as objects: each has a turn for those.

import { expect, spyOn, test } from "bun:test";
import { JsonReader } from "../../edge/server/json-reader.ts";
import { RouteContext } from "../../edge/server/route-context.ts";
import { openDoor } from "./harness.ts";

/** 76 KB, and a turn for 2.5 MB: six fit into a lane. */
const dense = `{"a":[${"[], ".repeat(19_000)}[]]}`;

test.each(["/compat/registry/subjects/s", "/compat/upstash/fetch"])(
  "of many dense bodies for %s, few are read at once",
  async (path) => {
    const node = await openDoor();
    using begun = spyOn(JsonReader.prototype, "passMark");
    const atOnce: number[] = [];
    using _ = spyOn(JsonReader.prototype, "finish").mockImplementation(() => {
      atOnce.push(begun.mock.calls.length - atOnce.length);
    });
    const init = { body: dense, headers: { "content-type": "application/json" } };
    await Promise.all(Array.from({ length: 12 }, () => node.send(`POST ${path}`, init)));
    await node.close();
    expect(atOnce).toHaveLength(12);
    expect(Math.max(...atOnce)).toBeLessThanOrEqual(6);
  },
);

test("of many dense bodies for the door's own routes, few are kept as objects at once", async () => {
  const node = await openDoor();
  using begun = spyOn(JsonReader.prototype, "passMark");
  const atOnce: number[] = [];
  using _ = spyOn(RouteContext.prototype, "keep").mockImplementation(() => {
    atOnce.push(begun.mock.calls.length - atOnce.length);
  });
  const init = { body: dense, headers: { "content-type": "application/json" } };
  await Promise.all(Array.from({ length: 12 }, () => node.send("POST /v1/topics", init)));
  await node.close();
  expect(atOnce).toHaveLength(12);
  expect(Math.max(...atOnce)).toBeLessThanOrEqual(6);
});
