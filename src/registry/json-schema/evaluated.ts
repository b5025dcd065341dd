// Mends ajv's account of what was evaluated: of items that a list lacks, and for `unevaluatedProperties` and `unevaluatedItems` (ajv 8.20).

import { _, Name, type Ajv, type CodeKeywordDefinition, type KeywordCxt } from "ajv";
import { setEvaluated } from "ajv/dist/compile/util.js";
import type { Draft } from "./documents.ts";

type Generate = (context: KeywordCxt) => void;

/** Changes this instance alone. A schema whose `unevaluatedItems` depends on a `contains` then throws when it meets a list. */
export function mendEvaluated(ajv: Ajv, draft: Draft): void {
  wrap(ajv, "if", condition);
  for (const keyword of ["$ref", "$dynamicRef", "$recursiveRef", "anyOf", "oneOf", "if", "allOf"])
    wrap(ajv, keyword, withVariables);
  for (const keyword of ["dependencies", "dependentSchemas", "patternProperties"])
    wrap(ajv, keyword, forObjects);
  wrap(ajv, "contains", (context, own) => {
    const { items } = context.it;
    own(context);
    context.it.items = draft === 2020 && items !== true ? scattered : items;
  });
  wrap(ajv, "unevaluatedItems", remainingItems);
}

/** Changes this instance alone. Where a list lacks an item, ajv goes by a verdict that is unset, or that of the previous list. */
export function mendShortLists(ajv: Ajv): void {
  // The block ends the `if` on that verdict, within which all later keywords would stand.
  for (const keyword of ["items", "prefixItems"])
    wrap(ajv, keyword, (context, own) => context.gen.block(() => own(context)));
  wrap(ajv, "contains", (context, own) => {
    own(context);
    if (context.params["min"] === 1) context.fail(_`${context.data}.length === 0`);
  });
}

function wrap(
  ajv: Ajv,
  keyword: string,
  around: (context: KeywordCxt, own: Generate) => void,
): void {
  const definition = ajv.getKeyword(keyword) as CodeKeywordDefinition | false;
  if (definition === false) return;
  const { code } = definition;
  definition.code = (context) => around(context, code);
}

/** ajv counts items from the front, which cannot say those that `contains` has matched. The highest count wins a merge. */
const scattered = 2 ** 32;

/** ajv would declare them within the first branch: if that fails, they are empty, or those of the previous value. */
function withVariables(context: KeywordCxt, own: Generate): void {
  const { gen, it } = context;
  if (it.props !== true && !(it.props instanceof Name)) {
    // With a prototype, "constructor" would count as evaluated.
    const props = gen.var("props", _`Object.create(null)`);
    setEvaluated(gen, props, it.props ?? {});
    it.props = props;
  }
  if (it.items !== true && !(it.items instanceof Name)) it.items = gen.var("items", it.items ?? 0);
  own(context);
}

/** Its code does not run for a list. */
function forObjects(context: KeywordCxt, own: Generate): void {
  const { items } = context.it;
  withVariables(context, own);
  context.it.items = items;
}

/** ajv's own counts what a failed `if` has evaluated, and skips one that has no `then` or `else`. */
function condition(context: KeywordCxt): void {
  const { gen, parentSchema } = context;
  const holds = gen.name("holds");
  const quiet = { compositeRule: true, createErrors: false, allErrors: false } as const;
  context.mergeValidEvaluated(context.subschema({ keyword: "if", ...quiet }, holds), holds);
  context.reset();
  const valid = gen.var("valid", true);
  const clause = (keyword: string) => () => {
    if (keyword in parentSchema)
      context.mergeValidEvaluated(context.subschema({ keyword }, valid), valid);
  };
  gen.if(holds, clause("then"), clause("else"));
  context.ok(valid);
}

/** ajv's own takes `true`, which stands for all, for the count 1. */
function remainingItems(context: KeywordCxt, own: Generate): void {
  const { gen, it, data } = context;
  const count = gen.const("count", _`${it.items ?? 0}`);
  if (context.schema !== true)
    gen.if(_`${count} === ${scattered}`, () =>
      gen.throw(_`new Error("unevaluatedItems beside contains is not supported")`),
    );
  it.items = gen.const("items", _`${count} === true ? ${data}.length : ${count}`);
  own(context);
}
