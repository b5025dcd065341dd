// JSON Schema as a format of the registry.

import { parseExact } from "../exact-json.ts";
import { InvalidSchema, type Format } from "../format.ts";
import { explain } from "./changes.ts";
import { changesBetween } from "./compare.ts";
import { load } from "./load.ts";
import { resolved, type JsonSchema } from "./schema.ts";
import { editTags, entitiesIn } from "./tags.ts";
import { sortedText } from "./text.ts";

export const jsonSchema = {
  parse: load,
  validate({ faults }) {
    if (faults.length > 0) throw new InvalidSchema(faults.join("; "));
  },
  canonical: ({ text }) => text,
  normalized: ({ text }) => sortedText(parseExact(text)),
  compare: ({ reader, writer }, options) =>
    explain(changesBetween({ reader: reader.root, writer: writer.root }, options.policy), options),
  fieldNames({ root }) {
    const top = resolved(root);
    const parts = top.kind === "combined" ? top.parts.map(resolved) : [top];
    return parts.flatMap((part) => (part.kind === "object" ? [...part.properties.keys()] : []));
  },
  entities: ({ text }) => entitiesIn(parseExact(text)),
  tagged({ text }, edits) {
    const json = parseExact(text);
    for (const edit of edits) editTags(json, edit);
    return JSON.stringify(json);
  },
} satisfies Format<JsonSchema>;
