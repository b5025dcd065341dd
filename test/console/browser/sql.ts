// The SQL page.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { orders, revenue } from "../../sql/node-sql.ts";
import { visit } from "./visit.ts";

test("statements are run, a refusal is shown, and the rows of a push query change in place", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "sql");
  await tab.enter({ Statements: `${orders}\n${revenue}\nSELECT nothing FROM revenue;` });
  await tab.click("Run");
  await tab.sees(".problem", /NOTHING/);
  await tab.click("tables");
  await tab.sees(".result td", ["REVENUE", "REVENUE", "KAFKA", "JSON", ""]);
  expect(await tab.page.inputValue("textarea")).toContain("SELECT nothing");
  await tab.enter({ Statements: "SELECT * FROM revenue EMIT CHANGES;" });
  await tab.click("Run");
  await tab.sees(".scope", "Live");
  await broker.send("orders", { key: "<b>ann</b>", value: { total: 5 } });
  await tab.sees(".result td", ["<b>ann</b>", "5"]);
  await broker.send("orders", { key: "<b>ann</b>", value: { total: 7 } });
  await tab.sees(".result td", ["<b>ann</b>", "12"]);
  await tab.isAccessible("sql");
  await tab.click("Stop");
  // A query's group has no members, and that is no warning while it keeps up.
  await tab.click("Groups");
  await tab.sees("td.number i", ["none"]);
});
