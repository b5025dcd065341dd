import { expect, spyOn, test } from "bun:test";
import { partitionsPerStep } from "../../edge/server/steps.ts";
import { openDoor } from "../edge/harness.ts";

test("offsets by time are searched once for each partition, and a few in each step", async () => {
  const door = await openDoor();
  await door.ask("POST /v1/topics", { name: "t", partitions: 100 });
  const asked = spyOn(door.broker.records, "listOffsets");
  const places = Array.from({ length: 1_000 }, (_, at) => ({ topic: "t", partition: at % 100 }));
  const how = { body: JSON.stringify(places) };
  const answer = await door.send("POST /compat/upstash/offsets/5", how);
  expect(await answer.json()).toEqual(places.map((one) => ({ ...one, offset: -1 })));
  const counts = asked.mock.calls.map(([wanted]) => wanted.length);
  expect(counts).toEqual([partitionsPerStep, 100 - partitionsPerStep]);
  await door.close();
});
