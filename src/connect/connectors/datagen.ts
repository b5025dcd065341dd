// Made-up records, for trying things: some of the quickstarts of Confluent's datagen, under its settings.
//
// A record depends on its number alone, so the same configuration gives the same records, however often its task starts anew.

import { int, oneOf, text } from "../config.ts";
import { structSchema, type Schema } from "../data.ts";
import { defineSource, pause } from "../plugin.ts";

/** `pick(n)`: a whole number below n. */
type Make = (number: number, pick: (below: number) => number) => unknown;
type Column = readonly [type: Schema["type"], make: Make];

const start = Date.UTC(2026, 0, 1);
const time: Column = ["int64", (number) => start + 100 * number];
const numbered = (prefix: string, count: number): Column => [
  "string",
  (_, pick) => `${prefix}${1 + pick(count)}`,
];
const among = (...texts: string[]): Column => ["string", (_, pick) => texts[pick(texts.length)]];

/** The first column is the key. */
const quickstarts = {
  orders: {
    orderid: ["int64", (number) => number],
    ordertime: time,
    itemid: numbered("Item_", 999),
    orderunits: ["float64", (_, pick) => (1 + pick(1_000)) / 100],
  },
  users: {
    userid: numbered("User_", 9),
    registertime: time,
    regionid: numbered("Region_", 9),
    gender: among("FEMALE", "MALE", "OTHER"),
  },
  pageviews: { viewtime: time, userid: numbered("User_", 9), pageid: numbered("Page_", 99) },
  stock_trades: {
    symbol: among("ZBZX", "ZJZZT", "ZTEST", "ZVV", "ZVZZT", "ZWZZT", "ZXZZT"),
    side: among("BUY", "SELL"),
    quantity: ["int32", (_, pick) => 1 + pick(5_000)],
    price: ["int32", (_, pick) => 5 + pick(995)],
    userid: numbered("User_", 9),
  },
} satisfies Record<string, Record<string, Column>>;

const keySchema = { type: "string" } as const;

export const datagen = defineSource({
  name: "datagen",
  aliases: ["io.confluent.kafka.connect.datagen.DatagenConnector"],
  doc: "Makes up orders, users, page views or trades.",
  config: {
    "kafka.topic": text({ required: true, aliases: ["topic"], doc: "Where the records go." }),
    quickstart: oneOf(Object.keys(quickstarts) as (keyof typeof quickstarts)[], {
      default: "orders",
      doc: "What kind of records.",
    }),
    "max.interval": int({
      default: 500,
      min: 0,
      doc: "Longest pause between records, ms; 0: none.",
    }),
    iterations: int({ default: -1, min: -1, doc: "Records for each task; -1: no end." }),
    "random.seed": int({ default: 0, doc: "Another number gives other records." }),
  },
  plan: (_, tasksMax) => tasksMax,
  async *read(context) {
    const { config, task, world } = context;
    const { "kafka.topic": topic, "max.interval": pauseMsMax } = config;
    const columns = Object.entries<Column>(quickstarts[config.quickstart]);
    const fields = columns.map(([name, [type]]) => [name, { type }] as const);
    const valueSchema = structSchema(`ksql.${config.quickstart}`, fields);
    const recordOf = (number: number) => {
      const pick = picker(number ^ Math.imul(config["random.seed"], 0x9e37_79b1));
      const cells = columns.map(([name, [, make]]) => [name, make(number, pick)] as const);
      return {
        topic,
        key: String(cells[0][1]),
        keySchema,
        value: Object.fromEntries(cells),
        valueSchema,
      };
    };
    const partition = { "task.id": task.index };
    const end = config.iterations < 0 ? Infinity : config.iterations;
    let done = Number(context.offset(partition)?.["current.iteration"] ?? 0);
    while (done < end) {
      if (context.signal.aborted) return;
      const length = Math.min(pauseMsMax === 0 ? 1_000 : 1, end - done);
      const records = Array.from({ length }, (_, at) =>
        recordOf((done + at) * task.count + task.index),
      );
      done += length;
      yield { records, partition, offset: { "current.iteration": done } };
      if (pauseMsMax > 0 && !context.preview) await pause(context, world.random() * pauseMsMax);
    }
  },
});

/** SplitMix32. */
function picker(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x9e37_79b9) | 0;
    let mixed = Math.imul(state ^ (state >>> 16), 0x21f0_aaad);
    mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a_2d97);
    return ((mixed ^ (mixed >>> 15)) >>> 0) % below;
  };
}
