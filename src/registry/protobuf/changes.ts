// The 26 kinds of change between Protobuf schemas, and a sentence for each that breaks a reader.

import { sentenceOf, type CompareOptions, type Incompatibility } from "../format.ts";
import { reasonsMax } from "../work-limit.ts";

export interface Change {
  readonly type: keyof typeof reasons | Harmless;
  /** Such as #/Order/Line/2. */
  readonly path: string;
  /** Such as Order.Line.price. */
  readonly name: string;
  /** What each side has there. */
  readonly writer?: string;
  readonly reader?: string;
}

type Harmless =
  | `MESSAGE_${"ADDED" | "MOVED"}`
  | `${"ENUM" | "ENUM_CONST" | "FIELD" | "ONEOF"}_${"ADDED" | "REMOVED"}`
  | `${"ENUM_CONST" | "FIELD_NAME" | "FIELD_STRING_OR_BYTES_LABEL"}_CHANGED`
  | `ONEOF_FIELD_${"ADDED" | "MOVED_TO_TOP_LEVEL"}`;

const newNumber = "Keep the field as it was, or reserve its number and use a new one";
const reasons = {
  PACKAGE_CHANGED: "The package is {sides}. Keep the package, or use a new subject",
  MESSAGE_REMOVED:
    "The message {name} of {writer} is missing in {reader}, though records may be of that type. Keep it in both",
  FIELD_KIND_CHANGED: `The field {name} is {sides}: scalars, messages and maps cannot replace each other. ${newNumber}`,
  FIELD_SCALAR_KIND_CHANGED: `The field {name} is {sides}, which are encoded differently. ${newNumber}`,
  FIELD_NAMED_TYPE_CHANGED: `The field {name} is {sides}: the messages must have the same name and be compatible. ${newNumber}`,
  FIELD_NUMERIC_LABEL_CHANGED: `The numeric field {name} is {sides}. ${newNumber}`,
  REQUIRED_FIELD_ADDED:
    "The field {name} is required in {reader} and missing in {writer}. Only optional fields can be added or removed",
  REQUIRED_FIELD_REMOVED:
    "The field {name} is required in {writer} and missing in {reader}. Only optional fields can be added or removed",
  ONEOF_FIELD_REMOVED:
    "The field {name} is in a oneof of {writer} and missing in {reader}, which would find the oneof empty. Keep it in both",
  MULTIPLE_FIELDS_MOVED_TO_ONEOF:
    "The oneof {name} of {reader} joins fields that {writer} can set together, so all but one would be lost. Move at most one field into a new oneof",
  FIELD_MOVED_TO_EXISTING_ONEOF:
    "The oneof {name} of {reader} has a field that {writer} can set beside the others, so one would be lost. Leave the field where it was",
};

export const isBreaking = ({ type }: Change): boolean => type in reasons;

/** The changes that break the reader, in words. */
export function explain(changes: readonly Change[], options: CompareOptions): Incompatibility[] {
  return changes
    .filter(isBreaking)
    .slice(0, reasonsMax)
    .map(({ type, path, name, ...sides }) => {
      const reason = reasons[type as keyof typeof reasons];
      const description = sentenceOf(reason, { ...sides, name: `${name} (${path})` }, options);
      return { errorType: type, path, description };
    });
}
