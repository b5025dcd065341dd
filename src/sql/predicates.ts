// The JavaScript of what is true or false: comparisons, AND and OR, IN and LIKE. All throw SqlError.

import { comparedType } from "./coerce.ts";
import { fail } from "./errors.ts";
import type { Generator } from "./generate.ts";
import { likeMatcher } from "./like.ts";
import { printExpression } from "./printer.ts";
import { derived, type Code } from "./program.ts";
import type { ComparisonOperator, Expression } from "./syntax.ts";
import { parseTimestamp } from "./time-text.ts";
import { BIGINT, BOOLEAN, STRING, typeText } from "./types.ts";
import { comparatorOf, identityOf, remembering } from "./values.ts";

export function comparison(
  generator: Generator,
  operator: ComparisonOperator,
  nodes: readonly [Expression, Expression],
): Code {
  const sides = nodes.map(
    (node, at) => timeText(generator, node, nodes[1 - at]) ?? generator.code(node),
  );
  const [left, right] = sides.map(({ type }) => type);
  if (left === null || right === null)
    fail(
      "type_mismatch",
      `Comparison with NULL not supported: ${typeText(left)} ${operator} ${typeText(right)}. Use 'IS NULL' or 'IS NOT NULL' instead.`,
    );
  const type = comparedType(left, right);
  const isOrdering = /^[<>]=?$/.test(operator);
  if (
    type === undefined ||
    (isOrdering && (type.kind === "BOOLEAN" || comparatorOf(type) === undefined))
  )
    fail(
      "type_mismatch",
      `Cannot compare ${printExpression(nodes[0])} (${typeText(left)}) to ${printExpression(nodes[1])} (${typeText(right)}) with ${operator}`,
    );
  const operands = sides.map((side) => generator.cast(side, type));
  const test = (one: string, other: string) => {
    if (!isOrdering)
      return `${one} ${operator === "=" || operator === "IS NOT DISTINCT FROM" ? "===" : "!=="} ${other}`;
    const isPlain = type.kind !== "DECIMAL" && type.kind !== "BYTES";
    return isPlain
      ? `${one} ${operator} ${other}`
      : `${generator.program.bind(comparatorOf(type))}(${one}, ${other}) ${operator} 0`;
  };
  const compared = isOrdering ? operands : operands.map((operand) => identity(generator, operand));
  const text = operator.startsWith("IS")
    ? `(${test(compared[0].text, compared[1].text)})`
    : generator.program.unlessNull(compared, test, "false");
  return derived(text, BOOLEAN, compared);
}

export const between = (generator: Generator, node: Expression & { kind: "between" }): Code =>
  logical(generator, "AND", [
    comparison(generator, ">=", [node.operand, node.low]),
    comparison(generator, "<=", [node.operand, node.high]),
  ]);

/** ROWTIME > '2020-01-01': beside a column of the system that counts milliseconds, a text is a time. */
function timeText(generator: Generator, node: Expression, other: Expression): Code | undefined {
  const isTime =
    other.kind === "column" && /(?:^|[._])(?:ROWTIME|WINDOWSTART|WINDOWEND)$/.test(other.name);
  if (node.kind !== "string" || !isTime || generator.code(other).type?.kind !== "BIGINT")
    return undefined;
  return generator.program.constant(parseTimestamp(node.value), BIGINT);
}

/** What `===` can compare. */
function identity(generator: Generator, code: Code): Code {
  const type = code.type!;
  if (comparatorOf(type) !== undefined && type.kind !== "BYTES") return code;
  return generator.converted(code, { type: STRING, convert: identityOf(type) });
}

export function logical(
  generator: Generator,
  operator: "AND" | "OR",
  sides: readonly Code[],
): Code {
  const [left, right, decisive] = [
    generator.program.variable(),
    generator.program.variable(),
    operator === "OR",
  ];
  const decides = `(${left} = ${sides[0].text}) === ${decisive} || (${right} = ${sides[1].text}) === ${decisive}`;
  return derived(`(${decides} ? ${decisive} : ${left} === null ? null : ${right})`, BOOLEAN, sides);
}

export function membership(
  generator: Generator,
  { operand, list }: Extract<Expression, { kind: "in" }>,
): Code {
  const members = list.filter(({ kind }) => kind !== "null");
  const times = members.map((member) => timeText(generator, member, operand));
  const all = times.every((time) => time !== undefined)
    ? [generator.code(operand), ...times]
    : generator.list([operand, ...members]);
  if (all[0].type === null) return generator.program.constant(false, BOOLEAN);
  const [value, ...others] = all.map((code) => identity(generator, code));
  const constants = new Set(others.flatMap(({ constant }) => (constant ? [constant.value] : [])));
  const test = (name: string) =>
    [
      `${generator.program.bind(constants)}.has(${name})`,
      ...others.filter(({ constant }) => !constant).map(({ text }) => `${name} === ${text}`),
    ].join(" || ");
  return derived(generator.program.unlessNull([value], test, "false"), BOOLEAN, [value, ...others]);
}

export function like(
  generator: Generator,
  { operand, pattern, escape }: Extract<Expression, { kind: "like" }>,
): Code {
  const operands = [generator.code(operand), generator.code(pattern)];
  for (const { type } of operands)
    if (type !== null && type.kind !== "STRING")
      fail("type_mismatch", `LIKE needs a STRING, got ${typeText(type)}`);
  const matcherOf = remembering((text) => likeMatcher(text, escape));
  const matches = (text: string, wanted: string) => matcherOf(wanted)(text);
  const charged = operands.map((code) => generator.program.charged(code, "length"));
  return { ...generator.applied(charged, BOOLEAN, matches), mayThrow: true };
}
