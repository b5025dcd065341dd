// SQL at a real node that is at rest: how long a statement, a push query's row and a pull query take, beside a plain write.
//
//   bun test/bench/sql-node-bench.ts
//
// Aims: CREATE .. AS SELECT within 100 ms; from input to a pushed row, p50 under a write + 4 ms and p99 under 20 ms; a pull by
// key under 1 ms of the node's CPU.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { SqlSession } from "../../edge/client/sql-session.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { orders, revenue, sqlAt } from "../sql/node-sql.ts";
import { printConditions } from "./conditions.ts";
import { usageOf } from "./process-usage.ts";
import { quantile, tableLines, type BenchRow } from "./report.ts";

const [writes, pulls, creates] = process.argv.includes("--smoke") ? [20, 20, 1] : [500, 2_000, 7];

async function timed(
  what: string,
  count: number,
  work: (at: number) => Promise<unknown>,
): Promise<BenchRow> {
  const times = new Float64Array(count);
  for (let at = 0; at < count; at++) {
    const began = performance.now();
    await work(at);
    times[at] = performance.now() - began;
  }
  const [p50, p99] = [0.5, 0.99].map((part) => Number(quantile(times.sort(), part).toFixed(2)));
  return { what, count, "p50 ms": p50, "p99 ms": p99 };
}

async function run(data: string): Promise<void> {
  await using node = await startNodeProcess({ data });
  const [sql, client] = [sqlAt(node.url), connect(node.url)];
  const write = () => client.send("orders", { key: "ann", value: { total: 1 } });
  await sql.rows(orders);
  await timed("warm-up", writes, write);
  const rows = [await timed("a plain write", writes, write)];

  const pushed = new SqlSession({ post: sql.post, pause: () => Bun.sleep(100) }).run(
    "SELECT total FROM orders EMIT CHANGES",
  );
  const next = async (part: "row" | "cursor"): Promise<void> => {
    while (!(part in (await pushed.next()).value!));
  };
  await next("cursor");
  rows.push(
    await timed("a write to its pushed row", writes, () => Promise.all([write(), next("row")])),
  );
  await pushed.return(undefined);

  await sql.rows(revenue);
  await sql.until("SELECT total FROM revenue", [[3 * writes]]);
  const pull = () => sql.rows("SELECT total FROM revenue WHERE customer = 'ann'");
  await timed("warm-up", pulls, pull);
  const before = usageOf(node.pid)!.cpuSeconds;
  rows.push(await timed("a pull by key", pulls, pull));
  const pullCpuMs = ((usageOf(node.pid)!.cpuSeconds - before) * 1_000) / pulls;
  rows.push(
    await timed("CREATE .. AS SELECT, until it runs", creates, (at) =>
      sql.rows(revenue.replace("revenue", `revenue${at}`)),
    ),
  );
  console.log(tableLines("SQL at one node", rows).join("\n"));
  console.log(`A pull by key takes ${pullCpuMs.toFixed(2)} ms of the node's CPU.`);
}

printConditions();
const folder = mkdtempSync(join(tmpdir(), "rivulet-sql-bench-"));
try {
  await run(join(folder, "data"));
} finally {
  rmSync(folder, { recursive: true, force: true });
}
process.exit(0);
