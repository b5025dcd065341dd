import { describe, expect, expectTypeOf, test } from "bun:test";
import { MemoryStore } from "../../src/dataflow/store/memory.ts";
import { Topology } from "../../src/dataflow/topology.ts";
import { app, average, count, drive, json, max, min, sum } from "../../src/streams/index.ts";
import type { Driver, Stream, Table, Windowed } from "../../src/streams/index.ts";

interface Order {
  readonly country: string;
  readonly total: number;
}

function shop() {
  const built = app("shop");
  return { built, orders: built.stream("orders", { value: json<Order>() }) };
}

const valuesOf = (driver: Driver, topic = "out"): unknown[] =>
  driver.read(topic).map(({ value }) => value);
const order = (total: number, country = "NZ"): Order => ({ country, total });
const finalCounts = (stream: Stream<string | null, number>) =>
  stream.groupByKey().window({ size: 10, grace: 0 }).count().suppress();

describe("streams", () => {
  test("split() gives each record to the first branch that it matches", () => {
    const { built, orders } = shop();
    const branches = orders
      .mapValues(({ total }) => total)
      .split({ large: (total) => total > 100, odd: (total) => total % 2 === 1 });
    for (const [name, branch] of Object.entries(branches)) branch.to(name);
    const driver = drive(built);
    for (const total of [101, 1, 2]) driver.pipe("orders", order(total));
    expect(["large", "odd", "rest"].map((name) => valuesOf(driver, name))).toEqual([
      [101],
      [1],
      [2],
    ]);
  });

  test("time comes from the value where asked, headers pass, tombstones do not", () => {
    const built = app("times");
    built
      .stream("in", { value: json<{ at: number }>(), time: ({ at }) => at })
      .flatMap(({ at }) => [[{ id: at }, 2n ** 60n]] as const)
      .to("out");
    const driver = drive(built)
      .pipe("in", { at: 7 }, { headers: [["trace", "t"]] })
      .pipe("in", null);
    expect(driver.read("out")).toEqual([
      { key: '{"id":7}', value: 2n ** 60n, time: 7, headers: [["trace", "t"]] },
    ]);
    expect(() => driver.pipe("in", { at: "soon" })).toThrow(
      "time must be whole milliseconds since 1970, got soon",
    );
  });

  test.each([{}, { tombstones: true }])(
    "a tombstone's timestamp closes no window: %j",
    (options) => {
      const built = app("times");
      const times = built.stream("in", { ...options, value: json<number>(), time: (at) => at });
      times.groupByKey().window({ size: 10, grace: 0 }).count().to("out");
      const driver = drive(built)
        .pipe("in", null, { key: "a", time: 500 })
        .pipe("in", 1, { key: "a" });
      expect([valuesOf(driver), driver.late]).toEqual([[1], 0]);
    },
  );

  test("of a topic that is read twice, the lowest time that reaches a window moves stream time", () => {
    const built = app("times");
    const by = (time: (at: number) => number) =>
      built.stream("in", { value: json<number>(), time });
    by(() => 0).to("copy");
    finalCounts(by((at) => at + 500)).to("later");
    finalCounts(by((at) => at)).to("out");
    const driver = drive(built);
    for (const at of [1, 2, 10]) driver.pipe("in", at, { key: "a" });
    expect([valuesOf(driver), driver.late]).toEqual([[2], 0]);
  });

  test("a table that is made from a windowed one's stream has no windows", () => {
    const { built, orders } = shop();
    const table = orders.groupByKey().window({ size: 10, grace: 0 }).count().toStream().toTable();
    table.to("out");
    expect(built.graph.sinks).toMatchObject([{ isCompacted: true }]);
    expect(() => table.suppress()).toThrow("it must have windows");
  });

  test("a join by another key keeps the record's own", () => {
    const { built, orders } = shop();
    const names = built.table("countries", { value: json<string>() });
    orders
      .leftJoin(
        names,
        ({ country }) => country,
        (_, name, key) => `${key} ${name}`,
      )
      .to("out");
    const driver = drive(built).pipe("countries", "Aotearoa", { key: "NZ" });
    driver.pipe("orders", order(1), { key: "o-1" }).pipe("orders", order(1, "AU"), { key: "o-2" });
    expect(driver.read("out")).toMatchObject([
      { key: "o-1", value: "o-1 Aotearoa" },
      { key: "o-2", value: "o-2 null" },
    ]);
  });

  test("a record that comes to a join of streams behind its window and the grace is counted as late", () => {
    const { built, orders } = shop();
    orders.join(built.stream("payments"), () => "paid", { within: 10, grace: 5 }).to("out");
    const driver = drive(built);
    driver.pipe("orders", order(1), { key: "a", time: 1 });
    driver.pipe("orders", order(1), { key: "b", time: 100 });
    expect(driver.pipe("payments", 1, { key: "c", time: 85 }).late).toBe(0);
    expect(driver.pipe("payments", 1, { key: "a", time: 2 }).late).toBe(1);
    expect(driver.read("out")).toEqual([]);
  });

  test("a record that is late for its window is left out and counted; a view forgets old windows", () => {
    const { built, orders } = shop();
    orders
      .groupBy(({ country }) => country)
      .window({ size: 10, grace: 5 })
      .count()
      .view("counts", { retention: 20 });
    const driver = drive(built);
    for (const time of [1, 14, 2, 15, 3]) driver.pipe("orders", order(1), { time });
    expect([driver.view("counts").map(({ value }) => value), driver.late]).toEqual([[2, 2], 1]);
    expect(driver.advance(15).view("counts")).toEqual([
      { key: { key: "NZ", start: 10, end: 20 }, value: 2 },
    ]);
  });

  test("windowed tables are joined window by window", () => {
    const { built, orders } = shop();
    const hours = orders.groupBy(({ country }) => country).window({ size: 10, grace: 0 });
    const mean = hours
      .aggregate(sum(({ total }) => total))
      .join(hours.count(), (total, n, { start }) => `${start}: ${total / n}`);
    mean.to("out");
    expectTypeOf(mean).toEqualTypeOf<Table<Windowed<string>, string>>();
    const driver = drive(built)
      .pipe("orders", order(2))
      .pipe("orders", order(4))
      .pipe("orders", order(9), { time: 10 });
    expect(valuesOf(driver)).toEqual(["0: 2", "0: 3", "10: 9"]);
  });

  test("suppress({ for }) gives a row's last value once the time has passed", () => {
    const { built, orders } = shop();
    orders
      .groupBy(({ country }) => country)
      .count()
      .suppress({ for: "10 s" })
      .to("out");
    const driver = drive(built).pipe("orders", order(1)).advance("9 s").pipe("orders", order(1));
    expect([valuesOf(driver), valuesOf(driver.advance("1 s"))]).toEqual([[], [2]]);
  });
});

