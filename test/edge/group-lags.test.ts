import { expect, test } from "bun:test";
import { totalLag, type GroupPartition } from "../../src/broker/group-overview.ts";
import { waitingText } from "../../src/cli/format.ts";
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

test("a group without members is behind also where it has no offset, if its readers take whole topics", async () => {
  await using broker = await startBroker();
  await ask(broker, "POST /v1/topics", { name: "t", partitions: 1 });
  await ask(broker, "POST /v1/topics", { name: "app-changelog" });
  const polled = await ask(broker, "POST /v1/groups/left/poll", { topics: ["t"] });
  await ask(broker, "POST /v1/groups/left/leave", { token: Reflect.get(polled, "token") });
  const names = ["app", "connect-sink", "left", "own-choice"];
  for (const name of names)
    await ask(broker, `PATCH /v1/groups/${name}/offsets`, { topic: "t", to: "latest" });
  await ask(broker, "PATCH /v1/topics/t", { partitions: 2 });
  await broker.send("t", { partition: 1, value: "waits" });
  expect(await Promise.all(names.map((name) => broker.lagOf(name)))).toEqual([1, 1, 1, 0]);
});

test("a partition that cannot be read is not hidden by others in which nothing waits", () => {
  const total = totalLag([0, null].map((lagMs) => ({ lag: 0, lagMs }) as GroupPartition));
  expect(total).toEqual({ lag: 0, lagMs: null });
  expect(waitingText(total)).toBe("not known");
});
