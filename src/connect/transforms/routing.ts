// Kafka's RegexRouter and Filter, and its three predicates.
//
// Patterns are RE2's, as everywhere in Rivulet: Java's without lookaround and back references, in a time that is bounded.

import type { RE2JS } from "re2js";
import { compilePattern } from "../../name-pattern.ts";
import { text } from "../config.ts";
import type { ConnectRecord } from "../data.ts";
import { define, refuseSetting } from "./transform.ts";

const patternSizeMax = 2_000;
const topicsMax = 10_000;

const pattern = text({
  required: true,
  doc: "A regular expression for the whole name of the topic.",
  check(given) {
    const compiled = compilePattern(given, patternSizeMax);
    return typeof compiled === "string" ? `must be a regular expression (${compiled})` : null;
  },
});

const compiled = (given: string) => compilePattern(given, patternSizeMax) as RE2JS;

export const regexRouter = define(
  {
    regex: pattern,
    replacement: text({ required: true, doc: "The new topic; $1 and ${name} are groups." }),
  },
  ({ regex, replacement }) => {
    const expression = compiled(regex);
    const [count, named] = [expression.groupCount(), expression.namedGroups()];
    const filled = (groupOf: (group: string | number) => string | null) =>
      replacement.replaceAll(
        /\\(.)|\$(\d+)|\$\{(\w+)\}/g,
        (_, plain?: string, digits?: string, name = "") => {
          if (digits === undefined) return plain ?? groupOf(name) ?? "";
          // As in Java, a number has as many digits as name a group.
          let end = digits.length;
          while (end > 1 && Number(digits.slice(0, end)) > count) end -= 1;
          return (groupOf(Number(digits.slice(0, end))) ?? "") + digits.slice(end);
        },
      );
    filled((group) => {
      if (typeof group === "number" ? group <= count : group in named) return null;
      return refuseSetting("replacement", `names the group ${group}, which regex does not have`);
    });
    const routed = oncePerTopic((topic) => {
      const match = expression.matcher(topic);
      return match.matches() ? filled((group) => match.group(group)) : topic;
    });
    return (record: ConnectRecord) => ({ ...record, topic: routed(record.topic) });
  },
);

export const filter = define({}, () => () => null);

export const predicates = {
  TopicNameMatches: define({ pattern }, (settings) => {
    const expression = compiled(settings.pattern);
    const matches = oncePerTopic((topic) => expression.matches(topic));
    return ({ topic }: ConnectRecord) => matches(topic);
  }),
  HasHeaderKey: define(
    { name: text({ required: true, doc: "The header's name." }) },
    ({ name }) =>
      ({ headers = [] }: ConnectRecord) =>
        headers.some(({ key }) => key === name),
  ),
  RecordIsTombstone: define(
    {},
    () =>
      ({ value }: ConnectRecord) =>
        (value ?? null) === null,
  ),
};

function oncePerTopic<T>(make: (topic: string) => T): (topic: string) => T {
  const made = new Map<string, T>();
  return (topic) => {
    if (made.size >= topicsMax) made.clear();
    if (!made.has(topic)) made.set(topic, make(topic));
    return made.get(topic)!;
  };
}
