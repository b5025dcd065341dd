// Change capture: a shop writes only to its database, and a search index follows it through a topic.
//
//   shop.db --(a connector, run by the node)--> topic product_changes --> search index

import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "rivulet/client";
import { startBroker } from "rivulet/test";
import { SearchIndex } from "./search-index.ts";
import { openShop } from "./shop.ts";

using folder = mkdtempDisposableSync(join(tmpdir(), "rivulet-example-"));
using shop = openShop(join(folder.path, "shop.db"));
await using broker = await startBroker({ jobs: { files: folder.path } });
const rivulet = connect(broker.url);

// The connector commits rows together with its position, so each change is in the topic once, whatever dies.
await rivulet.admin.createTopic("product_changes", {
  partitions: 1,
  configs: { "retention.ms": -1 },
});
const created = await broker.fetch("/compat/connect/connectors/shop/config", {
  method: "PUT",
  headers: { "content-type": "application/json" },
  body: JSON.stringify({
    "connector.class": "sql-source",
    "connection.url": "jdbc:sqlite:shop.db",
    "table.whitelist": "product_changes",
    mode: "incrementing",
    "incrementing.column.name": "seq",
    "poll.interval.ms": 100,
  }),
});
if (!created.ok) throw new Error(await created.text());

const index = new SearchIndex();
let changes = 0;
for (const statement of [
  "INSERT INTO products VALUES (1, 'Copper kettle'), (2, 'Glass teapot'), (3, 'Electric kettle')",
  "UPDATE products SET title = 'Glass teapot and kettle' WHERE id = 2",
  "DELETE FROM products WHERE id = 1",
]) {
  shop.run(statement);
  changes = shop.query("SELECT seq FROM product_changes").all().length;
  await index.follow(rivulet, changes);
  console.log(`${statement}\n  search for "kettles": ${index.search("kettles").join(", ")}\n`);
}

const rebuilt = new SearchIndex();
await rebuilt.follow(rivulet, changes);
console.log(
  `A new index is built from the topic's ${changes} changes, without asking the database.`,
);
console.log(`  search for "kettles": ${rebuilt.search("kettles").join(", ")}`);