test("every form of join knows the types of its sides", () => {
  const { built, orders } = shop();
  const [rates, rows] = [built.table("rates", { value: json<number>() }), orders.toTable()];
  const near = { within: "1 s", grace: 0 } as const;
  const streams = [
    orders.join(rates, (left, rate) => left.total * rate, { name: "by-key" }),
    orders.join(
      rates,
      (left) => left.country,
      (left, rate) => left.total * rate,
    ),
    orders.join(orders, (left, right) => left.total + right.total, near),
    orders.leftJoin(orders, (left, right) => left.total + (right?.total ?? 0), near),
  ];
  const tables = [
    rows.leftJoin(rates, (left, rate) => left.total * (rate ?? 1), { name: "rows" }),
    rows.join(
      rates,
      (left) => left.country,
      (left, rate) => left.total * rate,
    ),
  ];
  expectTypeOf(streams).toEqualTypeOf<Stream<string | null, number>[]>();
  expectTypeOf(tables).toEqualTypeOf<Table<string, number>[]>();
});

describe("aggregates", () => {
  test("over a table all of them take a value back, min and max too", () => {
    const built = app("shop");
    const stats = built
      .table("orders", { value: json<Order>() })
      .groupBy(({ country }) => country)
      .aggregate({
        n: count(),
        low: min(({ total }) => total),
        high: max(({ total }) => total),
        mean: average(({ total }) => total),
      });
    stats.to("out");
    type Stats = { n: number; low: number | null; high: number | null; mean: number | null };
    expectTypeOf(stats).toEqualTypeOf<Table<string, Stats>>();
    const driver = drive(built);
    for (const [key, total] of Object.entries({ a: 1, b: 5, c: 9, d: 9 }))
      driver.pipe("orders", order(total), { key });
    driver.restart().pipe("orders", null, { key: "a" }).pipe("orders", null, { key: "c" });
    expect(valuesOf(driver).at(-1)).toEqual({ n: 2, low: 5, high: 9, mean: 7 });
  });

  test.each([
    ["12.50", "string"],
    [undefined, "undefined"],
    [2n ** 60n, "bigint"],
  ])("a record with %p for a number fails, and spoils no total", (total, found) => {
    for (const [aggregate, result] of [
      [sum, 4],
      [average, 2],
    ] as const) {
      const { built, orders } = shop();
      const made = aggregate((one: Order) => one.total);
      orders
        .groupBy(() => "all")
        .aggregate({ made })
        .to("out");
      const driver = drive(built).pipe("orders", order(1));
      expect(() => driver.pipe("orders", { total })).toThrow(`must be a number, got ${found}`);
      expect(valuesOf(driver.pipe("orders", order(3))).at(-1)).toEqual({ made: result });
    }
  });

  test.each(["stream", "table"] as const)(
    "min and max of a %s pass over a missing first value",
    (kind) => {
      const built = app("shop");
      built[kind]("orders", { value: json<Order>() })
        .groupBy(() => "all")
        .aggregate({
          low: min(({ total }: Order) => total),
          high: max(({ total }: Order) => total * 2),
        })
        .to("out");
      const driver = drive(built)
        .pipe("orders", {}, { key: "a" })
        .pipe("orders", order(3), { key: "b" });
      expect(valuesOf(driver).at(-1)).toEqual({ low: 3, high: 6 });
    },
  );

  test("over sessions all of them merge", () => {
    const { built, orders } = shop();
    const sessions = orders.groupBy(({ country }) => country).window({ gap: 5, grace: 10 });
    sessions
      .aggregate({ low: min(({ total }) => total), mean: average(({ total }) => total) })
      .view("stats");
    sessions.reduce((a, b) => order(a.total + b.total)).view("sums");
    const driver = drive(built);
    for (const time of [0, 10, 5]) driver.pipe("orders", order(time + 1), { time });
    expect([...driver.view("stats"), ...driver.view("sums")]).toEqual(
      [{ low: 1, mean: 6 }, order(18)].map((value) => ({
        key: { key: "NZ", start: 0, end: 10 },
        value,
      })),
    );
  });

  test("one's own may alter its total, and what was before stays what it was", () => {
    const { built, orders } = shop();
    const lists = orders
      .groupBy(({ country }) => country)
      .aggregate({
        init: (): number[] => [],
        add(totals, { total }) {
          totals.push(total);
          return totals;
        },
      });
    const lengths = lists
      .groupBy(() => "all")
      .aggregate(sum((totals) => totals.length))
      .toStream();
    lengths.to("out");
    expectTypeOf(lengths).toEqualTypeOf<Stream<string, number | null>>();
    expect(valuesOf(drive(built).pipe("orders", order(1)).pipe("orders", order(2)))).toEqual([
      1, 2,
    ]);
  });
});

