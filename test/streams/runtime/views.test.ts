// /v1/views, against apps that really run.

import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { connect } from "../../../edge/client/client.ts";
import { Steps } from "../../../edge/server/steps.ts";
import { Fault } from "../../../src/errors.ts";
import { app, type App } from "../../../src/streams/index.ts";
import { Client } from "../../../src/cli/client.ts";
import { Child } from "../../../src/sql/pull/child.ts";
import { resetApp } from "../../../src/streams/runtime/reset.ts";
import { viewRecord } from "../../../src/streams/runtime/view-row.ts";
import { readViewRecord } from "../../../src/views/copy.ts";
import { startCluster } from "../../../src/testing/index.ts";
import { ViewRows } from "../../../src/views/rows.ts";
import { RowTail } from "../../../src/views/tail.ts";
import { Views } from "../../../src/views/views.ts";
import { chromiumPath } from "../../console/browser/visit.ts";
import { startSecureNode } from "../../security/secure-node.ts";
import { Stream } from "../../world/random.ts";
import { bank, transferOf, type Account } from "./bank.ts";
import { LiveView } from "./live-view.ts";
import { dealtWith, readAll, Rig, until } from "./rig.ts";

interface Product {
  readonly key: string;
  readonly price: number;
}

function shop(): App {
  const made = app("bank");
  made.table<string, Omit<Product, "key">>("products").view("Products", { index: ["price"] });
  return made;
}

const priced = (prices: Record<string, number | null>) =>
  Object.entries(prices).map(([key, price]) => ({ key, value: price === null ? null : { price } }));
const pricesIn = (rows: readonly Product[]) =>
  Object.fromEntries(rows.map(({ key, price }) => [key, price]));
const shows = (live: LiveView<Product>, prices: Record<string, number>): Promise<void> =>
  until(
    JSON.stringify(prices),
    () => live.events.length > 0 && Bun.deepEquals(pricesIn(live.rows), prices),
  );

async function get(url: string, path: string): Promise<unknown> {
  return await (await fetch(`${url}/v1/views${path}`)).json();
}

const viewsAt = ({ url }: { url: string }, token?: string) =>
  new Client({ url, token }).items<never>("/v1/views");

test("a view is listed and read, by a condition and in an order, from before its first row on", async () => {
  await using rig = await Rig.start();
  const { url } = rig.broker;
  await rig.broker.createTopic("products");
  const task = rig.run({ graph: shop().graph });
  await dealtWith(task, 0);
  // No view, and its records have expired.
  await rig.broker.send("view.events", [{ value: "old" }]);
  await rig.client.admin.deleteRecords("view.events", { partition: 0, before: 1 });
  expect(await get(url, "")).toEqual({ items: [{ name: "products", app: "bank" }], next: null });
  expect(await get(url, "/products?order=price")).toMatchObject({ rows: [], more: false });

  await rig.broker.send("products", priced({ kettle: 30, mug: 5, pan: 20, pot: 25 }));
  await rig.broker.send("products", [
    ...priced({ pot: null }),
    { key: "bag", value: { price: 1, tags: ["new"] } },
  ]);
  await dealtWith(task, 6);
  expect(await get(url, "/PRODUCTS?where=price>2&order=price desc&limit=2")).toEqual({
    name: "Products",
    rows: [
      { key: "kettle", price: 30 },
      { key: "pan", price: 20 },
    ],
    columns: [
      { name: "key", type: "text", key: true },
      { name: "price", type: "real", key: false },
      { name: "tags", type: "json", key: false },
    ],
    more: true,
    asOf: { time: expect.any(Number), offsets: { products: [6] } },
  });
  expect(await get(url, "/products?where=key='bag'")).toMatchObject({
    rows: [{ key: "bag", tags: ["new"] }],
  });
  expect(await get(url, "/products?order=price&offset=3")).toMatchObject({
    rows: [{ key: "kettle" }],
  });
  for (const path of [
    "?where=1;drop table x",
    "?where=prize>1",
    "/tail?where=prize>1",
    "/tail?order=)",
  ])
    expect(await get(url, `/products${path}`)).toMatchObject({ status: 400 });
  expect(await get(url, "/products?order=1&limit=1")).toMatchObject({ more: true });
  expect(await get(url, "/nothing")).toMatchObject({ status: 404, code: "view_not_found" });
}, 30_000);

