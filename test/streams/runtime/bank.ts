// The app of the runtime's proofs, and what it must come to. Transfers move money between accounts, so the sum of all
// balances is 0 in every state that was ever true (scattered-thoughts.net, "Internal consistency in streaming systems").

import { aggregate } from "../../../src/dataflow/aggregate.ts";
import { emit } from "../../../src/dataflow/emit.ts";
import { Graph, type Flow } from "../../../src/dataflow/graph.ts";
import { groupBy, map } from "../../../src/dataflow/map.ts";
import { sink, source, view } from "../../../src/dataflow/ports.ts";

export interface Transfer {
  readonly id: number;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** It fails when its first account has been changed already. */
  readonly isPoison?: boolean;
}

export interface Account {
  readonly sum: number;
  readonly count: number;
  readonly min: number;
  readonly max: number;
}

const empty: Account = { sum: 0, count: 0, min: Infinity, max: -Infinity };

const booked = ({ sum, count, min, max }: Account, amount: number): Account => ({
  sum: sum + amount,
  count: count + 1,
  min: Math.min(min, amount),
  max: Math.max(max, amount),
});

/** Reads `transfers`; keeps the views `balances` and `total`; with `hasOutputs` it also writes `receipts` and `totals`. */
export function bank({ hasOutputs }: { readonly hasOutputs: boolean }): Graph {
  const graph = new Graph();
  const transfers = jsonSource<Transfer>(graph, "transfers");
  const entries = map<Transfer, number>(
    transfers,
    ({ after, time }, send) => {
      send({ key: after!.from, after: -after!.amount, time });
      if (after!.isPoison) throw new RangeError(`Transfer ${after!.id} is poison`);
      send({ key: after!.to, after: after!.amount, time });
    },
    { rekeys: true },
  );
  const balances = aggregate(entries, { init: () => empty, add: booked });
  const total = emit(
    aggregate(
      groupBy(balances, () => "all"),
      {
        init: () => ({ sum: 0, count: 0 }),
        add: (all, one) => ({ sum: all.sum + one.sum, count: all.count + one.count }),
        remove: (all, one) => ({ sum: all.sum - one.sum, count: all.count - one.count }),
      },
    ),
  );
  view(emit(balances), { name: "balances", index: ["sum"] });
  view(total, { name: "total" });
  if (hasOutputs) {
    jsonSink(transfers, "receipts");
    jsonSink(total, "totals");
  }
  return graph;
}

export function balancesAfter(transfers: readonly Transfer[]): Record<string, Account> {
  const accounts: Record<string, Account> = {};
  for (const { from, to, amount, isPoison } of transfers) {
    if (isPoison) continue;
    accounts[from] = booked(accounts[from] ?? empty, -amount);
    accounts[to] = booked(accounts[to] ?? empty, amount);
  }
  return accounts;
}

export function transferOf(id: number, random: () => number, accounts = 20): Transfer {
  const account = (): string => `a-${Math.floor(random() * accounts)}`;
  return { id, from: account(), to: account(), amount: 1 + Math.floor(random() * 1_000) };
}

export function jsonSource<V>(graph: Graph, topic: string): Flow<V> {
  return source<V>(graph, {
    topic,
    decode: ({ key, value, timestamp }) => ({
      key,
      after: value === null ? undefined : (JSON.parse(value as string) as V),
      time: timestamp,
    }),
  });
}

export function jsonSink<V>(flow: Flow<V>, topic: string): void {
  sink(flow, {
    topic,
    encode: ({ key, after }) => ({
      key: key as string | null,
      value: after === undefined ? null : JSON.stringify(after),
    }),
  });
}
