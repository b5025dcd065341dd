// The registry's topic, and the config that says who writes to it.

import { refuse } from "../errors.ts";

export const schemasTopic = "_schemas";

/** Two registries that write at once would give one id twice. */
export const writerConfig = "schema.registry.writer";
export const writers = ["rivulet", "external"] as const;
export type Writer = (typeof writers)[number];

export const foreignRecords = refuse(
  "invalid_topic_exception",
  `Cannot write to ${schemasTopic}: this cluster's own schema registry does. For another registry, set the topic's ${writerConfig} to external`,
);
