// The kinds of change between JSON Schemas, under Confluent's names: which of them break a reader under which policy, and a
// sentence for each that does. A name tells the way from the writer's schema to the reader's.

import { sentenceOf, type CompareOptions, type Incompatibility } from "../format.ts";
import { reasonsMax } from "../work-limit.ts";
import { boundNames } from "./schema.ts";

export interface Change {
  readonly type: keyof typeof reasons | keyof typeof strictReasons | BoundChange | Harmless;
  /** Such as #/properties/id/maxLength. */
  readonly path: string;
  /** The property, keyword or values that it is about. */
  readonly name?: string;
  /** What each side has there. */
  readonly writer?: string | number;
  readonly reader?: string | number;
  /** For a combined schema: what is wrong inside the part that came closest. */
  readonly cause?: Change;
}

type BoundChange =
  `${(typeof boundNames)[keyof typeof boundNames]}_${"ADDED" | "REMOVED" | "INCREASED" | "DECREASED"}`;

type Harmless =
  | `${"ID" | "TITLE" | "DESCRIPTION" | "DEFAULT"}_CHANGED`
  | `${"SCHEMA" | "PATTERN" | "MULTIPLE_OF" | "UNIQUE_ITEMS" | "REQUIRED_ATTRIBUTE"}_REMOVED`
  | `DEPENDENCY_${"ARRAY" | "SCHEMA"}_REMOVED`
  | `${"TYPE" | "ENUM_ARRAY" | "COMBINED_TYPE" | "SUM_TYPE"}_EXTENDED`
  | `${"DEPENDENCY_ARRAY" | "PRODUCT_TYPE" | "NOT_TYPE"}_NARROWED`
  | `${"ADDITIONAL" | "UNEVALUATED"}_${"PROPERTIES" | "ITEMS"}_${"ADDED" | "EXTENDED"}`
  | `${"PROPERTY" | "ITEM"}_${"WITH_EMPTY_SCHEMA_ADDED_TO" | "REMOVED_FROM"}_OPEN_CONTENT_MODEL`
  | `${"PROPERTY" | "ITEM"}_WITH_FALSE_REMOVED_FROM_CLOSED_CONTENT_MODEL`
  | `${"PROPERTY" | "ITEM"}_${"ADDED" | "REMOVED"}_IS_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`
  | `${"REQUIRED_PROPERTY_WITH_DEFAULT" | "OPTIONAL_PROPERTY"}_ADDED_TO_UNOPEN_CONTENT_MODEL`
  | "ITEM_ADDED_TO_CLOSED_CONTENT_MODEL"
  | "REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED"
  | "MULTIPLE_OF_REDUCED";

const stricter = "{name} is {sides}, which would refuse some of the data. Keep it as it was";
const otherType = "the type is {sides}. Keep the type, or use a property of another name";
const required =
  "{reader} requires the property {name}, which data of {writer} may lack. Make it optional, or give it a default";
const dependency =
  "{reader} asks more than {writer} of an object that has the property {name}. Keep the dependency as it was";
const lostValues = "{writer} allows {name} and {reader} does not. Keep such values in both";
const closed =
  "{writer} allows {name} that it does not list, and {reader} forbids them. Keep the keyword as it was";
const narrowed =
  "{writer} allows any {name} that it does not list, and {reader} only some. Keep the keyword as it was";
const addedToOpen =
  "{reader} has the property {name}, and {writer} has an open content model: its data may hold anything under that name. " +
  'Give the object "additionalProperties": false from its first version on';
const addedUncovered =
  "{reader} lists {name}, and takes less there than {writer} allows for what it does not list. Make the two agree";
const removedUncovered =
  "{writer} lists {name}, and allows more there than {reader} takes for what it does not list. List it in both";
const removedFromClosed =
  "{writer} has {name}, and {reader} has a closed content model without it. List it in both";

