import { expect, test } from "bun:test";
import { app, drive, json, max, sum, type Stream, type Table } from "../../src/streams/index.ts";

/** As JavaScript may pass it anywhere; the types let it pass in most places. */
const later = (() => Promise.resolve(1)) as never;
const same = <T>(value: T): T => value;

type Steps = (stream: Stream<string | null, number>, table: Table<string, number>) => unknown;
const cases: Record<string, Steps> = {
  filter: (stream) => stream.filter(later),
  split: (stream) => stream.split({ some: later }),
  mapValues: (stream) => stream.mapValues(later),
  flatMapValues: (stream) => stream.flatMapValues(() => [Promise.resolve(1)]),
  selectKey: (stream) => stream.selectKey(later),
  groupBy: (stream) => stream.groupBy(later).count(),
  "a join's key": (stream, table) => stream.leftJoin(table, later, same),
  "a joiner": (stream, table) => stream.join(table, later),
  process: (stream) => stream.process(() => later),
  every: (stream) => stream.process(({ every }) => (every("1 s", later), () => undefined)),
  "a table's filter": (_, table) => table.filter(later),
  "a table's mapValues": (_, table) => table.mapValues(later),
  "a table's groupBy": (_, table) => table.groupBy(later).count(),
  add: (stream) => stream.groupByKey().aggregate({ init: () => 0, add: later }),
  result: (stream) => stream.groupByKey().aggregate({ init: () => 0, add: same, result: later }),
  map: (stream) => stream.map(later),
  flatMap: (stream) => stream.flatMap(later),
  "flatMapValues itself": (stream) => stream.flatMapValues(later),
  "a processor's making": (stream) => stream.process(later),
  "a forwarded key": (stream) =>
    stream.process(
      (step) => (record) => step.forward({ ...record, key: Promise.resolve(1) as never }),
    ),
  init: (stream) => stream.groupByKey().aggregate({ pure: true, init: later, add: () => 1 }),
  sum: (stream) => stream.groupByKey().aggregate(sum(later)),
  "a table's max": (_, table) => table.groupBy(same).aggregate(max(later)),
  "one of several results": (stream) =>
    stream.groupByKey().aggregate({ one: { init: () => 0, add: same, result: later } }),
  partition: (stream) => stream.to("out", { partition: later }),
  headers: (stream) => stream.to("out", { headers: later }),
  "a serde": (stream) => stream.to("out", { value: { ...json<number>(), encode: later } }),
};

test.each(Object.keys(cases))("a promise from %s fails its record", (name) => {
  const shop = app("shop");
  cases[name](shop.stream<string, number>("stream"), shop.table<string, number>("table"));
  const run = (): unknown =>
    drive(shop).pipe("table", 1, { key: "k" }).pipe("stream", 1, { key: "k" }).advance("1 min");
  expect(run).toThrow("Cannot wait for a promise");
});

test("a processor can neither forward nor write once its call is over", () => {
  const shop = app("shop");
  const afterwards: (() => void)[] = [];
  shop
    .stream("in")
    .process(({ store, forward }) => {
      const seen = store<string, number>("seen");
      seen.set("k", 0);
      return (record) => {
        forward({ ...record, value: seen.get("k") });
        afterwards.push(
          () => forward(record),
          () => seen.set("k", 1),
          () => seen.delete("k"),
        );
      };
    })
    .to("out");
  const driven = drive(shop).pipe("in", 7);
  for (const late of afterwards) expect(late).toThrow("after the call");
  expect(driven.pipe("in", 8).read("out")).toMatchObject([{ value: 0 }, { value: 0 }]);
});

test("peek() may start work that nobody waits for", () => {
  const shop = app("shop");
  shop.stream("in").peek(later).to("out");
  expect(drive(shop).pipe("in", 7).read("out")).toMatchObject([{ value: 7 }]);
});
