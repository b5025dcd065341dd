// Metadata and rules of a schema: read, checked and merged. Running the rules is the client's work.

import { objectFrom } from "../bytes/numeric-names.ts";
import { fail } from "./errors.ts";
import type { Metadata } from "./format.ts";
import {
  flag,
  listOf,
  mapOf,
  objectOf,
  oneOf,
  sortedSet,
  text,
  type Reader,
} from "./json-fields.ts";
import { registryLimits } from "./limits.ts";

export const readMetadata: Reader<Metadata> = objectOf({
  tags: mapOf(sortedSet),
  properties: mapOf(text),
  sensitive: sortedSet,
});

const migrationModes = ["UPGRADE", "DOWNGRADE", "UPDOWN"];
const dataModes = ["WRITE", "READ", "WRITEREAD"];
const rulePhases = ["migrationRules", "domainRules", "encodingRules"] as const;

const ruleMembers = objectOf({
  name: text,
  doc: text,
  kind: oneOf(["TRANSFORM", "CONDITION"], "invalid_rule_set"),
  mode: oneOf([...migrationModes, ...dataModes], "invalid_rule_set"),
  type: text,
  tags: sortedSet,
  params: mapOf(text),
  expr: text,
  onSuccess: text,
  onFailure: text,
  disabled: flag,
});

function readRule(value: unknown, at: string) {
  const rule = ruleMembers(value, at);
  const { kind = "TRANSFORM", mode = "WRITEREAD", disabled = false } = rule;
  return { ...rule, kind, mode, disabled };
}
export type Rule = ReturnType<typeof readRule>;

export const readRuleSet = objectOf({
  migrationRules: listOf(readRule),
  domainRules: listOf(readRule),
  encodingRules: listOf(readRule),
  enableAt: text,
});
export type RuleSet = ReturnType<typeof readRuleSet>;

export const rulesOf = (ruleSet: RuleSet = {}): readonly Rule[] =>
  rulePhases.flatMap((phase) => ruleSet[phase] ?? []);

/** Throws too_large. */
export function checkContractSize(of: { metadata?: Metadata; ruleSet?: RuleSet }): void {
  const [count, max] = [
    valuesIn(of.metadata) + valuesIn(of.ruleSet),
    registryLimits.contractValuesMax,
  ];
  if (count > max)
    fail(
      "too_large",
      `A version's metadata and rules may have ${max} members and items, got ${count}`,
    );
}

const valuesIn = (value: unknown): number =>
  typeof value === "object" && value !== null
    ? Object.values(value).reduce((sum: number, one) => sum + 1 + valuesIn(one), 0)
    : 0;

/** Throws invalid_rule_set. */
export function checkRuleSet(ruleSet: RuleSet = {}): void {
  const names = new Set<string | undefined>();
  for (const phase of rulePhases)
    for (const rule of ruleSet[phase] ?? []) {
      const modes = phase === "migrationRules" ? migrationModes : dataModes;
      const fault = names.has(rule.name) ? "it has a duplicate name" : ruleFault(rule, modes);
      if (fault !== null)
        fail("invalid_rule_set", `Invalid rule '${rule.name ?? ""}' in ${phase}: ${fault}`);
      names.add(rule.name);
    }
}

function ruleFault(rule: Rule, modes: readonly string[]): string | null {
  const { name = "", type, mode, onSuccess = "", onFailure = "" } = rule;
  if (!/^[\p{L}_][\p{L}\d_-]{0,63}$/u.test(name))
    return "its name must be 1 to 64 letters, digits, '_' and '-', and begin with a letter or '_'";
  if (type === undefined) return "it has no type";
  if (!modes.includes(mode)) return `its mode must be one of ${modes.join(", ")}, got ${mode}`;
  if (`${onSuccess}${onFailure}`.includes(",") && mode !== "WRITEREAD" && mode !== "UPDOWN")
    return "only WRITEREAD and UPDOWN take two actions";
  return null;
}

/** Later layers win, key by key. undefined: there is no layer. */
export function mergeMetadata(...layers: readonly (Metadata | undefined)[]): Metadata | undefined {
  const given = layers.filter((layer) => layer !== undefined);
  if (given.length === 0) return undefined;
  const merged = (part: "tags" | "properties") => {
    const entries = given.flatMap((layer) => Object.entries<unknown>(layer[part] ?? {}));
    return entries.length === 0 ? undefined : objectFrom(entries);
  };
  const sensitive = given.flatMap((layer) => layer.sensitive ?? []);
  return readMetadata(
    { tags: merged("tags"), properties: merged("properties"), sensitive },
    "metadata",
  );
}

/** A later rule replaces an earlier one of its name, and comes behind the others. */
export function mergeRuleSets(...layers: readonly (RuleSet | undefined)[]): RuleSet | undefined {
  const given = layers.filter((layer) => layer !== undefined);
  if (given.length === 0) return undefined;
  const phases = rulePhases.map((phase) => {
    const rules = given.flatMap((layer) => layer[phase] ?? []);
    const last = new Map(rules.map((rule) => [rule.name, rule]));
    return [phase, rules.filter((rule) => last.get(rule.name) === rule)];
  });
  const enableAt = given.findLast((layer) => layer.enableAt !== undefined)?.enableAt;
  return readRuleSet({ ...Object.fromEntries(phases), enableAt }, "ruleSet");
}

export function withoutRules(ruleSet: RuleSet, names: readonly string[]): RuleSet {
  const gone = new Set<string | undefined>(names);
  const phases = rulePhases.map((phase) => [
    phase,
    ruleSet[phase]?.filter(({ name }) => !gone.has(name)),
  ]);
  return readRuleSet({ ...ruleSet, ...Object.fromEntries(phases) }, "ruleSet");
}
