// The schema pages, and records that have a schema.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { order, orderSchemas, register } from "../../registry/order-schemas.ts";
import { ask, phone, visit } from "./visit.ts";

test("a schema is registered, refused, changed and deleted, and its records are shown as JSON", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "schemas");
  await tab.sees(".empty", "No schema yet");
  await tab.click("Register");
  await tab.enter({ Subject: "orders-value", Schema: orderSchemas.AVRO });
  await tab.click("Register schema");
  await tab.sees(".tabs a", ["Version 1"]);
  await tab.click("New version");
  await tab.enter({ Schema: orderSchemas.AVRO.replace('"int"', '"string"') });
  await tab.click("Register schema");
  await tab.sees("dialog .problem", /^The field 'lines.count'/);
  await tab.enter({ Schema: orderSchemas.AVRO.replace('"int"', '"long"') });
  await tab.click("Register schema");
  await tab.sees(".added", '"long"');
  await tab.isAccessible("subject");
  await tab.click("BACKWARD");
  await tab.enter({ Level: "FULL" });
  await tab.click("Change compatibility");
  await tab.sees(".facts", "FULL");
  await tab.click("Delete");
  await tab.enter({ "Type orders-value to confirm": "orders-value" });
  await tab.click("Delete version");
  await tab.sees(".tabs a", ["Version 1"]);

  await register(broker, "returns-value", {
    schemaType: "PROTOBUF",
    schema: orderSchemas.PROTOBUF,
  });
  await tab.click("Schemas");
  await tab.sees("td.name", ["orders-value", "returns-value"]);
  await tab.page.setViewportSize({ ...phone, width: 360 });
  expect(await tab.page.$eval("h1", (title) => title.scrollWidth - title.clientWidth)).toBe(0);
  await tab.isAccessible("schemas");
  await tab.enter({ "Name prefix": "ret" });
  await tab.sees("td.name", ["returns-value"]);

  await ask(broker, "POST /v1/topics/orders/records", {
    records: [{ valueJson: order, valueSchemaId: 1 }],
  });
  await tab.page.goto("topics/orders/0/0?where=total>10");
  await tab.sees(".record", "o-1");
  await tab.sees(".card", /id 1.*"tée"/);
});
