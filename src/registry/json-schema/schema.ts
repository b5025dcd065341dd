// A JSON Schema as a graph of nodes that each say one thing, the same for all drafts. A schema that says several things,
// such as a type and an enum, is an allOf of them; a list of types is an anyOf. Confluent's names of changes assume this shape.

export interface JsonSchema {
  /** Canonical. */
  readonly text: string;
  readonly root: Node;
  /** What is wrong with it. The faulty keywords are left out of the graph, so that a stored schema can always be read. */
  readonly faults: readonly string[];
}

export type Node = Annotations & Shape;

export type Shape =
  | { readonly kind: "anything" | "nothing" | "null" | "boolean" | "conditional" }
  | { readonly kind: "string"; readonly bounds: Bounds; readonly pattern?: string }
  | {
      readonly kind: "number";
      readonly bounds: Bounds;
      readonly isInteger: boolean;
      readonly multipleOf?: number;
    }
  /** `values` are JSON texts with sorted keys. */
  | {
      readonly kind: "enum";
      readonly keyword: "enum" | "const";
      readonly values: ReadonlySet<string>;
    }
  | { readonly kind: "not"; readonly schema: Node }
  | {
      readonly kind: "combined";
      readonly keyword: "allOf" | "anyOf" | "oneOf";
      readonly parts: readonly Node[];
    }
  /** Once loaded, the target is never a reference itself. */
  | { readonly kind: "reference"; readonly uri: string; readonly link: { target: Node } }
  | {
      readonly kind: "object";
      readonly bounds: Bounds;
      readonly properties: ReadonlyMap<string, Node>;
      readonly patterns: ReadonlyMap<string, Node>;
      readonly rest: Rest;
      readonly required: ReadonlySet<string>;
      readonly dependentRequired: ReadonlyMap<string, ReadonlySet<string>>;
      readonly dependentSchemas: ReadonlyMap<string, Node>;
    }
  | {
      readonly kind: "array";
      readonly bounds: Bounds;
      /** The schema of every item. */
      readonly items?: Node;
      readonly tuple: readonly Node[];
      readonly rest: Rest;
      /** `rest` is an `additionalItems` without a tuple, which validators ignore and Confluent compares. */
      readonly isRestIdle: boolean;
      readonly isUnique: boolean;
    };

export type NodeOf<Kind extends Node["kind"]> = Extract<Node, { kind: Kind }>;

export interface Annotations {
  /** Its `type`, `allOf` or `anyOf` is not in the text, but follows from other keywords. */
  readonly isImplied?: boolean;
  /** OpenAPI's `nullable` beside a `type`: the codec takes null too, comparisons ignore it. */
  readonly isNullable?: boolean;
  readonly id?: string;
  readonly title?: string;
  readonly description?: string;
  /** JSON text. */
  readonly default?: string;
}

/** What holds for the properties or items that are not listed: true is an open content model, false a closed one. */
export interface Rest {
  readonly keyword: "additional" | "unevaluated";
  readonly allows: boolean | Node;
}

/** The keywords that bound a size or a number, with their names in changes. */
export const boundNames = {
  maxLength: "MAX_LENGTH",
  minLength: "MIN_LENGTH",
  maximum: "MAXIMUM",
  minimum: "MINIMUM",
  exclusiveMaximum: "EXCLUSIVE_MAXIMUM",
  exclusiveMinimum: "EXCLUSIVE_MINIMUM",
  maxProperties: "MAX_PROPERTIES",
  minProperties: "MIN_PROPERTIES",
  maxItems: "MAX_ITEMS",
  minItems: "MIN_ITEMS",
  maxContains: "MAX_CONTAINS",
  minContains: "MIN_CONTAINS",
} as const;

export type Bounds = Partial<Record<keyof typeof boundNames, number>>;

export const resolved = (node: Node): Node => (node.kind === "reference" ? node.link.target : node);
