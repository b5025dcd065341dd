// An operator's changes to the rules: --alert-rule NAME=off, NAME.threshold=600, NAME.for=5m, NAME.severity=page.

import { nearestName } from "../../cluster/nearest-name.ts";
import { Fault } from "../../errors.ts";
import { rules, type Rule } from "./rules.ts";

const secondsOfUnit: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600 };

/** The table with the changes, in order. Throws Fault invalid_config. */
export function tunedRules(changes: readonly string[]): readonly Rule[] {
  const tuned = new Map(rules.map((rule) => [rule.name, rule]));
  for (const change of changes.flatMap((one) => one.split(","))) {
    const [, name = change, what = ""] = /^(?:Rivulet)?(\w+)(.*)$/.exec(change) ?? [];
    const rule = tuned.get(name);
    if (rule === undefined) throw unknownRule(name, [...tuned.keys()]);
    if (what === "=off") tuned.delete(name);
    else tuned.set(name, { ...rule, ...fieldOf(what, change) });
  }
  return [...tuned.values()];
}

function fieldOf(what: string, change: string): Partial<Rule> {
  const [, threshold] = /^\.threshold=(-?\d+(?:\.\d+)?)$/.exec(what) ?? [];
  if (threshold !== undefined) return { threshold: Number(threshold) };
  const [, amount, unit] = /^\.for=(\d{1,6})([smh])$/.exec(what) ?? [];
  if (amount !== undefined) return { forSeconds: Number(amount) * secondsOfUnit[unit] };
  if (what === ".severity=page") return { severity: "page" };
  if (what === ".severity=ticket") return { severity: "ticket" };
  const wanted = "NAME=off, NAME.threshold=600, NAME.for=5m or NAME.severity=page (or ticket)";
  throw new Fault("invalid_config", `--alert-rule must look like ${wanted}, got "${change}"`);
}

function unknownRule(name: string, names: readonly string[]): Fault {
  const nearest = nearestName(name, names);
  const hint = nearest === null ? `there are ${names.join(", ")}` : `did you mean ${nearest}?`;
  return new Fault("invalid_config", `--alert-rule names no rule that is on: "${name}"; ${hint}`);
}