describe("a processor", () => {
  test("finds entries by prefix, and is called by the time of day once however long it slept", () => {
    const { built, orders } = shop();
    orders
      .process<null, unknown>(({ store, every, forward }) => {
        const totals = store<string, number>("totals");
        every(
          "1 min",
          (time) => forward({ key: null, value: totals.entries({ prefix: "N" }), time }),
          { clock: "wall" },
        );
        return ({ value }) => totals.set(value.country, value.total);
      })
      .to("out");
    const driver = drive(built);
    for (const country of ["NZ", "AU", "NL", "OM"]) driver.pipe("orders", order(1, country));
    expect(valuesOf(driver.advance("59 s").advance("1 h"))).toEqual([
      [
        ["NL", 1],
        ["NZ", 1],
      ],
    ]);
  });

  test("is called again after a clock that was days ahead, but not twice where two clocks differ a little", () => {
    const { built, orders } = shop();
    const minutes: number[] = [];
    orders
      .process(({ every }) => {
        every("1 min", (time) => void minutes.push(time / 60_000), { clock: "wall" });
        return () => {};
      })
      .to("out");
    const topology = new Topology(built.graph, new MemoryStore(), {});
    for (const minute of [0, 1, 10_000, 2, 3, 2, 3, 4]) topology.punctuate(minute * 60_000);
    expect(minutes).toEqual([1, 10_000, 3, 4]);
  });
});

