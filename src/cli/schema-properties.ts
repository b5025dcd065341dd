// Schemas in produce and consume: --schema, --decode, and the --property names of kafka-avro-console-producer and -consumer.

import { Client, segment } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import type { LineFormat, PrintFormat } from "./record-line.ts";
import { SchemaClient, subjectPath, versionsPath } from "./schema-client.ts";
import { schemaBody } from "./schema-file.ts";

const parts = ["key", "value"] as const;
const ofProducer = [
  "parse.key",
  "auto.register",
  ...parts.flatMap((part) => ["", ".file", ".id"].map((end) => `${part}.schema${end}`)),
];
const ofConsumer = [
  "print.key",
  "print.timestamp",
  "print.partition",
  "print.offset",
  "print.schema.ids",
  "schema.id.separator",
];

/** How lines become records. Registers the schemas that are named. */
export async function lineFormatOf(call: Invocation): Promise<LineFormat> {
  const { readAs, partition, keySeparator, schemaFile } = call.options;
  if (readAs === "json" && keySeparator !== null)
    throw new WrongUsage(
      "--key-separator does not go with --format json, whose lines name their keys",
    );
  const given = propertiesOf(call, ofProducer);
  if (schemaFile !== null) given.set("value.schema.file", schemaFile);
  const schemaIds: Record<string, number> = {};
  for (const part of parts) {
    const id = await schemaIdOf(call, given, part);
    if (id !== null) schemaIds[`${part}SchemaId`] = id;
  }
  const separator =
    keySeparator ??
    (given.get("parse.key") === "true" ? (given.get("key.separator") ?? "\t") : null);
  return { as: readAs, partition, keySeparator: separator && unescape(separator), schemaIds };
}

/** How records become lines. */
export function printFormatOf(call: Invocation): PrintFormat {
  const { printAs, keySeparator, json } = call.options;
  const given = propertiesOf(call, ofConsumer);
  const prints = (what: string): boolean => given.get(`print.${what}`) === "true";
  const separator = unescape(keySeparator ?? given.get("key.separator") ?? "\t");
  const as = json ? "json" : prints("key") ? "kv" : printAs;
  const labels = (["timestamp", "partition", "offset"] as const).filter(prints);
  const separates = as !== "json" && (as === "kv" || labels.length > 0 || prints("schema.ids"));
  if (keySeparator !== null && !separates)
    throw new WrongUsage("--key-separator goes with --format kv");
  return {
    as,
    keySeparator: separator,
    labels,
    ...(prints("schema.ids") && { idSeparator: given.get("schema.id.separator") ?? separator }),
  };
}

function propertiesOf(
  { options, terminal }: Invocation,
  own: readonly string[],
): Map<string, string> {
  const names = [...own, "key.separator", "schema.registry.url"];
  const given = new Map<string, string>();
  for (const property of options.properties ?? []) {
    const [, name = "", value = ""] = /^(.*?)=(.*)$/s.exec(property) ?? [];
    if (!names.includes(name))
      throw new WrongUsage(
        `--property must be NAME=VALUE with one of ${names.join(", ")}, got "${property}"`,
      );
    given.set(name, value);
  }
  if (given.has("schema.registry.url"))
    terminal.say("schema.registry.url is not used: the node at --url is the registry");
  return given;
}

async function schemaIdOf(
  call: Invocation,
  given: ReadonlyMap<string, string>,
  part: "key" | "value",
): Promise<number | null> {
  const [schema, file, id] = ["", ".file", ".id"].map((end) => given.get(`${part}.schema${end}`));
  if (id !== undefined && !/^\d{1,10}$/.test(id))
    throw new WrongUsage(`${part}.schema.id must be a number, got "${id}"`);
  if (id !== undefined) return Number(id);
  const from = file ? { file } : schema ? { schema } : null;
  if (from === null) return null;
  const [topic] = call.positionals;
  const { json } = await new Client(call.options).ask(`/v1/topics/${segment(topic)}`, {
    accept: [404],
  });
  const subject =
    (json as { configs?: Record<string, string> } | null)?.configs?.[`${part}.schema.subject`] ||
    `${topic}-${part}`;
  const path =
    given.get("auto.register") === "false" ? subjectPath(subject) : versionsPath(subject);
  const body = await schemaBody(call, from);
  return (await new SchemaClient(call.options).ask<{ id: number }>(path, { method: "POST", body }))
    .id;
}

/** A tab is hard to type into a shell. */
const unescape = (separator: string): string => separator.replaceAll("\\t", "\t");
