import { expect, test } from "bun:test";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { connectAt } from "./rest.ts";

test("a connector that was made before auth was on names its cure, which works", async () => {
  const storage = { memory: createMemoryStore() };
  const config = { "connector.class": "datagen", topic: "made" };
  {
    await using open = await startSecureNode({ storage, auth: { mode: "off" } });
    await connectAt(open.url).put("old", config);
  }
  await using node = await startSecureNode({ storage });
  const { put, task } = connectAt(node.url, node.admin);
  const { trace } = await task("old", (one) => one.trace !== null);
  expect(trace).toMatch(/^The connector was saved without a key.*save it again[^]*may not/);
  await put("old", config);
  await task("old", (one) => one.trace === null && Number(one.report["records"]) > 0);
}, 90_000);
