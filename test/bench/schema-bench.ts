// What schemas cost at the HTTP door, in records a CPU second: `bun test/bench/schema-bench.ts [CASE]`.
//
// One process with the node (in memory), its Workers and the client; 1,000 orders of 60 bytes a request; the best of
// five rounds. Aim: JSON to Avro above 300,000.

import { connect } from "../../edge/client/client.ts";
import { startBroker } from "../../src/testing/index.ts";
import { order, orderSchemas, register } from "../registry/order-schemas.ts";

await using broker = await startBroker();
const client = connect(broker.url, { headers: { "accept-encoding": "identity" } });
const body = JSON.stringify({
  records: Array.from({ length: 1_000 }, () => ({ valueJson: order })),
});
const write = { method: "POST", headers: { "content-type": "application/json" }, body } as const;

for (const name of ["plain", "AVRO", "PROTOBUF", "JSON"] as const) {
  if ((process.argv.at(2) ?? name) !== name) continue;
  const configs: Record<string, string> = name === "plain" ? {} : { "value.schema.subject": name };
  await client.admin.createTopic(name, { configs });
  if (name !== "plain")
    await register(broker, name, { schemaType: name, schema: orderSchemas[name] });
  const path = `/v1/topics/${name}/records`;
  await measure(`${name}, write`, () => client.fetch(path, write));
  await measure(`${name}, read`, () =>
    client.fetch(`${path}?maxRecords=1000&${name === "plain" ? "as=json" : "decode=true"}`),
  );
  if (name === "AVRO") await measureValidation();
}

/** Whole batches take the path of Kafka's producers. */
async function measureValidation(): Promise<void> {
  const type = "application/vnd.rivulet.record-batch";
  const read = await client.fetch("/v1/topics/AVRO/partitions/0/records?maxBytes=1", {
    headers: { accept: type },
  });
  const batch = { ...write, headers: { "content-type": type }, body: await read.bytes() };
  for (const validation of ["false", "true"]) {
    await client.admin.createTopic(validation, {
      configs: { "value.schema.subject": "AVRO", "confluent.value.schema.validation": validation },
    });
    await measure(`batches, validation=${validation}`, () =>
      client.fetch(`/v1/topics/${validation}/partitions/0/records`, batch),
    );
  }
}

async function measure(name: string, ask: () => Promise<Response>): Promise<void> {
  let best = 0;
  for (let round = 0; round < 5; round++) {
    const before = process.cpuUsage();
    for (let i = 0; i < 100; i++) {
      const answer = await ask();
      if (!answer.ok) throw new Error(await answer.text());
      await answer.bytes();
    }
    const { user, system } = process.cpuUsage(before);
    best = Math.max(best, 1e11 / (user + system));
  }
  console.log(`${name.padEnd(28)}${Math.round(best / 1_000)},000`);
}
