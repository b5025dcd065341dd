// A table's changes reach a topic, a bucket and a search index by three configurations on three real nodes, while
// nodes, tasks, the database and the network to it are killed and paused. Nothing may be missing, nothing twice.
//
//   bun test/connect/pipeline.ts [--changes N] [--seed N]
//
// The topic's events are replayed strictly and must make the table; the bucket must hold each of them once, in order;
// the index must equal the table. The first faults fall into the snapshot. Nobody restarts a task by hand.

import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { $ } from "bun";
import { connect } from "../../edge/client/client.ts";
import type { Page, Start } from "../../edge/client/reading.ts";
import { needed } from "../estate/program.ts";
import { ClusterProcesses, untilThreeVoters } from "../node/cluster-processes.ts";
import { Proxy } from "../transport/proxy.ts";
import { Stream } from "../world/random.ts";
import { until } from "../world/real-time.ts";
import type { ChangeEvent, Row } from "./capture/reading.ts";
import { Replay } from "./capture/replay.ts";
import { postgresConfig } from "./capture/sites.ts";
import { connectAt } from "./rest.ts";
import { postgresPrograms, startPostgres } from "./servers/postgres.ts";
import { seaweedPrograms, startSeaweed } from "./servers/s3.ts";
import { searchPrograms, startSearch } from "./servers/search.ts";

const { values } = parseArgs({
  options: {
    changes: { type: "string", default: "100000" },
    seed: { type: "string", default: "1" },
  },
});
const changesWanted = Number(values.changes);
const firstRows = Math.ceil(changesWanted / 4);
const random = new Stream(Number(values.seed));
const topic = "shop.public.orders";
const partitions = [0, 1, 2];
const nodeOptions = ["--allow-private", "127.0.0.1"];
const patienceMs = 300_000;
/** Longer than the nodes take to give a node's tasks to others. */
const pauseMs = 15_000;

await using search = await startSearch(needed(searchPrograms()));
await using bucket = await startSeaweed(needed(await seaweedPrograms()));
await using database = await startPostgres(needed(await postgresPrograms()));
const cable = await Proxy.to(database.port);
await using cluster = new ClusterProcesses();
for (const _ of partitions) await cluster.add(...nodeOptions);
await untilThreeVoters(cluster.members[0].url);
const client = connect(cluster.members.map(({ url }) => url));

const connectors = {
  orders: {
    ...postgresConfig(cable.address, "postgres"),
    "table.include.list": "public.orders",
    "publication.autocreate.mode": "filtered",
  },
  archive: {
    "connector.class": "s3",
    topics: topic,
    ...bucket.settings,
    "rotate.schedule.interval.ms": "5000",
  },
  index: {
    "connector.class": "search",
    topics: topic,
    "connection.url": search.url,
    transforms: "row,id",
    "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState",
    "transforms.row.delete.tombstone.handling.mode": "tombstone",
    "transforms.id.type": "org.apache.kafka.connect.transforms.ExtractField$Key",
    "transforms.id.field": "id",
  },
};

const faults: readonly (readonly [what: string, act: () => Promise<void>])[] = [
  ["the source's node is killed", () => killNode("orders")],
  ["the connections to the database are cut", async () => cable.cut()],
  ["the source's node is paused", () => pauseNode("orders")],
  ["the bucket's node is killed", () => killNode("archive")],
  ["the database is killed", () => database.kill().then(async () => void (await database.start()))],
  ["the index's node is paused", () => pauseNode("index")],
  [
    "the source's process alone is killed",
    async () => signal("KILL", (await processesOf("orders")).slice(1)),
  ],
  ["the network to the database is silent", () => paused(cable)],
  ["the bucket's node is paused", () => pauseNode("archive")],
  ["the database is paused", () => paused(database)],
  ["the index's node is killed", () => killNode("index")],
];

await database.query(`CREATE TABLE orders (id int PRIMARY KEY, version int, note text);
  CREATE TABLE ledger AS SELECT 0 AS changes;
  INSERT INTO orders SELECT n, 0, md5(n::text) FROM generate_series(0, ${firstRows}) n`);
await client.admin.createTopic(topic, { partitions: partitions.length });
for (const [name, config] of Object.entries(connectors))
  await connectAt(cluster.members[0].url).put(name, config);
await waitFor(
  "the snapshot to begin",
  async () => (await client.read(topic, { from: "earliest", maxRecords: 1 })).records.length > 0,
);

/** As the database has counted them. */
const made = { changes: 0 };
for (const [at, [what, act]] of faults.entries()) {
  say(what);
  await Promise.all([act(), changeUpTo(((at + 1) / faults.length) * changesWanted)]);
  await untilFlowing();
}
say(`${made.changes} changes are made, to ${firstRows} rows that were there`);
await compare();
await cable.close();

/** Each transaction also raises the version of row 0, so that none can be missing unnoticed. */
async function changeUpTo(count: number): Promise<void> {
  while (made.changes < count) {
    const size = random.pick([3, 30, 300, Math.ceil(changesWanted / 100)]);
    const some = (): string => {
      const from = 1 + random.below(firstRows + made.changes);
      return `id BETWEEN ${from} AND ${from + size}`;
    };
    const statements = [
      `INSERT INTO orders SELECT ${firstRows} + changes + n, 0, md5(n::text) FROM ledger, generate_series(1, ${size}) n`,
      `UPDATE orders SET version = version + 1, note = md5(note) WHERE id = 0 OR ${some()}`,
      `DELETE FROM orders WHERE id % 3 = 0 AND ${some()}`,
    ];
    const counted = statements.map(
      (sql) =>
        `WITH done AS (${sql} RETURNING 1) UPDATE ledger SET changes = changes + (SELECT count(*) FROM done) RETURNING changes`,
    );
    // Whether one that failed was committed does not matter: the table says what is true.
    await waitFor("a transaction", async () => {
      [{ changes: made.changes }] = await database.query<{ changes: number }>(counted.join(";"));
      return true;
    });
  }
}

