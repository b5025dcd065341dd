// The SQL page.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { orders, revenue } from "../../sql/node-sql.ts";
import { Visit, visit } from "./visit.ts";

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

/** Playwright keeps every page visible. */
const hide = ({ page }: Visit, value: boolean) =>
  page.evaluate((value) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange", { bubbles: true }));
  }, value);

test("push queries in hidden tabs leave the browser a connection, and go on where they were", async () => {
  await using broker = await startBroker();
  await using first = await visit(broker, "sql");
  const query = "SELECT total FROM orders EMIT CHANGES;";
  const tabs = [first];
  for (const Statements of [`${orders}\n${query}`, ...Array<string>(5).fill(query)]) {
    const tab = tabs.at(-1)!;
    await tab.enter({ Statements });
    await tab.click("Run");
    await tab.sees(".scope", "Live");
    await hide(tab, true);
    tabs.push(new Visit(await first.page.context().newPage()));
    await tabs.at(-1)!.page.goto("sql");
  }
  await broker.send("orders", { key: "ann", value: { total: 5 } });
  for (const tab of tabs.slice(2, 6)) await tab.sees(".result td", ["5"]);
  await first.sees(".problem", /Other tabs/);
  await hide(first, false);
  await first.sees(".result td", ["5"]);
  await first.sees(".problem", []);
});
