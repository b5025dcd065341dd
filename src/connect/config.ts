// A connector's settings as one table, which gives validation, typed values, Connect's definitions and the docs.
//
//   const table = { "database.port": int({ default: 5432, min: 1, max: 65_535, doc: "The server's port." }) };
//   parseConfig(table, { "database.port": "5433" })["database.port"]   // 5433
//
// Promise: as in Kafka Connect, a configuration is texts under names, and names that the table does not have are passed
// over (they belong to converters, transforms, or the Java connector from which it was pasted).

import { messageOf } from "../errors.ts";

/** A configuration as it is written. */
export type RawConfig = Readonly<Record<string, string>>;

/** Kafka's ConfigDef.Type. */
export type SettingType = "STRING" | "PASSWORD" | "INT" | "LONG" | "DOUBLE" | "BOOLEAN" | "LIST";

export interface Setting<T> {
  readonly type: SettingType;
  readonly doc: string;
  readonly required: boolean;
  readonly importance: "HIGH" | "MEDIUM" | "LOW";
  /** Other names that mean the same. */
  readonly aliases: readonly string[];
  /** All values that there are; empty: any. */
  readonly choices: readonly string[];
  /** Its text is not trimmed. */
  readonly keepsBlanks?: boolean;
  /** The value when none is given. */
  readonly default: T;
  /** Throws Error, whose message says what is wanted. */
  parse(text: string): T;
}

export type ConfigTable = Readonly<Record<string, Setting<unknown>>>;
export type ConfigOf<Table extends ConfigTable> = {
  readonly [Name in keyof Table]: Table[Name]["default"];
};

export interface SettingOptions<T> {
  /** A sentence or two, for a person. */
  readonly doc: string;
  readonly required?: boolean;
  readonly default?: T;
  /** Default: HIGH if it is required, else MEDIUM. */
  readonly importance?: Setting<T>["importance"];
  readonly aliases?: readonly string[];
  /** What is wrong with a value, such as "must begin with https://"; null: nothing. */
  readonly check?: (value: T) => string | null;
}

interface NumberOptions extends SettingOptions<number> {
  readonly min?: number;
  readonly max?: number;
}

/** With neither `required` nor a default, the value may be null. */
type Value<T, Options> = Options extends { readonly required: true } | { readonly default: unknown }
  ? T
  : T | null;

export function text<const O extends SettingOptions<string>>(
  options: O & SettingOptions<string>,
): Setting<Value<string, O>> {
  return setting("STRING", options, (given) => given);
}

/** A text whose outer blanks and line breaks count, such as a separator. */
export function verbatim(options: SettingOptions<string> & { default: string }): Setting<string> {
  return { ...setting<string, string>("STRING", options, (given) => given), keepsBlanks: true };
}

/** Never shown again, and sealed before it is stored. */
export function password<const O extends SettingOptions<string>>(
  options: O & SettingOptions<string>,
): Setting<Value<string, O>> {
  return setting("PASSWORD", options, (given) => given);
}

/** A whole number within 2^53. */
export function int<const O extends NumberOptions>(
  options: O & NumberOptions,
): Setting<Value<number, O>> {
  const isLong = (options.max ?? Infinity) >= 2 ** 31;
  return setting(isLong ? "LONG" : "INT", options, (given) => {
    if (!/^[+-]?\d+$/.test(given) || !Number.isSafeInteger(Number(given)))
      throw new Error("must be a whole number");
    return bounded(Number(given), options);
  });
}

export function number<const O extends NumberOptions>(
  options: O & NumberOptions,
): Setting<Value<number, O>> {
  return setting("DOUBLE", options, (given) => {
    if (!Number.isFinite(Number(given))) throw new Error("must be a number");
    return bounded(Number(given), options);
  });
}

export function bool<const O extends SettingOptions<boolean>>(
  options: O & SettingOptions<boolean>,
): Setting<Value<boolean, O>> {
  return setting("BOOLEAN", options, (given) => choose(["true", "false"], given) === "true");
}

/** Texts between commas; empty when none is given. */
export function list(options: SettingOptions<readonly string[]>): Setting<readonly string[]> {
  return setting("LIST", { default: [], ...options }, (given) =>
    given.split(",").flatMap((item) => item.trim() || []),
  );
}

