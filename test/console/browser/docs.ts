// /docs: its first steps, run from the page under its content policy.

import { test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { visit } from "./visit.ts";

test("/docs writes, reads, tails and consumes in a group", async () => {
  await using node = await startBroker();
  await using docs = await visit(node, "/docs");
  const run = async (id: string, answer: string): Promise<void> => {
    await docs.page.locator(`#${id}`).getByRole("button", { name: "Run" }).click();
    await docs.sees(`#${id} [role=log]`, answer);
    if (id !== "tail") await docs.sees(`#${id} button`, "Run");
  };
  await run("write", '"receipts"');
  await run("read", '"valueJson":{"total":12}');
  await run("search", '{"records":[{"partition":0,"offset":1');
  await run("tail", '"o-2"');
  await node.send("docs-example", { value: "<img src=x onerror=alert(1)>" });
  await docs.sees("#tail [role=log]", "<img src=x");
  await docs.click("Stop");
  await docs.sees("#tail button", "Run");
  await run("join-a-group", '"o-1"');
  await run("commit-and-go-on", '"o-2"');
  await run("see-who-is-behind", '"lag":2');
  await run("leave-the-group", "HTTP 200");
  await docs.page.evaluate(() => scrollTo(0, 0));
  await docs.isAccessible("docs");
});
