// PostgreSQL's changes into a real node's log, beside Debezium's engine on the same database in the same run.
//
//   bun test/bench/capture-bench.ts [--rows N]
//
// Both write JSON without schemas. Debezium only makes it and throws it away; ours is sent to the node and stored. Each
// has had as many rows before to warm up.

import { connect } from "../../edge/client/client.ts";
import { programClasses } from "../clients/java-programs.ts";
import { Debezium } from "../connect/capture/debezium.ts";
import { postgresConfig } from "../connect/capture/sites.ts";
import { connectAt, scratchFolder } from "../connect/rest.ts";
import { postgresPrograms, startPostgres } from "../connect/servers/postgres.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { needed } from "../estate/program.ts";
import { until } from "../world/real-time.ts";
import { printConditions } from "./conditions.ts";
import { usageOf } from "./process-usage.ts";
import { flagOf, skipSmoke } from "./report.ts";

skipSmoke("PostgreSQL and a JVM");
const rows = Number(flagOf(process.argv, "rows") ?? 300_000);
const topic = "shop.public.orders";

printConditions();
const classes = needed(programClasses("debezium-engine"));
await using server = await startPostgres(needed(await postgresPrograms()));
using folder = scratchFolder();
await using node = await startNodeProcess({ data: folder.path });
const client = connect(node.url);
const sql = await server.connect();
await sql.query(`CREATE TABLE orders (id bigserial PRIMARY KEY, customer int, total numeric(10,2), note text, at timestamptz);
  CREATE PUBLICATION dbz_publication FOR ALL TABLES`);

const config = {
  ...postgresConfig(server, "postgres"),
  "key.converter.schemas.enable": "false",
  "value.converter.schemas.enable": "false",
};
await insert(rows);
const began = performance.now();
await connectAt(node.url).put("orders", config);
await untilStored(rows);
// The other child, which has checked the settings, may not have ended yet.
const task = Number(Bun.spawnSync(["pgrep", "--newest", "-P", String(node.pid)]).stdout.toString());
console.log(
  `snapshot, with the start of the task: ${rate(rows, (performance.now() - began) / 1_000)} rows a second, ${rate(rows, cpuOf(task))} a CPU second of the task`,
);

await sideBySide();
await lag();
await sql.end();

async function sideBySide(): Promise<void> {
  await using debezium = new Debezium(
    classes,
    { ...config, "slot.name": "theirs", "snapshot.mode": "no_data" },
    "count",
  );
  await debezium.untilSaid(/Processing messages/);
  const pids = [debezium.pid, task, node.pid];
  const round = async (number: number): Promise<number[]> => {
    const before = pids.map(cpuOf);
    await insert(rows);
    await untilStored((number + 1) * rows);
    await debezium.until((counts) => Number(counts.at(-1)) >= number * rows);
    return pids.map((pid, at) => cpuOf(pid) - before[at]);
  };
  await round(1);
  const [theirs, ours, log] = await round(2);
  const line = (name: string, seconds: number): string =>
    `  ${name}: ${rate(rows, seconds)} (${(theirs / seconds).toFixed(1)}x)`;
  console.log(
    `changes, rows a CPU second, of ${rows} inserts of 5 columns in transactions of 100:`,
  );
  console.log(
    [
      line("Debezium to JSON", theirs),
      line("our task, to the node", ours),
      line("our task and the node", ours + log),
    ].join("\n"),
  );
  console.log(
    `peak memory, MB: Debezium ${usageOf(debezium.pid)!.peakMb.toFixed()}, our task's process ${usageOf(task)!.peakMb.toFixed()}`,
  );
}

/** From before an INSERT until a reader of the topic has its event. */
async function lag(): Promise<void> {
  const tail = client.consume(topic, {
    from: { cursor: (await client.read(topic, { from: "latest" })).cursor },
  });
  const times: number[] = [];
  for (let left = 300; left > 0; left -= 1) {
    const start = performance.now();
    await Promise.all([tail.next(), insert(1)]);
    times.push(performance.now() - start);
  }
  await tail.return();
  times.sort((one, other) => one - other);
  console.log(`lag, ms: p50 ${times[150].toFixed(1)}, p99 ${times[297].toFixed(1)}`);
}

async function insert(count: number): Promise<void> {
  for (let left = count; left > 0; left -= 100)
    await sql.query(`INSERT INTO orders (customer, total, note, at)
      SELECT n, n * 1.25, 'a note of some length ' || n, now() FROM generate_series(1, ${Math.min(left, 100)}) n`);
}

function untilStored(count: number): Promise<void> {
  const isStored = async (): Promise<boolean> => {
    const { records } = await client.readBackwards(topic, { maxRecords: 1 });
    return records[0].json<{ after: { id: number } }>().after.id >= count;
  };
  return until(() => Bun.sleep(100).then(isStored), `${count} records`, 240_000);
}

function cpuOf(pid: number): number {
  return usageOf(pid)!.cpuSeconds;
}

function rate(count: number, seconds: number): string {
  return Math.round(count / seconds).toLocaleString("en");
}
