// rivulet schema: list, get, register, check, diff, delete, types.

import {
  diffLines,
  referredSubject,
  schemaLines,
  type SchemaVersion,
} from "../../edge/contract/schema-text.ts";
import { plural } from "../plural.ts";
import { InvalidSchema } from "../registry/format.ts";
import { contextOf, qualify } from "../registry/subject-names.ts";
import { everyRefusal, segment } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { print } from "./outcome.ts";
import {
  notCompatible,
  SchemaClient,
  settingPath,
  subjectPath,
  versionsPath,
} from "./schema-client.ts";
import { schemaBody } from "./schema-file.ts";

export async function listSchemas(call: Invocation): Promise<number> {
  const latest = await new SchemaClient(call.options).list(
    `latestOnly=true&deleted=${call.options.deleted}`,
  );
  const rows = latest.map(({ subject, version, id, schemaType = "AVRO" }) => [
    subject,
    `version ${version}`,
    `id ${id}`,
    schemaType,
  ]);
  if (rows.length === 0) call.terminal.say("No schema yet: rivulet schema register SUBJECT FILE");
  return await print(call, latest, tableLines(rows));
}

export async function getSchema(call: Invocation): Promise<number> {
  const { schemaId, schemaVersion, deleted } = call.options;
  const [subject = ""] = call.positionals;
  if (schemaId === null ? subject === "" : schemaVersion !== null)
    throw new WrongUsage("Name a SUBJECT, with or without --version, or an --id");
  const client = new SchemaClient(call.options);
  const found = await (schemaId === null
    ? client.version(subject, schemaVersion, `?deleted=${deleted}`)
    : client.ask<SchemaVersion>(
        `/schemas/ids/${schemaId}${subject && `?subject=${segment(subject)}`}`,
      ));
  return await print(call, found, schemaLines(found));
}

export async function registerSchema(call: Invocation): Promise<number> {
  const [subject, file] = call.positionals;
  const path = `${versionsPath(subject)}${call.options.normalize ? "?normalize=true" : ""}`;
  const body = await schemaBody(call, { file });
  const made = await new SchemaClient(call.options).ask<SchemaVersion>(path, {
    method: "POST",
    body,
  });
  return await print(call, made, [`${made.subject} version ${made.version} has id ${made.id}`]);
}

export async function checkSchema(call: Invocation): Promise<number> {
  const { schemaVersion, normalize } = call.options;
  const [subject, file] = call.positionals;
  const against = versionsPath(subject) + (schemaVersion === null ? "" : `/${schemaVersion}`);
  const client = new SchemaClient(call.options);
  const ask = { method: "POST", body: await schemaBody(call, { file }) } as const;
  const path = `/compatibility${against}?${normalize ? "normalize=true&" : ""}verbose=`;
  const verdict = await client.ask<{ is_compatible: boolean; messages: string[] }>(
    `${path}true`,
    ask,
  );
  // A verbose check calls an invalid schema incompatible; a plain one refuses it for what it is.
  if (!verdict.is_compatible && !call.options.json) await client.ask(`${path}false`, ask);
  // A mistyped subject passes every check.
  if ((await client.ask(versionsPath(subject), { accept: [404] })) === null)
    call.terminal.say(`${subject} has no version yet`);
  await print(call, verdict, [
    verdict.is_compatible ? "Compatible" : notCompatible(verdict.messages.join("\n")),
  ]);
  return verdict.is_compatible ? 0 : 1;
}

export async function diffSchemas(call: Invocation): Promise<number> {
  const [subject, , newer = "latest"] = call.positionals;
  const client = new SchemaClient(call.options);
  const older =
    call.positionals.at(1) ??
    (await client.ask<number[]>(versionsPath(subject))).at(-2)?.toString();
  if (older === undefined) throw new Failure(`${subject} has only one version`);
  const linesOf = async (name: string): Promise<string[]> =>
    schemaLines(
      await (/^(\d+|latest)$/.test(name)
        ? client.version(subject, name)
        : schemaBody(call, { file: name })),
    );
  const diff = diffLines({ before: await linesOf(older), after: await linesOf(newer) });
  return await print(call, null, [`--- ${subject} ${older}`, `+++ ${subject} ${newer}`, ...diff]);
}

export async function deleteSchema(call: Invocation): Promise<number> {
  const { schemaVersion, permanent } = call.options;
  const [subject] = call.positionals;
  const path =
    schemaVersion === null ? subjectPath(subject) : `${versionsPath(subject)}/${schemaVersion}`;
  const client = new SchemaClient(call.options);
  // A deletion follows an alias, and its answer does not say so.
  const config = await client.ask<{ alias?: string } | null>(settingPath("config", subject), {
    accept: everyRefusal,
  });
  const meant = config?.alias ? qualify(config.alias, contextOf(subject)) : subject;
  const versions = [
    await client.ask(`${path}?permanent=${permanent}`, { method: "DELETE" }),
  ].flat();
  return await print(call, versions, [
    `${permanent ? "Removed" : "Soft-deleted"} ${plural(versions.length, "version")} of ${meant}`,
  ]);
}

export async function printTypes(call: Invocation): Promise<number> {
  const [subject] = call.positionals;
  const client = new SchemaClient(call.options);
  const found = await client.version(subject, call.options.schemaVersion);
  const references: { name: string; text: string }[] = [];
  const seen = new Set<string>();
  const gather = async (from: SchemaVersion): Promise<void> => {
    for (const reference of from.references ?? []) {
      if (seen.has(reference.name)) continue;
      seen.add(reference.name);
      const referenced = await client.version(
        referredSubject(from, reference),
        reference.version,
        "?deleted=true",
      );
      await gather(referenced);
      references.push({ name: reference.name, text: referenced.schema });
    }
  };
  await gather(found);
  const { typeScriptOf } = await import("../registry/typescript/types.ts");
  try {
    const source = { type: found.schemaType ?? "AVRO", text: found.schema, references };
    return await print(call, null, [
      typeScriptOf(source, { name: call.options.typeName ?? subject }).trimEnd(),
    ]);
  } catch (thrown) {
    throw thrown instanceof InvalidSchema ? new Failure(thrown.message) : thrown;
  }
}
