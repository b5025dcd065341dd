// A request that is refused after a part of it was applied does not say sideEffects "none".

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { Fault, refuse } from "../../src/errors.ts";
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

test("a poll that has committed", async () => {
  const { token } = await ask("poll", { topics: ["a"] });
  await writeUndecodable();
  const refusal = await ask("poll", { token, decode: true });
  expect(refusal).toMatchObject({ code: "request_timed_out", sideEffects: "unknown" });
}, 30_000);

test("a leave that has committed", async () => {
  const { token } = await ask("poll", { topics: ["a"] });
  const { groups } = node.broker;
  const usual = groups.ask.bind(groups);
  spyOn(groups, "ask")
    .mockImplementationOnce(usual)
    .mockResolvedValueOnce(refuse("policy_violation", "No"));
  expect(await ask("leave", { token })).toMatchObject({
    code: "policy_violation",
    sideEffects: "unknown",
  });
}, 30_000);

test("a poll that has committed nothing", async () => {
  const refusal = await ask("poll", { topics: ["a"], from: "none" });
  expect(refusal).toMatchObject({ code: "no_committed_offset", sideEffects: "none" });
}, 30_000);

async function writeUndecodable(): Promise<void> {
  await node.ask("POST /v1/topics/a/partitions/0/records", {
    records: [{ value: "\0\0\0\0\x01x" }],
  });
  spyOn(node.broker, "schemas").mockImplementation(() =>
    Promise.reject(new Fault("request_timed_out", "The registry is silent")),
  );
}

test("a lease that has settled others, and cannot decode", async () => {
  const ack = (await ask("lease", { topics: ["a"] })).records.map((one) => one["lease"]);
  await writeUndecodable();
  const refusal = await ask("lease", { topics: ["a"], ack, decode: true });
  expect(refusal).toMatchObject({ code: "request_timed_out", sideEffects: "unknown" });
}, 30_000);
