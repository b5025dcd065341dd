// From the text of a JSON Schema, draft 4 to 2020-12, to the graph of schema.ts. Each subschema that the root reaches is
// loaded once. `$dynamicRef` and `$recursiveRef` are taken as plain references.

import { isJsonObject, shown } from "../exact-json.ts";
import type { SchemaSource } from "../format.ts";
import { WorkLimit } from "../work-limit.ts";
import { Documents, type Draft } from "./documents.ts";
import { keywordsOf, names, typeOfKeyword, type Keywords, type TypeName } from "./keywords.ts";
import { boundNames } from "./schema.ts";
import type { Annotations, Bounds, JsonSchema, Node, NodeOf, Rest, Shape } from "./schema.ts";
import { readJson, sortedText } from "./text.ts";

/** Throws `InvalidSchema` only for what is not JSON, or is too large; all else is in `faults`. */
export function load(source: SchemaSource): JsonSchema {
  const { json, compact } = readJson(source.text);
  const references = new Map(
    source.references.map(({ name, text }) => [name, readJson(text).json]),
  );
  const loader = new Loader(new Documents(json, references, new WorkLimit("read the schema")));
  return { text: compact, root: loader.root(json), faults: loader.faults };
}

/** A subschema that is being loaded. */
interface Site {
  readonly json: Record<string, unknown>;
  readonly keywords: Keywords;
  readonly draft: Draft;
  readonly path: string;
}

const anything: Node = { kind: "anything" };
const nothing: Node = { kind: "nothing" };

