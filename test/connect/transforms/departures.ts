// Where we answer otherwise than Kafka, on purpose. docs/transforms.md tells users.

import type { Answer } from "./cases.ts";

export interface Difference {
  readonly configuration: string;
  readonly record: string;
  readonly theirs: Answer;
  readonly ours: Answer;
}

export const departures: Readonly<Record<string, (difference: Difference) => boolean>> = {
  "null passes where Kafka fails on it": ({ theirs, record }) =>
    theirs === "refused" &&
    ["tombstone", "optional null", "null with a default", "null struct", "plain null"].includes(
      record,
    ),
  "a decimal or a time can be cast as a whole": ({ theirs, configuration, record }) =>
    theirs === "refused" &&
    /^Cast\$Value spec=\w+$/.test(configuration) &&
    /decimal|^date|^time/.test(record),
  "any schema can be named": ({ theirs, configuration, record }) =>
    theirs === "refused" &&
    configuration.includes("my.Order") &&
    !/^(plain|no |struct)/.test(record),
  "a date without a schema can be written as JSON": ({ theirs, configuration, record }) =>
    theirs === "refused" &&
    /target.type=[DT]/.test(configuration) &&
    /^plain (number|object)/.test(record),
  "a time beyond the year 275760 is refused": ({ ours, configuration, record }) =>
    ours === "refused" && configuration.startsWith("TimestampConverter") && record === "int64",
  "a date that does not fit its pattern is refused": ({ ours, configuration, record }) =>
    ours === "refused" && configuration.endsWith("format=yyyyMMdd") && record === "text of a time",
  "the same float in other digits": ({ configuration, record }) =>
    (configuration.endsWith("float32") && record === "unix") ||
    (/a:float/.test(configuration) && record === "plain object") ||
    (configuration.endsWith("enable=false") && /large double|numeric decimal/.test(record)),
  "an unwrapped delete is a real tombstone": ({ theirs, ours, configuration }) =>
    configuration.startsWith("ExtractNewRecordState") &&
    ours?.[2] === null &&
    (theirs?.[2] ?? "").endsWith('"payload":null}'),
};
