// What a query costs: records per CPU second from a record's bytes to the result's bytes, with state in memory and no broker.
//
//   bun test/bench/sql-bench.ts [RECORDS]
//
// Aim: a filter and projection over JSON takes more than 250,000. The first fifth of the records is not counted.

import { Buffer } from "node:buffer";
import type { InputRecord } from "../../src/dataflow/ports.ts";
import { MemoryStore } from "../../src/dataflow/store/memory.ts";
import { Topology } from "../../src/dataflow/topology.ts";
import { persistentGraph } from "../../src/sql/run.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";
import { printConditions } from "./conditions.ts";

const count = Number(process.argv[2]) || (process.argv.includes("--smoke") ? 50_000 : 1_000_000);
const [epochRecords, customers] = [10_000, 10_000];

const sources = `
  CREATE STREAM orders (id STRING KEY, customer STRING, item STRING, quantity INT, price DOUBLE, placed BIGINT)
    WITH (kafka_topic='orders', value_format='JSON', partitions=1);
  CREATE TABLE customers (id STRING PRIMARY KEY, country STRING) WITH (kafka_topic='customers', value_format='JSON', partitions=1);`;

const queries = {
  "filter (half pass) and projection":
    "STREAM out AS SELECT id, UCASE(item) AS item, quantity * price AS total FROM orders WHERE quantity > 5",
  "projection of every record": "STREAM out AS SELECT * FROM orders",
  "count and sum by key":
    "TABLE out AS SELECT customer, COUNT(*) AS n, SUM(price) AS total FROM orders GROUP BY customer",
  "count by key and minute":
    "TABLE out AS SELECT customer, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY customer",
  "join with a table":
    "STREAM out AS SELECT customer, item, country FROM orders JOIN customers c ON customer = c.id",
};

function record(
  topic: string,
  offset: number,
  { key, value }: { key: string; value: object },
): InputRecord {
  const bytes = { key: Buffer.from(key), value: Buffer.from(JSON.stringify(value)) };
  return { topic, partition: 0, offset, timestamp: offset, headers: [], ...bytes };
}

const orders = Array.from({ length: 10 * epochRecords }, (_, at) => {
  const customer = `customer-${(at * 7_919) % customers}`;
  const value = {
    customer,
    item: `item-${at % 97}`,
    quantity: 1 + (at % 10),
    price: (at % 5_000) / 100,
    placed: 1_700_000_000_000 + at,
  };
  return record("orders", at, { key: `order-${at}`, value });
});

async function rateOf(query: string): Promise<number> {
  const sandbox = new Sandbox();
  await sandbox.run(`${sources} CREATE ${query}`);
  const [planned] = sandbox.catalogue.queries.values();
  const topology = new Topology(persistentGraph(planned).graph, new MemoryStore());
  if (topology.topics.includes("customers"))
    for (let at = 0; at < customers; at++)
      topology.process(
        record("customers", at, { key: `customer-${at}`, value: { country: `c${at % 50}` } }),
      );
  const run = (records: number): void => {
    for (let at = 0; at < records; at++) {
      topology.process(orders[at % orders.length]);
      if (at % epochRecords === epochRecords - 1) topology.endEpoch();
    }
  };
  run(count / 5);
  const start = process.cpuUsage();
  run(count);
  const { user, system } = process.cpuUsage(start);
  return count / ((user + system) / 1e6);
}

printConditions();
console.log(
  `${count} records of ${orders[0].value!.length} bytes, ${customers} keys, epochs of ${epochRecords}; records per CPU second:`,
);
for (const [name, query] of Object.entries(queries))
  console.log(
    `${Math.round(await rateOf(query))
      .toLocaleString("en")
      .padStart(11)}  ${name}`,
  );