class Loader {
  readonly faults: string[] = [];
  readonly #documents: Documents;
  readonly #nodes = new Map<unknown, Node>([
    [true, anything],
    [false, nothing],
  ]);
  /** With the JSON of their targets. They are followed in a loop, so that a long chain needs no stack. */
  readonly #references = new Map<NodeOf<"reference">, unknown>();

  constructor(documents: Documents) {
    this.#documents = documents;
  }

  root(json: unknown): Node {
    const root = this.#node(json, "#");
    for (const [{ link, uri }, target] of this.#references) link.target = this.#node(target, uri);
    for (const reference of this.#references.keys()) this.#shorten(reference);
    return root;
  }

  #shorten({ link, uri }: NodeOf<"reference">): void {
    const chain = new Set([link]);
    let end = link.target;
    for (; end.kind === "reference" && !chain.has(end.link); end = end.link.target)
      chain.add(end.link);
    if (end.kind === "reference") end = this.#fault(`${uri} refers to nothing but itself`);
    for (const each of chain) each.target = end;
  }

  #node(json: unknown, path: string): Node {
    const known = this.#nodes.get(json);
    if (known) return known;
    if (!isJsonObject(json))
      return this.#fault(`${path} must be a schema (an object, true or false), got ${shown(json)}`);
    const { draft } = this.#documents.placeOf(json);
    const keywords = keywordsOf(json, draft, (fault) => this.#fault(`${path}/${fault}`));
    const site = { json, keywords, draft, path };
    const parts = this.#parts(site);
    const shape: Node =
      parts.length > 1
        ? { kind: "combined", keyword: "allOf", parts, isImplied: true }
        : (parts[0] ?? anything);
    const node = { ...shape, ...annotationsOf(site) };
    this.#nodes.set(json, node);
    return node;
  }

  #parts(site: Site): Shape[] {
    const { json, keywords, draft, path } = site;
    const uri = keywords.$ref ?? keywords.$dynamicRef ?? keywords.$recursiveRef;
    const parts = uri === undefined ? [] : [this.#reference(uri, site)];
    // Up to draft 7, what stands beside a reference is ignored.
    if (uri !== undefined && draft <= 7) return parts;
    parts.push(...this.#types(site));
    if (keywords.enum)
      parts.push({ kind: "enum", keyword: "enum", values: new Set(keywords.enum.map(sortedText)) });
    if ("const" in keywords)
      parts.push({ kind: "enum", keyword: "const", values: new Set([sortedText(keywords.const)]) });
    for (const keyword of ["allOf", "anyOf", "oneOf"] as const) {
      const all = keywords[keyword]?.map(
        (part, index) =>
          [JSON.stringify(part), this.#node(part, `${path}/${keyword}/${index}`)] as const,
      );
      if (all) parts.push({ kind: "combined", keyword, parts: [...new Map(all).values()] });
    }
    if ("not" in keywords)
      parts.push({ kind: "not", schema: this.#node(keywords.not, `${path}/not`) });
    if ("if" in keywords) parts.push({ kind: "conditional" });
    // No kind of change speaks of these; they are loaded for their faults.
    for (const keyword of ["if", "then", "else", "contains", "propertyNames"])
      if (draft >= 7 && keyword in json) this.#node(json[keyword], `${path}/${keyword}`);
    return parts;
  }

  #reference(uri: string, { json, path }: Site): Shape {
    const target = this.#documents.find(uri, json);
    if (target === undefined)
      return this.#fault(
        `${path} refers to ${shown(uri)}, which is neither in the schema nor in its references`,
      );
    const reference = { kind: "reference" as const, uri, link: { target: anything } };
    this.#references.set(reference, target);
    return reference;
  }

  /** Without `type`, the keywords tell which types are meant. */
  #types(site: Site): Node[] {
    const { keywords, draft } = site;
    const shapes = (types: TypeName[]) =>
      Array.from(new Set(types), (type) => this.#typed(type, site));
    if (Array.isArray(keywords.type))
      return [
        { kind: "combined", keyword: "anyOf", parts: shapes(keywords.type), isImplied: true },
      ];
    if (keywords.type) return shapes([keywords.type]);
    const saysNothing = (name: string) =>
      draft > 7 && name === "properties" && Object.keys(keywords.properties!).length === 0;
    const telling = Object.keys(keywords).filter((name) => !saysNothing(name));
    return shapes(telling.flatMap((name) => typeOfKeyword(name) ?? [])).map((shape) => ({
      ...shape,
      isImplied: true,
    }));
  }

  #typed(type: TypeName, site: Site): Shape {
    const { keywords } = site;
    if (type === "object") return this.#object(site);
    if (type === "array") return this.#array(site);
    if (type === "null" || type === "boolean") return { kind: type };
    if (type === "string")
      return { kind: type, bounds: boundsOf(keywords, type), pattern: keywords.pattern };
    return {
      kind: "number",
      bounds: boundsOf(keywords, "number"),
      isInteger: type === "integer",
      multipleOf: keywords.multipleOf,
    };
  }

  #object(site: Site): Shape {
    const { keywords, path } = site;
    const nodes = (keyword: string, entries: [string, unknown][]) =>
      new Map(
        entries.map(([name, json]) => [name, this.#node(json, `${path}/${keyword}/${name}`)]),
      );
    const dependencies = [
      keywords.dependencies,
      keywords.dependentRequired,
      keywords.dependentSchemas,
    ].flatMap((each) => Object.entries(each ?? {}));
    return {
      kind: "object",
      bounds: boundsOf(keywords, "object"),
      properties: nodes("properties", Object.entries(keywords.properties ?? {})),
      patterns: nodes("patternProperties", Object.entries(keywords.patternProperties ?? {})),
      rest: this.#rest(site, ["additionalProperties", "unevaluatedProperties"]),
      required: new Set(keywords.required),
      dependentRequired: new Map(
        dependencies.flatMap(([name, json]) =>
          names.fits(json) ? [[name, new Set(json)] as const] : [],
        ),
      ),
      dependentSchemas: nodes(
        "dependencies",
        dependencies.filter(([, json]) => !names.fits(json)),
      ),
    };
  }

  #array(site: Site): Shape {
    const { keywords, draft, path } = site;
    const { items, prefixItems } = keywords;
    const isRest =
      !Array.isArray(items) &&
      (prefixItems !== undefined || (draft === 2020 && typeof items === "boolean"));
    const isEvery = items !== undefined && !Array.isArray(items) && !isRest;
    const tuple = prefixItems ?? (Array.isArray(items) ? items : []);
    return {
      kind: "array",
      bounds: boundsOf(
        draft > 7 && "contains" in keywords ? { minContains: 1, ...keywords } : keywords,
        "array",
      ),
      items: isEvery ? this.#node(items, `${path}/items`) : undefined,
      tuple: tuple.map((json, index) =>
        this.#node(json, `${path}/${prefixItems ? "prefixItems" : "items"}/${index}`),
      ),
      rest: this.#rest(site, [isRest ? "items" : "additionalItems", "unevaluatedItems"]),
      isRestIdle: "additionalItems" in keywords && !isRest && !Array.isArray(items),
      isUnique: keywords.uniqueItems === true,
    };
  }

  /** The first of these keywords that is there leaves nothing to the second. */
  #rest({ keywords, path }: Site, candidates: (keyof Keywords)[]): Rest {
    const name = candidates.find((each) => each in keywords);
    const json = name === undefined ? true : keywords[name];
    return {
      keyword: name?.startsWith("unevaluated") ? "unevaluated" : "additional",
      allows: typeof json === "boolean" ? json : this.#node(json, `${path}/${name}`),
    };
  }

  #fault(fault: string): Node {
    if (this.faults.length < 10) this.faults.push(fault);
    return anything;
  }
}

function annotationsOf({ json, keywords, draft }: Site): Annotations {
  const id = draft === 4 ? json.id : json.$id;
  return {
    id: draft <= 7 && typeof id === "string" ? id : undefined,
    isNullable: json.nullable === true && keywords.type !== undefined,
    title: keywords.title,
    description: keywords.description,
    default: "default" in keywords ? sortedText(keywords.default) : undefined,
  };
}

function boundsOf(keywords: Keywords, type: TypeName): Bounds {
  const bounds: Bounds = {};
  for (const name of Object.keys(boundNames) as (keyof Bounds)[]) {
    const value =
      keywords[name] === true
        ? keywords[name === "exclusiveMaximum" ? "maximum" : "minimum"]
        : keywords[name];
    if (typeof value === "number" && typeOfKeyword(name) === type) bounds[name] = value;
  }
  return bounds;
}
