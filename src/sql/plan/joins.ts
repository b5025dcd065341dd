// Which kind of join a JOIN clause is, and what the key of its result is.
//
//   left     right    needs                                   result
//   stream   stream   WITHIN                                  a stream, keyed by what ON compares
//   stream   table    ON names the table's whole key          a stream, keyed by that
//   table    table    ON names the keys of both               a table with that key
//   table    table    ON names the key of the right one       a table with the left one's key (a foreign-key join)
//
// Joins are made from left to right, so the left side is all that came before.

import { typeOf } from "../compile.ts";
import { fail } from "../errors.ts";
import { printExpression, printName } from "../printer.ts";
import type { Expression, Join, Within } from "../syntax.ts";
import { dayMs } from "../time-text.ts";
import { sameType, typeText, type SqlType } from "../types.ts";
import { nodesOf } from "../walk.ts";
import type { Input, Names } from "./names.ts";
import {
  column,
  distinct,
  isAmong,
  scopeOf,
  shapeOf,
  type Environment,
  type Joining,
  type KeyPart,
  type Shape,
  type Step,
} from "./steps.ts";

export interface JoinContext {
  readonly names: Names;
  readonly environment: Environment;
  /** See `Dialect`. */
  readonly standard: boolean;
}

/** One equality of ON, with each expression on its own side. */
interface Pair {
  readonly left: Expression;
  readonly right: Expression;
  readonly type: SqlType;
}

type JoinStep = Shape & Joining;

/** The inputs of `names`, joined by the clauses. Throws SqlError. */
export function joinAll(joins: readonly Join[], context: JoinContext): Step {
  const [first, ...others] = context.names.inputs;
  let step = first.step;
  for (const [at, right] of others.entries())
    step = joinOne({ left: step, right }, joins[at], context);
  return step.kind === "join" ? withKeyColumns(step, context.names) : step;
}

function joinOne(sides: { left: Step; right: Input }, join: Join, context: JoinContext): JoinStep {
  const { type, within } = join;
  if (type === "cross" || join.on === undefined)
    fail("unsupported", "Only a pull query can join without ON");
  const { left } = sides;
  const right = sides.right.step;
  const on = context.names.resolve(join.on);
  const found = conjunctsOf(on).map((equality) => pairOf(equality, sides, context.environment));
  checkKinds({ left, right }, join);
  checkWindows(left, right);
  const pairs = right.yields === "table" ? inOrderOfKey(found, sides.right) : found;
  const slots = [...left.slots, ...right.slots];
  const { yields, window } = left;
  const base = { kind: "join", type, on, within, slots, yields, window, addedKeys: [] } as const;

  const leftKeys = pairs.map((pair) => pair.left);
  if (yields === "table" && !isKeyedBy(left, leftKeys)) {
    checkForeign({ left, right }, type, context);
    return { ...base, left, right, foreignKey: leftKeys, key: left.key };
  }
  const keyedLeft = keyedBy(left, pairs, "left");
  const keyedRight = keyedBy(right, pairs, "right");
  // ksqlDB takes both sides of a LEFT or RIGHT JOIN for the key, though one of them may be NULL where the key is not.
  const holds = (side: "left" | "right"): boolean =>
    context.standard ? type === "inner" || type === side : type !== "full";
  const key = pairs.map((pair, at): KeyPart => ({
    type: pair.type,
    spellings: distinct([
      ...(holds("left") ? keyedLeft.key[at].spellings : []),
      ...(holds("right") ? keyedRight.key[at].spellings : []),
    ]),
  }));
  return { ...base, left: keyedLeft, right: keyedRight, foreignKey: undefined, key };
}

function checkKinds({ left, right }: { left: Step; right: Step }, { type, within }: Join): void {
  if (left.yields === "table" && right.yields === "stream")
    fail("invalid_statement", "A table cannot be joined with a stream: put the stream first");
  if (right.yields === "stream" && within === undefined)
    fail(
      "invalid_statement",
      "A join of two streams needs WITHIN, to say how far apart two records may be",
    );
  if (right.yields === "table" && within !== undefined)
    fail(
      "invalid_statement",
      "A join with a table takes no WITHIN: it sees the table as it is at that moment",
    );
  if (left.yields !== right.yields && (type === "full" || type === "right"))
    fail(
      "invalid_statement",
      `A stream and a table have no ${type.toUpperCase()} JOIN, only JOIN and LEFT JOIN`,
    );
}

function checkWindows({ window: left }: Step, { window: right }: Step): void {
  if ((left === undefined) !== (right === undefined))
    fail("invalid_statement", "A windowed source cannot be joined with one that is not windowed");
  if (left?.sizeMs !== right?.sizeMs)
    fail(
      "invalid_statement",
      "Windowed sources can be joined only if both have sessions, or both have windows of one size",
    );
}