describe("drive()", () => {
  test("feeds back what an app writes to its own input, but not for ever", () => {
    const built = app("countdown");
    built
      .stream("n", { value: json<number>() })
      .filter((n) => n !== 0)
      .mapValues((n) => n - 1)
      .to("n");
    expect(valuesOf(drive(built).pipe("n", 3), "n")).toEqual([2, 1, 0]);
    expect(() => drive(built).pipe("n", -1)).toThrow("feeds itself without end");
  });

  test("shows a function that alters a row, and state that would not survive a restart", () => {
    const built = app("wrong");
    built
      .table("rows", { value: json<object>() })
      .mapValues((row) => Object.assign(row, { seen: true }));
    built
      .stream("urls")
      .mapValues(() => new URL("http://localhost"))
      .toTable();
    expect(() => drive(built).pipe("rows", {}, { key: "a" })).toThrow(TypeError);
    expect(() => drive(built).pipe("urls", 1, { key: "a" })).toThrow(
      "Cannot keep a URL in the state of toTable-2",
    );
  });
});

const groups = () => shop().orders.groupByKey();

describe("what cannot be is refused where it is written", () => {
  const adding = { init: () => 0, add: (n: number) => n + 1 };
  const refusals: [string, () => unknown][] = [
    [
      "grace must be whole milliseconds",
      () => groups().window({ size: 1, grace: "5 minutes" as "5 min" }),
    ],
    [
      "sizeMs must be a whole number from 1, got 0",
      () => groups().window({ size: 0, grace: 0 }).count(),
    ],
    [
      "must advance by 1 to 10 ms, got 11",
      () => groups().window({ size: 10, every: 11, grace: 0 }).count(),
    ],
    ["must be able to merge", () => groups().window({ gap: 1, grace: 0 }).aggregate(adding)],
    ["must be able to remove", () => groups().count().groupBy(String).aggregate(adding)],
    ["it must have windows", () => groups().count().suppress()],
    ["another has that name", () => groups().count({ name: "source-1" })],
    ["must belong to one app", () => shop().orders.merge(shop().orders)],
    [
      'no topic that it reads named "order", only: orders',
      () => drive(shop().built).pipe("order", 1),
    ],
  ];
  for (const [message, call] of refusals) test(message, () => expect(call).toThrow(message));
});

test("two views whose names differ in case alone are refused, for they would share their rows", () => {
  const table = app("twins").table("in");
  table.view("totals");
  expect(() => table.view("Totals")).toThrow("another has that name");
});

test("a new key is written as JSON also behind a merge", () => {
  const { built, orders } = shop();
  orders.merge(orders.selectKey(({ total }) => ({ total }))).to("out");
  const written = drive(built).pipe("orders", order(1), { key: "a" }).read("out");
  expect(written.map(({ key }) => key)).toEqual(['{"total":1}', "a"]);
});

test("of a topic that is read twice, drive() takes stream time from the value, as run() does", () => {
  const built = app("twice");
  built.stream("in").to("copy");
  const timed = built.stream("in", { time: Number });
  timed.groupByKey().window({ size: 10, grace: 0 }).count().to("out");
  expect(valuesOf(drive(built).pipe("in", 5, { key: "a", time: 100 }))).toEqual([1]);
});

test.each(["stream", "table"] as const)(
  "a global table's topic that is a %s too needs one shard",
  (kind) => {
    const built = app("global");
    built.globalTable("rates");
    built[kind]("other");
    expect(built.graph.needsOneShard).toEqual([]);
    built[kind]("rates");
    expect(built.graph.needsOneShard).toEqual([
      expect.stringContaining("rates: it is a global table too"),
    ]);
  },
);

test("the changes of a global table are not passed on once for each shard", () => {
  type Any = Stream<string | null, unknown>;
  const near = { within: 1, grace: 0 };
  const steps: Record<string, (everywhere: Any, other: Any) => Any> = {
    selectKey: (everywhere) => everywhere.selectKey(String),
    merge: (everywhere, other) => other.merge(everywhere),
    repartition: (everywhere) => everywhere.repartition(),
    process: (everywhere) => everywhere.process(({ forward }) => forward),
    outerJoin: (everywhere, other) => other.outerJoin(everywhere, String, near),
    leftJoin: (everywhere, other) => other.leftJoin(everywhere, String, near),
  };
  const allowed = Object.keys(steps).filter((name) => {
    const built = app("global");
    steps[name](built.globalTable("rates").toStream(), built.stream("in")).to("out");
    return built.graph.needsOneShard.length === 0;
  });
  expect(allowed).toEqual(["leftJoin"]);
});
