// Finds connectors and transforms by name: those that come with Rivulet, and the default exports of the files in --plugins.

import { parse } from "node:path";
import { Fault } from "../../errors.ts";
import { pluginFiles } from "../../plugin-files.ts";
import { importPlugin } from "../../program-files.ts";
import { builtIn } from "../built-in.ts";
import type { ConfigTable, RawConfig } from "../config.ts";
import { sinkSettings, sourceSettings, type PluginInfo } from "../connector-spec.ts";
import type { Connector } from "../plugin.ts";
import type { OwnTransform } from "../transforms/chain.ts";

/** A file that cannot be loaded is left out. */
export async function allConnectors(folder: string | null): Promise<readonly Connector[]> {
  const loading = pluginFiles(folder).map((file) => load(file).catch(() => null));
  return [...builtIn, ...(await Promise.all(loading)).filter(isConnector)];
}

/** Other files are loaded only when neither a built-in one nor a file has the name. Throws the Fault invalid_config. */
export async function connectorNamed(name: string, folder: string | null): Promise<Connector> {
  const has = (one: Connector): boolean => namesOf(one).includes(name.trim().toLowerCase());
  const file = filesIn(folder).get(name.trim());
  const first = builtIn.find(has) ?? (file === undefined ? null : await load(file));
  if (isConnector(first)) return first;
  const all = await allConnectors(folder);
  const found = all.find(has);
  if (found !== undefined) return found;
  const known = all.map((one) => one.name).join(", ");
  const detail = `There is no connector ${name}. This node has ${known}. Java's connectors run in Kafka's own worker`;
  throw new Fault("invalid_config", detail);
}

/** Those that the settings name, by the name of their file. */
export async function ownTransforms(raw: RawConfig, folder: string | null) {
  const types = Object.keys(raw).filter((key) => /^transforms\..+\.type$/.test(key));
  const own = new Map<string, OwnTransform>();
  for (const [name, file] of filesIn(folder)) {
    const made = types.some((key) => raw[key].trim() === name) ? await load(file) : null;
    if (typeof made === "function") own.set(name, made as OwnTransform);
  }
  return (type: string) => own.get(type);
}

export const frameworkSettingsOf = ({ type }: Pick<Connector, "type">): ConfigTable =>
  type === "source" ? sourceSettings : sinkSettings;

export function infoOf(connector: Connector): PluginInfo {
  const groups = { Common: frameworkSettingsOf(connector), [connector.name]: connector.config };
  const rows = Object.entries(groups).flatMap(([group, table]) =>
    Object.entries(table).map(([name, row], at) => ({ group, name, row, at })),
  );
  return {
    class: connector.aliases?.[0] ?? connector.name,
    type: connector.type,
    choices: Object.fromEntries(rows.map(({ name, row }) => [name, row.choices])),
    definitions: rows.map(({ group, name, row, at }) => ({
      name,
      type: row.type,
      required: row.required,
      default_value:
        (row.default as string | number | boolean | string[] | null)?.toString() ?? null,
      importance: row.importance,
      documentation: row.doc,
      group,
      order_in_group: at + 1,
      width: "NONE",
      display_name: name,
      dependents: [],
    })),
  };
}

/** As Kafka has it: a class may be named without its package, and without "Connector". */
function namesOf({ name, aliases = [] }: Connector): string[] {
  const simple = aliases.map((alias) => alias.replace(/^.*\./, ""));
  const short = simple.map((alias) => alias.replace(/Connector$/, ""));
  return [name, ...aliases, ...simple, ...short].map((one) => one.toLowerCase());
}

function isConnector(value: unknown): value is Connector {
  const { type, name, config } = Object(value) as Partial<Connector>;
  return (
    typeof name === "string" && config instanceof Object && (type === "source" || type === "sink")
  );
}

/** Paths by name without the ending. */
function filesIn(folder: string | null): ReadonlyMap<string, string> {
  return new Map(pluginFiles(folder).map((file) => [parse(file).name, file]));
}

async function load(file: string): Promise<unknown> {
  try {
    return ((await importPlugin(file)) as { readonly default?: unknown }).default;
  } catch (cause) {
    const { message = cause, code } = Object(cause) as Record<string, unknown>;
    // A process remembers that it has not found a package.
    const cure =
      code === "ERR_MODULE_NOT_FOUND"
        ? ". Install what it imports in the folder --plugins or above it, and start the node anew"
        : "";
    const detail = `Cannot load the plugin ${parse(file).base}: ${String(message)}${cure}`;
    throw new Fault("invalid_config", detail, { cause });
  }
}
