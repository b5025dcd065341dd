// Reads backwards, as=raw and histograms of a topic that was really compacted.

import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { startBroker } from "../../src/testing/index.ts";

test("a compacted topic is read backwards by records, and a hole has no value", async () => {
  await using broker = await startBroker({ settings: { "log.cleaner.backoff.ms": "100" } });
  const client = connect(broker.url);
  await client.admin.createTopic("t", { configs: { "cleanup.policy": "compact" } });
  const kept = [2_999, 2_500, 8, 7];
  for (let first = 0; first < 3_000; first += 500) {
    const offsets = Array.from({ length: 500 }, (_, i) => first + i);
    await client.send(
      "t",
      offsets.map((n) => ({ key: String(kept.includes(n) ? n : kept[0]), value: { n } })),
    );
  }
  while ((await client.read("t")).records.length > kept.length) await Bun.sleep(20);

  const page = await client.readBackwards("t", { maxRecords: 3 });
  expect(page.records.map(({ offset }) => offset)).toEqual(kept.slice(0, 3));
  const rest = await client.readBackwards("t", { before: page.cursor });
  expect(rest).toMatchObject({ records: [{ offset: 7 }], more: false });
  const hole = client.readValue("t", { partition: 0, offset: 9 });
  expect(await hole.catch((error: unknown) => error)).toMatchObject({ code: "record_not_found" });
  expect((await client.admin.histogram("t", { buckets: 1 })).counts).toEqual([3_000 - 7]);
}, 60_000);
