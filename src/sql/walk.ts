// Walks over expressions: their parts, a search, a rewrite. None of them enters a subquery.

import type { Expression } from "./syntax.ts";

/** The same expression with `change` applied to each of its direct parts, from left to right. */
function mapParts(node: Expression, change: (part: Expression) => Expression): Expression {
  switch (node.kind) {
    case "call":
      return { ...node, args: node.args.map((part) => change(part)) };
    case "lambda":
      return { ...node, body: change(node.body) };
    case "sign":
    case "not":
    case "isNull":
    case "cast":
    case "inQuery":
      return { ...node, operand: change(node.operand) };
    case "arithmetic":
    case "comparison":
    case "logical":
      return { ...node, left: change(node.left), right: change(node.right) };
    case "between":
      return {
        ...node,
        operand: change(node.operand),
        low: change(node.low),
        high: change(node.high),
      };
    case "in":
      return {
        ...node,
        operand: change(node.operand),
        list: node.list.map((part) => change(part)),
      };
    case "like":
      return { ...node, operand: change(node.operand), pattern: change(node.pattern) };
    case "case":
      return {
        ...node,
        ...(node.operand && { operand: change(node.operand) }),
        branches: node.branches.map(({ when, result }) => ({
          when: change(when),
          result: change(result),
        })),
        ...(node.otherwise && { otherwise: change(node.otherwise) }),
      };
    case "array":
      return { ...node, items: node.items.map((part) => change(part)) };
    case "map":
      return {
        ...node,
        entries: node.entries.map(({ key, value }) => ({ key: change(key), value: change(value) })),
      };
    case "struct":
      return {
        ...node,
        fields: node.fields.map(({ name, value }) => ({ name, value: change(value) })),
      };
    case "subscript":
      return { ...node, base: change(node.base), index: change(node.index) };
    case "field":
      return { ...node, base: change(node.base) };
    default:
      return node;
  }
}

/** The direct parts of an expression, from left to right. */
function partsOf(node: Expression): Expression[] {
  const parts: Expression[] = [];
  mapParts(node, (part) => {
    parts.push(part);
    return part;
  });
  return parts;
}

/** The expression and all that is in it, each before its parts. */
export function nodesOf(node: Expression): Expression[] {
  return [node, ...partsOf(node).flatMap(nodesOf)];
}

/** Rewrites from the top: where `replace` gives an expression, that stands in and is not entered. */
export function rewrite(
  node: Expression,
  replace: (node: Expression) => Expression | undefined,
): Expression {
  return replace(node) ?? mapParts(node, (part) => rewrite(part, replace));
}

/** Whether it is one of these parameters of lambdas, which go before columns of their names. */
export const isParameterOf = (node: Expression, parameters: readonly string[]): boolean =>
  node.kind === "column" && node.source === undefined && parameters.includes(node.name);

/** It may give something else when it is asked again, as RANDOM() and UNIX_TIMESTAMP() do. */
export const isVolatile = (node: Expression): boolean =>
  node.kind === "call" && node.args.length === 0 && node.name !== "COUNT" && node.name !== "PI";
