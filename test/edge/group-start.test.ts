import { expect, test } from "bun:test";
import type { Broker } from "../../src/broker/broker.ts";
import { systemWorld } from "../../src/world.ts";
import { openDoor, overriding } from "./harness.ts";
import { createDoor } from "./web-door.ts";

const headers = { "content-type": "application/json" };

test("of a poll and its repeat that find different ends, both begin where the first commit says", async () => {
  const node = await openDoor();
  await using _ = { [Symbol.asyncDispose]: () => node.close() };
  await node.ask("POST /v1/topics", { name: "orders", partitions: 1 });
  await node.ask("PATCH /v1/groups/billing/configs", { "consumer.assignment.interval.ms": 0 });
  const wants = { topics: ["orders"], from: "latest" };
  const { token } = (await node.ask("POST /v1/groups/billing/join", wants)).json;
  await node.ask("PATCH /v1/topics/orders", { partitions: 2 });

  const poll = async (broker: Broker) => {
    const door = createDoor({ ...node, broker });
    const request = { method: "POST", headers, body: JSON.stringify({ token }) };
    const answer = await door.fetch(
      new Request("http://localhost/v1/groups/billing/poll", request),
    );
    door.close();
    return await answer.json();
  };
  /** A poll whose commit of a beginning waits for go(). */
  const halted = async () => {
    const [reached, free] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const ask: Broker["groups"]["ask"] = async (request, how) => {
      if ("done" in request && (request.done as unknown[]).length > 0) {
        reached.resolve();
        await free.promise;
      }
      return await node.broker.groups.ask(request, how);
    };
    const answer = poll(overriding(node.broker, { groups: { ask } }));
    await reached.promise;
    return { go: () => (free.resolve(), answer) };
  };

  const repeat = await halted();
  await node.ask("POST /v1/topics/orders/partitions/1/records", { records: [{ value: "new" }] });
  const first = await halted();
  await repeat.go();
  expect(await first.go()).toMatchObject({ records: [{ value: "new" }] });
  const { json } = await node.ask("GET /v1/groups/billing/offsets");
  expect(json.items).toMatchObject([{ offset: 0 }, { partition: 1, offset: 0 }]);
});

test.each(["poll", "join"])(
  "a first %s whose caller has closed its sending side gives no token of a member that has left",
  async (verb) => {
    const node = await openDoor();
    await using _ = { [Symbol.asyncDispose]: () => node.close() };
    await node.ask("POST /v1/topics/orders/records", { records: [{ value: "a" }] });
    // The broker's clock, by which a caller's grace ends.
    const door = createDoor({ ...node, world: systemWorld });
    const body = JSON.stringify({ topics: ["orders"] });
    const request = { method: "POST", headers, body, signal: AbortSignal.abort() };
    const answer = await door.fetch(new Request(`http://localhost/v1/groups/g/${verb}`, request));
    door.close();
    expect(await answer.json()).toMatchObject({ status: 400, code: "invalid_request" });
    expect((await node.ask("GET /v1/groups/g")).json).toMatchObject({ members: [] });
  },
);
