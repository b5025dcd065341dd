// Random topologies and inputs as data, and the app that each stands for. KafkaJudge.java builds the same from the same data, and
// batch-model.ts computes what it must give.
//
// Keys and values are short texts; what a step does with them depends on their hash.

import { app, string, type App, type Stream, type Table } from "../../src/streams/index.ts";
import type { Aggregate, GroupedStream, Windowed, WindowOptions } from "../../src/streams/index.ts";

export interface Step {
  readonly op: string;
  readonly numbers: readonly number[];
  readonly inputs: readonly Step[];
}

export interface Input {
  readonly topic: string;
  readonly key: string | null;
  readonly value: string | null;
  readonly time: number;
}

/** A whole number from 0 to `end - 1`. */
export type Draw = (end: number) => number;

export function drawing(seed: number): Draw {
  let state = Math.imul(seed, 0x9e3779b1);
  return (end) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % end;
  };
}

export interface PlanRules {
  /**
   * "kafka": every source has a topic of its own, for Kafka Streams counts twice where one record reaches a join on both sides.
   * "batch": sources share topics, and steps whose results depend on epochs or on the order of two paths are not drawn.
   */
  readonly judge: "kafka" | "batch";
  readonly graceMin: number;
}

/** The last step is a table or a stream; `isTable` tells. */
export function drawPlan(draw: Draw, { judge, graceMin }: PlanRules): Step {
  let topics = 0;
  const isKafka = judge === "kafka";
  const step = (op: string, inputs: Step[], ...numbers: number[]): Step => ({
    op,
    numbers,
    inputs,
  });
  const pick = (choices: (false | (() => Step))[]): Step => {
    const allowed = choices.filter((choice) => choice !== false);
    return allowed[draw(allowed.length)]();
  };
  const own = (op: string): Step => step(op, [], 10 + topics++);
  const source = (op: string): Step => (isKafka ? own(op) : step(op, [], draw(3)));
  // Kafka leaves a record out of later sliding windows if it came too late for its own. So there none is late.
  const windows = (kind = draw(4)): number[] => [
    kind,
    4 + draw(8),
    1 + draw(4),
    graceMin + draw(6) + (isKafka && kind === 2 ? 60 : 0),
  ];
  // Kafka's inner join keeps the old result of a row whose foreign key becomes null. So there none does.
  const foreign = (type = draw(2)): number[] => [type, isKafka && type === 0 ? 0 : 1];
  // In Kafka a record without key or value moves a join's time, but lets no lone record go. So there no such record comes.
  const joinStreams = (sides: Step[], type = draw(3)): Step => {
    const inputs = isKafka && type > 0 ? sides.map((side) => step("whole", [side])) : sides;
    return step("joinStreams", inputs, type, draw(6), draw(6), graceMin + draw(6));
  };

  /** Its records come in the order of the input, each while its cause is processed. */
  const plain = (depth: number): Step =>
    depth <= 0
      ? source("stream")
      : step(["filter", "mapValues", "flatMapValues", "selectKey"][draw(4)], [
          plain(depth - 1 - draw(2)),
        ]);
  const stream = (depth: number): Step =>
    depth <= 0
      ? source("stream")
      : pick([
          () => plain(depth),
          () => step("merge", [stream(depth - 1), stream(depth - 1)]),
          () =>
            step("lookup", [plain(depth - 1), isKafka ? table(depth - 1) : own("table")], draw(2)),
          () => step("lookupGlobal", [plain(depth - 1), own("global")], draw(2)),
          () => joinStreams([stream(depth - 1), stream(depth - 2)]),
          // Kafka takes sliding windows and sessions for final 1 ms before they close.
          () =>
            step("final", [step("window", [stream(depth - 1)], ...windows(draw(isKafka ? 2 : 4)))]),
          isKafka && (() => step("toStream", [table(depth - 1)])),
        ]);
  const table = (depth: number): Step =>
    depth <= 0
      ? source("table")
      : pick([
          () => step(["filterRows", "mapRows", "regroup"][draw(3)], [table(depth - 1)]),
          () => step("toTable", [plain(depth - 1)]),
          () => step("aggregate", [stream(depth - 1)]),
          () => step("cogroup", [stream(depth - 1), stream(depth - 2)]),
          () => step("joinTables", [table(depth - 1), table(depth - 1)], draw(3)),
          // Kafka's answers come by way of two topics, and it drops those that a later change has overtaken.
          () =>
            step(
              "joinForeign",
              [table(isKafka ? 0 : depth - 1), table(isKafka ? 0 : depth - 1)],
              ...foreign(),
            ),
        ]);
  const depth = 1 + draw(3);
  return pick([
    () => stream(depth),
    () => table(depth),
    () => table(depth),
    () => step("window", [stream(depth - 1)], ...windows()),
    isKafka && (() => step("suppress", [table(draw(2))], draw(8))),
  ]);
}

const tableOps =
  "table filterRows mapRows regroup toTable aggregate cogroup joinTables joinForeign window suppress";
export const isTable = ({ op }: Step): boolean => tableOps.split(" ").includes(op);
export const stepsOf = (step: Step): Step[] => [step, ...step.inputs.flatMap(stepsOf)];
export const topicOf = ({ numbers }: Step): string => `in-${numbers[0]}`;

export const shown = ({ op, numbers, inputs }: Step): string =>
  `${op}(${[...numbers, ...inputs.map(shown)].join(", ")})`;

