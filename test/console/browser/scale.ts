// Large clusters and large records: a page asks for what it shows. Bytes and elements are counted, not seconds.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { ask, visit, type Visit } from "./visit.ts";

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

async function times(count: number, make: (name: string) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await make(String(next++).padStart(5, "0"));
  };
  await Promise.all(Array.from({ length: 200 }, work));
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

// Making them takes 40 s of CPU: a step of its own in the checks, by its name.
test("at scale: 10,000 topics, 20,000 partitions and 100,000 groups are paged and found", async () => {
  await using broker = await startBroker();
  await broker.send("orders", { value: "v" });
  const offsets = [{ topic: "orders", partition: 0, offset: 1 }];
  await times(100_000, (n) => ask(broker, `POST /v1/groups/g-${n}/offsets`, { offsets }));
  await ask(broker, "PATCH /v1/groups/g-99765/offsets", { topic: "orders", to: "earliest" });
  await times(9_998, (n) => ask(broker, `PUT /v1/topics/t-${n}`, { partitions: 1 }));
  const made = await ask<{ partitions: number }>(broker, "GET /v1/cluster");
  await broker.createTopic("wide", { partitions: 20_000 - made.partitions });
  await broker.send(
    "wide",
    [7, 9_000].map((partition) => ({ value: `in ${partition}`, partition })),
  );
  await ask(broker, "PATCH /v1/groups/wide-reader/offsets", { topic: "wide", to: "earliest" });

  await using tab = await visit(broker, "topics");
  const shows = async (selector: string, wanted: string | readonly string[]): Promise<void> => {
    await tab.sees(selector, wanted);
    await isBounded(tab);
  };
  await shows(".flow", "Written to those below");
  await tab.click("Next page");
  await shows("tbody tr:first-child .name", ["t-00049"]);
  await tab.enter({ "Find a topic": "ide" });
  await shows("td.name", ["wide"]);
  await tab.click("wide");
  await shows(".window .value", ["in 7"]);
  await tab.enter({ "Only this partition": "9000" });
  await shows(".window .value", ["in 9000"]);
  await tab.click("Partitions");
  await tab.click("Next page");
  await shows("tbody tr:first-child .dot", ["50"]);

  await tab.click("Cluster");
  await shows(".facts", "20,000 partitions");
  await shows(".pager", "400 partitions");
  await tab.click("Groups");
  await shows("td.name", "g-000");
  await tab.click("Find the furthest behind of all");
  await shows(".scope", "00 groups so far");
  await tab.enter({ "Find a group": "g-99" });
  await shows(".scope", "all 1,000 groups");
  await shows("tbody tr:first-child .name", ["g-99765"]);
  await tab.click("Back to pages");
  await tab.enter({ "Find a group": "99999" });
  await shows("td.name", ["g-99999"]);
  await tab.page.keyboard.press("Control+k");
  await tab.page.keyboard.type("reader\n");
  await tab.sees(".flow", "2 records");
  await tab.sees("tbody tr:nth-child(-n + 2) .dot", "9000");
  expect(await tab.texts("tbody tr")).toHaveLength(50);
});
