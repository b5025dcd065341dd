// bun test/bench/sinks-bench.ts
//
// The S3 sink beside a plain upload of the same bytes to SeaweedFS, and the SQL sink into PostgreSQL: the sinks alone, with
// records that are already decoded, and the servers on this machine.

import { loadavg } from "node:os";
import { s3Sink } from "../../src/connect/connectors/s3/s3.ts";
import { sqlSink } from "../../src/connect/connectors/sql/sink.ts";
import type { SinkWriter } from "../../src/connect/plugin.ts";
import { isFound } from "../connect/servers/packages.ts";
import { postgresPrograms, startPostgres } from "../connect/servers/postgres.ts";
import { seaweedPrograms, startSeaweed } from "../connect/servers/s3.ts";
import { openSink, partitionOf, placed } from "../connect/sinks/open-sink.ts";
import { skipSmoke } from "./report.ts";

skipSmoke("PostgreSQL and an S3 server");
const [count, fileRecords] = [200_000, 50_000];
const values = Array.from({ length: count }, (_, id) => ({
  id,
  name: `customer ${id}`,
  paid: true,
  total: id / 4,
  note: "x".repeat(200),
}));
const records = placed(
  { topic: "t" },
  values.map((value) => ({ key: { id: value.id }, value })),
);
const context = { partitions: [partitionOf("t")] };

async function measure(what: string, work: () => Promise<void>): Promise<number> {
  const [began, before] = [performance.now(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(before);
  const rate = (count * 1_000) / (performance.now() - began);
  console.log(
    `${what}: ${Math.round(rate)} records a second, ${Math.round((count * 1e6) / (user + system))} per CPU second of this process`,
  );
  return rate;
}

async function pour(opening: Promise<SinkWriter & AsyncDisposable>): Promise<void> {
  await using sink = await opening;
  for (let at = 0; at < count; at += 2_000) await sink.write(records.slice(at, at + 2_000));
  await sink.flush?.({ closing: true });
}

console.log(
  `${count} records of ${JSON.stringify(values[0]).length} bytes, load ${loadavg()[0].toFixed(1)}`,
);
const seaweed = await seaweedPrograms();
if (isFound("the S3 sink", seaweed)) {
  await using store = await startSeaweed(seaweed);
  const file = Buffer.from(
    values
      .slice(0, fileRecords)
      .map((value) => JSON.stringify(value))
      .join("\n"),
  );
  const upload = async () => {
    for (let at = 0; at < count; at += fileRecords) await store.put(`plain/${at}`, file);
  };
  await upload();
  const plain = await measure("plain upload", upload);
  for (const format of ["Json", "Parquet"]) {
    const settings = {
      ...store.settings,
      "format.class": format,
      "flush.size": String(fileRecords),
    };
    const rate = await measure(`S3, ${format}`, () => pour(openSink(s3Sink, settings, context)));
    console.log(`  ${Math.round((100 * rate) / plain)}% of the plain upload`);
  }
}
const postgres = await postgresPrograms();
if (isFound("the SQL sink", postgres)) {
  await using server = await startPostgres(postgres);
  const settings = {
    "connection.url": server.url(),
    "auto.create": "true",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
  };
  await measure("PostgreSQL, upserts", () => pour(openSink(sqlSink, settings, context)));
}
