// ajv follows a `$dynamicRef` only to an anchor that the value has passed on its way, which is one at the top of a resource.
// For any other it silently takes the enclosing schema.

import { isJsonObject, shown } from "../exact-json.ts";
import { subschemasOf } from "./documents.ts";

type Schema = Record<string, unknown>;

/** Rewrites, in place, each such reference as a `$ref`. Throws if it has several targets. */
export function resolveDynamicReferences(documents: ReadonlySet<Schema>): void {
  const all = schemasIn([...documents]);
  const byAnchor = Map.groupBy(all, ({ $dynamicAnchor }) => $dynamicAnchor ?? null);
  for (const schema of all) {
    const { $dynamicRef: $ref, allOf = [] } = schema;
    if (typeof $ref !== "string") continue;
    const targets = byAnchor.get($ref.split("#")[1]) ?? [];
    if (targets.length > 0 && targets.every((one) => documents.has(one) || "$id" in one)) continue;
    if (targets.length > 1)
      throw new Error(
        `$dynamicRef ${shown($ref)} has several targets, which is not supported below the top of a schema`,
      );
    delete schema.$dynamicRef;
    schema.allOf = [allOf, { $ref }].flat();
  }
}

function schemasIn(json: unknown): Schema[] {
  if (Array.isArray(json)) return json.flatMap(schemasIn);
  return isJsonObject(json) ? [json, ...schemasIn(subschemasOf(json))] : [];
}
