// All functions by name: those that are built in, and those that plugins add.

import { fail } from "../errors.ts";
import { aggregates } from "./aggregates.ts";
import { bytes } from "./bytes.ts";
import { collections, tableFunctions } from "./collections.ts";
import { collectors } from "./collectors.ts";
import type { Definition } from "./definition.ts";
import { json } from "./json.ts";
import { nulls } from "./nulls.ts";
import { numbers } from "./numbers.ts";
import { patterns } from "./patterns.ts";
import { strings } from "./strings.ts";
import { times } from "./times.ts";
import { urls } from "./urls.ts";

/** A function as SHOW FUNCTIONS, DESCRIBE FUNCTION and completion tell of it. */
export interface Description {
  readonly name: string;
  readonly kind: Definition["kind"];
  readonly family: string;
  readonly description: string;
  /** Such as "LEN(text STRING) -> INTEGER". */
  readonly signatures: readonly string[];
}

type Families = Readonly<Record<string, readonly Definition[]>>;

/** Never changed. Names match without regard to case. */
export class Functions {
  readonly #families: Families;
  /** Why some may be missing. */
  readonly #notes: readonly string[];
  readonly #byName = new Map<string, Definition>();

  /** Throws SqlError (already_exists) where two have one name. */
  constructor(families: Families, notes: readonly string[] = []) {
    this.#families = families;
    this.#notes = notes;
    for (const definition of Object.values(families).flat()) {
      if (this.#byName.has(definition.name))
        fail(
          "already_exists",
          `Cannot define the function ${definition.name}: there is one of that name`,
        );
      this.#byName.set(definition.name, definition);
    }
  }

  /** These, and those of plugins. */
  with(...definitions: readonly Definition[]): Functions {
    const Plugins = [...(this.#families.Plugins ?? []), ...definitions];
    return new Functions({ ...this.#families, Plugins }, this.#notes);
  }

  /** The same, with one more line in the error for a name that is unknown. */
  noting(note: string): Functions {
    return new Functions(this.#families, [...this.#notes, note]);
  }

  kindOf(name: string): Definition["kind"] | undefined {
    return this.#byName.get(name.toUpperCase())?.kind;
  }

  /** Throws SqlError (unknown_function). */
  get(name: string): Definition {
    return (
      this.#byName.get(name.toUpperCase()) ??
      fail(
        "unknown_function",
        [
          `Can't find any functions with the name '${name}'. SHOW FUNCTIONS lists them.`,
          ...this.#notes,
        ].join("\n"),
      )
    );
  }

  /** Family by family. */
  list(): Description[] {
    return Object.entries(this.#families).flatMap(([family, definitions]) =>
      definitions.map((definition) => {
        const { name, kind, description } = definition;
        return { name, kind, family, description, signatures: signaturesOf(definition) };
      }),
    );
  }
}

export const signaturesOf = ({ name, overloads }: Definition): string[] =>
  overloads.map(({ signature }) => `${name}(${signature.text.replace(/ ?-> /, ") -> ")}`);

export const builtIn = new Functions({
  Numbers: numbers,
  Strings: strings,
  "Regular expressions": patterns,
  Bytes: bytes,
  "Arrays and maps": collections,
  JSON: json,
  "Dates and times": times,
  URLs: urls,
  Nulls: nulls,
  Aggregates: [...aggregates, ...collectors].toSorted((one, other) =>
    one.name < other.name ? -1 : 1,
  ),
  "Table functions": tableFunctions,
});
