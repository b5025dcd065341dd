// The properties of a session, by ksqlDB's names: those that do something here, and those that scripts may keep though they do not.

import { objectFrom } from "../../bytes/numeric-names.ts";
import type { SqlRequest, SqlSettings } from "../../../edge/contract/sql-lines.ts";
import { fail } from "../errors.ts";
import type { Statement } from "../syntax.ts";

interface Values {
  readonly pattern: RegExp;
  readonly words: string;
}

const flag = { pattern: /^(?:true|false)$/i, words: "'true' or 'false'" };
const count = { pattern: /^-?\d{1,15}$/, words: "a whole number" };
const format = { pattern: /^\w{1,20}$/, words: "a format such as 'JSON'" };
const start = { pattern: /^(?:earliest|latest)$/i, words: "'earliest' or 'latest'" };
const prefix = { pattern: /^[\w.-]{0,100}$/, words: "the start of a topic's name" };

/** "ksql.streams." may stand before a name, as in ksqlDB. */
const properties: Readonly<Record<string, readonly [values: Values, byDefault: string]>> = {
  "auto.offset.reset": [start, "earliest for CREATE .. AS, latest for a push query over a stream"],
  "cache.max.bytes.buffering": [count, "the net change of each commit; 0: every change"],
  "ksql.fail.on.production.error": [flag, "true"],
  "ksql.functions.collect_list.limit": [count, "none"],
  "ksql.functions.collect_set.limit": [count, "none"],
  "ksql.output.topic.name.prefix": [prefix, "none"],
  "ksql.persistence.default.format.key": [format, "KAFKA"],
  "ksql.persistence.default.format.value": [format, "none"],
  "ksql.persistence.wrap.single.values": [flag, "by the format"],
  "ksql.timestamp.throw.on.invalid": [flag, "false"],
};

/** They tune a JVM, or allow what is always allowed here. */
const withoutEffect =
  /^(?:ksql\.query\.(?:pull|push)\.[\w.]+|ksql\.suppress\.enabled|processing\.guarantee|commit\.interval\.ms|max\.task\.idle\.ms|num\.(?:stream\.threads|standby\.replicas)|(?:producer|consumer|rocksdb)\.[\w.]+)$/;

const settingsCharsMax = 64 * 1024;

const plain = (name: string): string =>
  name
    .replace(/^ksql\.streams\./, "")
    .replace(/^consumer\.(?=auto\.offset)/, "")
    .replace("statestore.cache.max.bytes", "cache.max.bytes.buffering");

export const hasEffect = (name: string): boolean => Object.hasOwn(properties, plain(name));

/** Throws SqlError (invalid_property). */
export function checkName(name: string): void {
  if (hasEffect(name) || withoutEffect.test(plain(name))) return;
  fail(
    "invalid_property",
    `There is no property ${name.slice(0, 100)}: SHOW PROPERTIES lists them`,
  );
}

/** Without those that have no effect. Throws SqlError. */
export function checkedSettings({
  properties: given = {},
  variables = {},
}: Omit<SqlRequest, "sql">): SqlSettings {
  if (JSON.stringify([given, variables]).length > settingsCharsMax)
    fail(
      "limit_exceeded",
      `Properties and variables may have ${settingsCharsMax} characters together`,
    );
  const kept = Object.entries(given).flatMap(([name, value]) => {
    checkName(name);
    if (!hasEffect(name)) return [];
    const [{ pattern, words }] = properties[plain(name)];
    if (pattern.test(value)) return [[plain(name), value]];
    return fail(
      "invalid_property",
      `The property ${name} cannot be '${value.slice(0, 100)}': it takes ${words}`,
    );
  });
  return { properties: Object.fromEntries(kept) as Record<string, string>, variables };
}

/** For SET, UNSET, DEFINE and UNDEFINE. Throws SqlError. */
export function settingsAfter(statement: Statement, before: SqlSettings): SqlSettings {
  const { kind, name, value } = statement as { kind: string; name: string; value?: string };
  const part = kind.endsWith("set") ? "properties" : "variables";
  if (part === "properties") checkName(name);
  const key = part === "properties" ? plain(name) : name;
  const others = Object.entries(before[part]).filter(([other]) => other !== key);
  return checkedSettings({
    ...before,
    [part]: objectFrom(value === undefined ? others : [...others, [key, value]]),
  });
}

/** For SHOW PROPERTIES. */
export const propertiesOf = (settings: SqlSettings): Record<string, string> =>
  Object.fromEntries(
    Object.entries(properties).map(([name, [, byDefault]]) => [
      name,
      settings.properties[name] ?? `(${byDefault})`,
    ]),
  );
