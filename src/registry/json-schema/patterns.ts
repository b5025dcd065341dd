// Whether a key of `patternProperties` matches the name of a property. Patterns come from strangers, so they run on RE2,
// whose time is bounded by the sizes of pattern and name, and that bound is charged before they run.

import type { RE2JS } from "re2js";

import { compilePattern } from "../../name-pattern.ts";
import type { WorkLimit } from "../work-limit.ts";

/** Characters, and compiled states: `^\w{1,255}$` has about 500. */
const patternSizeMax = 1_000;

export class Patterns {
  readonly #compiled = new Map<string, RE2JS | undefined>();
  readonly #limit: WorkLimit;

  constructor(limit: WorkLimit) {
    this.#limit = limit;
  }

  /** "unknown" for what RE2 cannot run: lookaround, backreferences, and patterns that are too large. */
  test({
    pattern,
    name,
  }: {
    readonly pattern: string;
    readonly name: string;
  }): boolean | "unknown" {
    if (!this.#compiled.has(pattern)) this.#compiled.set(pattern, this.#compile(pattern));
    const compiled = this.#compiled.get(pattern);
    this.#limit.spend(2 + ((compiled?.programSize() ?? 0) * name.length) / 4);
    return compiled?.matcher(name).find() ?? "unknown";
  }

  #compile(pattern: string): RE2JS | undefined {
    // Counted repetitions, Unicode classes and case folding are what makes compiling slow.
    this.#limit.spend(/\{|\\p|\(\?\w/i.test(pattern) ? 20_000 : 1_000);
    const compiled = compilePattern(pattern, patternSizeMax);
    return typeof compiled === "string" ? undefined : compiled;
  }
}
