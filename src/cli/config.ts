// rivulet config: what a node would run with, and where each value comes from.
//
// Promise: what it prints is itself a config file that means the same wherever it is put; a value that `start` would
// refuse is refused here, and nothing is started or touched. A secret is not printed: its line is a comment.
// Left to `start`: checking buckets, alerts and allowed hosts.

import { resolve } from "node:path";
import { brokerSettings, parseBrokerSettings } from "../cluster/broker-settings.ts";
import type { Option } from "../options/option.ts";
import { optionTable, type OptionName } from "../options/table.ts";
import { commands, type Invocation } from "./commands.ts";
import { Failure } from "./failure.ts";
import { tableLines } from "./format.ts";
import { nameValues } from "./name-value.ts";
import { peerOptions } from "./peer-options.ts";
import { protectionOf, safeDefaults, type Protection } from "./safe-defaults.ts";
import { filesOf } from "./start-tls.ts";

interface Row {
  readonly name: string;
  readonly value: unknown;
  /** "default", "--http", "RIVULET_HTTP", "rivulet.toml line 3" */
  readonly from: string;
}

export async function config(call: Invocation): Promise<number> {
  const { options, terminal } = call;
  const protection = protectionOf(call);
  filesOf(options, peerOptions(call, protection));
  const settings = nameValues(options.config, "--config");
  const checked = parseBrokerSettings(settings);
  if (!checked.ok) throw new Failure(checked.detail);
  const values = optionNames.map((name) => optionRow(call, name));
  const broker = settingRows(call, settings);
  if (options.json) await terminal.out(asJson(call, values, broker));
  else await terminal.out(asToml(values, broker) + defaultsText(protection));
  return 0;
}

/** The machine's options that this command takes; the broker settings have rows of their own. */
const optionNames: readonly OptionName[] = (
  commands.find(({ name }) => name === "config")?.options ?? []
).filter((name) => {
  const { env } = optionTable[name];
  return env !== null && name !== "config" && name !== "configFile";
});

function optionRow({ options, origins }: Invocation, name: OptionName): Row {
  const option: Option = optionTable[name];
  const value = options[name];
  const from = origins.get(name)?.at(-1)?.origin ?? "default";
  // From wherever it is read: a place is meant from here, or from the file that named it.
  const onDisk = (option.unit === "DIR" || option.unit === "FILE") && typeof value === "string";
  // Whoever knows the URL of a Slack webhook can post there.
  const isSecret = option.secret === true || name === "alertWebhook";
  const told = isSecret && value !== null ? hidden : value;
  return { name: option.flag, value: onDisk ? resolve(value) : told, from };
}

/** Stands for a secret: a program sees that there is one. */
const hidden = "(hidden)";

/** The broker's own settings, and what else was given. */
function settingRows(
  { origins }: Invocation,
  given: Readonly<Record<string, string>>,
): readonly Row[] {
  const from = new Map<string, string>();
  for (const { origin, values } of origins.get("config") ?? [])
    for (const name of Object.keys(nameValues(values.map(String), origin))) from.set(name, origin);
  const defaults = brokerSettings.map((setting) => [setting.name, setting.default] as const);
  return Object.entries({ ...Object.fromEntries(defaults), ...given })
    .map(([name, value]) => ({ name, value, from: from.get(name) ?? "default" }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function asJson({ options }: Invocation, values: readonly Row[], broker: readonly Row[]): string {
  const byName = (rows: readonly Row[]) =>
    Object.fromEntries(rows.map(({ name, value, from }) => [name, { value, from }]));
  const configFile = options.configFile === null ? null : resolve(options.configFile);
  const told = { configFile, options: byName(values), config: byName(broker), safeDefaults };
  return `${JSON.stringify(told)}\n`;
}

function asToml(values: readonly Row[], broker: readonly Row[]): string {
  const lines = [
    ...values.map((row) => [optionLine(row), row.from] as const),
    ["[config]", ""] as const,
    ...broker.map((row) => [`"${row.name}" = ${JSON.stringify(row.value)}`, row.from] as const),
  ];
  const width = Math.max(...lines.map(([text]) => text.length));
  const line = ([text, from]: readonly [string, string]) =>
    from === "" ? `\n${text}` : `${text.padEnd(width)}  # ${from}`;
  return `${lines.map(line).join("\n")}\n`;
}

/** The table of safe defaults as a comment, with the row of each door. */
function defaultsText({ doors }: Protection): string {
  const rows = safeDefaults.map((row) => {
    const here = doors.filter((door) => door.row === row).map(({ given }) => given);
    const starts = row.needs === null ? "yes" : `only with ${row.needs}`;
    return [row.bind, row.auth, row.tls, starts, here.join(", ")];
  });
  const lines = tableLines([["bind", "auth", "TLS", "starts", "this node"], ...rows]);
  return `\n${lines.map((line) => `# ${line}\n`).join("")}`;
}

/** TOML has no word for nothing: what is not set, and what is not shown, is a comment. */
function optionLine({ name, value, from }: Row): string {
  // Written out, the default URL would send commands past the node that this file starts.
  if (value === null || (name === "url" && from === "default")) return `# ${name} is not set`;
  const option = Object.values(optionTable).find(({ flag }) => flag === name);
  if (option?.kind === "duration") return `${name} = "${Number(value)}ms"`;
  return value === hidden ? `# ${name} is set` : `${name} = ${JSON.stringify(value)}`;
}
