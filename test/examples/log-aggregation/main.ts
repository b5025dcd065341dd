// Log aggregation: three services write their logs to one topic, and whoever is on call searches them at the node.

import { connect } from "rivulet/client";
import { startBroker } from "rivulet/test";

interface Line {
  readonly service: string;
  readonly level: "info" | "warn" | "error";
  readonly message: string;
}

await using broker = await startBroker();
const rivulet = connect(broker.url);
const week = 7 * 24 * 3_600_000;
await rivulet.admin.createTopic("logs", { partitions: 3, configs: { "retention.ms": week } });

// Logging does not wait for the network: a producer sends lines in batches. The key keeps the lines of one request in order.
const producer = rivulet.producer();
const log = (request: string, line: Line) =>
  void producer.send("logs", { key: request, value: line });

for (let number = 1; number <= 1_000; number += 1) {
  const request = `req-${number}`;
  log(request, { service: "gateway", level: "info", message: "POST /checkout" });
  log(request, { service: "cart", level: "info", message: `${1 + (number % 4)} items reserved` });
  if (number % 333 === 0) {
    log(request, { service: "payments", level: "error", message: "the bank did not answer" });
    log(request, { service: "gateway", level: "warn", message: "answered 502" });
  } else log(request, { service: "payments", level: "info", message: "card charged" });
}
await producer.close();
console.log("Three services have logged 1,000 checkouts.");

const errors = await search("level:error");
console.log(`\nWhat went wrong? The node finds ${errors.length} lines with level:error`);
show(errors);

console.log(`\nAll that happened to ${errors[0].request}, in every service:`);
show(await search(`key:${errors[0].request}`));

/** Only the lines that match leave the node. */
async function search(where: string) {
  const { records } = await rivulet.read("logs", { from: "earliest", where });
  const lines = records.map((record) => ({ request: String(record.key), ...record.json<Line>() }));
  return lines.sort((a, b) => a.request.localeCompare(b.request));
}

function show(lines: readonly (Line & { readonly request: string })[]): void {
  for (const { request, level, service, message } of lines)
    console.log(`  ${request}  ${level.padEnd(5)}  ${service.padEnd(8)}  ${message}`);
}
