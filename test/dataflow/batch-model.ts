// What a plan must give once all input is in, computed from the definitions: no changes, no state, no stream time, every pair
// tried. It holds while no record is late.

import { functions, isTable, topicOf, windowName, type Input, type Step } from "./plan.ts";

type Text = string | null;

interface Fact {
  readonly key: Text;
  readonly value: Text;
  readonly time: number;
  /** The place in the input of the record that caused it. */
  readonly cause: number;
}

const { matches, mapped, many, keyOf, someKeyOf, joined, total } = functions;

/** Sorted lines: "key value" for a table's rows, "key value time" for a stream's records. */
export function batchResult(plan: Step, inputs: readonly Input[]): string[] {
  const lines = isTable(plan)
    ? [...rowsOf(plan, inputs)].map(([key, value]) => `${key} ${value}`)
    : factsOf(plan, inputs).map(({ key, value, time }) => `${key} ${value} ${time}`);
  return lines.sort();
}

function factsOf(step: Step, inputs: readonly Input[]): Fact[] {
  const [a, b] = step.inputs;
  const each = (to: (fact: Fact) => Partial<Fact>[]): Fact[] =>
    factsOf(a, inputs).flatMap((fact) => to(fact).map((changed) => ({ ...fact, ...changed })));
  const lookedUp = (named: (fact: Fact) => Text): Fact[] =>
    each((fact) => {
      const row = rowsOf(b, inputs.slice(0, fact.cause)).get(named(fact)!) ?? null;
      const counts = fact.value !== null && (row !== null || step.numbers[0] === 1);
      return counts ? [{ value: joined(fact.value, row) }] : [];
    });
  const ops: Record<string, () => Fact[]> = {
    stream: () =>
      inputs.flatMap((input, cause) =>
        input.topic === topicOf(step) ? [{ ...input, cause }] : [],
      ),
    filter: () => each(({ value }) => (matches(value) ? [{}] : [])),
    mapValues: () => each(({ value }) => [{ value: mapped(value) }]),
    flatMapValues: () => each((fact) => many(fact.value).map((value) => ({ value }))),
    selectKey: () => each(({ value }) => [{ key: keyOf(value) }]),
    merge: () => [...factsOf(a, inputs), ...factsOf(b, inputs)],
    lookup: () => lookedUp(({ key }) => key),
    lookupGlobal: () => lookedUp(({ value }) => keyOf(value)),
    joinStreams: () => pairsOf(factsOf(a, inputs), factsOf(b, inputs), step.numbers),
    final: () =>
      windowsOf(a, inputs).map(({ key, value, time }) => ({ key, value, time, cause: NaN })),
  };
  return ops[step.op]();
}

function pairsOf(lefts: Fact[], rights: Fact[], [type, before, after]: readonly number[]): Fact[] {
  [lefts, rights] = [lefts, rights].map((side) => side.filter(({ value }) => value !== null));
  const isPair = (left: Fact, right: Fact): boolean =>
    left.key !== null &&
    left.key === right.key &&
    left.time - before <= right.time &&
    right.time <= left.time + after;
  const pairs = lefts.flatMap((left) =>
    rights
      .filter((right) => isPair(left, right))
      .map((right) => ({
        ...left,
        value: joined(left.value, right.value),
        time: Math.max(left.time, right.time),
      })),
  );
  const loneLefts = lefts.filter(
    (left) => type > 0 && !rights.some((right) => isPair(left, right)),
  );
  const loneRights = rights.filter(
    (right) => type > 1 && !lefts.some((left) => isPair(left, right)),
  );
  return [
    ...pairs,
    ...loneLefts.map((left) => ({ ...left, value: joined(left.value, null) })),
    ...loneRights.map((right) => ({ ...right, value: joined(null, right.value) })),
  ];
}

