// Tasks whose node has not heard that they were stopped, as after a cut or a pause. No successor raises their fences.

import { expect, spyOn, test } from "bun:test";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { trustMs } from "../../src/jobs/fence.ts";
import { JobTable } from "../../src/jobs/job-table.ts";
import { startBroker } from "../../src/testing/index.ts";
import { connectAt, eventually, plugins, scratchFolder } from "../connect/rest.ts";

test("a sink, a source and a query that own themselves no more take no further record", async () => {
  using files = scratchFolder();
  await using broker = await startBroker({ jobs: { plugins, files: files.path } });
  const { put } = connectAt(broker.url);
  const feed = async (n: number): Promise<void> => {
    appendFileSync(join(files.path, "in"), `${n}\n`);
    await broker.send("t", { value: { n } });
  };
  const counts = () =>
    Promise.all(
      [files.lines("out", 1), broker.read("lines"), broker.read("copy")].map(
        async (all) => (await all).length,
      ),
    );
  for (const topic of ["t", "lines"]) await broker.createTopic(topic);
  const sql = `CREATE STREAM t (n INT) WITH (kafka_topic='t', value_format='JSON');
    CREATE STREAM c WITH (kafka_topic='copy') AS SELECT n FROM t;`;
  await Promise.all([
    put("sink", { "connector.class": "picky", topics: "t", file: "out" }),
    put("source", { "connector.class": "FileStreamSource", topic: "lines", file: "in" }),
    fetch(`${broker.url}/v1/sql`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ sql }),
    }).then((answer) => answer.text()),
  ]);
  await feed(1);
  await eventually(counts, (all) => all.join() === "1,1,1");

  using owns = spyOn(JobTable.prototype, "owns").mockReturnValue(false);
  // Workers go by the real clock.
  await Bun.sleep(trustMs);
  await feed(2);
  const haveAllAsked = () => new Set(owns.mock.calls.map(([{ name }]) => name)).size === 3;
  const seen = await eventually(counts, (all) => haveAllAsked() || all.join() === "2,2,2");
  expect(seen).toEqual([1, 1, 1]);

  owns.mockRestore();
  await eventually(counts, (all) => all.join() === "2,2,2");
}, 120_000);
