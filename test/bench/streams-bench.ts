// Records per CPU second of the dataflow core, in memory and on disk, beside Kafka Streams' (KafkaStreamsRate.java).
//
//   bun test/bench/streams-bench.ts [--records 500000] [--keys 100000] [--alone]
//
// No broker is in any figure. Both make up, encode and decode each record, and encode a changelog: ours in epochs of 10,000 records,
// with the file written every 100,000; Kafka's record by record, in its test driver, whose own work is in its figure.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryStore } from "../../src/dataflow/store/memory.ts";
import { SqliteStore } from "../../src/dataflow/store/sqlite.ts";
import { Topology } from "../../src/dataflow/topology.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { app, long } from "../../src/streams/index.ts";
import { programClasses } from "../clients/java-programs.ts";
import { drawing } from "../dataflow/plan.ts";
import { openReport } from "./report.ts";

const report = openReport("streams");
const records = Number(report.flag("records") ?? (report.smoke ? 10_000 : 500_000));
const keys = Number(report.flag("keys") ?? 100_000);
const classes =
  report.smoke || process.argv.includes("--alone")
    ? { why: "not asked for" }
    : programClasses("streams-driver");
if (typeof classes !== "string") console.error(`skipped: Kafka Streams: ${classes.why}`);

const rows = ["reduce", "window"].flatMap((workload) =>
  ["memory", "disk"].map((state) => {
    const folder = mkdtempSync(join(tmpdir(), "rivulet-streams-"));
    const here = ours({ workload, state, folder });
    const [kafka, unlogged] = ["logged", "unlogged"].map((logging) =>
      typeof classes === "string"
        ? theirs({ workload, state, folder: join(folder, logging) }, { classes, logging })
        : null,
    );
    rmSync(folder, { recursive: true, force: true });
    const times = (other: number | null): number | null =>
      other && Number((here / other).toFixed(1));
    return {
      workload,
      state,
      here,
      Kafka: kafka,
      ratio: times(kafka),
      "Kafka, no changelog": unlogged,
      "ratio to that": times(unlogged),
    };
  }),
);
report.table(`Records per CPU second: sums of ${records} records by ${keys} skewed keys`, rows);

interface Run {
  readonly workload: string;
  readonly state: string;
  readonly folder: string;
}

function ours({ workload, state, folder }: Run): number {
  const value = long();
  const sums = app("rate");
  const groups = sums.stream("in", { value }).groupByKey();
  const table = (
    workload === "reduce" ? groups : groups.window({ size: "60 s", grace: "5 s" })
  ).reduce((a, b) => a + b);
  table.toStream().peek(() => {});

  const db = openSqlite(join(folder, "state.db"), "rw");
  db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL");
  const store = state === "disk" ? new SqliteStore(db) : new MemoryStore();
  const topology = new Topology(sums.graph, store);
  const [draw, utf8] = [drawing(1), new TextEncoder()];
  let start = process.cpuUsage();
  for (let at = 1; at <= records * 1.2; at++) {
    const key = utf8.encode(`user-${Math.floor((draw(keys) * draw(keys)) / keys)}`);
    topology.advance(at);
    topology.process({
      topic: "in",
      partition: 0,
      offset: at,
      timestamp: at,
      key,
      value: value.encode(at % 1_000),
      headers: [],
    });
    if (at % 10_000 === 0) topology.endEpoch();
    if (at % 100_000 === 0) store.commit();
    if (at === records / 5) start = process.cpuUsage();
  }
  const { user, system } = process.cpuUsage(start);
  db.close();
  return Math.round(records / ((user + system) / 1e6));
}

function theirs(
  { workload, state, folder }: Run,
  { classes, logging }: Record<"classes" | "logging", string>,
): number {
  const program = [
    join(import.meta.dir, "KafkaStreamsRate.java"),
    workload,
    state,
    `${records}`,
    `${keys}`,
    folder,
    logging,
  ];
  const java = Bun.spawnSync([
    "java",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
    "-cp",
    classes,
    ...program,
  ]);
  if (java.exitCode !== 0)
    throw new Error(`Java ended with ${java.exitCode}: ${java.stderr.toString()}`);
  return Number(java.stdout.toString());
}
