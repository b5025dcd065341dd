// Kafka's own LogCompactionTester against a node, once for each codec.
//
//   bun test/estate/log-compaction-tester.ts [--messages N] [--codecs none,gzip]
//
// It writes keys many times, deletes some, reads the topic and compares each key's last value. It passes without any
// compaction too, so here it must also have read at most half of what it wrote. Ends with 1 when a run fails.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { sparePort } from "../../src/testing/spare-port.ts";
import { kafkaClasses } from "../clients/apache-kafka.ts";
import { startNodeProcess } from "../durability/node-process.ts";

const { values } = parseArgs({
  options: {
    messages: { type: "string", default: "200000" },
    codecs: { type: "string", default: "none,gzip,snappy,lz4,zstd" },
  },
});

async function passes(classes: string, codec: string): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-tester-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
  const address = `127.0.0.1:${await sparePort()}`;
  const args = ["--kafka", address, "--config", "log.cleaner.backoff.ms=250"];
  await using _node = await startNodeProcess({ data: join(folder, "data"), args });
  const java = [
    "java",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    `-Djava.io.tmpdir=${folder}`,
    "-cp",
    classes,
  ];
  // Its --sleep counts seconds, whatever its help says.
  const options = `--bootstrap-server ${address} --messages ${values.messages} --duplicates 10 --percent-deletes 10 --sleep 8 --compression-type ${codec}`;
  const tester = Bun.spawn(
    [...java, "org.apache.kafka.tools.LogCompactionTester", ...options.split(" ")],
    { stderr: "inherit", timeout: 600_000 },
  );
  const told = await new Response(tester.stdout).text();
  const reduction = Number(/([\d.]+)% reduction/.exec(told)?.[1]);
  const ok = (await tester.exited) === 0 && reduction >= 50;
  const lines = told.split("\n").filter((line) => !ok || /reduction|mismatches/.test(line));
  console.log(`${codec}: ${ok ? "passed" : "FAILED"}\n  ${lines.join("\n  ")}`);
  return ok;
}

const classes = kafkaClasses();
if (typeof classes !== "string") console.log(`skipped: LogCompactionTester, for ${classes.why}`);
else
  for (const codec of values.codecs.split(","))
    if (!(await passes(classes, codec))) process.exitCode = 1;
