// Large clusters and large records: a page asks for what it shows. Bytes and elements are counted, not seconds.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { visit, type Visit } from "./visit.ts";

/** Since the last call no answer had over 1.2 MB, and the page has fewer than 3,000 elements. */
async function isBounded({ page }: Visit): Promise<void> {
  const { large, elements } = await page.evaluate(() => {
    const answers = performance.getEntriesByType("resource") as PerformanceResourceTiming[];
    performance.clearResourceTimings();
    return {
      large: answers.filter((one) => one.decodedBodySize > 1_200_000).map(({ name }) => name),
      elements: document.querySelectorAll("*").length,
    };
  });
  expect(large).toEqual([]);
  expect(elements).toBeLessThan(3_000);
}

test("records of 16 MB are cut, downloaded whole, and searched with a button to stop", async () => {
  await using broker = await startBroker();
  await broker.createTopic("large", { configs: { "max.message.bytes": 16_777_216 } });
  await broker.send("large", { value: "needle" });
  const body = `[${"1,".repeat(7_999_998)}11]`;
  const headers = { "content-type": "text/plain" };
  for (let i = 0; i < 4; i++)
    await broker.fetch("/v1/topics/large/records", { method: "POST", headers, body });
  await using tab = await visit(broker, "topics/large/0/2");
  const { page } = tab;
  await tab.sees(".cut", "The first 200 KB of 16 MB");
  await tab.sees(".hits", ["5 loaded"]);
  await isBounded(tab);
  const [download] = await Promise.all([page.waitForEvent("download"), tab.click("Download")]);
  expect((await Bun.file(await download.path()).text()) === body).toBe(true);

  // The search's second page never comes.
  await page.route(/before=(?!latest)/, () => {});
  await tab.enter({ Filter: "needle" });
  await tab.sees(".end", /\d+% searched/);
  await Promise.all([
    page.waitForEvent("requestfailed", (one) => one.url().includes("before=")),
    tab.click("Stop"),
  ]);
  await page.unrouteAll();
  await tab.click("Search on");
  await tab.sees(".window .value", ["needle"]);
});
