// The pages of subscriptions.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { allowLoopback, startReceiver, status } from "../../push/receiver.ts";
import { ask, visit } from "./visit.ts";

test("a subscription is refused, made, fails, recovers, is paused and deleted", async () => {
  await using broker = await startBroker(allowLoopback);
  await using receiver = startReceiver(() => new Response("The database is away", { status: 503 }));
  await broker.send("orders", { value: "paid" });
  await using tab = await visit(broker, "push");
  await tab.sees(".empty", "No subscription yet");
  await tab.click("Create");
  await tab.enter({ Name: "billing", Topics: "orders", URL: "http://127.0.0.2/" });
  await tab.click("Create subscription");
  await tab.sees("dialog .problem", "--push-allow");
  await tab.isAccessible("subscription-create");
  await tab.enter({ URL: receiver.url });
  await tab.click("Create subscription");
  await tab.sees("dialog", "whsec_");
  await tab.click("Done");
  await tab.sees("td.answer", "503 The database is away");
  await tab.isAccessible("subscription");
  receiver.answer = () => status(204);
  await tab.sees("td.answer", "204");
  await tab.click("Pause");
  await tab.click("Pause subscription");
  await tab.click("Push");
  await tab.sees("td", "paused");
  await tab.isAccessible("subscriptions");
  await tab.click("billing");
  await tab.click("Delete");
  await tab.enter({ "Type billing to confirm": "billing" });
  await tab.click("Delete subscription");
  await tab.sees(".empty", "No subscription yet");
});

test("a work queue's page promises no plot and no trend", async () => {
  await using broker = await startBroker();
  await broker.send("mails", { value: "welcome" });
  await ask(broker, "POST /v1/groups/mailer/lease", { topics: ["mails"], waitMs: 20_000 });
  await using tab = await visit(broker, "groups/mailer");
  await tab.sees(".facts", "work queue");
  expect(await tab.texts(".flow dt")).toEqual(["Behind", "Waiting"]);
  await tab.sees(".plot", "not kept");
  await tab.isAccessible("queue");
});