/** No record is more than `disorderMax` ms older than one before it. */
export function drawInputs(
  draw: Draw,
  plan: Step,
  { count, disorderMax }: { count: number; disorderMax: number },
): Input[] {
  const topics = stepsOf(plan)
    .filter(({ inputs }) => inputs.length === 0)
    .map(topicOf);
  let now = 1_000;
  return Array.from({ length: count }, () => {
    now += draw(10) === 0 ? draw(25) : draw(3);
    return {
      topic: topics[draw(topics.length)],
      key: draw(15) === 0 ? null : keys[draw(keys.length)],
      value: draw(7) === 0 ? null : `v${draw(40)}`,
      time: now - (draw(3) === 0 ? draw(disorderMax + 1) : 0),
    };
  });
}

type Text = string | null;
const keys = ["a", "b", "c"];

export function hash(text: Text): number {
  let sum = 0;
  for (const letter of `${text}`) sum = (sum * 31 + letter.charCodeAt(0)) % 9973;
  return sum;
}

/** A total is "count:sum of hashes"; null when the count is 0. */
function plus(total: string, count: number, sum: number): string | null {
  const [counted, summed] = total.split(":").map(Number);
  return counted + count === 0 ? null : `${counted + count}:${summed + sum}`;
}

export const functions = {
  matches: (value: Text): boolean => hash(value) % 4 !== 0,
  mapped: (value: Text): string => `${value}'`,
  many: (value: Text): string[] => ["x", "y"].slice(0, hash(value) % 3).map((end) => value + end),
  keyOf: (value: Text): Text => (hash(value) % 7 === 0 ? null : keys[hash(value) % 3]),
  someKeyOf: (value: Text): Text => keys[hash(value) % 3],
  joined: (left: Text, right: Text): string => `(${left}+${right})`,
  total: {
    init: () => "0:0",
    add: (total, value) => plus(total, 1, hash(value)),
    remove: (total, value) => plus(total, -1, -hash(value)),
    merge: (a, b) => plus(a, ...(b.split(":").map(Number) as [number, number]))!,
  } satisfies Aggregate<string, string>,
};

export const windowName = ({ key, start, end }: Windowed<string>): string =>
  `${key}@${start}-${end}`;

export function windowsOf([kind, size, every, grace]: readonly number[]): WindowOptions {
  return [
    { size, grace },
    { size, every, grace },
    { sliding: size, grace },
    { gap: size, grace },
  ][kind];
}

/** Writes the last step to the topic "out". `tap` sees each record of a stream there, before it is written. */
export function appOf(plan: Step, tap: (value: Text) => void = () => {}): App {
  const built = app("plan");
  const serdes = { key: string(), value: string() };
  const { matches, mapped, many, keyOf, someKeyOf, joined, total } = functions;
  const joins = ["join", "leftJoin", "outerJoin"] as const;
  const grouped = (step: Step): GroupedStream<string, string> => stream(step).groupByKey();
  const windowed = (step: Step) =>
    grouped(step.inputs[0]).window(windowsOf(step.numbers)).aggregate(total);

  function stream(step: Step): Stream<Text, Text> {
    const [[a, b], [type, before, after, grace]] = [step.inputs, step.numbers];
    const join = joins[type] as "leftJoin";
    const ops: Record<string, () => Stream<Text, Text>> = {
      stream: () => built.stream(topicOf(step), { ...serdes, tombstones: true }),
      filter: () => stream(a).filter(matches),
      whole: () => stream(a).filter((value, key) => value !== null && key !== null),
      mapValues: () => stream(a).mapValues(mapped),
      flatMapValues: () => stream(a).flatMapValues(many),
      selectKey: () => stream(a).selectKey(keyOf),
      merge: () => stream(a).merge(stream(b)),
      lookup: () => stream(a)[join](table(b), joined),
      lookupGlobal: () => stream(a)[join](built.globalTable(topicOf(b), serdes), keyOf, joined),
      joinStreams: () => stream(a)[join]<Text, Text>(stream(b), joined, { before, after, grace }),
      final: () =>
        windowed(a)
          .suppress()
          .toStream()
          .selectKey((_, { key }) => key),
      toStream: () => table(a).toStream(),
    };
    return ops[step.op]();
  }

  function table(step: Step): Table<string, string> {
    const [[a, b], [type, mayBeNull]] = [step.inputs, step.numbers];
    const join = joins[type] as "leftJoin";
    const ops: Record<string, () => Table<string, string>> = {
      table: () => built.table(topicOf(step), serdes),
      filterRows: () => table(a).filter(matches),
      mapRows: () => table(a).mapValues(mapped),
      regroup: () => table(a).groupBy(keyOf).aggregate(total),
      toTable: () => stream(a).toTable(),
      aggregate: () => grouped(a).aggregate(total),
      cogroup: () =>
        grouped(a)
          .cogroup<string>((sum, value) => total.add(sum, value)!)
          .cogroup(grouped(b), (sum, value) => total.add(sum, mapped(value))!)
          .aggregate(total),
      joinTables: () => table(a)[join](table(b), joined),
      joinForeign: () => table(a)[join](table(b), mayBeNull ? keyOf : someKeyOf, joined),
      suppress: () => table(a).suppress({ for: type }),
    };
    return ops[step.op]();
  }

  const last =
    plan.op === "window"
      ? windowed(plan)
          .toStream()
          .selectKey((_, key): Text => windowName(key))
      : stream(isTable(plan) ? { op: "toStream", numbers: [], inputs: [plan] } : plan);
  last.peek(tap).to("out", serdes);
  return built;
}
