// Which config and mode hold for a subject: its own, then its context's, then that of :.__GLOBAL:.
//
// As at Confluent, /config and /mode are those of the default context, and only READONLY_OVERRIDE reaches the others.

import { fail } from "./errors.ts";
import type { Config, Mode } from "./records.ts";
import type { RegistryState } from "./state.ts";
import { contextOf, globalContext, qualify } from "./subject-names.ts";

export const defaultConfig = { compatibilityLevel: "BACKWARD" } as const;
const outermost = qualify("", globalContext);

/** The nearest first. */
function scopesOf(subject: string): readonly string[] {
  return [subject, qualify("", contextOf(subject)), outermost];
}

/** Each member from the nearest scope that sets it. */
export function configOf(state: RegistryState, subject: string): Config {
  const configs = scopesOf(subject).map((scope) => state.configs.get(scope));
  return Object.assign({}, defaultConfig, ...configs.reverse()) as Config;
}

export function modeOf(state: RegistryState, subject: string): Mode {
  const modes = scopesOf(subject).flatMap((scope) => state.modes.get(scope) ?? []);
  const isOverridden = [...modes, state.modes.get("")].includes("READONLY_OVERRIDE");
  return isOverridden ? "READONLY_OVERRIDE" : (modes.at(0) ?? "READWRITE");
}

/** Throws in the read-only modes. */
export function checkWritable(state: RegistryState, subject: string): void {
  if (modeOf(state, subject).startsWith("READONLY"))
    fail(
      "not_permitted",
      `${subject === "" ? "The registry" : `Subject ${subject}`} is in read-only mode`,
    );
}

/** One step only: the alias of an alias is not followed. */
export function resolveAlias(state: RegistryState, subject: string): string {
  const alias = state.configs.get(subject)?.alias ?? "";
  return alias === "" ? subject : qualify(alias, contextOf(subject));
}
