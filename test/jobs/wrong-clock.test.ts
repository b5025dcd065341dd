// A task goes by its node's time, which in a cluster need not be its machine's.

import { expect, test } from "bun:test";
import { startCluster } from "../../src/testing/index.ts";
import { eventually } from "../connect/rest.ts";
import { orders, sqlAt } from "../sql/node-sql.ts";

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
