// A SELECT as a tree of steps: what analysis makes, and what EXPLAIN prints and flows.ts turns into operators.
//
// A row is an array. Its slots say which expression each place holds: first the columns of the sources, later also
// what a step has computed, such as SUM(X). To compile an expression over a row is to look its parts up in the slots.

import { isDeepStrictEqual } from "node:util";
import type { Catalogue, KeyWindow, Source } from "../catalogue.ts";
import type { Scope } from "../compile.ts";
import { fail } from "../errors.ts";
import { printExpression } from "../printer.ts";
import type {
  Call,
  ColumnReference,
  Expression,
  Join,
  SourceKind,
  WindowSyntax,
  Within,
} from "../syntax.ts";
import type { SqlType } from "../types.ts";

export interface Slot {
  /** Its columns name their source. */
  readonly expression: Expression;
  readonly type: SqlType;
}

/** A place in the key, which travels beside the row as an array of its own. */
export interface KeyPart {
  readonly type: SqlType;
  /** Expressions that are equal to it, the one to prefer first: after `ON a.x = b.y`, both sides. */
  readonly spellings: readonly Expression[];
}

export interface Shape {
  readonly yields: SourceKind;
  readonly slots: readonly Slot[];
  readonly key: readonly KeyPart[];
  readonly window: KeyWindow | undefined;
}

export type Step = Shape &
  (
    | { readonly kind: "read"; readonly source: Source }
    | { readonly kind: "filter"; readonly input: Step; readonly condition: Expression }
    /** Of a stream. Without expressions: it has no key from here on. */
    | { readonly kind: "rekey"; readonly input: Step; readonly by: readonly Expression[] }
    /** Adds a slot for each call. */
    | { readonly kind: "explode"; readonly input: Step; readonly calls: readonly Call[] }
    /** The end of a subquery, which may be a view's SELECT. */
    | {
        readonly kind: "project";
        readonly input: Step;
        readonly expressions: readonly Expression[];
        readonly view?: Source;
      }
    | Aggregation
    | Joining
  );

/** Its slots: the groups' expressions, the calls, and the bounds of a window. */
export interface Aggregation {
  readonly kind: "aggregate";
  readonly input: Step;
  readonly by: readonly Expression[];
  readonly calls: readonly Call[];
  readonly windows: (WindowSyntax & { readonly graceMs: number }) | undefined;
  readonly final: boolean;
  /** As in standard SQL, NULL is a group, and a group goes with its last row. In ksqlDB neither holds. */
  readonly standard: boolean;
}

/** Its slots: those of the left side, those of the right, and the parts of the key that are a column of neither. */
export interface Joining {
  readonly kind: "join";
  readonly left: Step;
  readonly right: Step;
  readonly type: Exclude<Join["type"], "cross">;
  readonly on: Expression;
  /** Of two streams. */
  readonly within: Within | undefined;
  /** Of two tables, unless they are joined by their keys: what names the right row, over the left one. */
  readonly foreignKey: readonly Expression[] | undefined;
  /** The places in the key of those last slots. */
  readonly addedKeys: readonly number[];
}

/** What expressions are compiled with, beside a row's slots. */
export type Environment = Omit<Scope, "slotOf">;

/** For a query that was planned before. */
export const asStored = (environment: Environment): Environment => ({
  ...environment,
  isStored: true,
});

export function shapeOf({ yields, slots, key, window }: Shape): Shape {
  return { yields, slots, key, window };
}

export function inputsOf(step: Step): Step[] {
  if (step.kind === "join") return [step.left, step.right];
  return step.kind === "read" ? [] : [step.input];
}

/** The step and all that feed it, each before its inputs, left before right. */
export const stepsOf = (step: Step): Step[] => [step, ...inputsOf(step).flatMap(stepsOf)];

/** Without a source: a column that the query itself makes, such as ROWKEY. */
export function column(name: string, source?: string): ColumnReference {
  return source === undefined ? { kind: "column", name } : { kind: "column", source, name };
}

export function sameExpression(one: Expression, other: Expression): boolean {
  if (one.kind === "column" && other.kind === "column")
    return one.name === other.name && one.source === other.source;

  return one.kind === other.kind && isDeepStrictEqual(one, other);
}

export const isAmong = (all: readonly Expression[], one: Expression): boolean =>
  all.some((each) => sameExpression(each, one));

export function distinct<E extends Expression>(all: readonly E[]): E[] {
  return [...new Map(all.map((each) => [printExpression(each), each])).values()];
}

/** Names have been checked by then, so a column that is in no slot is one that a GROUP BY has left behind. */
export function scopeOf(slots: readonly Slot[], environment: Environment): Scope {
  return {
    ...environment,
    slotOf(expression) {
      // `GROUP BY 1` must not turn the 1 of TOPK(x, 1) into a column.
      if ("text" in expression || "value" in expression) return undefined;
      const index =
        placesOf(slots)
          .get(roughly(expression))
          ?.find((at) => sameExpression(slots[at].expression, expression)) ?? -1;
      if (index >= 0) return { index, type: slots[index].type };
      if (expression.kind !== "column") return undefined;
      return fail(
        "invalid_statement",
        `${printExpression(expression)} is not part of GROUP BY: add it there, or put it into an aggregate function`,
      );
    },
  };
}

/** What equal expressions have in common, and is quickly had. */
const roughly = (expression: Expression): string =>
  "name" in expression ? `${expression.name}` : expression.kind;

const places = new WeakMap<readonly Slot[], Map<string, number[]>>();

function placesOf(slots: readonly Slot[]): Map<string, number[]> {
  if (!places.has(slots))
    places.set(
      slots,
      Map.groupBy(slots.keys(), (at) => roughly(slots[at].expression)),
    );
  return places.get(slots)!;
}

/** The filters and projections behind the last step that has state. */
export const lastStepsOf = (step: Step): Step[] =>
  step.kind === "filter" || step.kind === "project" ? [...lastStepsOf(step.input), step] : [];

/** What a query is planned from: those that it reads, and the views between. */
export function readsOf(step: Step, sources: Catalogue["sources"]): Source[] {
  const views = stepsOf(step).flatMap((each) => (each.kind === "project" ? (each.view ?? []) : []));
  return [
    ...new Set([...sourcesOf(step), ...views].map((source) => sources.get(source.name) ?? source)),
  ];
}

/** Those whose topics it reads: each once, the first of FROM first. */
export function sourcesOf(step: Step): Source[] {
  return [...new Set(stepsOf(step).flatMap((each) => (each.kind === "read" ? [each.source] : [])))];
}
