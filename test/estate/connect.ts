// A distributed Kafka Connect worker with exactly-once sources, a file and Debezium's PostgreSQL, while each node is killed
// and then the worker itself. Its successor finds connectors and offsets in compacted topics.
//
//   bun test/estate/connect.ts [--keep]
//
// No task is restarted by hand: one that fails stops its flow, and so fails the run.

import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import { programClasses } from "../clients/java-programs.ts";
import { Flow, fromTopic, type Inlet, type Outlet } from "./flow.ts";
import { postgresPrograms, startPostgres } from "./postgres.ts";
import { java, needed } from "./program.ts";
import { runTrial, say, type Settings, type Trial } from "./trial.ts";

interface Source {
  readonly inlet: Inlet;
  readonly outlet: Outlet;
  readonly config: Settings;
}

const postgres = needed(await postgresPrograms());
const classes = [needed(programClasses("connect")), needed(programClasses("debezium"))];

await runTrial(async (trial) => {
  const url = `http://127.0.0.1:${await sparePort()}`;
  const config = trial.properties("worker", {
    "bootstrap.servers": trial.kafka,
    listeners: url,
    "group.id": "connect",
    "config.storage.topic": "connect-configs",
    "offset.storage.topic": "connect-offsets",
    "status.storage.topic": "connect-status",
    "exactly.once.source.support": "enabled",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    "plugin.discovery": "service_load",
  });
  const command = [...java(...classes), "org.apache.kafka.connect.cli.ConnectDistributed", config];
  const first = trial.start({ name: "first", command });
  await trial.until("the worker runs", async () => (await fetch(`${url}/health`)).ok);

  const [file, debezium] = [fileSource(trial), await debeziumSource(trial)];
  // Before the connectors, so that the first rows come by Debezium's snapshot.
  const flow = new Flow(trial, [file.inlet, debezium.inlet], [file.outlet, debezium.outlet]);
  await createConnector(`${url}/connectors/file/config`, file.config);
  await createConnector(`${url}/connectors/debezium/config`, debezium.config);
  await flow.untilAdvanced();
  await trial.killEachNode(() => flow.untilAdvanced());
  await first.kill();
  say("the worker is killed");
  await trial.untilCompacted("connect-offsets");
  trial.start({ name: "second", command });
  await flow.untilAdvanced();
  await flow.finish();
});

function fileSource(trial: Trial): Source {
  const file = join(trial.folder, "lines.txt");
  return {
    inlet: (numbers) => appendFile(file, `${numbers.join("\n")}\n`),
    outlet: fromTopic(trial, "lines"),
    config: { "connector.class": "FileStreamSource", file, topic: "lines" },
  };
}

async function debeziumSource(trial: Trial): Promise<Source> {
  const { port, sql } = await startPostgres(trial, postgres);
  await sql`CREATE TABLE orders (id integer PRIMARY KEY)`;
  const topic = "shop.public.orders";
  return {
    inlet: (ids) => sql`INSERT INTO orders ${sql(ids.map((id) => ({ id })))}`,
    outlet: {
      name: topic,
      read: async () =>
        (await trial.read(topic)).map((one) => (one.json() as { after: { id: number } }).after.id),
    },
    config: {
      "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
      "database.hostname": "127.0.0.1",
      "database.port": port,
      "database.user": "postgres",
      "database.dbname": "postgres",
      "plugin.name": "pgoutput",
      "topic.prefix": "shop",
      "value.converter": "org.apache.kafka.connect.json.JsonConverter",
      "value.converter.schemas.enable": false,
    },
  };
}

async function createConnector(url: string, config: Settings): Promise<void> {
  const response = await fetch(url, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      ...config,
      "exactly.once.support": "required",
      "topic.creation.default.partitions": 3,
      "topic.creation.default.replication.factor": 3,
    }),
  });
  if (!response.ok) throw new Error(`${url} answered ${await response.text()}`);
}
