import { expect, test } from "bun:test";
import type { Broker } from "../../src/broker/broker.ts";
import { openDoor, overriding } from "./harness.ts";
import { createDoor } from "./web-door.ts";

test("a poll that its repeat has overtaken does not begin at a later end", async () => {
  const node = await openDoor();
  await using _ = { [Symbol.asyncDispose]: () => node.close() };
  await node.ask("POST /v1/topics", { name: "orders", partitions: 1 });
  await node.ask("PATCH /v1/groups/billing/configs", { "consumer.assignment.interval.ms": 0 });
  const wants = { topics: ["orders"], from: "latest" };
  const { token } = (await node.ask("POST /v1/groups/billing/join", wants)).json;
  await node.ask("PATCH /v1/topics/orders", { partitions: 2 });

  const repeat = async (): Promise<void> => {
    await node.ask("POST /v1/groups/billing/poll", { token });
    await node.ask("POST /v1/topics/orders/partitions/1/records", { records: [{ value: "new" }] });
  };
  let repeated: Promise<void> | undefined;
  const currentBounds: Broker["records"]["currentBounds"] = (...asked) =>
    (repeated ??= repeat()).then(() => node.broker.records.currentBounds(...asked));
  const broker = overriding(node.broker, { records: { currentBounds } });
  const door = createDoor({ ...node, broker });
  const poll = {
    method: "POST",
    body: JSON.stringify({ token }),
    headers: { "content-type": "application/json" },
  };
  await door.fetch(new Request("http://127.0.0.1:7480/v1/groups/billing/poll", poll));
  door.close();
  expect(repeated).toBeDefined();

  const { json } = await node.ask("GET /v1/groups/billing/offsets");
  expect(json.items).toMatchObject([{ offset: 0 }, { partition: 1, offset: 0 }]);
});