function rowsOf(step: Step, inputs: readonly Input[]): Map<string, string> {
  const [a, b] = step.inputs;
  const [type, mayBeNull] = step.numbers;
  const rows = (of: Step): [string, string][] => [...rowsOf(of, inputs)];
  const valuesOf = (of: Step): [Text, Text][] =>
    factsOf(of, inputs).map(({ key, value }) => [key, value]);
  const both = (left: Text = null, right: Text = null): Text =>
    (left === null && type < 2) || (right === null && type < 1) ? null : joined(left, right);
  const ops: Record<string, () => [Text, Text][]> = {
    table: () => latest(factsOf({ ...step, op: "stream" }, inputs)),
    global: () => ops.table(),
    toTable: () => latest(factsOf(a, inputs)),
    filterRows: () => rows(a).filter(([, value]) => matches(value)),
    mapRows: () => rows(a).map(([key, value]) => [key, mapped(value)]),
    regroup: () => totalsOf(rows(a).map(([, value]) => [keyOf(value), value])),
    aggregate: () => totalsOf(valuesOf(a)),
    cogroup: () =>
      totalsOf([
        ...valuesOf(a),
        ...valuesOf(b).map(([key, value]): [Text, Text] => [key, value && mapped(value)]),
      ]),
    window: () => windowsOf(step, inputs).map((window) => [windowName(window), window.value]),
    joinTables() {
      const [left, right] = [rowsOf(a, inputs), rowsOf(b, inputs)];
      return [...left.keys(), ...right.keys()].map((key) => [
        key,
        both(left.get(key), right.get(key)),
      ]);
    },
    joinForeign() {
      const [right, named] = [rowsOf(b, inputs), mayBeNull ? keyOf : someKeyOf];
      return rows(a).map(([key, value]) => [key, both(value, right.get(named(value)!))]);
    },
  };
  return new Map(whole(ops[step.op]()));
}

const latest = (facts: Fact[]): [Text, Text][] => [
  ...new Map(facts.map(({ key, value }) => [key, value])),
];

const whole = (pairs: [Text, Text][]): [string, string][] =>
  pairs.filter((pair): pair is [string, string] => !pair.includes(null));

const totalOf = (values: string[]): string =>
  values.reduce((sum, value) => total.add(sum, value)!, total.init());

function totalsOf(pairs: [Text, Text][]): [string, string][] {
  const groups = Map.groupBy(whole(pairs), ([key]) => key);
  return [...groups].map(([key, members]) => [key, totalOf(members.map(([, value]) => value))]);
}

function windowsOf(step: Step, inputs: readonly Input[]) {
  const facts = factsOf(step.inputs[0], inputs).filter(
    ({ key, value }) => key !== null && value !== null,
  );
  const endCounts = step.numbers[0] >= 2;
  return [...Map.groupBy(facts, ({ key }) => key!)].flatMap(([key, own]) =>
    spansOf(
      own.map(({ time }) => time),
      step.numbers,
    ).flatMap(([start, end]) => {
      const inside = own.filter(({ time }) => start <= time && time < end + Number(endCounts));
      const time = Math.max(...inside.map((fact) => fact.time));
      return inside.length === 0
        ? []
        : [{ key, start, end, time, value: totalOf(inside.map(({ value }) => value!)) }];
    }),
  );
}

/** All windows that there may be for records of these times. */
function spansOf(times: number[], [kind, size, every]: readonly number[]): [number, number][] {
  const sorted = [...new Set(times)].sort((a, b) => a - b);
  if (kind === 3) {
    const starts = sorted.filter((time, at) => at === 0 || time - sorted[at - 1] > size);
    const ends = sorted.filter(
      (time, at) => at === sorted.length - 1 || sorted[at + 1] - time > size,
    );
    return starts.map((start, at) => [start, ends[at]]);
  }
  const starts = sorted.flatMap((time) =>
    kind === 2
      ? [time - size, time + 1]
      : Array.from({ length: size }, (_, back) => time - back).filter(
          (start) => start % (kind === 0 ? size : every) === 0,
        ),
  );
  return [...new Set(starts)].map((start) => [start, start + size]);
}
