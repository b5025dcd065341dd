// Reads ksqlDB's query-validation cases: JSON with comments, whose numbers must keep their digits.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** A number as it was written: 1.50 is not 1.5, and 2^63 is no double. */
export class Numeral {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toJSON(): unknown {
    return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(this.text);
  }

  toString(): string {
    return this.text;
  }
}

export type Json = null | boolean | string | Numeral | Json[] | { [name: string]: Json };

export function parseJson(text: string): Json {
  return JSON.parse(text, revive) as Json;
}

const revive = (_: string, value: unknown, context?: { source: string }): unknown =>
  typeof value === "number" ? new Numeral(context!.source) : value;

export interface CaseRecord {
  readonly topic: string;
  readonly key?: Json;
  readonly value?: Json;
  readonly timestamp?: Numeral;
  readonly window?: { readonly start: Numeral; readonly end: Numeral; readonly type: string };
  readonly headers?: readonly { readonly KEY: string; readonly VALUE: string | null }[];
}

type Reference = { readonly name: string; readonly format: string; readonly schema: Json };

export type CaseTopic = {
  readonly name: string;
  readonly partitions?: Numeral;
  readonly replicas?: Numeral;
} & {
  readonly [Part in "key" | "value" as `${Part}Schema`]?: Json;
} & { readonly [Part in "key" | "value" as `${Part}Format`]?: string } & {
  readonly [Part in "key" | "value" as `${Part}SchemaId`]?: Numeral;
} & { readonly [Part in "key" | "value" as `${Part}SchemaReferences`]?: readonly Reference[] };

export interface PostFormat {
  readonly format?: string;
  readonly windowType?: string;
  readonly windowSize?: Numeral | null;
}

export interface PostSource {
  readonly name: string;
  readonly type: string;
  readonly schema?: string;
  readonly keyFormat?: PostFormat;
  readonly valueFormat?: string;
  readonly isSource?: boolean;
}

export interface PostTopic {
  readonly name: string;
  readonly partitions?: Numeral;
  readonly keyFormat?: PostFormat;
  readonly valueFormat?: PostFormat;
}

export interface Case {
  readonly file: string;
  readonly name: string;
  /** false: ksqlDB does not pass it either. It is judged all the same. */
  readonly enabled?: boolean;
  readonly statements: readonly string[];
  readonly properties?: Readonly<Record<string, Json>>;
  readonly topics?: readonly CaseTopic[];
  readonly inputs?: readonly CaseRecord[];
  readonly outputs?: readonly CaseRecord[];
  readonly expectedException?: { readonly message?: string };
  readonly post?: {
    readonly sources?: readonly PostSource[];
    readonly topics?: { readonly topics?: readonly PostTopic[] };
  };
}

/** Each case once for each of its formats and configs. The REST cases, `rest-*.json`, are a set of their own: they need a node. */
export function casesIn(folder: string, set: "plain" | "rest" = "plain"): Case[] {
  const files = readdirSync(folder).filter(
    (file) => file.endsWith(".json") && file.startsWith("rest-") === (set === "rest"),
  );
  return files.sort().flatMap((file) => {
    const { tests } = parseJson(
      withoutComments(readFileSync(join(folder, file), "utf8")),
    ) as unknown as { tests: Written[] };
    return tests.flatMap((test) => variantsOf({ ...test, file }));
  });
}

type Written = Case & { readonly format?: readonly string[]; readonly config?: readonly Json[] };

function variantsOf(test: Written): Case[] {
  return (test.format ?? [""]).flatMap((format) =>
    (test.config ?? [""]).map((each) => {
      const config = typeof each === "string" ? each : JSON.stringify(each);
      const text = JSON.stringify(test)
        .replaceAll("{FORMAT}", format)
        .replaceAll("{CONFIG}", config);
      return {
        ...(parseJson(text) as unknown as Case),
        name: [test.name, format, config].filter(Boolean).join(" - "),
      };
    }),
  );
}

const withoutComments = (text: string): string =>
  text.replaceAll(
    /("(?:[^"\\]|\\.)*")|\/\/[^\n]*|\/\*[\s\S]*?\*\//g,
    (_, string?: string) => string ?? "",
  );
