// A schema as a person hands it to a command, made into the body of a request to the registry.

import type { SchemaVersion } from "../../edge/contract/schema-text.ts";
import { isObject } from "../parsed-json.ts";
import type { Invocation } from "./commands.ts";
import { Failure, reasonOf, WrongUsage } from "./failure.ts";
import { SchemaClient } from "./schema-client.ts";
import { readTextFile } from "./text-file.ts";

export type SchemaBody = Required<Pick<SchemaVersion, "schema" | "schemaType" | "references">>;

/** With --type and --reference. */
export async function schemaBody(
  call: Invocation,
  from: { readonly file: string } | { readonly schema: string },
): Promise<SchemaBody> {
  const { options, terminal } = call;
  const schema = "file" in from ? await readTextFile(terminal, from.file) : from.schema;
  const named = options.schemaType.toUpperCase() as SchemaBody["schemaType"] | "AUTO";
  const isAvsc = "file" in from && from.file.endsWith(".avsc");
  const schemaType = named !== "AUTO" ? named : isAvsc ? "AVRO" : typeOf(schema);
  const references = [];
  for (const reference of options.references ?? []) {
    const parts = /^(.+?)=(.+?)(?:@(\d+))?$/.exec(reference);
    if (parts === null)
      throw new WrongUsage(
        `--reference must be NAME=SUBJECT or NAME=SUBJECT@VERSION, got "${reference}"`,
      );
    const { version } = await new SchemaClient(options).version(parts[2], parts.at(3) ?? null);
    references.push({ name: parts[1], subject: parts[2], version });
  }
  return { schema, schemaType, references };
}

/** What may be either, such as {"type": "string"}, is Avro, as in the API. */
function typeOf(schema: string): SchemaBody["schemaType"] {
  if (!/^\s*[{["]/.test(schema)) return "PROTOBUF";
  try {
    const json: unknown = JSON.parse(schema);
    if (!isObject(json)) return "AVRO";
    const isJson =
      "$schema" in json ||
      typeof json.type !== "string" ||
      /^(object|number|integer)$/.test(json.type);
    return isJson ? "JSON" : "AVRO";
  } catch (thrown) {
    throw new Failure(`The schema is not valid JSON: ${reasonOf(thrown)}`);
  }
}
