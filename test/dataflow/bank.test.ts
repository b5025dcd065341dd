// "Internal consistency in streaming systems" (scattered-thoughts.net, 2021): money only moves, so all balances add up to 0.

import { expect, test } from "bun:test";
import { app, drive, json, sum } from "../../src/streams/index.ts";
import { drawing } from "./plan.ts";

function totalsOf(changes: "net" | "every"): unknown[] {
  const bank = app("bank");
  const transfers = bank.stream("transfers", {
    value: json<{ from: number; to: number; amount: number }>(),
  });
  const [debits, credits] = (["from", "to"] as const).map((side) =>
    transfers.groupBy((transfer) => transfer[side]).aggregate(sum(({ amount }) => amount)),
  );
  credits
    .outerJoin(debits, (credit, debit) => (credit ?? 0) - (debit ?? 0))
    .groupBy(() => "all")
    .aggregate(sum((balance) => balance))
    .to("total");

  const draw = drawing(1);
  const driver = drive(bank, { changes });
  for (let epoch = 0; epoch < 1_000; epoch++)
    driver.epoch(() => {
      for (let left = draw(10); left >= 0; left--)
        driver.pipe("transfers", { from: draw(10), to: draw(10), amount: 1 + draw(100) });
    });
  return driver.read("total").map(({ value }) => value);
}

test("every total that comes out is 0", () => {
  expect(totalsOf("net")).toEqual(Array(1_000).fill(0));
});

test("change by change, as in Kafka Streams, half of them were never true", () => {
  const totals = totalsOf("every");
  expect(totals.filter((total) => total !== 0)).toHaveLength(totals.length / 2);
});
