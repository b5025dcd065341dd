// A TypeScript module of type aliases, as it is being written. Whatever a schema calls its parts, the result is only types:
// names are made identifiers, keys are quoted, comments cannot be closed early, and no global name is used that could be hidden.

import { WorkLimit } from "../work-limit.ts";

/** A read gives every field that has a default; a write may leave those out. */
export type Use = "read" | "write";

export interface Declaration {
  /** The part of the schema: the same key and use give the same alias. */
  readonly key: unknown;
  readonly name: string;
  readonly use?: Use;
  readonly doc?: string;
  /** Called later, so a type may refer to itself. */
  readonly body: () => string;
}

export interface Property {
  readonly name: string;
  readonly type: string;
  readonly isOptional?: boolean;
  readonly doc?: string;
}

const suffixes = { read: "", write: "Input" };

export class Module {
  readonly limit = new WorkLimit("make types of the schema");
  readonly #rootName: string;
  /** By key, without suffix. */
  readonly #names = new Map<unknown, string>();
  readonly #taken = new Set<string>();
  readonly #declarations = new Map<string, Declaration>();

  constructor(rootName: string) {
    this.#rootName = rootName;
  }

  /** Declares the type of a whole record. Call it first, so that it gets the name that was asked for. */
  root(key: unknown, body: (use: Use) => string, doc?: string): void {
    for (const use of ["read", "write"] as const)
      this.alias({ key, name: this.#rootName, use, doc, body: () => body(use) });
  }

  /** The name of a declaration, which is added unless it is there. */
  alias(declaration: Declaration): string {
    const { key, use = "read" } = declaration;
    if (!this.#names.has(key)) this.#names.set(key, this.#freeName(declaration.name));
    const name = this.#names.get(key)! + suffixes[use];
    if (!this.#declarations.has(name)) this.#declarations.set(name, declaration);
    return name;
  }

  /** JSON has no numbers for these three, so they are strings. */
  float(): string {
    return this.alias({
      key: "float",
      name: "Float",
      body: () => 'number | "NaN" | "Infinity" | "-Infinity"',
    });
  }

  print(): string {
    const texts: string[] = [];
    // A body may add declarations, which this loop then reaches.
    for (const [name, { doc, body }] of this.#declarations)
      texts.push(`${comment(doc)}export type ${name} = ${body()};\n`);
    return texts.join("\n");
  }

  /** With a capital letter, it is no keyword. */
  #freeName(wish: string): string {
    const base = wish
      .slice(0, 100)
      .replace(/(?:^|[^a-z\d])+([a-z\d]?)/gi, (_, first: string) => first.toUpperCase())
      .replace(/^(?![A-Z])/, "Type");
    let name = base;
    for (
      let count = 2;
      this.#taken.has(name) || this.#taken.has(name + suffixes.write);
      count += 1
    ) {
      this.limit.spend(1);
      name = `${base}${count}`;
    }
    this.#taken.add(name).add(name + suffixes.write);
    return name;
  }
}

/** `rest` is the type of all other properties; without it there are none. */
export function objectType(properties: readonly Property[], rest?: string): string {
  if (properties.length === 0) return `{ [key: string]: ${rest ?? "never"} }`;
  const lines = properties.map(({ name, type, isOptional, doc }) => {
    const key = /^[a-z_$][\w$]*$/i.test(name) ? name : JSON.stringify(name);
    return `${comment(doc)}${key}${isOptional ? "?" : ""}: ${type};`;
  });
  if (rest !== undefined) lines.push(`[key: string]: ${rest};`);
  return `{\n  ${lines.join("\n").replaceAll("\n", "\n  ")}\n}`;
}

export const unionType = (types: readonly string[]): string =>
  [...new Set(types)].join(" | ") || "never";
export const arrayType = (item: string): string => `${operand(item)}[]`;
/** In parentheses, if it may need them. */
export const operand = (type: string): string => (/[|&]/.test(type) ? `(${type})` : type);

function comment(doc: string | undefined): string {
  return doc ? `/** ${doc.replaceAll("*/", "*\\/").replace(/\s+/g, " ").trim()} */\n` : "";
}
