// A schema and its references as a set of documents in which a `$ref` finds its target: by the name of a reference, by `$id`,
// by anchor and by JSON Pointer. Nothing is ever fetched.

import { isJsonObject } from "../exact-json.ts";
import type { WorkLimit } from "../work-limit.ts";

export type Draft = 4 | 6 | 7 | 2019 | 2020;

/** What a subschema inherits from those around it. */
export interface Place {
  readonly base: string;
  readonly draft: Draft;
  /** The nearest schema with an `$id`, or else the document. */
  readonly resource?: unknown;
  readonly document?: unknown;
}

/** Gives relative names something to be relative to. */
const defaultBase = "https://schema.invalid/";
const dataKeywords = new Set(["const", "enum", "default", "examples"]);
const mapKeywords = new Set([
  "properties",
  "patternProperties",
  "definitions",
  "$defs",
  "dependencies",
  "dependentRequired",
  "dependentSchemas",
]);

/** The draft that `$schema` names. Without a known one it is draft 7, as at Confluent. */
export function draftOf(json: unknown, otherwise: Draft = 7): Draft {
  const uri = isJsonObject(json) && typeof json.$schema === "string" ? json.$schema : "";
  const found = /json-schema\.org\/draft[-/](0[467]|2019|2020)/.exec(uri);
  return found ? (Number(found[1]) as Draft) : otherwise;
}

export class Documents {
  readonly #byUri = new Map<string, unknown>();
  readonly #byName: ReadonlyMap<string, unknown>;
  readonly #places = new Map<unknown, Place>();
  readonly #limit: WorkLimit;

  constructor(root: unknown, references: ReadonlyMap<string, unknown>, limit: WorkLimit) {
    this.#limit = limit;
    this.#byName = references;
    this.#addDocument(root, { base: defaultBase, draft: 7 });
    const { base, draft } = this.placeOf(root);
    for (const [name, json] of references)
      this.#addDocument(json, { base: this.#absolute(name, base), draft });
  }

  placeOf(json: unknown): Place {
    return this.#places.get(json) ?? { base: defaultBase, draft: 7 };
  }

  /** What `reference`, written in the subschema `from`, points at; undefined if there is nothing. */
  find(reference: string, from: unknown): unknown {
    const [name, fragment = ""] = reference.split("#");
    const { base, resource, document } = this.placeOf(from);
    // Generators give subschemas an `$id` and still point from the top of the document.
    if (name === "") return this.#inside(resource, fragment) ?? this.#inside(document, fragment);
    const uri = this.#absolute(name, base);
    const found = this.#byUri.get(uri) ?? this.#byName.get(name) ?? this.#byName.get(reference);
    if (found !== undefined) return this.#inside(found, fragment);
    // Validators know the drafts' own schemas. They never change, so there is nothing in them to compare.
    return /^https?:\/\/json-schema\.org\//.test(uri) ? true : undefined;
  }

  #inside(resource: unknown, fragment: string): unknown {
    const [anchor, ...steps] = percentDecoded(fragment).split("/");
    let found =
      anchor === "" ? resource : this.#byUri.get(`${this.placeOf(resource).base}#${anchor}`);
    for (const step of steps)
      found = member(found, step.replaceAll("~1", "/").replaceAll("~0", "~"));
    return found;
  }

  #addDocument(json: unknown, place: Place): void {
    this.#name(place.base, json);
    this.#index(json, { ...place, resource: json, document: json });
  }

  #index(json: unknown, outer: Place): void {
    if (Array.isArray(json)) for (const item of json) this.#index(item, outer);
    if (!isJsonObject(json)) return;
    const draft = draftOf(json, outer.draft);
    const id = draft === 4 ? json.id : json.$id;
    const [name = "", fragment] = typeof id === "string" ? id.split("#") : [];
    const resource = name === "" ? outer.resource : json;
    const place = { ...outer, draft, resource, base: this.#absolute(name, outer.base) };
    this.#places.set(json, place);
    if (name !== "") this.#name(place.base, json);
    for (const anchor of [fragment, json.$anchor, json.$dynamicAnchor])
      if (typeof anchor === "string") this.#name(`${place.base}#${anchor}`, json);
    this.#index(subschemasOf(json), place);
  }

  /** The first to claim a URI keeps it. */
  #name(uri: string, json: unknown): void {
    if (!this.#byUri.has(uri)) this.#byUri.set(uri, json);
  }

  #absolute(name: string, base: string): string {
    this.#limit.spend(base.length / 50);
    return name === "" ? base : (URL.parse(name, base)?.href ?? name).split("#")[0];
  }
}

/** What may be a schema or a list of schemas, one level down. A `$ref` can point below an unknown keyword too. */
export function subschemasOf(json: Record<string, unknown>): unknown[] {
  return Object.entries(json)
    .filter(([keyword]) => !dataKeywords.has(keyword))
    .map(([keyword, value]) =>
      mapKeywords.has(keyword) && isJsonObject(value) ? Object.values(value) : value,
    );
}

/** An own member of an object or array. */
export function member(json: unknown, key: string): unknown {
  return typeof json === "object" && json !== null && Object.hasOwn(json, key)
    ? Reflect.get(json, key)
    : undefined;
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
