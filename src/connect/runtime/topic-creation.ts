// How a source makes its topics (KIP-158): `topic.creation.GROUP.*` of the first group that includes a topic, over
// `topic.creation.default.*`. Without any of them a topic is made as by any write.

import type { TopicOptions } from "../../../edge/client/client.ts";
import { list, parseConfig, type RawConfig } from "../config.ts";
import { sourceSettings, wholeNames } from "../connector-spec.ts";

const rules = { include: list({ doc: "" }), exclude: list({ doc: "" }) };

/** null: nothing is said about it. */
export function creationOf(raw: RawConfig, topic: string): TopicOptions | null {
  const matches = (pattern: string): boolean => wholeNames(pattern).test(topic);
  const group = parseConfig(sourceSettings, raw)["topic.creation.groups"].find((name) => {
    const { include, exclude } = parseConfig(rules, raw, `topic.creation.${name}.`);
    return include.some(matches) && !exclude.some(matches);
  });
  const given = ["default", group ?? "default"].flatMap((name) => {
    const prefix = `topic.creation.${name}.`;
    return Object.entries(raw)
      .filter(([key]) => key.startsWith(prefix) && !(key.slice(prefix.length) in rules))
      .map(([key, value]) => [key.slice(prefix.length), value] as const);
  });
  if (given.length === 0) return null;
  const { partitions, "replication.factor": factor, ...configs } = Object.fromEntries(given);
  return {
    configs,
    ...(Number(partitions) > 0 && { partitions: Number(partitions) }),
    ...(Number(factor) > 0 && { replicationFactor: Number(factor) }),
  };
}