/** Until the next fault would hit a pipeline that works: all tasks run, and the topic grows. */
async function untilFlowing(): Promise<void> {
  const { cursor } = await client.read(topic, { from: "latest" });
  await database.query("UPDATE orders SET version = version + 1 WHERE id = 0");
  await waitFor(
    "the topic to grow",
    async () => (await client.read(topic, { from: { cursor }, maxRecords: 1 })).records.length > 0,
  );
  for (const name of Object.keys(connectors)) await processesOf(name);
}

async function compare(): Promise<void> {
  const table = await database.query(
    "UPDATE orders SET version = version + 1 WHERE id = 0; SELECT * FROM orders",
  );
  const replay = new Replay();
  const logged = partitions.map((): string[] => []);
  let end = performance.now() + patienceMs;
  // The table is complete in the topic when its last change has come, and one page later nothing more does.
  const last = table.find(({ id }) => id === 0)!.version;
  for (let from: Start = "earliest", isOver = false; !isOver && performance.now() < end;) {
    const page: Page = await client.read(topic, {
      from,
      maxRecords: 10_000,
      maxBytes: 2 ** 22,
      waitMs: 2_000,
    });
    for (const record of page.records.filter(({ value }) => value !== null)) {
      const event = record.json<ChangeEvent>();
      replay.add(JSON.parse(String(record.toJSON().key)), event);
      logged[record.partition].push(identityOf(event));
    }
    from = { cursor: page.cursor };
    if (page.records.length > 0) end = performance.now() + patienceMs;
    isOver = page.records.length === 0 && replay.rows.get('{"id":0}')?.version === last;
  }
  replay.mustEqual(table, ["id"]);
  say(
    `the topic makes the table's ${table.length} rows, each event once: ${JSON.stringify(replay.counts)}`,
  );
  await waitFor("the bucket to hold the topic", async () => {
    const stored = partitions.map((): string[] => []);
    for (const [key, bytes] of await bucket.files(`topics/${topic}/`))
      for (const line of new TextDecoder().decode(bytes).trimEnd().split("\n"))
        stored[Number(/partition=(\d+)/.exec(key)![1])].push(
          identityOf(JSON.parse(line) as ChangeEvent),
        );
    assert(
      Bun.deepEquals(stored, logged),
      `it has ${stored.flat().length} of ${logged.flat().length} events`,
    );
    return true;
  });
  say(`the bucket holds the topic's ${logged.flat().length} events, each once, in order`);
  await waitFor(
    "the index to equal the table",
    async () => (replay.mustEqual(await documents(), ["id"]), true),
  );
  say(`the index equals the table`);
}

function identityOf({ op, before, after, source }: ChangeEvent): string {
  const row = (after ?? before)!;
  return [op, row.id, row.version, row.note, source.lsn].join();
}

async function documents(): Promise<Row[]> {
  await search.ask(`POST /${topic}/_refresh`);
  const rows: Row[] = [];
  for (;;) {
    const page = { size: 10_000, sort: ["id"], search_after: [rows.at(-1)?.id ?? -1] };
    const { hits } = await search.ask<{ hits: { hits: { _source: Row }[] } }>(
      `POST /${topic}/_search`,
      page,
    );
    if (hits.hits.length === 0) return rows;
    rows.push(...hits.hits.map(({ _source }) => _source));
  }
}

/** Of the node that runs a connector's task, once it does: the node's own, then its children. */
async function processesOf(name: string): Promise<number[]> {
  let nodeId = 0;
  await waitFor(`${name} to run`, async () => {
    const [task] = await connectAt(random.pick(cluster.members).url).tasks(name);
    assert(task.state.toLowerCase() === "running", `it is ${task.state}: ${task.trace}`);
    nodeId = task.nodeId!;
    return true;
  });
  const { pid } = cluster.members[nodeId - 1].process;
  return [
    pid,
    ...(await $`pgrep -P ${pid}`.nothrow().text()).split("\n").filter(Boolean).map(Number),
  ];
}

/** It stays away until another node has the task. */
async function killNode(name: string): Promise<void> {
  const pids = await processesOf(name);
  const member = cluster.members.find(({ process }) => process.pid === pids[0])!;
  await signal("KILL", pids);
  await waitFor(`${name} to move`, async () => (await processesOf(name))[0] !== pids[0]);
  await cluster.restart(member, ...nodeOptions);
}

/** It wakes, with its task, after another node has begun the same task. */
async function pauseNode(name: string): Promise<void> {
  const pids = await processesOf(name);
  const others = cluster.members.filter(({ process }) => process.pid !== pids[0]);
  await signal("STOP", pids);
  try {
    await waitFor(`${name} to move`, async () => {
      const [task] = await connectAt(others[0].url).tasks(name);
      return (
        task.state.toLowerCase() === "running" && others.includes(cluster.members[task.nodeId! - 1])
      );
    });
  } finally {
    await signal("CONT", pids);
  }
}

async function paused(part: { pause(): void; resume(): void }): Promise<void> {
  part.pause();
  await Bun.sleep(pauseMs);
  part.resume();
}

async function signal(name: string, pids: readonly number[]): Promise<void> {
  await $`kill -s ${name} ${pids}`.nothrow().quiet();
}

/** A look that throws is false. */
function waitFor(what: string, look: () => Promise<boolean>): Promise<void> {
  return until(() => Bun.sleep(200).then(look), what, patienceMs);
}

function say(what: string): void {
  console.log(`${(performance.now() / 1_000).toFixed().padStart(4)} s  ${what}`);
}