test("asOf is that of the rows, also if an epoch comes in while their query waits for its process", async () => {
  await using rig = await Rig.start();
  const { url } = rig.broker;
  const write = (prices: Record<string, number>) => rig.broker.send("products", priced(prices));
  await write({ kettle: 30 });
  const task = rig.run({ graph: shop().graph });
  await dealtWith(task, 1);
  let count = 1;
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const ask = Child.prototype.ask;
  using late = spyOn(Child.prototype, "ask");
  const delay = async function (this: Child, request: Parameters<Child["ask"]>[0]) {
    await write({ [`mug-${count}`]: 5 });
    await dealtWith(task, ++count);
    await get(url, "/products?where=key='kettle'");
    return await ask.call(this, request);
  };

  late.mockImplementationOnce(delay);
  expect(await get(url, "/products?order=abs(price)")).toMatchObject({
    rows: [{ price: 5 }, { price: 30 }],
    asOf: { offsets: { products: [2] } },
  });

  // A tail's first question only checks its order.
  late.mockImplementationOnce(ask).mockImplementationOnce(delay);
  const tail = await fetch(`${url}/v1/views/products/tail?order=abs(price)`);
  let text = "";
  for await (const piece of tail.body!.pipeThrough(new TextDecoderStream()))
    if ((text += piece).includes("asOf")) break;
  expect(JSON.parse(/^data: (.*asOf.*)$/m.exec(text)![1])).toMatchObject({
    rows: [{}, {}, {}],
    asOf: { offsets: { products: [3] } },
  });
}, 60_000);

test("a tail sends the rows, then changes; with a condition what leaves it; with a limit each new result", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("products", priced({ kettle: 30, mug: 5, pan: 20 }));
  await dealtWith(rig.run({ graph: shop().graph }), 3);
  const tail = (query: string) =>
    new LiveView<Product>({ url: () => `${rig.broker.url}/v1/views/products/tail?${query}` });
  await using all = tail("");
  await using dear = tail("where=price>10");
  await using first = tail("order=price desc&limit=1");
  await Promise.all([
    shows(all, { kettle: 30, mug: 5, pan: 20 }),
    shows(dear, { kettle: 30, pan: 20 }),
    shows(first, { kettle: 30 }),
  ]);

  await rig.broker.send("products", priced({ kettle: 8, mug: null }));
  await Promise.all([
    shows(all, { kettle: 8, pan: 20 }),
    shows(dear, { pan: 20 }),
    shows(first, { pan: 20 }),
  ]);
  expect(all.events.map(({ kind, rows }) => [kind, rows.length])).toEqual([
    ["rows", 3],
    ["changes", 2],
  ]);
  expect(dear.events[1].rows).toMatchObject([{ row: null }]);
}, 30_000);

test("tails make their events in steps, and share what they may remember of their rows", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("products", priced({ kettle: 30, mug: 5 }));
  await dealtWith(rig.run({ graph: shop().graph }), 2);
  using steps = spyOn(Steps.prototype, "next");
  using looks = spyOn(RowTail.prototype, "next");
  await using tails = new AsyncDisposableStack();
  const url = () => `${rig.broker.url}/v1/views/products/tail?where=price>10`;
  const all = Array.from({ length: 32 }, () => tails.use(new LiveView<Product>({ url })));
  await Promise.all(all.map((one) => shows(one, { kettle: 30 })));
  await rig.broker.send("products", priced({ kettle: 31 }));
  await Promise.all(all.map((one) => shows(one, { kettle: 31 })));
  expect(steps.mock.calls.length).toBeGreaterThanOrEqual(looks.mock.calls.length);
  expect(looks.mock.lastCall?.[1]).toBe(512 * 1_024);
}, 30_000);

test("a polyfill's tail goes on at the id in its query", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("products", priced({ kettle: 30 }));
  await dealtWith(rig.run({ graph: shop().graph }), 1);
  const url = `${rig.broker.url}/v1/views/products/tail?lastEventId=`;
  await using first = new LiveView<Product>({ url: () => url });
  await shows(first, { kettle: 30 });
  await first.disconnect();
  await using second = new LiveView<Product>({ url: () => url + encodeURIComponent(first.cursor) });
  await rig.broker.send("products", priced({ mug: 5 }));
  await shows(second, { mug: 5 });
}, 30_000);

