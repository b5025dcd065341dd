// A task goes by its node's time, which in a cluster need not be its machine's.

import { expect, test } from "bun:test";
import { NodeTime } from "../../src/jobs/node-time.ts";
import { startCluster } from "../../src/testing/index.ts";
import { eventually } from "../connect/rest.ts";
import { orders, sqlAt } from "../sql/node-sql.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld, VirtualTime } from "../world/virtual-time.ts";

const dayMs = 86_400_000;

test.each([8, -8])(
  "INSERT stamps by the node's time where that is %d days from the machine's",
  async (days) => {
    const now = () => Date.now() + days * dayMs;
    await using cluster = await startCluster({ nodes: 1, now });
    const { url } = cluster.node(1);
    await sqlAt(url).rows(`${orders} INSERT INTO orders VALUES ('ann', 5);`);
    const page = await fetch(`${url}/v1/topics/orders/records`);
    const { records } = (await page.json()) as { records: { timestamp: number }[] };
    expect(records.map(({ timestamp }) => Math.abs(now() - timestamp) < dayMs)).toEqual([true]);
  },
  60_000,
);

test("a query that is running follows its node's time", async () => {
  let aheadMs = 0;
  await using cluster = await startCluster({ nodes: 1, now: () => Date.now() + aheadMs });
  const node = cluster.node(1);
  const sql = sqlAt(node.url);
  await sql.rows(orders);
  await using pushed = await sql.follow("SELECT UNIX_TIMESTAMP() FROM orders EMIT CHANGES");
  aheadMs = 8 * dayMs;
  let count = 0;
  const nextTime = async () => {
    await node.send("orders", { key: "ann", value: { total: 1 } });
    return Number((await pushed.rows(++count)).at(-1)![0]);
  };
  await eventually(nextTime, (time) => time > Date.now() + dayMs);
}, 60_000);

/** A task's time on a machine whose clock is so many days ahead. It has just heard the node's. */
function onMachine(days: number) {
  const time = new VirtualTime();
  const node = new ProcessWorld(time, new Stream(1, "node"));
  const clock = { offsetMs: days * dayMs, rate: 1 };
  const task = new NodeTime(new ProcessWorld(time, new Stream(1, "task"), clock));
  task.hear(node.now());
  return { time, node, clock, task };
}

test.each([8, -8])(
  "a task's time does not leap when a clock that is %d days off is set right",
  (days) => {
    const { time, node, clock, task } = onMachine(days);
    const underWay = node.now();
    clock.offsetMs = 0;
    time.now += 500;
    expect(task.now()).toBe(node.now());
    task.hear(underWay);
    expect(task.now()).toBe(node.now());
    task.hear(null);
    expect(task.now()).toBe(node.now());
  },
);

test("a task follows its node's time back", () => {
  const { node, task } = onMachine(8);
  task.hear(node.now() - dayMs);
  expect(task.now()).toBe(node.now() - dayMs);
});
