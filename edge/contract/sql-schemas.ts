// JSON shapes of SQL: rows of components/schemas (schemas.ts). sql-lines.ts has them as types.

import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";
import type { SqlRequest } from "./sql-lines.ts";

const text: Schema = { type: "string" };
const texts: Schema = { type: "object", additionalProperties: text };
const settings = {
  properties: { ...texts, description: "As SET leaves them, such as auto.offset.reset" },
  variables: { ...texts, description: "As DEFINE leaves them" },
};

export const sqlShapes = {
  SqlRequest: request(
    {
      sql: { ...text, description: "Statements, parted by semicolons; at most 65,536 characters" },
      params: {
        type: ["array", "object"],
        description: "A list for ? and $1, an object for :name",
      },
      ...settings,
      cursor: { ...text, description: "A push query goes on behind this one" },
    },
    ["sql"],
  ),
  SqlLine: {
    anyOf: [
      answer(
        {
          statement: text,
          columns: listOf(answer({ name: text, type: text })),
          live: { ...text, enum: ["stream", "table"], description: "Of a push query" },
          from: {
            ...text,
            enum: ["earliest", "latest", "cursor"],
            description: "Unless cursor, earlier rows are void",
          },
          queryId: text,
        },
        ["live", "from", "queryId"],
      ),
      answer(
        {
          row: { type: "array" },
          key: { ...text, description: "Of a table: the row replaces the one with this key" },
          deleted: { type: "boolean" },
        },
        ["key", "deleted"],
      ),
      answer(
        { cursor: { ...text, description: "Empty where it cannot be resumed" }, warning: text },
        ["warning"],
      ),
      answer(
        {
          done: { type: "boolean" },
          count: { type: "integer" },
          message: text,
          settings: answer(settings),
        },
        ["message", "settings"],
      ),
      answer({ error: ref("Problem") }),
    ],
  },
} as const satisfies Record<string, Schema>;

export interface SqlBodies {
  readonly SqlRequest: SqlRequest;
}
