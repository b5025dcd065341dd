// What a node tells of itself for a bug report: its options and the end of its log, without secrets.
//
// Promise: an option's value is told only if its kind cannot be a secret (a number, a choice, an address, a path); of every
// other only that it is set. Logs hold no secrets to begin with; still, each hidden value and whatever looks like a credential
// is taken out of them.

import { brokerSettings } from "../cluster/broker-settings.ts";
import type { Option } from "../options/option.ts";
import { optionTable, type OptionName, type Origins } from "../options/table.ts";
import { withoutKeySecrets } from "../security/api-keys.ts";

export interface Diagnostics {
  /** Those that were given, by flag; broker settings by their own names. */
  readonly options: Readonly<Record<string, string>>;
  /** Oldest first. */
  readonly log: readonly string[];
}

export interface DiagnosticsParts {
  readonly origins: Origins;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly lines: readonly string[];
}

const hidden = "(hidden)";
const secretVariable = /SECRET|TOKEN|PASSW|KEY|INVITE|WEBHOOK|HEADERS|CREDENTIAL/i;
/** A shorter one would take ordinary words out of the log. */
const secretCharsMin = 6;

const credentials: readonly (readonly [found: RegExp, left: string])[] = [
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*?(?:-----END [A-Z ]*-----|$)/g, hidden],
  [/\beyJ[\w-]+\.[\w-]+\.[\w-]*/g, hidden],
  [/\b(Bearer|Basic) [\w.~+/=-]{8,}/g, `$1 ${hidden}`],
  [/(:\/\/)[^\s/"]*@/g, `$1${hidden}@`],
  [/(:\/\/[^\s"?]*\?)[^\s"\\]+/g, `$1${hidden}`],
  [/(password|secret|token)=[^\s"\\&;]+/gi, `$1=${hidden}`],
];

export function diagnosticsOf({ origins, env, lines }: DiagnosticsParts): Diagnostics {
  const given = [...origins].flatMap(([name, layers]) =>
    rowsOf(
      name,
      layers.flatMap(({ values }) => values.map(String)),
    ),
  );
  const secrets = [
    ...given.filter(({ isShown }) => !isShown).flatMap(({ values }) => values),
    ...Object.entries(env).flatMap(([name, value = ""]) =>
      secretVariable.test(name) ? value : [],
    ),
  ];
  const told = ({ name, values, isShown }: Row) =>
    [name, isShown ? withoutSecrets(values.join(", "), secrets) : hidden] as const;
  return {
    options: Object.fromEntries(given.map(told)),
    log: lines.map((line) => withoutSecrets(withoutTrace(line), secrets)),
  };
}

/** `secrets`: texts that are known to be such, beside those that are known by their looks. */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  const known = secrets
    .filter(({ length }) => length >= secretCharsMin)
    .flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)])
    .toSorted((a, b) => b.length - a.length);
  const without = known.reduce((rest, secret) => rest.replaceAll(secret, hidden), text);
  return credentials.reduce(
    (rest, [found, left]) => rest.replaceAll(found, left),
    withoutKeySecrets(without),
  );
}

/** Why a task has failed may quote a record. It is the last field of its line, in either format. */
function withoutTrace(line: string): string {
  return line.startsWith("{")
    ? line.replace(/,"trace":.*/s, `,"trace":"${hidden}"}`)
    : line.replace(/ trace=.*/s, ` trace=${hidden}`);
}

interface Row {
  readonly name: string;
  readonly values: readonly string[];
  readonly isShown: boolean;
}

function rowsOf(name: OptionName, values: readonly string[]): readonly Row[] {
  if (name === "config") return values.map(settingRow);
  const { flag, kind, form, unit, secret }: Option = optionTable[name];
  const isPlain =
    (kind !== "text" && kind !== "list") ||
    form !== undefined ||
    ["DIR", "FILE", "NAME", "HOST", "CHANGE"].includes(unit);
  return [{ name: flag, values, isShown: isPlain && secret !== true }];
}

/** Kafka's settings that have no effect here are taken too, and passwords are among them. */
function settingRow(pair: string): Row {
  const [name, ...value] = pair.split("=");
  const isShown = brokerSettings.some((setting) => setting.name === name);
  return { name, values: [value.join("=")], isShown };
}
