// JSON shapes of deployed apps and of views: rows of components/schemas (schemas.ts).

import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const text: Schema = { type: "string" };
const integer: Schema = { type: "integer" };
const target: Schema = { ...text, enum: ["running", "stopped"] };
const app = {
  name: text,
  shards: integer,
  target,
  revision: { ...integer, description: "Rises with each deployment" },
  principal: { ...text, description: "Whose rights it has" },
};
const asOf = answer({
  time: {
    type: ["integer", "null"],
    description: "When the newest epoch in the rows was committed, ms since the Unix epoch",
  },
  offsets: {
    type: "object",
    description:
      "By input topic, for each partition the offset of the first record that is not in the rows",
  },
});

export const appShapes = {
  NewApp: request(
    {
      code: {
        ...text,
        maxLength: 500_000,
        description: "As `rivulet apps deploy` packs it: one module, gzip in base64",
      },
      shards: { ...integer, minimum: 1, maximum: 256 },
    },
    ["code", "shards"],
  ),
  AppTarget: request({ target }, ["target"]),
  App: answer(app),
  AppList: answer({ items: listOf(ref("App")) }),
  AppStatus: answer({
    ...app,
    tasks: listOf(
      answer({
        task: { ...integer, description: "The shard" },
        state: {
          ...text,
          enum: ["unassigned", "running", "restarting", "failed", "paused", "stopped"],
        },
        nodeId: { type: ["integer", "null"] },
        trace: { type: ["string", "null"], description: "Why it failed last" },
        warnings: listOf(text),
        report: {
          type: "object",
          description:
            "Since it started: records, epochs, late, failed, restored; while it runs, its lag",
        },
      }),
    ),
  }),
  AppLog: answer({
    items: listOf(answer({ shard: integer, time: integer, level: text, message: text })),
  }),
  ViewList: answer({
    items: listOf(
      answer({
        name: { ...text, description: "In lower case" },
        app: {
          type: ["string", "null"],
          description: "null: the topic view.NAME cannot be read now",
        },
      }),
    ),
    next: { type: ["string", "null"] },
  }),
  ViewRows: answer({
    name: text,
    columns: listOf(answer({ name: text, type: text, key: { type: "boolean" } })),
    rows: listOf({ type: "object" }),
    more: { type: "boolean", description: "Rows were left out for `limit`" },
    asOf,
  }),
  ViewEvent: answer({
    rows: listOf(
      answer({
        id: { ...text, description: "Names the row within the view" },
        row: { type: ["object", "null"], description: "null: it is gone, or matches no more" },
      }),
    ),
    more: { type: "boolean", description: "Events follow that belong to this one" },
    asOf,
  }),
} as const;

export interface AppBodies {
  readonly NewApp: { readonly code: string; readonly shards: number };
  readonly AppTarget: { readonly target: "running" | "stopped" };
}
