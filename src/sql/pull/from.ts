// FROM and its joins, as loops within loops, in the order in which they are written. An input that an equality ties to
// the rows before it is looked up by its index, or else read once into a hash table.

import { castOf } from "../cast.ts";
import { valueOfCell } from "../cells.ts";
import { comparedType } from "../coerce.ts";
import { compile, compileCondition, type Scope } from "../compile.ts";
import type { Expression, Join } from "../syntax.ts";
import type { Row, Value } from "../types.ts";
import { identityOf } from "../values.ts";
import { boundOf, restrictionsOf, type Restriction } from "./bounds.ts";
import type { Frame, Input } from "./frame.ts";
import { indexesOf, type Scan } from "./scan.ts";
import type { Context } from "./select.ts";

export interface From {
  readonly frame: Frame;
  readonly scopeOf: (frame: Frame) => Scope;
  readonly context: Context;
  readonly joins: readonly Join[];
  readonly where: Expression | undefined;
  /** What the first input is asked for, if it is a view. */
  readonly wish: Pick<Scan, "order" | "expected">;
}

/** Each step leaves the next row in the frame. */
type Steps = () => Iterable<unknown>;

const once: Steps = () => [null];

/** The rows that pass ON and WHERE. To be called when all other expressions of the SELECT have their slots. */
export function rowsOf(from: From): Steps {
  const { frame, scopeOf, joins, where } = from;
  const joinings = frame.inputs.map((input, at): Joining => {
    const [join, seen] = [joins[at - 1] ?? { type: "cross" }, frame.upTo(at)];
    const scope = scopeOf(seen);
    return { from, input, join, seen, scope, matches: testOf(join.on, scope) };
  });
  const passes = testOf(where, scopeOf(frame));
  const steps = joinings.reduce(joined, once);
  return function* () {
    for (const step of steps()) if (passes(frame.row)) yield step;
  };
}

const testOf = (condition: Expression | undefined, scope: Scope): ((row: Row) => boolean) =>
  condition === undefined ? () => true : compileCondition(condition, scope);

interface Joining {
  readonly from: From;
  readonly input: Input;
  readonly join: Pick<Join, "type" | "on">;
  /** The inputs up to this one, and their scope. */
  readonly seen: Frame;
  readonly scope: Scope;
  readonly matches: (row: Row) => boolean;
}

function joined(before: Steps, joining: Joining): Steps {
  const { from, input, join, seen, matches } = joining;
  const [{ context }, { row }] = [from, seen];
  const reader = readerOf(joining);
  const slots = [...input.slots.values()];
  const earlier = seen.inputs.slice(0, -1).flatMap((one) => [...one.slots.values()]);
  const put = (values: Row | null) => {
    context.tick();
    for (let at = 0; at < slots.length; at++) row[slots[at]] = values === null ? null : values[at];
  };
  return function* () {
    const matched = keepsRight(join) ? new Set<Row>() : undefined;
    for (const step of before()) {
      let isMatched = false;
      for (const values of reader.candidates()) {
        put(values);
        if (!matches(row)) continue;
        isMatched = true;
        matched?.add(values);
        yield step;
      }
      if (!isMatched && (join.type === "left" || join.type === "full")) yield put(null);
    }
    if (matched === undefined) return;
    for (const slot of earlier) row[slot] = null;
    for (const values of reader.all()) if (!matched.has(values)) yield put(values);
  };
}

const keepsRight = ({ type }: Pick<Join, "type">): boolean => type === "right" || type === "full";

/** Rows hold the values of the input's slots. */
interface Reader {
  /** Those that may fit the row at hand. */
  candidates(): Iterable<Row>;
  /** Always the same objects. */
  all(): readonly Row[];
}

/** Look-ups that are remembered, counted in rows: many orders have one customer. */
const rememberedMax = 50_000;

