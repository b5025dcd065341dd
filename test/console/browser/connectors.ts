// The connector pages.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { plugins } from "../../connect/rest.ts";
import { eventually, visit } from "./visit.ts";

test("the form says why it has no fields", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "connectors");
  const json = { error_code: 403, message: "Not for you" };
  await tab.page.route(/connector-plugins\/.*\/config/, (route) =>
    route.fulfill({ status: 403, json }),
  );
  await tab.click("Create");
  await tab.sees("dialog .problem", "Not for you");
});

test("a refusal comes into sight in a form that is taller than the window", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "connectors?do=create");
  await tab.enter({ name: "shop" });
  await tab.page.keyboard.press("Enter");
  await tab.sees("dialog .problem", "database.hostname");
  await eventually(async () => {
    const dialog = (await tab.page.locator("dialog").boundingBox())!;
    const problem = (await tab.page.locator("dialog .problem").boundingBox())!;
    expect(problem.y + problem.height / 2).toBeLessThan(dialog.y + dialog.height);
  });
});

test("a connector is refused, created, fails, is mended, paused and deleted", async () => {
  await using broker = await startBroker({ jobs: { plugins } });
  await using tab = await visit(broker, "connectors");
  await tab.sees(".empty", "No connector yet");
  await tab.click("Create");
  await tab.sees("dialog small", "Names the database server, and begins the name of each topic.");
  await tab.enter({ Class: "counter (source)", name: "count", "More settings": "until=x" });
  await tab.enter({ topic: "numbers" });
  await tab.click("Create connector");
  await tab.sees("dialog .problem", "error(s): until must be a whole number");
  await tab.isAccessible("connector-create");
  await tab.enter({ "More settings": "trouble=throw\npin=12345" });
  await tab.click("Create connector");
  await tab.sees(".problem", "Wrong pin ********");
  await tab.isAccessible("connector");
  await tab.click("Edit");
  await tab.enter({ Settings: "connector.class=counter\ntopic=numbers\npin=********" });
  await tab.click("Save settings");
  await tab.sees(".facts a", ["numbers"]);
  await tab.click("Pause");
  await tab.click("Pause connector");
  await tab.sees("td", "paused");
  await tab.click("Connectors");
  await tab.sees("td.name", ["count"]);
  await tab.isAccessible("connectors");
  await tab.click("count");
  await tab.click("Delete");
  await tab.enter({ "Type count to confirm": "count" });
  await tab.click("Delete connector");
  await tab.sees(".empty", "No connector yet");
});
