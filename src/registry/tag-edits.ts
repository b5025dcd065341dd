// The inline tags that a request adds to a schema and removes from it.

import { fail } from "./errors.ts";
import type { TagEdit } from "./format.ts";
import { listOf, members, objectOf, oneOf, sortedSet, text } from "./json-fields.ts";

const readSchemaTags = listOf(
  objectOf({
    schemaEntity: objectOf({
      entityPath: text,
      entityType: oneOf(["sr_record", "sr_field"], "invalid_schema"),
    }),
    tags: sortedSet,
  }),
);

/** `names`: of the body's members that hold the two lists. */
export function readTagEdits(
  body: unknown,
  names: { readonly add: string; readonly remove: string },
): readonly TagEdit[] {
  return (["add", "remove"] as const).flatMap((verb) => {
    const list = readSchemaTags(members(body, "The body")[names[verb]] ?? [], names[verb]);
    return list.map(({ schemaEntity: { entityPath, entityType } = {}, tags = [] }) => {
      if (entityPath === undefined || entityType === undefined)
        fail(
          "invalid_schema",
          `Each of ${names[verb]} needs a schemaEntity with entityPath and entityType`,
        );
      return { entityPath, entityType, add: [], remove: [], [verb]: tags };
    });
  });
}
