// Writers on Windows put a byte order mark before their JSON. It is stored, and readers of JSON pass over it.

import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { json } from "../../src/streams/serde.ts";
import { startBroker } from "../../src/testing/index.ts";

const value = '\uFEFF{"n":1}';

test.each([{}, { where: "n:1" }, { fields: ["n"] }])("it is read with %j", async (options) => {
  await using broker = await startBroker();
  await broker.send("t", { value });
  const { records } = await connect(broker.url).read("t", options);
  expect(records.map((record) => record.json())).toEqual([{ n: 1 }]);
});

test("it is read by a Streams app", () => {
  expect(json().decode(value)).toEqual({ n: 1 });
});
