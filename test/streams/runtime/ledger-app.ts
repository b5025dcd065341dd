// The app that kills.ts runs, in processes or deployed, written as a user would write it.

import { app, count, json, max, min, sum } from "rivulet/streams";
import type { Transfer } from "./bank.ts";

const ledger = app("ledger");
const transfers = ledger.stream("transfers", { value: json<Transfer>() });
const balances = transfers
  .flatMap(({ from, to, amount }) => [[from, -amount] as const, [to, amount] as const])
  .groupByKey()
  .aggregate({ sum: sum(Number), count: count(), min: min(Number), max: max(Number) });
balances.view("balances");
if (process.env["LEDGER_OUTPUTS"] !== "no") {
  transfers.mapValues(({ id }) => id).to("receipts");
  balances
    .groupBy(() => "all")
    .aggregate(sum((account) => account.sum))
    .to("totals");
}

await ledger.run({ shards: Number(process.env["LEDGER_SHARDS"] ?? 1) });