test("a tail goes on at another node with what it has missed, and after a reset with all rows", async () => {
  await using cluster = await startCluster({ nodes: 2 });
  await using rig = await Rig.start();
  const client = connect(cluster.urls);
  await cluster.send("products", priced({ kettle: 30, mug: 5, pan: 20 }));
  const task = rig.run({ graph: shop().graph, client });
  let node = 0;
  await using live = new LiveView<Product>({
    url: () => `${cluster.urls[node]}/v1/views/products/tail`,
  });
  await shows(live, { kettle: 30, mug: 5, pan: 20 });
  await live.disconnect();
  await cluster.send("products", priced({ mug: null, pan: 21 }));
  await dealtWith(task, 5);
  node = 1;
  live.connect();
  await shows(live, { kettle: 30, pan: 21 });
  expect(live.events.at(-1)).toMatchObject({ kind: "changes", rows: { length: 2 } });

  await task.stop();
  await resetApp(client, "bank", viewsAt(rig.broker));
  await dealtWith(rig.run({ graph: shop().graph, client, from: "latest" }), 0);
  await cluster.send("products", priced({ bag: 1 }));
  await shows(live, { bag: 1 });
  expect(live.problems).toEqual([]);
}, 30_000);

test("whatever is read while large epochs come in sums to 0, also after the node's restart", async () => {
  await using rig = await Rig.start({ storage: "disk" });
  const random = new Stream(1);
  const url = (): string => `${rig.broker.url}/v1/views/balances`;
  const sums = new Set<number>();
  const onWhole = (rows: readonly Account[]): void =>
    void sums.add(rows.reduce((all, { sum }) => all + sum, 0));
  await rig.broker.createTopic("transfers");
  await dealtWith(rig.run({ graph: bank({ hasOutputs: false }) }), 0);
  await using live = new LiveView<Account>({ url: () => `${url()}/tail`, onWhole });
  for (let round = 1; round <= 4; round++) {
    if (round === 4) await rig.broker.restart();
    const transfers = Array.from({ length: 2_000 }, (_, id) => ({
      value: transferOf(id, () => random.next(), 3_000),
    }));
    await rig.client.send("transfers", transfers);
    await until(
      "the tail",
      () => live.rows.reduce((all, { count }) => all + count, 0) === 4_000 * round,
    );
  }
  onWhole(((await (await fetch(`${url()}?limit=10000`)).json()) as { rows: Account[] }).rows);
  expect([...sums]).toEqual([0]);
}, 30_000);

const rowOf = (key: string) =>
  viewRecord({ view: "products", id: key, row: { key, value: { price: 1 }, time: 0 } }, undefined);

test("a forged row with references is not unpacked: they can take the node for ever", () => {
  const { key, value } = rowOf("mug");
  const referable = Uint8Array.of(0xd6, 0x69, 0, 0, 0, 1, ...value!);
  expect(() => readViewRecord({ key, value: referable })).toThrow("plain MessagePack");
});

test("of many definitions in one batch only the last makes tables", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("products", priced({ mug: 5 }));
  const task = rig.run({ graph: shop().graph });
  await dealtWith(task, 1);
  await task.stop();
  const definitions = ["a", "b", "products"].map((name) => ({
    key: "d",
    value: [{ name, indexes: [] }],
  }));
  await rig.client.send("bank-changelog", definitions);
  using create = spyOn(ViewRows, "create");
  expect(await get(rig.broker.url, "/products")).toMatchObject({ rows: { length: 1 } });
  expect(create).toHaveBeenCalledTimes(1);
}, 30_000);

test("a read waits for the end of an epoch of which the copy has a part", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("products", priced({ mug: 5 }));
  const task = rig.run({ graph: shop().graph });
  await dealtWith(task, 1);
  await task.stop();
  await get(rig.broker.url, "/products");
  const { key, value } = (await readAll(rig.client, "bank-changelog")).at(-1)!;

  await rig.client.send("bank-changelog", rowOf("first"));
  const answer = get(rig.broker.url, "/products");
  // Time enough for an answer that would not wait.
  for (let trip = 0; trip < 20; trip++) await get(rig.broker.url, "");
  await rig.client.send("bank-changelog", [rowOf("second"), { key, value }]);
  expect(await answer).toMatchObject({ rows: { length: 3 } });
}, 30_000);

