// rivulet schema: config, mode, take-over.

import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import { print } from "./outcome.ts";
import { SchemaClient, settingPath } from "./schema-client.ts";

/** The registry passes over a name that it does not know. */
const settingNames = [
  "alias",
  "compatibility",
  "compatibilityGroup",
  "compatibilityPolicy",
  "defaultMetadata",
  "defaultRuleSet",
  "normalize",
  "overrideMetadata",
  "overrideRuleSet",
  "validateFields",
  "validateRules",
];

export function configureSchemas(call: Invocation): Promise<number> {
  const { compatibility, schemaSettings } = call.options;
  const settings = (schemaSettings ?? []).map(settingOf);
  if (compatibility !== null) settings.push(["compatibility", compatibility.toUpperCase()]);
  return changeAndShow(call, "config", settings.length === 0 ? null : Object.fromEntries(settings));
}

export function setSchemaMode(call: Invocation): Promise<number> {
  const { schemaMode } = call.options;
  return changeAndShow(
    call,
    "mode",
    schemaMode === null ? null : { mode: schemaMode.toUpperCase() },
  );
}

export async function takeOver(call: Invocation): Promise<number> {
  const { release } = call.options;
  const body = { writer: release ? "external" : "rivulet" };
  const answer = await new SchemaClient(call.options).ask("/take-over", { method: "POST", body });
  return await print(call, answer, [
    release
      ? "Another registry may write _schemas now"
      : "This cluster's registry writes _schemas now",
  ]);
}

async function changeAndShow(
  call: Invocation,
  setting: "config" | "mode",
  body: object | null,
): Promise<number> {
  const { inherit, forceMode } = call.options;
  if (inherit && body !== null) throw new WrongUsage("--inherit does not go with a new value");
  if (forceMode && body === null) throw new WrongUsage("--force goes with --to");
  const client = new SchemaClient(call.options);
  const path = settingPath(setting, call.positionals.at(0));
  if (inherit) await client.ask(path, { method: "DELETE", accept: [404] });
  if (body !== null)
    await client.ask(forceMode ? `${path}?force=true` : path, { method: "PUT", body });
  const now = await client.ask<object>(`${path}?defaultToGlobal=true`);
  const lines = Object.entries(now).map(
    ([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`,
  );
  return await print(call, now, lines);
}

function settingOf(given: string): [string, unknown] {
  const [, name = "", value = ""] = /^(.*?)(?:Level)?=(.*)$/s.exec(given) ?? [];
  if (!settingNames.includes(name))
    throw new WrongUsage(
      `--set must be NAME=VALUE with one of ${settingNames.join(", ")}, got "${given}"`,
    );
  try {
    return [name, /^(\{|true$|false$)/.test(value) ? JSON.parse(value) : value];
  } catch {
    throw new WrongUsage(`${name} must be JSON, got ${value}`);
  }
}
