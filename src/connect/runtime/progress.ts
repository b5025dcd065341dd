// What a connector's task tells of itself, and what becomes of a record that it cannot take.

import { parseConfig } from "../config.ts";
import { sharedSettings } from "../connector-spec.ts";
import { DataError } from "../data.ts";
import type { Instance } from "./instance.ts";
import { isDataError } from "./pipeline.ts";

const topicsShownMax = 1_000;
const advice =
  "The task tries it again, and goes on once the cause is mended. Only if all such records may be left out, set errors.tolerance=all";

/** Counted since the task's Worker began. */
export class Progress {
  readonly #context: Instance["context"];
  readonly #settings;
  readonly #topics = new Set<string>();
  #records = 0;
  #skipped = 0;

  constructor({ context, raw }: Instance) {
    this.#context = context;
    this.#settings = parseConfig(sharedSettings, raw);
  }

  done(records: number): void {
    this.#records += records;
    this.#context.report({ records: this.#records });
  }

  used(topic: string): void {
    if (this.#topics.has(topic) || this.#topics.size >= topicsShownMax) return;
    this.#context.report({ topics: [...this.#topics.add(topic)] });
  }

  forgetTopics(): void {
    this.#topics.clear();
    this.#context.report({ topics: [] });
  }

  /** Throws unless it is the record's fault and errors are tolerated. `which`: "orders-3 at offset 17". */
  skip(thrown: unknown, which: string): asserts thrown is Error {
    if (!isDataError(thrown)) throw thrown;
    const message = `Record ${which}: ${thrown.message}`;
    if (this.#settings["errors.tolerance"] === "none") throw new DataError(`${message}. ${advice}`);
    this.#skipped += 1;
    this.#context.report({ skipped: this.#skipped });
    if (this.#settings["errors.log.enable"]) this.#context.log("warn", message);
  }
}