/** Incompatible under both policies. */
const reasons = {
  SCHEMA_ADDED: "{reader} restricts what {writer} leaves free. Keep it as it was",
  TYPE_CHANGED: otherType,
  TYPE_NARROWED: otherType,
  PATTERN_ADDED: stricter,
  PATTERN_CHANGED: "the pattern is {sides}, and patterns are compared as text. Keep it as it was",
  MULTIPLE_OF_ADDED: stricter,
  MULTIPLE_OF_EXPANDED: stricter,
  MULTIPLE_OF_CHANGED: stricter,
  UNIQUE_ITEMS_ADDED:
    "{reader} wants unique items, and {writer} allows duplicates. Keep uniqueItems as it was",
  REQUIRED_ATTRIBUTE_ADDED: required,
  REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL: `${required}; as the content model is open, also set compatibilityPolicy to LENIENT`,
  REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL: required,
  DEPENDENCY_ARRAY_ADDED: dependency,
  DEPENDENCY_ARRAY_EXTENDED: dependency,
  DEPENDENCY_ARRAY_CHANGED: dependency,
  DEPENDENCY_SCHEMA_ADDED: dependency,
  ADDITIONAL_ITEMS_REMOVED: closed,
  ADDITIONAL_ITEMS_NARROWED: narrowed,
  UNEVALUATED_ITEMS_REMOVED: closed,
  UNEVALUATED_ITEMS_NARROWED: narrowed,
  ITEM_ADDED_TO_OPEN_CONTENT_MODEL:
    "{reader} lists {name}, where data of {writer} may hold anything. Forbid further items from the first version on",
  ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL: removedFromClosed,
  ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL: addedUncovered,
  ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL: removedUncovered,
  ENUM_ARRAY_NARROWED: lostValues,
  ENUM_ARRAY_CHANGED: lostValues,
  COMBINED_TYPE_CHANGED: "the parts are joined by {sides}. Keep the keyword as it was",
  PRODUCT_TYPE_EXTENDED:
    "the number of conditions that must all hold is {sides}. Keep the same conditions in both",
  SUM_TYPE_NARROWED: "the number of alternatives is {sides}. Keep every alternative in both",
  COMBINED_TYPE_SUBSCHEMAS_CHANGED:
    "a part of {writer} has no compatible part of its own in {reader}",
  NOT_TYPE_EXTENDED: '{reader} excludes more than {writer}. Keep "not" as it was',
};

/** Incompatible under STRICT alone. */
const strictReasons = {
  ADDITIONAL_PROPERTIES_REMOVED: closed,
  ADDITIONAL_PROPERTIES_NARROWED: narrowed,
  UNEVALUATED_PROPERTIES_REMOVED: closed,
  UNEVALUATED_PROPERTIES_NARROWED: narrowed,
  OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL: addedToOpen,
  REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL: addedToOpen,
  PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL: removedFromClosed,
  PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL: addedUncovered,
  PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL: removedUncovered,
};

const tighterBounds = Object.values(boundNames).flatMap((name) => [
  `${name}_ADDED`,
  `${name}_${name.includes("MAX") ? "DECREASED" : "INCREASED"}`,
]);
const always = [
  ...Object.entries(reasons),
  ...tighterBounds.map((type) => [type, stricter] as const),
];
// What is not covered comes with the change that says why, and LENIENT does not forgive that one.
const strictOnly = Object.entries(strictReasons).map(
  ([type, reason]) =>
    [
      type,
      type.includes("NOT_COVERED")
        ? reason
        : `${reason}, or set the subject's compatibilityPolicy to LENIENT`,
    ] as const,
);
const breaking = { LENIENT: new Map(always), STRICT: new Map([...always, ...strictOnly]) };

export const isBreaking = (type: Change["type"], policy: CompareOptions["policy"]): boolean =>
  breaking[policy].has(type);

/** The changes that break the reader, in words. */
export function explain(changes: readonly Change[], options: CompareOptions): Incompatibility[] {
  return changes
    .filter(({ type }) => isBreaking(type, options.policy))
    .slice(0, reasonsMax)
    .map((change) => ({
      errorType: change.type,
      path: change.path,
      description: sentence(change, options),
    }));
}

function sentence(change: Change, options: CompareOptions): string {
  const reason = sentenceOf(breaking.STRICT.get(change.type)!, change, options);
  return `At ${change.path}, ${reason}${change.cause ? `. ${sentence(change.cause, options)}` : ""}`;
}
