// Changes in allOf, anyOf and oneOf. The order of parts does not matter: each part of the side that has fewer needs a
// compatible part of its own on the other side.

import type { Change } from "./changes.ts";
import { under, type Comparison, type Difference, type Pair } from "./difference.ts";
import { resolved, type Node, type NodeOf } from "./schema.ts";

type Combined = NodeOf<"combined">;

export function compareCombined(pair: Pair<Combined>, difference: Difference): void {
  const { writer, reader } = pair;
  if (writer.keyword !== reader.keyword) {
    if (!isWider(pair))
      return difference.add("COMBINED_TYPE_CHANGED", {
        writer: writer.keyword,
        reader: reader.keyword,
      });
    difference.add("COMBINED_TYPE_EXTENDED");
  }
  const counts = { writer: writer.parts.length, reader: reader.parts.length };
  if (counts.writer < counts.reader)
    difference.add(
      reader.keyword === "allOf" ? "PRODUCT_TYPE_EXTENDED" : "SUM_TYPE_EXTENDED",
      counts,
    );
  if (counts.writer > counts.reader)
    difference.add(
      writer.keyword === "allOf" ? "PRODUCT_TYPE_NARROWED" : "SUM_TYPE_NARROWED",
      counts,
    );

  const owners = maximumMatching(pair, difference.comparison);
  for (const [read, written] of owners)
    difference.include(
      { writer: writer.parts[written], reader: reader.parts[read] },
      `/${writer.keyword}/${written}`,
    );
  if (owners.size === Math.min(counts.writer, counts.reader)) return;
  const matched = new Set(owners.values());
  const index = writer.parts.findIndex((_, written) => !matched.has(written));
  const free = reader.parts.filter((_, read) => !owners.has(read));
  const cause = closest(
    free.map((part) => ({ writer: writer.parts[index], reader: part })),
    difference.comparison,
  );
  const path = writer.isImplied ? "" : `/${writer.keyword}/${index}`;
  difference.add("COMBINED_TYPE_SUBSCHEMAS_CHANGED", { cause: cause && under(path, cause) });
}

/** For nodes of different kinds: whether one of the reader's alternatives, or one of the writer's conditions, is enough. */
export function compareWithParts(
  { writer, reader }: Pair,
  difference: Difference,
): { isCompatible: boolean; cause?: Change } {
  const pairs = [
    ...partsOf(reader, ["anyOf", "oneOf"]).map((part) => ({ writer, reader: part })),
    ...partsOf(writer, ["allOf"]).map((part) => ({ writer: part, reader })),
  ];
  difference.comparison.limit.spend(pairs.length / 10);
  const found = pairs.find((pair) => difference.comparison.between(pair).isCompatible);
  if (found === undefined)
    return { isCompatible: false, cause: closest(pairs.filter(isSameKind), difference.comparison) };
  difference.include(found);
  if (pairs.length > 1)
    difference.add(reader.kind === "combined" ? "SUM_TYPE_EXTENDED" : "PRODUCT_TYPE_NARROWED");
  return { isCompatible: true };
}

/** With a single part, the three keywords mean the same. */
function partsOf(node: Node, keywords: Combined["keyword"][]): readonly Node[] {
  return node.kind === "combined" && (node.parts.length === 1 || keywords.includes(node.keyword))
    ? node.parts
    : [];
}

function isWider({ writer, reader }: Pair<Combined>): boolean {
  if (reader.keyword === "anyOf") return true;
  if (reader.parts.length === 1) return writer.parts.length === 1 || writer.keyword === "allOf";
  return writer.parts.length === 1 && reader.keyword === "oneOf";
}

/**
 * For the index of a reader's part, that of the writer's part it reads (Kuhn's algorithm). Pairs are compared on demand, and
 * each search begins behind the last match: parts that kept their order cost one comparison each.
 */
function maximumMatching(
  { writer, reader }: Pair<Combined>,
  comparison: Comparison,
): Map<number, number> {
  const owners = new Map<number, number>();
  const count = reader.parts.length;
  let start = 0;
  const fits = (written: number, read: number) =>
    comparison.between({ writer: writer.parts[written], reader: reader.parts[read] }).isCompatible;
  const place = (written: number, tried: Set<number>): boolean => {
    // The first round looks at the free parts; the second asks the owners of the others to move.
    for (let step = 0; step < 2 * count; step += 1) {
      comparison.limit.spend(0.1);
      const read = (start + step) % count;
      const owner = owners.get(read);
      if ((owner === undefined) !== step < count || tried.has(read) || !fits(written, read))
        continue;
      tried.add(read);
      if (owner !== undefined && !comparison.limit.nested(() => place(owner, tried))) continue;
      owners.set(read, written);
      start = read + 1;
      return true;
    }
    return false;
  };
  for (let written = 0; written < writer.parts.length && owners.size < count; written += 1)
    place(written, new Set());
  return owners;
}

/** What is wrong with the pair that is most likely meant to be the same part. */
function closest(pairs: readonly Pair[], comparison: Comparison): Change | undefined {
  const likely = pairs.some(isSameKind) ? pairs.filter(isSameKind) : pairs;
  return likely.map((pair) => comparison.between(pair)).sort((a, b) => a.breaks - b.breaks)[0]
    ?.firstBreak;
}

const isSameKind = ({ writer, reader }: Pair): boolean =>
  resolved(writer).kind === resolved(reader).kind;
