// Changes in what a single value may be: bounds, patterns, multiples and enums.

import { clipped } from "../../clipped.ts";
import type { Difference, Pair } from "./difference.ts";
import { boundNames, resolved, type Bounds, type Node, type NodeOf } from "./schema.ts";

export function compareBounds(pair: Pair<Bounds>, difference: Difference): void {
  for (const name of Object.keys({ ...pair.writer, ...pair.reader }) as (keyof Bounds)[]) {
    const [writer, reader] = [pair.writer[name], pair.reader[name]];
    const details = { path: `/${name}`, name, writer, reader };
    if (writer === undefined) difference.add(`${boundNames[name]}_ADDED`, details);
    else if (reader === undefined) difference.add(`${boundNames[name]}_REMOVED`, details);
    else if (writer !== reader)
      difference.add(`${boundNames[name]}_${writer < reader ? "INCREASED" : "DECREASED"}`, details);
  }
}

export function compareStrings(pair: Pair<NodeOf<"string">>, difference: Difference): void {
  const [writer, reader] = [pair.writer.pattern, pair.reader.pattern];
  if (writer === reader) return;
  const details = {
    path: "/pattern",
    name: "the pattern",
    writer: writer && clipped(writer),
    reader: reader && clipped(reader),
  };
  if (writer === undefined) difference.add("PATTERN_ADDED", details);
  else difference.add(reader === undefined ? "PATTERN_REMOVED" : "PATTERN_CHANGED", details);
}

export function compareNumbers(pair: Pair<NodeOf<"number">>, difference: Difference): void {
  if (pair.writer.isInteger !== pair.reader.isInteger)
    difference.add(pair.reader.isInteger ? "TYPE_NARROWED" : "TYPE_EXTENDED", typeTexts(pair));
  const [writer, reader] = [pair.writer.multipleOf, pair.reader.multipleOf];
  if (writer === reader) return;
  const details = { path: "/multipleOf", name: "multipleOf", writer, reader };
  if (writer === undefined) difference.add("MULTIPLE_OF_ADDED", details);
  else if (reader === undefined) difference.add("MULTIPLE_OF_REMOVED", details);
  else if (!isMultiple(writer, reader) && !isMultiple(reader, writer))
    difference.add("MULTIPLE_OF_CHANGED", details);
  else difference.add(reader < writer ? "MULTIPLE_OF_REDUCED" : "MULTIPLE_OF_EXPANDED", details);
}

export function compareEnums(
  { writer, reader }: Pair<NodeOf<"enum">>,
  difference: Difference,
): void {
  difference.comparison.limit.spend((writer.values.size + reader.values.size) / 4);
  const change = setChange({ writer: writer.values, reader: reader.values });
  if (change === undefined) return;
  const name = listed([...writer.values.difference(reader.values)]);
  difference.add(`ENUM_ARRAY_${change}`, { path: `/${reader.keyword}`, name });
}

/** undefined for equal sets. */
export function setChange({
  writer,
  reader,
}: Pair<ReadonlySet<string>>): "EXTENDED" | "NARROWED" | "CHANGED" | undefined {
  if (writer.isSubsetOf(reader)) return writer.size === reader.size ? undefined : "EXTENDED";
  return reader.isSubsetOf(writer) ? "NARROWED" : "CHANGED";
}

/** The two types, for a sentence. */
export const typeTexts = ({ writer, reader }: Pair): Pair<string> => ({
  writer: typeText(writer),
  reader: typeText(reader),
});

function typeText(node: Node): string {
  if (node.kind !== "combined") return typeName(node);
  return `${node.keyword}(${listed(node.parts.slice(0, 6).map(resolved).map(typeName))})`;
}

function typeName(node: Node): string {
  if (node.kind === "number" && node.isInteger) return "integer";
  return "keyword" in node ? node.keyword : node.kind;
}

/** Of finite numbers, and in decimal: as doubles, 0.3 is no multiple of 0.1. */
export function isMultiple(value: number, step: number): boolean {
  const decimals = [value, step].map((number) => {
    const [digits, exponent] = Math.abs(number).toExponential().replace(".", "").split("e");
    return { digits, exponent: Number(exponent) - digits.length };
  });
  const least = Math.min(...decimals.map(({ exponent }) => exponent));
  const [a, b] = decimals.map(
    ({ digits, exponent }) => BigInt(digits) * 10n ** BigInt(exponent - least),
  );
  return a % b === 0n;
}

const listed = (texts: readonly string[]): string =>
  texts
    .slice(0, 5)
    .map((text) => clipped(text))
    .join(", ") + (texts.length > 5 ? ", ..." : "");
