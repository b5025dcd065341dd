import { expect, test } from "bun:test";
import { searchesBehindMax } from "../../src/partition/search-lines.ts";
import { startBroker } from "../../src/testing/index.ts";
import { ask } from "../push/receiver.ts";

test("a list of groups tells every age, though that takes more searches than may wait at a node", async () => {
  await using broker = await startBroker();
  const [partitions, count] = [64, 100];
  expect(partitions * (count - 1)).toBeGreaterThan(searchesBehindMax);
  await ask(broker, "POST /v1/topics", { name: "t", partitions });
  const timestamp = Date.now() - 3_600_000;
  const records = Array.from({ length: partitions }, (_, partition) => {
    return { partition, value: "x", timestamp };
  });
  await ask(broker, "POST /v1/topics/t/records", { records });
  const move = (_: unknown, at: number) =>
    ask(broker, `PATCH /v1/groups/g${at}/offsets`, { topic: "t", to: "earliest" });
  await Promise.all(Array.from({ length: count }, move));
  const { items } = await ask(broker, "GET /v1/groups?lag=true");
  expect(items.filter(({ lagMs }) => Number(lagMs) >= 3_600_000).length).toBe(count);
}, 60_000);
