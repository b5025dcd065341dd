// Changes of configs and modes. `subject` may name a context; "" is the default one.

import { checkRuleSet } from "./data-contract.ts";
import { removalOf } from "./delete.ts";
import { fail } from "./errors.ts";
import { members } from "./json-fields.ts";
import { registryLimits } from "./limits.ts";
import {
  readConfig,
  readMode,
  type Config,
  type Decision,
  type RegistryRecord,
} from "./records.ts";
import { checkWritable, configOf, modeOf } from "./scopes.ts";
import type { RegistryState } from "./state.ts";
import { checkScope, isWithin, splitSubject } from "./subject-names.ts";
import { noSubject } from "./versions.ts";

/** Members that the body leaves out stay; those that it sets to null go. */
export function setConfig(
  state: RegistryState,
  { subject, body }: { readonly subject: string; readonly body: unknown },
): Decision<object> {
  checkScope(subject);
  const { compatibility, ...rest } = members(body, "The body");
  const changes =
    compatibility === undefined ? rest : { ...rest, compatibilityLevel: compatibility };
  const { compatibilityLevel, ...given } = readConfig(changes, "The body");
  checkScope(given.alias ?? "");
  checkRuleSet(given.defaultRuleSet);
  checkRuleSet(given.overrideRuleSet);
  checkWritable(state, subject);
  const value = readConfig({ ...state.configs.get(subject), ...changes }, "The body");
  const [chars, charsMax] = [addedChars(value), registryLimits.configAddsCharsMax];
  // Another writer may have stored more.
  if (chars > Math.max(charsMax, addedChars(state.configs.get(subject))))
    fail(
      "too_large",
      `A config's metadata and rules may have ${charsMax} characters, got ${chars}`,
    );
  return {
    records: [{ keytype: "CONFIG", subject, value }],
    answer: { ...given, compatibility: compatibilityLevel ?? value.compatibilityLevel },
  };
}

/** Answers what it was. */
export function deleteConfig(
  state: RegistryState,
  { subject }: { readonly subject: string },
): Decision<Config> {
  const answer =
    subject === "" ? configOf(state, subject) : (state.configs.get(subject) ?? noSubject(subject));
  checkWritable(state, subject);
  return { records: [{ keytype: "CONFIG", subject, value: null }], answer };
}

export function setMode(
  state: RegistryState,
  {
    subject,
    body,
    force,
  }: { readonly subject: string; readonly body: unknown; readonly force: boolean },
): Decision<object> {
  checkScope(subject);
  const { mode: given = null } = members(body, "The body");
  if (given === null) return { records: [noMode(subject)], answer: {} };
  const mode = readMode(given, "mode");
  if (mode === "FORWARD" && splitSubject(subject).name !== "")
    fail("invalid_mode", "The mode FORWARD is for a whole context, not for one subject");
  const clears = mode === "IMPORT" && modeOf(state, subject) !== "IMPORT" && !force;
  const cleared = clears ? state.within(subject) : [];
  if (cleared.some(({ deleted }) => !deleted))
    fail(
      "not_permitted",
      "Cannot import since found existing subjects; force=true imports beside them",
    );
  return {
    records: [...removalOf(state, cleared), { keytype: "MODE", subject, value: { mode } }],
    answer: { mode },
  };
}

/** Answers what it was. `recursive`: also those of the context's subjects. */
export function deleteMode(
  state: RegistryState,
  { subject, recursive }: { readonly subject: string; readonly recursive: boolean },
): Decision<object> {
  const scopes = [...state.modes.keys()].filter((one) =>
    recursive ? isWithin(one, subject) : one === subject,
  );
  if (scopes.length === 0 && subject !== "") noSubject(subject);
  return {
    records: scopes.map(noMode),
    answer: { mode: state.modes.get(subject) ?? modeOf(state, subject) },
  };
}

function addedChars(config: Config = {}): number {
  const { defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet } = config;
  return JSON.stringify([defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet])
    .length;
}

const noMode = (subject: string): RegistryRecord => ({ keytype: "MODE", subject, value: null });
