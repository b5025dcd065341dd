// The record list: live, held, filtered, sought, linked to.

import { expect, test } from "bun:test";
import { startBroker, type TestBroker } from "../../../src/testing/index.ts";
import { eventually, visit, type Visit } from "./visit.ts";

const keys = ".window .key";
const topKey = ".window .record:first-child .key";

/** A whole second, ten hours ago. */
const began = Math.floor(Date.now() / 1_000) * 1_000 - 36_000_000;

/** Order n has the key kN, lies in partition n % 3 at offset n / 3, and was written n minutes after `began`. */
async function withOrders(): Promise<TestBroker> {
  const broker = await startBroker();
  await broker.createTopic("orders", { partitions: 3 });
  const orders = Array.from({ length: 600 }, (_, n) => ({
    key: `k${n}`,
    value: { n, city: n % 200 === 7 ? "Lisbon" : "Oslo" },
    partition: n % 3,
    timestamp: began + n * 60_000,
  }));
  await broker.send("orders", orders);
  return broker;
}

const scrollTo = (tab: Visit, top: number): Promise<void> =>
  tab.page.locator(".window").evaluate((box, to) => box.scrollTo(0, to), top);

test("the list is live, stays still while it is read or paused, and reaches back to the start", async () => {
  await using broker = await withOrders();
  await using tab = await visit(broker, "topics/orders");
  const { keyboard } = tab.page;
  const write = (key: string) => broker.send("orders", { key, value: "v" });
  await tab.sees(topKey, ["k599"]);
  await write("live");
  await tab.sees(topKey, ["live"]);

  await keyboard.press("Space");
  await tab.sees(".state", ["Paused"]);
  await write("paused");
  await tab.sees(".unseen", ["1 new"]);
  await tab.sees(topKey, ["live"]);
  await keyboard.press("Space");
  await tab.sees(topKey, ["paused"]);

  for (const key of ["j", "j", "ArrowDown", "j", "k"]) await keyboard.press(key);
  await tab.sees(".card .json", '"n": 599');
  await eventually(() => expect(tab.address).toBe("topics/orders/2/199"));
  await write("reading");
  await tab.sees(".unseen", ["1 new"]);
  await keyboard.press("Escape");
  await tab.sees(topKey, ["reading"]);

  await eventually(async () => {
    await scrollTo(tab, 1e6);
    expect((await tab.texts(keys)).slice(-2)).toEqual(["k1", "k0"]);
  });
  await tab.sees(".end", ["The log begins here."]);
  await tab.sees(".hits", ["603 loaded"]);
  expect((await tab.texts(keys)).length).toBeLessThan(40);
  await write("scrolled");
  await tab.click("1 new");
  await tab.sees(topKey, ["scrolled"]);
});

test("a filter finds what was never loaded, holds for what comes, and is part of the address", async () => {
  await using broker = await withOrders();
  await using tab = await visit(broker, "topics/orders");
  await tab.enter({ Filter: "city:Lisbon -key:k207" });
  await tab.sees(keys, ["k407", "k7"]);
  await broker.send(
    "orders",
    ["Oslo", "Lisbon"].map((city) => ({ key: city, value: { city }, partition: 0 })),
  );
  await tab.sees(keys, ["Lisbon", "k407", "k7"]);
  await tab.click("1");
  await tab.sees(keys, ["k7"]);
  await tab.page.reload();
  await tab.sees(keys, ["k7"]);
  await tab.enter({ Filter: '"open' });
  await tab.sees(".problem", "not closed");
  await tab.enter({ Filter: "n>=595" });
  await tab.sees(keys, ["k598", "k595"]);
  await tab.page.locator(topKey).click();
  await tab.click("k598");
  await tab.sees(keys, ["k598"]);
});

test("a seek by time line, time or offset shows exactly there, and a link opens the record", async () => {
  await using broker = await withOrders();
  await using tab = await visit(broker, "topics/orders");
  const { page } = tab;
  for (const move of [
    () => page.getByRole("slider").click(),
    () => page.keyboard.press("ArrowLeft"),
  ]) {
    const before = tab.address;
    await move();
    await eventually(() => expect(tab.address).not.toBe(before));
    const minutes = Math.floor((Number(tab.address.split("at=")[1]) - began) / 60_000);
    expect(Math.abs(minutes - 300)).toBeLessThan(20);
    await tab.sees(topKey, [`k${minutes}`]);
  }

  await tab.click("Seek");
  const inKolkata = new Date(began + (100 + 330) * 60_000).toISOString().slice(0, 19);
  await tab.enter({ "Local time": inKolkata.replace(/:00$/, "") });
  await tab.isAccessible("seek");
  await tab.click("Seek");
  await tab.sees(topKey, ["k100"]);

  await tab.click("Seek");
  await tab.enter({ "Show records up to": "an offset", Partition: "2", Offset: "10" });
  await tab.click("Seek");
  await tab.sees(topKey, ["k32"]);
  const link = await tab.copied("Link");
  await tab.click("Newer");
  await tab.sees(topKey, ["k92"]);
  await tab.click("Go live");
  await tab.sees(topKey, ["k599"]);
  await page.goto(link);
  await tab.sees(".card .json", '"n": 32');
  await page.goto("topics/orders/2/200?partition=2&offset=200");
  await tab.sees(".card", "No committed record has this offset yet");
  await tab.sees(topKey, ["k599"]);
});

test("a list that cannot keep up jumps to the newest, and holds no more while it is paused", async () => {
  await using broker = await withOrders();
  await using tab = await visit(broker, "topics/orders");
  await tab.sees(topKey, ["k599"]);
  const flood = (name: string) =>
    broker.send(
      "orders",
      Array.from({ length: 9_000 }, (_, n) => ({ key: `${name}${n}`, value: "", partition: 0 })),
    );
  await flood("a");
  await tab.sees(topKey, ["a8999"]);
  await tab.sees(".hits", ["200 loaded"]);
  await tab.click("Live");
  await flood("b");
  await tab.click("1,000+ new");
  await tab.sees(topKey, ["b8999"]);
});
