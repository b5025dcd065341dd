// A tail of more partitions with news than one read takes.

import { expect, spyOn, test } from "bun:test";
import { EventReader } from "./events.ts";
import { openDoor } from "./harness.ts";

test("each read of a tail begins with a partition that the one before had no room for", async () => {
  const node = await openDoor();
  await using _ = { [Symbol.asyncDispose]: () => node.close() };
  const partitions = 60;
  await node.ask("POST /v1/topics", { name: "t", partitions });
  const write = (partition: number) =>
    node.ask(`POST /v1/topics/t/partitions/${partition}/records`, {
      records: [{ value: "x".repeat(6_000) }],
    });
  for (let partition = 0; partition < partitions; partition++) await write(partition);
  const { records } = node.broker;
  const usual = records.fetch.bind(records);
  let reads = 0;
  // Writers keep up with it.
  using _busy = spyOn(records, "fetch").mockImplementation(async (request) => {
    const fetched = await usual(request);
    if ("ok" in fetched || ++reads > partitions) return fetched;
    for (const one of fetched.partitions)
      if (one.ok && one.batches.length > 0) await write(one.partition);
    return fetched;
  });
  const events = new EventReader(await node.send("GET /v1/topics/t/tail?from=earliest"));
  const shown = new Set<unknown>();
  let count = 0;
  for (; shown.size < partitions; count++) shown.add((await events.record()).json.partition);
  expect(count).toBe(partitions);
});
