// Views are read from the node's own copies, past the routes of topics that hold readers to their quota.

import { afterAll, expect, test } from "bun:test";
import { orders, revenue, sqlAt } from "../sql/node-sql.ts";
import { startSecureNode } from "./secure-node.ts";

const node = await startSecureNode({ kafka: null });
afterAll(() => node.stop());
const sql = "SELECT total FROM revenue;";
const admin = sqlAt(node.url, node.admin);
await admin.rows(`${orders} ${revenue} INSERT INTO orders VALUES ('ann', 5);`);
await admin.until(sql, [[5]]);
await node.allow("*", "read", "topic", "*");

test.each([
  ["views", "GET /v1/views/REVENUE", undefined],
  ["sql", "POST /v1/sql", { sql }],
  ["ksql", "POST /compat/ksql/query", { sql }],
])(
  "%s: %s is charged, and refused in debt",
  async (user, line, body) => {
    await node.send(node.admin, "PATCH /v1/quotas", {
      user,
      rates: { consumer_byte_rate: 0.000_1 },
    });
    const key = await node.keyOf(user);
    const first = await node.send(key, line, body);
    await first.text();
    const second = await node.send(key, line, body);
    expect([first.status, second.status]).toEqual([200, 429]);
    expect(Number(second.headers.get("retry-after"))).toBeGreaterThan(1);
    if (line.includes("/v1/")) expect(await second.json()).toHaveProperty("retryAfterMs");
  },
  60_000,
);
