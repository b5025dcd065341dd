// A DROP that fails after its write to the catalogue, as when a node falls silent.

import { expect, spyOn, test } from "bun:test";
import { Fault } from "../../src/errors.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

test.each([
  ["DROP TABLE revenue", "DROP TABLE revenue"],
  ["DROP TABLE revenue", "DROP TYPE IF EXISTS other; DROP TABLE IF EXISTS revenue"],
  ["TERMINATE ALL", "DROP TABLE revenue"],
])(
  "what a failed %s has left goes with %s (ksql 9960)",
  async (first, second) => {
    await using node = await startSecureNode();
    const sql = sqlAt(node.url, node.admin);
    const { topics } = node.node.broker;
    const left = () =>
      topics
        .list({ prefix: "", after: "", limit: 100, internal: false })
        .items.filter(({ name }) => /^(sql|view)\./.test(name)).length;
    await sql.rows(`${orders} ${revenue} INSERT INTO orders VALUES ('a', 1)`);
    await sql.until("SELECT total FROM revenue", [[1]]);
    {
      using deletion = spyOn(topics, "delete");
      deletion.mockRejectedValue(new Fault("node_unreachable", "It has fallen silent"));
      expect(await sql.refusal(first)).toContain("node_unreachable");
    }
    await sqlAt(node.url, await node.keyOf("ray")).refusal(second);
    expect(left()).toBe(2);

    await sql.refusal(second);
    expect(await sql.refusal("SELECT total FROM revenue")).toContain("does not exist");
    expect(left()).toBe(0);
  },
  120_000,
);