/** One of the choices, in any case. */
export function oneOf<const Choice extends string, const O extends SettingOptions<NoInfer<Choice>>>(
  choices: readonly Choice[],
  options: O,
): Setting<Value<Choice, O>> {
  return { ...setting("STRING", options, (given) => choose(choices, given)), choices };
}

/** One of the choices, or a Java class that is named after it: with `suffix` /Format$/, "io.example.AvroFormat" is "Avro". */
export function oneOfClasses<
  const Choice extends string,
  const O extends SettingOptions<NoInfer<Choice>>,
>(choices: readonly Choice[], suffix: RegExp, options: O): Setting<Value<Choice, O>> {
  const row = oneOf(choices, options);
  return { ...row, parse: (given) => row.parse(given.split(".").at(-1)!.replace(suffix, "")) };
}

/** For a setting's `check`: what `make` throws as its wish; null: the value is right. */
export function faultOf(make: () => unknown): string | null {
  try {
    make();
    return null;
  } catch (thrown) {
    return messageOf(thrown);
  }
}

/** What is wrong with a configuration: sentences by the name of the setting. */
export type ConfigErrors = Readonly<Record<string, readonly string[]>>;

export class ConfigError extends Error {
  override readonly name = "ConfigError";
  readonly errors: ConfigErrors;

  constructor(errors: ConfigErrors) {
    super(Object.values(errors).flat().join("\n"));
    this.errors = errors;
  }
}

/** The typed values. `prefix`: stands before each name in `raw`, as "transforms.route." does. An empty text counts as
 *  left out, but for a text that has a default. Throws ConfigError with all that is wrong. */
export function parseConfig<Table extends ConfigTable>(
  table: Table,
  raw: RawConfig,
  prefix = "",
): ConfigOf<Table> {
  const values: Record<string, unknown> = {};
  const errors: Record<string, string[]> = {};
  for (const [name, row] of Object.entries(table)) {
    const given = [name, ...row.aliases].map((one) => raw[prefix + one]).find(isGiven);
    try {
      values[name] = valueOf(row, given);
    } catch (thrown) {
      const found = given && row.type !== "PASSWORD" ? `, got ${JSON.stringify(given)}` : "";
      errors[prefix + name] = [`${prefix}${name} ${messageOf(thrown)}${found}`];
    }
  }
  if (Object.keys(errors).length > 0) throw new ConfigError(errors);
  return values as ConfigOf<Table>;
}

const isGiven = (given: string | undefined): boolean => given !== undefined;

function valueOf(row: Setting<unknown>, given: string | undefined): unknown {
  const trimmed = row.type === "PASSWORD" || row.keepsBlanks ? given : given?.trim();
  const mayBeEmpty = row.type === "STRING" && row.choices.length === 0 && row.default !== null;
  if (trimmed !== undefined && (trimmed !== "" || mayBeEmpty)) return row.parse(trimmed);
  if (row.required) throw new Error("is required");
  return row.default;
}

function setting<T, Result>(
  type: SettingType,
  options: SettingOptions<T>,
  parse: (given: string) => T,
): Setting<Result> {
  const { doc, required = false, aliases = [], check } = options;
  const { importance = required ? "HIGH" : "MEDIUM" } = options;
  const checked = (given: string): T => {
    const value = parse(given);
    const fault = check?.(value) ?? null;
    if (fault !== null) throw new Error(fault);
    return value;
  };
  const row = { type, doc, required, importance, aliases, choices: [] };
  const made: Setting<unknown> = { ...row, default: options.default ?? null, parse: checked };
  return made as Setting<Result>;
}

function bounded(value: number, { min = -Infinity, max = Infinity }: NumberOptions): number {
  if (value < min) throw new Error(`must be at least ${min}`);
  if (value > max) throw new Error(`must be at most ${max}`);
  return value;
}

function choose<Choice extends string>(choices: readonly Choice[], given: string): Choice {
  const found = choices.find((choice) => choice.toLowerCase() === given.toLowerCase());
  if (found === undefined) throw new Error(`must be one of ${choices.join(", ")}`);
  return found;
}
