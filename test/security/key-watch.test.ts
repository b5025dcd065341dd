// Many tails, each with a token for its own keys.

import { expect, spyOn, test } from "bun:test";
import { EventReader } from "../edge/events.ts";
import { startShop, type Shop } from "./shop.ts";

async function tailOf(shop: Shop, keys: object, query = ""): Promise<EventReader> {
  const token = await shop.tokenOf("x", { may: [{ do: "read", topic: "orders", ...keys }] });
  return new EventReader(await shop.send(token, `GET /v1/topics/orders/tail?${query}`));
}

test("each gets its records once, while others join, transactions commit and partitions are added", async () => {
  await using shop = await startShop();
  const written: { key: string; value: string }[] = [];
  const tails: [EventReader, (key: string) => boolean][] = [];
  async function write(writer: number): Promise<void> {
    for (let round = 0; round < 40; round++) {
      const records = [1, 5, 11].map((step) => ({
        key: `é${(round * step + writer) % 24}`,
        value: `${writer} ${round} ${step}`,
      }));
      written.push(...records);
      if (writer > 0) await shop.ask(shop.admin, "POST /v1/topics/orders/records", { records });
      else
        await shop.ask(shop.admin, "POST /v1/transactions", {
          records: records.map((one) => ({ ...one, topic: "orders" })),
        });
      const own = `é${round % 24}`;
      if (writer === 0 && round === 20)
        await shop.ask(shop.admin, "PATCH /v1/topics/orders", { partitions: 5 });
      if (writer === 1)
        tails.push([await tailOf(shop, { key: own }, "from=earliest"), (key) => key === own]);
      if (writer === 2)
        tails.push([
          await tailOf(shop, { keyPrefix: own }, "from=earliest"),
          (key) => key.startsWith(own),
        ]);
    }
  }
  await Promise.all([0, 1, 2].map(write));
  for (const [tail, wants] of tails) {
    const wanted = written.filter(({ key }) => wants(key)).map(({ value }) => value);
    const found: string[] = [];
    while (found.length < wanted.length) found.push(String((await tail.record()).json["value"]));
    expect(found.sort()).toEqual(wanted.sort());
  }
  await shop.ask(shop.admin, "DELETE /v1/topics/orders");
  for (const [tail] of tails) expect(await tail.record().catch(String)).toContain("has ended");
});

test("a write is not read by every tail", async () => {
  await using shop = await startShop();
  const tails = await Promise.all(
    Array.from({ length: 50 }, (_, i) => tailOf(shop, { key: `c${i}` })),
  );
  const fetches = spyOn(shop.node.broker.records, "fetch");
  for (const [i, tail] of tails.entries()) {
    await shop.order(`c${i}`);
    await tail.record();
  }
  expect(fetches.mock.calls.length).toBeWithin(50, 800);
  for (const tail of tails) await tail.cancel();
});

async function next(tail: EventReader): Promise<unknown> {
  const { type, data } = (await tail.next())!;
  return type === "checkpoint" ? await next(tail) : { type, ...JSON.parse(data) };
}

test("retention under sleeping tails: a gap is told only where records were deleted unseen", async () => {
  await using shop = await startShop();
  const partition = "/v1/topics/orders/partitions/0/records";
  const write = (...keys: string[]) =>
    shop.ask(shop.admin, `POST ${partition}`, { records: keys.map((key) => ({ key, value: "" })) });
  const [ann, bob] = [await tailOf(shop, { key: "ann" }), await tailOf(shop, { key: "bob" })];
  await write("ann");
  await ann.record();
  for (let offset = 1; offset < 4; offset++) {
    await write("bob");
    await bob.record();
  }
  await shop.ask(shop.admin, `DELETE ${partition}?before=3`);
  await write("ann", "bob");
  expect(await next(ann)).toMatchObject({ type: "message", offset: 4 });
  await bob.record();

  const { records } = shop.node.broker;
  const [fetch, deleted] = [records.fetch.bind(records), Promise.withResolvers<void>()];
  spyOn(records, "fetch").mockImplementation((asked) => deleted.promise.then(() => fetch(asked)));
  await write("ann", "eve");
  await shop.ask(shop.admin, `DELETE ${partition}?before=8`);
  deleted.resolve();
  for (const tail of [ann, bob])
    expect(await next(tail)).toMatchObject({ type: "gap", wanted: 6, logStartOffset: 8 });
  await write("ann");
  expect(await next(ann)).toMatchObject({ type: "message", offset: 8 });
  for (const tail of [ann, bob]) await tail.cancel();
}, 30_000);
