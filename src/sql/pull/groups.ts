// GROUP BY and the aggregates of a pull query. They are those of a query that runs on; here each also takes DISTINCT.

import { compileAggregate, type Aggregate } from "../calls.ts";
import { compileRow, type Scope, type Slot } from "../compile.ts";
import { fail } from "../errors.ts";
import { printExpression } from "../printer.ts";
import type { Call, Expression } from "../syntax.ts";
import { BOOLEAN, type Row, type SqlType, type Value } from "../types.ts";
import { fingerprint, identityOf } from "../values.ts";
import { isParameterOf, nodesOf, rewrite } from "../walk.ts";
import type { Frame } from "./frame.ts";

interface Column {
  readonly slot: number;
  readonly aggregate: Aggregate;
  /** With DISTINCT: what tells the row's arguments from others. */
  readonly identity: ((row: Row) => Value) | undefined;
}

interface Group {
  readonly key: Row;
  readonly states: Value[];
  readonly seen: (Set<Value> | undefined)[];
}

export class Groups {
  readonly #frame: Frame;
  readonly #scope: Scope;
  readonly #key: ReturnType<typeof compileRow>;
  readonly #keySlots: readonly number[];
  readonly #columns: Column[] = [];
  /** By spelling. */
  readonly #slots = new Map<string, Slot>();

  /** `scope` is that of the rows before they are grouped. */
  constructor(by: readonly Expression[], frame: Frame, scope: Scope) {
    this.#frame = frame;
    this.#scope = scope;
    this.#key = compileRow(by, scope);
    this.#keySlots = by.map((node, at) => {
      const index = frame.newSlot();
      this.#slots.set(this.#spelling(node), { index, type: this.#key.types[at] ?? BOOLEAN });
      return index;
    });
  }

  /** Of an aggregate, or of what is grouped by. Throws SqlError (invalid_statement) for any other column of the SELECT. */
  slotOf(node: Expression, hidden: readonly string[]): Slot | undefined {
    if (hidden.length > 0 && nodesOf(node).some((part) => isParameterOf(part, hidden)))
      return undefined;
    // A literal stays one though it is grouped by: only literals take the type beside them.
    if ("text" in node || "value" in node || node.kind === "null") return undefined;
    const spelling = this.#spelling(node);
    // Within a lambda it is compiled again, for a subquery in it may name the argument.
    if ((hidden.length > 0 || !this.#slots.has(spelling)) && isAggregate(node, this.#scope))
      this.#slots.set(spelling, this.#add(node, hidden));
    if (!this.#slots.has(spelling) && node.kind === "column" && this.#frame.find(node))
      fail(
        "invalid_statement",
        `${printExpression(node)} must stand in GROUP BY or in an aggregate`,
      );
    return this.#slots.get(spelling);
  }

  /** Each step of `rows` leaves a row in the frame, each of its own a group. Without GROUP BY there is always one. */
  *of(rows: Iterable<unknown>): Generator<void> {
    const { row } = this.#frame;
    const identity = rowIdentity(this.#key.types);
    const groups = new Map<Value, Group>();
    const groupOf = (key: Row) => {
      const id = identity(key);
      return groups.get(id) ?? groups.set(id, this.#newGroup(key)).get(id)!;
    };
    if (this.#keySlots.length === 0) groupOf([]);
    for (const _step of rows) {
      const { states, seen } = groupOf(this.#key.evaluate(row));
      this.#columns.forEach(({ aggregate, identity }, at) => {
        const distinct = seen[at];
        if (distinct !== undefined && distinct.size === distinct.add(identity!(row)).size) return;
        states[at] = aggregate.add(states[at], row);
      });
    }
    for (const { key, states } of groups.values()) {
      for (const [at, slot] of this.#keySlots.entries()) row[slot] = key[at];
      for (const [at, { slot, aggregate }] of this.#columns.entries())
        row[slot] = aggregate.result(states[at]);
      yield;
    }
  }

  #newGroup(key: Row): Group {
    const states = this.#columns.map(({ aggregate }) => aggregate.init());
    return { key, states, seen: this.#columns.map(({ identity }) => identity && new Set()) };
  }

  #add({ distinct, ...call }: Call, outer: readonly string[]): Slot {
    const named: Expression[] = [];
    const slotOf: Scope["slotOf"] = (node, hidden = []) => {
      if (node.kind === "column" || "query" in node) named.push(node);
      return this.#scope.slotOf(node, [...outer, ...hidden]);
    };
    const aggregate = compileAggregate(call, { ...this.#scope, slotOf });
    // In standard SQL it would be an aggregate of that outer SELECT.
    if (
      named.length > 0 &&
      named.every((node) => node.kind === "column" && !this.#frame.find(node))
    )
      fail(
        "unsupported",
        `${printExpression(call)} names only columns of an outer SELECT: compute it there`,
      );
    const args = distinct && compileRow(call.args, this.#scope);
    const ofArgs = args && rowIdentity(args.types);
    const slot = this.#frame.newSlot();
    this.#columns.push({
      slot,
      aggregate,
      identity: args && ((row) => ofArgs!(args.evaluate(row))),
    });
    return { index: slot, type: aggregate.type };
  }

  /** The same for `o.id + 1` and `id + 1`, unless that is the argument of a lambda. */
  #spelling(whole: Expression): string {
    const resolved = (node: Expression, hidden: readonly string[]): Expression =>
      rewrite(node, (part) => {
        if (part.kind === "lambda")
          return { ...part, body: resolved(part.body, [...hidden, ...part.parameters]) };
        if (part.kind !== "column" || isParameterOf(part, hidden)) return undefined;
        const found = this.#frame.find(part);
        return found && { kind: "column", source: found.input.alias, name: String(found.at) };
      });
    return printExpression(resolved(whole, []));
  }
}

export const isAggregate = (node: Expression, { functions }: Scope): node is Call =>
  node.kind === "call" && functions?.kindOf(node.name) === "aggregate";

/** For a Set or a Map: what rows of equal values have in common. Nulls are equal. */
export function rowIdentity(types: readonly (SqlType | null)[]): (row: Row) => Value {
  const fields = types.map((type) => ({ name: "", type: type ?? BOOLEAN }));
  if (fields.length !== 1) return (row) => fingerprint(row, { kind: "STRUCT", fields });
  const identity = identityOf(fields[0].type);
  return (row) => identity(row[0]);
}
