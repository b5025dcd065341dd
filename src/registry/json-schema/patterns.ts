// Whether a key of `patternProperties` matches the name of a property. Patterns come from strangers, so they run on RE2,
// whose time is bounded by the sizes of pattern and name, and that bound is charged before they run.

import { RE2JS, RE2JSException } from "re2js";

import type { WorkLimit } from "../work-limit.ts";

export class Patterns {
  readonly #compiled = new Map<string, RE2JS | undefined>();
  readonly #limit: WorkLimit;

  constructor(limit: WorkLimit) {
    this.#limit = limit;
  }

  /** "unknown" for what RE2 cannot run: lookaround and backreferences. */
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
    // Counted repetitions are unrolled, up to RE2's own limit of 1000 copies.
    const counts = Array.from(
      pattern.matchAll(/\{(?:\d+,)?(\d+),?\}/g),
      ([, count]) => Number(count) || 1,
    );
    const copies = Math.min(
      1000,
      counts.reduce((product, count) => product * count, 1),
    );
    this.#limit.spend(pattern.length * (200 + 4 * copies));
    try {
      return RE2JS.compile(RE2JS.translateRegExp(pattern));
    } catch (thrown) {
      if (thrown instanceof RE2JSException) return undefined;
      throw thrown;
    }
  }
}
