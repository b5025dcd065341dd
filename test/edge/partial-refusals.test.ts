// A request that is refused after a part of it was applied does not say sideEffects "none".

import { afterEach, beforeEach, expect, test } from "bun:test";
import { openDoor, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  for (const topic of ["a", "b"])
    await node.ask(`POST /v1/topics/${topic}/partitions/0/records`, { records: [{ value: "x" }] });
});
afterEach(() => node.close());

const ask = async (verb: string, body: object) =>
  (await node.ask(`POST /v1/groups/g/${verb}`, body)).json;

const remove = async () => (await node.ask("DELETE /v1/groups/g/offsets?topic=a&topic=b")).json;

test("a deletion of offsets that spares a member's topic", async () => {
  await ask("offsets", { offsets: [{ topic: "b", partition: 0, offset: 1 }] });
  await ask("join", { topics: ["a"] });
  const code = "group_subscribed_to_topic";
  expect(await remove()).toMatchObject({ code, sideEffects: "unknown" });
  expect(await remove()).toMatchObject({ code, sideEffects: "none" });
}, 30_000);

test("a lease that has settled others", async () => {
  const ack = (await ask("lease", { topics: ["a"] })).records.map((one) => one["lease"]);
  const topics = ["missing"];
  expect(await ask("lease", { topics })).toMatchObject({ status: 404, sideEffects: "none" });
  const refusal = await ask("lease", { topics, ack });
  expect(refusal).toMatchObject({ status: 404, sideEffects: "unknown" });
}, 30_000);
