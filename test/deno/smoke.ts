// The same node on Deno: a broker in memory and one on disk, written to, tailed, restarted. Run by .ci/run and by hand:
//
//   npx deno run -A test/deno/smoke.ts

import { startBroker } from "../../src/testing/index.ts";

function expect(condition: boolean, what: string): void {
  if (!condition) throw new Error(`On Deno it must hold that ${what}`);
  console.log(`ok: ${what}`);
}

for (const storage of ["memory", "disk"] as const) {
  await using broker = await startBroker({ storage });
  const receipts = await broker.send("orders", [{ key: "a", value: { n: 1 } }, { value: "two" }]);
  expect(receipts.length === 2, `a write is answered (${storage})`);

  const tail = await broker.fetch("/v1/topics/orders/tail?from=earliest");
  const reader = tail.body!.pipeThrough(new TextDecoderStream()).getReader();
  let seen = "";
  while (!seen.includes('"value":"two"')) seen += (await reader.read()).value ?? "";
  await reader.cancel();
  expect(seen.includes('"offset":0'), `a tail shows what was written (${storage})`);

  await broker.restart();
  await broker.send("orders", { value: "three" });
  const records = await broker.read("orders");
  const values = records.map(({ value }) => value).join(" ");
  expect(values === '{"n":1} two three', `a restart keeps everything (${storage})`);
}

{
  await using broker = await startBroker();
  const run = async (sql: string): Promise<string> => {
    const headers = { "content-type": "application/json" };
    return (
      await broker.fetch("/v1/sql", { method: "POST", headers, body: JSON.stringify({ sql }) })
    ).text();
  };
  const pushed =
    await run(`CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE t AS SELECT n, COUNT(*) AS seen FROM s GROUP BY n; INSERT INTO s VALUES (7);
    SELECT * FROM t EMIT CHANGES LIMIT 1`);
  expect(pushed.includes('{"row":[7,1],'), "a query keeps a table, and another follows it");
  let pulled = "";
  while (pulled === "" || pulled.includes('"count":0')) pulled = await run("SELECT ABS(-n) FROM t");
  expect(pulled.includes('{"row":[7]}'), "a pull query asks it, in a process of its own");
}
