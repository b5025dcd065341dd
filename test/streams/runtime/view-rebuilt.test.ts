import { expect, spyOn, test } from "bun:test";
import { app } from "../../../src/streams/index.ts";
import { Copy } from "../../../src/views/copy.ts";
import * as log from "../../../src/views/log-pages.ts";
import { LiveView } from "./live-view.ts";
import { dealtWith, Rig, until } from "./rig.ts";

test.each(["", "?limit=5"])(
  "a tail%s loses a row whose deletion a rebuilt copy never saw",
  async (query) => {
    const made = app("bank");
    made.table("products").view("products");
    await using rig = await Rig.start();
    const task = rig.run({ graph: made.graph });
    for (const [at, key] of ["cup", "kettle", "mug"].entries()) {
      await rig.broker.send("products", [{ key, value: { price: 1 } }]);
      await dealtWith(task, at + 1);
    }
    using begins = spyOn(Copy.prototype, "begin");
    await using live = new LiveView<{ key: string }>({
      url: () => `${rig.broker.url}/v1/views/products/tail${query}`,
    });
    await until("three rows", () => live.rows.length === 3);

    // As if the node had been cut off until compaction took the row and its tombstone.
    const { readPages } = log;
    using _ = spyOn(log, "readPages").mockImplementation(async (...asked) =>
      (await readPages(...asked)).map((page) => ({
        ...page,
        records: page.records.filter(({ key }) => !Buffer.from(key).includes("mug")),
      })),
    );
    (begins.mock.contexts[0] as Copy).sawEnd({ now: 0 });
    await rig.broker.send("products", [{ key: "mug", value: null }]);
    await until("the deletion", () => live.rows.length < 3);
    expect(live.rows.map(({ key }) => key)).toEqual(["cup", "kettle"]);
  },
  30_000,
);