test("an app needs no more rights than the manual names, and a ticket for a view opens nothing else", async () => {
  await using node = await startSecureNode();
  await using rig = await Rig.start();
  for (const operation of ["create", "alter", "describe_configs", "read", "write"] as const)
    await node.allow("shop", operation, "topic", "bank-*");
  for (const operation of ["create", "read", "write"] as const)
    await node.allow("shop", operation, "topic", "view.products");
  await node.allow("shop", "read", "topic", "products");
  await node.allow("shop", "read", "group", "bank*");
  await node.allow("shop", "write", "transactional_id", "bank-*");
  await connect(node.url, { token: node.admin }).send("products", priced({ mug: 5 }));
  const token = await node.keyOf("shop");
  const client = connect(node.url, { token });
  const task = rig.run({ graph: shop().graph, client });
  await dealtWith(task, 1);

  const made = await node.send(node.admin, "POST /v1/tickets", { topic: "view.products" });
  const { ticket } = (await made.json()) as { ticket: string };
  await using live = new LiveView<Product>({
    url: () => `${node.url}/v1/views/products/tail?ticket=${ticket}`,
  });
  await shows(live, { mug: 5 });
  for (const path of ["views/other", "topics/bank-changelog"])
    expect((await node.send(null, `GET /v1/${path}/tail?ticket=${ticket}`)).status).toBe(403);
  await task.stop();
  expect(task.lines).toEqual([expect.stringMatching(/^Running/)]);

  // A stranger's view that names the app does not stop its reset.
  const claim = { key: "app", value: { app: "bank" } };
  await connect(node.url, { token: node.admin }).send("view.forged", claim);
  await node.allow("shop", "describe", "topic", "*");
  for (const name of ["bank-*", "view.products"]) await node.allow("shop", "delete", "topic", name);
  expect(await resetApp(client, "bank", viewsAt(node, token))).toEqual([
    "view.products",
    "bank-changelog",
  ]);
}, 30_000);

test("the list of views goes on behind a topic with capitals", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.createTopic("view.Z");
  await rig.client.send("view.a", { key: "app", value: { app: "bank" } });
  const page = async (query: string) => (await rig.broker.fetch(`/v1/views?${query}`)).json();
  expect(await page("limit=1")).toEqual({ items: [], next: "Z" });
  expect(await page("after=Z")).toEqual({ items: [{ name: "a", app: "bank" }], next: null });
});

if (chromiumPath === null) console.warn("SKIPPED: the live view's page needs chromium");

test.skipIf(chromiumPath === null)(
  "the example page shows a view, and its changes",
  async () => {
    await using rig = await Rig.start();
    await rig.broker.send("products", priced({ kettle: 30, mug: 5 }));
    await dealtWith(rig.run({ graph: shop().graph }), 2);
    await using browser = await chromium.launch({
      executablePath: chromiumPath!,
      args: ["--disable-gpu"],
    });
    const page = await browser.newPage();
    const path = join(import.meta.dir, "../../../docs/view.html");
    await page.route("**/view.html?*", (route) => route.fulfill({ path }));
    // As a node that is starting answers.
    const starting = { status: 503, json: { detail: "Not yet" } };
    await page.route("**/tail?*", (route) => route.fulfill(starting), { times: 2 });
    await page.goto(`${rig.broker.url}/view.html?view=products&order=price desc`);
    await page.getByText("Not yet").waitFor();
    await page.getByText("live, 2 rows").waitFor();
    await rig.broker.send("products", priced({ pan: 20 }));
    await page.getByText("live, 3 rows").waitFor();
    expect(await page.locator("td").allTextContents()).toEqual([
      "kettle",
      "30",
      "pan",
      "20",
      "mug",
      "5",
    ]);
  },
  60_000,
);

test("a view that cannot be read keeps no other from the list, nor from a reset", async () => {
  await using rig = await Rig.start();
  for (const name of ["away", "bank"])
    await rig.broker.send(`view.${name}`, { value: { app: name } });
  using _ = spyOn(Views.prototype, "appOf").mockImplementation((name) =>
    name === "away"
      ? Promise.reject(new Fault("not_leader_or_follower", ""))
      : Promise.resolve(name),
  );
  const client = connect(rig.broker.url, {
    retryMsMax: 0,
    fetch: (url, init) =>
      url.includes("view.away") ? Promise.reject(new TypeError("No leader")) : fetch(url, init),
  });
  expect(await get(rig.broker.url, "")).toMatchObject({ items: [{ app: null }, { app: "bank" }] });
  expect(await resetApp(client, "bank", viewsAt(rig.broker))).toEqual(["view.bank"]);
});
