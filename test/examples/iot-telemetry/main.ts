// IoT telemetry: sensors report all day, and a compacted topic keeps the newest reading of each, however long they go on.

import { connect } from "rivulet/client";
import { startBroker } from "rivulet/test";

interface Reading {
  readonly time: string;
  readonly celsius: number;
}

// A node looks for work every 15 s. This one need not keep you waiting.
await using broker = await startBroker({ settings: { "log.cleaner.backoff.ms": "50" } });
const rivulet = connect(broker.url);
await rivulet.admin.createTopic("temperatures", { configs: { "cleanup.policy": "compact" } });

// The key says whose reading it is: a newer record replaces the older ones of its key.
const sensors = { attic: 24, cellar: 11, freezer: -18, greenhouse: 27 };
const producer = rivulet.producer();
const minutes = 24 * 60;
for (let minute = 0; minute < minutes; minute += 1) {
  const time = new Date(minute * 60_000).toISOString().slice(11, 16);
  for (const [key, usual] of Object.entries(sensors)) {
    const value: Reading = { time, celsius: usual + Math.round(20 * Math.sin(minute / 100)) / 10 };
    void producer.send("temperatures", { key, value });
  }
}
// A record without a value, a tombstone, removes its key.
void producer.send("temperatures", { key: "attic", value: null });
await producer.close();
console.log(
  `Four sensors have sent ${(4 * minutes).toLocaleString("en")} readings, one a minute. Then the attic's was taken down.`,
);

const readAll = async () => (await rivulet.read("temperatures", { from: "earliest" })).records;
while ((await readAll()).length > 4) await Bun.sleep(50);

const records = await readAll();
console.log(
  `\nAfter compaction, a new dashboard reads the topic from its beginning: ${records.length} records.`,
);
for (const record of records) {
  const reading = record.value === null ? null : record.json<Reading>();
  const text = reading === null ? "gone" : `${reading.celsius.toFixed(1)} °C at ${reading.time}`;
  console.log(`  offset ${record.offset}  ${String(record.key).padEnd(10)}  ${text}`);
}
