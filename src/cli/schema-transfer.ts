// rivulet schema export and import: a registry as lines of JSON, by nothing but Confluent's API.
//
//   {"subject":"a","version":1,"id":7,"schema":"...","deleted":false}     each after those that it refers to
//   {"subject":"a","config":{...},"mode":"READONLY"}                      subject null: the whole registry

import { isDeepStrictEqual } from "node:util";
import { referredSubject, type SchemaVersion } from "../../edge/contract/schema-text.ts";
import { plural } from "../plural.ts";
import { isObject, jsonOrNull } from "../parsed-json.ts";
import type { Invocation } from "./commands.ts";
import { Failure } from "./failure.ts";
import { SchemaClient, settingPath, versionsPath } from "./schema-client.ts";
import { readTextFile } from "./text-file.ts";

type Version = SchemaVersion & { readonly deleted: boolean };

interface Settings {
  readonly subject: string | null;
  readonly config: { readonly compatibilityLevel?: string } | null;
  readonly mode: string | null;
}

export async function exportSchemas({ options, terminal }: Invocation): Promise<number> {
  // The node's credential is not for another server.
  const client =
    options.otherRegistry === null
      ? new SchemaClient(options)
      : new SchemaClient({ url: options.otherRegistry }, "");
  const all = await client.list("deleted=true");
  const live = new Set((await client.list("deleted=false")).map(keyOf));
  const write = (line: Version | Settings) => terminal.out(`${JSON.stringify(line)}\n`);
  for (const version of referencesFirst(all))
    await write({ ...version, deleted: !live.has(keyOf(version)) });
  const contexts = (await client.ask<string[] | null>("/contexts", { accept: [404] })) ?? [];
  const scopes = [
    ...all.map(({ subject }) => subject),
    ...contexts.filter((name) => name !== ".").map((name) => `:${name}:`),
    null,
  ];
  for (const subject of new Set(scopes)) {
    const config = await client.ask<Settings["config"]>(settingPath("config", subject), {
      accept: [404],
    });
    const mode = await modeOf(client, subject);
    if (config !== null || mode !== null) await write({ subject, config, mode });
  }
  return 0;
}

export async function importSchemas(call: Invocation): Promise<number> {
  const text = await readTextFile(call.terminal, call.positionals[0]);
  const lines = text.split("\n").flatMap(parseLine);
  const versions = lines.filter((line) => "schema" in line);
  const client = new SchemaClient(call.options);
  await importVersions(client, versions);
  for (const line of lines) if (!("schema" in line)) await importSettings(client, line);
  call.terminal.say(`Imported ${plural(versions.length, "version")}`);
  return 0;
}

/** Only the subjects that are written go into mode IMPORT, and back, also after a failure. */
async function importVersions(client: SchemaClient, versions: readonly Version[]): Promise<void> {
  const present = new Map((await client.list("deleted=true")).map((one) => [keyOf(one), one.id]));
  const clash = versions.find((one) => (present.get(keyOf(one)) ?? one.id) !== one.id);
  if (clash !== undefined)
    throw new Failure(
      `Cannot import ${keyOf(clash)} with id ${clash.id}: here it has id ${present.get(keyOf(clash))}`,
    );
  const modes = new Map<string, string | null>();
  try {
    for (const { subject, deleted: _, ...body } of versions) {
      if (!modes.has(subject)) {
        modes.set(subject, await modeOf(client, subject));
        await setMode(client, { subject, mode: "IMPORT" });
      }
      await client.ask(versionsPath(subject), { method: "POST", body }).catch((cause: Error) => {
        throw new Failure(`Cannot import ${subject} version ${body.version}: ${cause.message}`, {
          cause,
        });
      });
    }
    for (const { subject, version, deleted } of versions.toReversed())
      if (deleted)
        await client.ask(`${versionsPath(subject)}/${version}`, {
          method: "DELETE",
          accept: [404],
        });
  } finally {
    for (const [subject, mode] of modes) await setMode(client, { subject, mode });
  }
}

async function importSettings(
  client: SchemaClient,
  { subject, config, mode }: Settings,
): Promise<void> {
  const path = settingPath("config", subject);
  // At a second import the subject may be read-only.
  if (config && !isDeepStrictEqual(config, await client.ask(path, { accept: [404] }))) {
    const { compatibilityLevel: compatibility, ...others } = config;
    await client.ask(path, { method: "PUT", body: { compatibility, ...others } });
  }
  if (mode) await setMode(client, { subject, mode });
}

async function modeOf(client: SchemaClient, subject: string | null): Promise<string | null> {
  return (
    (await client.ask<Settings | null>(settingPath("mode", subject), { accept: [404] }))?.mode ??
    null
  );
}

function setMode(
  client: SchemaClient,
  { subject, mode }: Omit<Settings, "config">,
): Promise<unknown> {
  const path = settingPath("mode", subject);
  if (mode === null) return client.ask(path, { method: "DELETE", accept: [404] });
  return client.ask(`${path}?force=true`, { method: "PUT", body: { mode } });
}

function referencesFirst(versions: readonly SchemaVersion[]): SchemaVersion[] {
  const left = new Map(versions.map((version) => [keyOf(version), version]));
  const take = (key: string): SchemaVersion[] => {
    const version = left.get(key);
    if (version === undefined) return [];
    left.delete(key);
    const needed = (version.references ?? []).map((one) =>
      keyOf({ ...one, subject: referredSubject(version, one) }),
    );
    return [...needed.flatMap(take), version];
  };
  return versions.map(keyOf).flatMap(take);
}

function parseLine(text: string, index: number): (Version | Settings)[] {
  if (text.trim() === "") return [];
  const line = jsonOrNull(text);
  if (isObject(line) && "subject" in line) return [line as unknown as Version | Settings];
  throw new Failure(`Line ${index + 1} is not a line of rivulet schema export`);
}

const keyOf = ({ subject, version }: Pick<SchemaVersion, "subject" | "version">): string =>
  `${subject} version ${version}`;