function checkForeign(
  { left, right }: { left: Step; right: Step },
  type: Join["type"],
  context: JoinContext,
): void {
  if (type === "full" || type === "right")
    fail(
      "invalid_statement",
      `A join on a foreign key has no ${type.toUpperCase()} JOIN, only JOIN and LEFT JOIN`,
    );
  if (right.window !== undefined)
    fail("unsupported", "Windowed tables cannot be joined on a foreign key");
  if (left.kind === "join" && !context.standard)
    fail(
      "unsupported",
      "Only the first join can be on a foreign key: put those before it into a subquery, or make a VIEW",
    );
}

function conjunctsOf(on: Expression): Expression[] {
  return on.kind === "logical" && on.operator === "AND"
    ? [on.left, on.right].flatMap(conjunctsOf)
    : [on];
}

function pairOf(
  equality: Expression,
  sides: { left: Step; right: Input },
  environment: Environment,
): Pair {
  const text = printExpression(equality);
  if (equality.kind !== "comparison" || equality.operator !== "=")
    fail("unsupported", `ON takes only = and AND, found ${text}: put other conditions into WHERE`);
  const isFlipped = sourceOf(equality.left) === sides.right.alias;
  const [left, right] = isFlipped
    ? [equality.right, equality.left]
    : [equality.left, equality.right];
  const earlier = sourceOf(left);
  const isEarlier = sides.left.slots.some(
    ({ expression }) => earlier !== undefined && sourceOf(expression) === earlier,
  );
  if (!isEarlier || sourceOf(right) !== sides.right.alias)
    fail(
      "invalid_statement",
      `One side of ${text} must use columns of ${printName(sides.right.alias)} alone, the other of one source before it`,
    );
  const type = typeOf(left, scopeOf(sides.left.slots, environment));
  const other = typeOf(right, scopeOf(sides.right.step.slots, environment));
  if (type === null || !sameType(type, other))
    fail(
      "type_mismatch",
      `Both sides of ${text} must have one type, found ${typeText(type)} and ${typeText(other)}: CAST one`,
    );
  return { left, right, type };
}

/** The one source whose columns it uses. */
function sourceOf(expression: Expression): string | undefined {
  const sources = new Set(
    nodesOf(expression).flatMap((node) => (node.kind === "column" ? (node.source ?? []) : [])),
  );
  return sources.size === 1 ? [...sources][0] : undefined;
}

function inOrderOfKey(pairs: readonly Pair[], { alias, step }: Input): Pair[] {
  const ordered = step.key.flatMap(
    (part) => pairs.find((pair) => isAmong(part.spellings, pair.right)) ?? [],
  );
  if (ordered.length === step.key.length && ordered.length === pairs.length) return ordered;
  const wanted = step.key.flatMap((part) => part.spellings.slice(0, 1)).map(printExpression);
  const rule = `A join with the table ${printName(alias)} must be on its primary key`;
  if (step.key.length === 0)
    fail("invalid_statement", `${rule}, but it has none: give it a GROUP BY`);
  if (wanted.length < step.key.length)
    fail("invalid_statement", `${rule}: add all of that to its SELECT list`);
  const found = pairs.map((pair) => printExpression(pair.right));
  return fail("invalid_statement", `${rule} (${wanted.join(", ")}), found ${found.join(", ")}`);
}

function isKeyedBy({ key }: Shape, expressions: readonly Expression[]): boolean {
  return (
    key.length === expressions.length &&
    key.every((part, at) => isAmong(part.spellings, expressions[at]))
  );
}

function keyedBy(input: Step, pairs: readonly Pair[], side: "left" | "right"): Step {
  return rekeyed(
    input,
    pairs.map((pair) => ({ type: pair.type, spellings: [pair[side]] })),
  );
}

/** The step under a key of those first spellings; itself if that is its key. Throws SqlError where it cannot get another. */
export function rekeyed(input: Step, key: readonly KeyPart[]): Step {
  const by = key.map((part) => part.spellings[0]);
  if (isKeyedBy(input, by)) return input;
  if (input.yields === "table")
    fail("invalid_statement", "A table cannot be given another key but by GROUP BY");
  if (input.window !== undefined)
    fail("unsupported", "A windowed stream cannot be given another key");
  return { ...shapeOf(input), kind: "rekey", input, by, key };
}

/** Only a column can be the key of a join's result. Where there is none, the join makes one: ROWKEY. */
function withKeyColumns(join: JoinStep, names: Names): JoinStep {
  if (join.foreignKey !== undefined) return join;
  const fresh = names.freshNames();
  const slots = [...join.slots];
  const addedKeys: number[] = [];
  const key = join.key.map(({ type, spellings }, at): KeyPart => {
    const columns = spellings.filter(({ kind }) => kind === "column");
    if (columns.length > 0) return { type, spellings: columns };
    const expression = column(fresh("ROWKEY"));
    slots.push({ expression, type });
    addedKeys.push(at);
    return { type, spellings: [expression] };
  });
  return { ...join, slots, key, addedKeys };
}

/** Without GRACE PERIOD, records are kept for a day in all, as in ksqlDB. */
export const joinGraceOf = ({ beforeMs, afterMs, graceMs }: Within): number =>
  graceMs ?? Math.max(0, dayMs - beforeMs - afterMs);