function readerOf(joining: Joining): Reader {
  const { from, input, join, seen } = joining;
  const { frame, context, where } = from;
  const ofJoin = restrictionsOf(join.on, input, seen);
  const ofWhere = restrictionsOf(where, input, frame);
  // A right join keeps the rows that fail its ON.
  const constant = [...(keepsRight(join) ? [] : ofJoin), ...ofWhere].filter(
    ({ isConstant }) => isConstant,
  );
  const ties = [...ofJoin, ...(keepsRight(join) ? [] : ofWhere)].filter(
    ({ isConstant, operator, operands }) =>
      !isConstant && operator === "=" && operands.length === 1,
  );
  const read = scanOf(joining, constant);
  let kept: Row[] | undefined;
  const all = () => (kept ??= Array.from(read(), (values) => (context.tick(), values)));
  if (input === frame.inputs[0] && !frame.isCorrelated) return { candidates: read, all };
  const keys = ties.flatMap((tie) => keyOf(tie, joining) ?? []);
  if (keys.length === 0) return { candidates: all, all };
  const wanted = () => joinKey(keys.map((key) => key.wanted(frame.row)));
  const leads =
    "table" in input.origin ? indexesOf(input.origin.table).map(([first]) => first) : [];
  let table: Map<Value, Row[]> | undefined;
  if (keepsRight(join) || !keys.some(({ column, isExact }) => isExact && leads.includes(column))) {
    const hashed = () =>
      (table ??= Map.groupBy(all(), (values) => joinKey(keys.map((key) => key.own(values)))));
    return {
      candidates: () => ((key) => (key === null ? [] : (hashed().get(key) ?? [])))(wanted()),
      all,
    };
  }
  const lookUp = scanOf(joining, [...keys.map(({ tie }) => tie), ...constant]);
  return { candidates: remembered(wanted, lookUp), all };
}

function remembered(wanted: () => Value, lookUp: () => Iterable<Row>): () => readonly Row[] {
  const known = new Map<Value, Row[]>();
  let size = 0;
  return () => {
    const key = wanted();
    if (key === null) return [];
    if (known.has(key)) return known.get(key)!;
    if (size > rememberedMax) known.clear();
    const rows = [...lookUp()];
    size = (known.size === 0 ? 0 : size) + 1 + rows.length;
    known.set(key, rows);
    return rows;
  };
}

/** null where a part is: that equals nothing. */
function joinKey(parts: readonly Value[]): Value {
  if (parts.includes(null)) return null;
  return parts.length === 1 ? parts[0] : JSON.stringify(parts.map(String));
}

/** Both sides of an equality in the type in which they are compared. `isExact`: an index can be asked for it. */
function keyOf(tie: Restriction, { input, scope }: Joining) {
  const [{ column }, other] = [tie, compile(tie.operands[0], scope)];
  const ownType = input.columns[column].type;
  const type = other.type && comparedType(ownType, other.type);
  if (!type) return undefined;
  const [own, wanted] = [ownType, other.type].map((from) => {
    const [convert, identity] = [castOf(from, type), identityOf(type)];
    return (value: Value) => {
      try {
        return identity(convert(value));
      } catch {
        return null;
      }
    };
  });
  const place = [...input.slots.keys()].indexOf(column);
  const viewColumn = "table" in input.origin ? input.origin.table.columns[column] : undefined;
  return {
    tie,
    column,
    isExact:
      viewColumn !== undefined &&
      boundOf(tie, { column: viewColumn, operands: [other] }) !== undefined,
    own: (values: Row) => own(values[place]),
    wanted: (row: Row) => wanted(other.evaluate(row)),
  };
}

/** What reads the input anew, within the restrictions as they are for the row at hand. */
function scanOf(
  { from, input, scope }: Joining,
  restrictions: readonly Restriction[],
): () => Iterable<Row> {
  const { frame, context } = from;
  const columns = [...input.slots.keys()];
  if ("selection" in input.origin) {
    const { selection } = input.origin;
    return () => Iterator.from(selection.rows()).map((row) => columns.map((at) => row[at]));
  }
  const { table } = input.origin;
  const values = columns.map((at) =>
    at < 0 ? (json: Value) => json : valueOfCell(table.columns[at]),
  );
  const bounds = restrictions.flatMap((restriction) => {
    const operands = restriction.operands.map((operand) => compile(operand, scope));
    return boundOf(restriction, { column: table.columns[restriction.column], operands }) ?? [];
  });
  const wish =
    input === frame.inputs[0] ? from.wish : ({ order: "any", expected: Infinity } as const);
  return () =>
    context
      .scan({ table, columns, bounds: bounds.flatMap((bound) => bound(frame.row) ?? []), ...wish })
      .map((cells) => values.map((value, at) => value(cells[at + 1])));
}
