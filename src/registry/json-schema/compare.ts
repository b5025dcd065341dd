// The changes from a writer's JSON Schema to a reader's, with Confluent's verdicts.
//
// Recursion is settled as a greatest fixed point: a pair that is met again while it is being compared counts as compatible.
// If it then turns out not to be, the verdicts that may have relied on it are forgotten. "Incompatible" is always final.

import type { CompareOptions } from "../format.ts";
import { WorkLimit } from "../work-limit.ts";
import type { Change } from "./changes.ts";
import { compareCombined, compareWithParts } from "./compare-combined.ts";
import { compareArrays, compareObjects } from "./compare-content.ts";
import {
  compareBounds,
  compareEnums,
  compareNumbers,
  compareStrings,
  typeTexts,
} from "./compare-values.ts";
import { Difference, type Comparison, type Pair } from "./difference.ts";
import { Patterns } from "./patterns.ts";
import { resolved, type Node, type NodeOf } from "./schema.ts";

/** Every change, harmless ones too. Throws `InvalidSchema` when the work limit is reached. */
export function changesBetween(pair: Pair, policy: CompareOptions["policy"]): Change[] {
  return new FixedPoint(policy).between(pair).changes();
}

class FixedPoint implements Comparison {
  readonly policy: CompareOptions["policy"];
  readonly limit = new WorkLimit("compare the schemas");
  readonly patterns = new Patterns(this.limit);
  /** By writer, then by reader. "assumed" is "open" and met again. */
  readonly #known = new Map<Node, Map<Node, Difference | "open" | "assumed">>();
  /** The pairs that were found compatible, in that order. */
  readonly #compatible: Pair[] = [];
  readonly #none = new Difference(this);

  constructor(policy: CompareOptions["policy"]) {
    this.policy = policy;
  }

  between(sides: Pair): Difference {
    this.limit.spend(1);
    const pair = { writer: resolved(sides.writer), reader: resolved(sides.reader) };
    if (!this.#known.has(pair.writer)) this.#known.set(pair.writer, new Map());
    const row = this.#known.get(pair.writer)!;
    const known = row.get(pair.reader);
    if (known instanceof Difference) return known;
    row.set(pair.reader, known ? "assumed" : "open");
    if (known) return this.#none;

    const start = this.#compatible.length;
    const difference = new Difference(this);
    this.limit.nested(() => compareNodes(pair, difference));
    if (difference.isCompatible) this.#compatible.push(pair);
    else if (row.get(pair.reader) === "assumed")
      for (const { writer, reader } of this.#compatible.splice(start))
        this.#known.get(writer)!.delete(reader);
    row.set(pair.reader, difference);
    return difference;
  }
}

const annotations = [
  ["id", "ID_CHANGED"],
  ["title", "TITLE_CHANGED"],
  ["description", "DESCRIPTION_CHANGED"],
  ["default", "DEFAULT_CHANGED"],
] as const;

const byKind: {
  readonly [Kind in Node["kind"]]?: (pair: Pair<NodeOf<Kind>>, difference: Difference) => void;
} = {
  string: compareStrings,
  number: compareNumbers,
  enum: compareEnums,
  object: compareObjects,
  array: compareArrays,
  combined: compareCombined,
  not({ writer, reader }, difference) {
    const { isCompatible } = difference.comparison.between({
      writer: reader.schema,
      reader: writer.schema,
    });
    difference.add(isCompatible ? "NOT_TYPE_NARROWED" : "NOT_TYPE_EXTENDED", { path: "/not" });
  },
};

function compareNodes(pair: Pair, difference: Difference): void {
  const { writer, reader } = pair;
  difference.comparison.limit.spend(2);
  if (writer.kind !== reader.kind) {
    const { isCompatible, cause } = compareWithParts(pair, difference);
    if (!isCompatible && writer.kind !== "nothing" && reader.kind !== "anything")
      difference.add("TYPE_CHANGED", { ...typeTexts(pair), cause });
    return;
  }
  for (const [name, type] of annotations) if (writer[name] !== reader[name]) difference.add(type);
  // The compiler cannot see that both sides are of the row's kind.
  byKind[writer.kind]?.(pair as never, difference);
  if ("bounds" in writer && "bounds" in reader)
    compareBounds({ writer: writer.bounds, reader: reader.bounds }, difference);
}
