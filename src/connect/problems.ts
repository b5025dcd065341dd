// What is wrong with the settings of converters and transforms, and which of them have no effect.

import { ConfigError, type ConfigTable, type RawConfig } from "./config.ts";

export interface Problem {
  /** The setting's whole name. */
  readonly key: string;
  readonly message: string;
}

export type Warn = (name: string, message: string) => void;

/** What `configure` throws as a ConfigError. */
export function problemsOf(configure: () => unknown): Problem[] {
  try {
    configure();
    return [];
  } catch (thrown) {
    if (!(thrown instanceof ConfigError)) throw thrown;
    const errors = Object.entries(thrown.errors);
    return errors.flatMap(([key, messages]) => messages.map((message) => ({ key, message })));
  }
}

/** Warns of each setting below the prefix that the table does not have. */
export function warnOfOthers(
  table: ConfigTable,
  config: RawConfig,
  { prefix, warn }: { readonly prefix: string; readonly warn: Warn | undefined },
): void {
  const known = new Set(Object.entries(table).flatMap(([name, row]) => [name, ...row.aliases]));
  for (const key of Object.keys(config))
    if (key.startsWith(prefix) && !known.has(key.slice(prefix.length)))
      warn?.(key, `${key} has no effect here`);
}
