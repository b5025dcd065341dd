// One text for all spellings of a schema (`normalize=true`): full type names, merged options, and a fixed order of imports,
// options, fields, enum values and reservations. Messages keep their order, since records name them by position.

import { decompile } from "./decompile.ts";
import type { ProtobufSchema } from "./link.ts";
import { optionsOf } from "./options.ts";
import { printValue } from "./print.ts";
import { entryNameOf, messagesIn } from "./tree.ts";
import type { EnumNode, FileNode, MessageNode, Option, Range, Scope, Value } from "./tree.ts";

/** A new tree that reads and writes the same data. */
export function normalize({ file, registry, uninterpreted }: ProtobufSchema): FileNode {
  const tree = decompile(file.proto, (owner) =>
    sortedOptions([...optionsOf(owner, registry), ...(uninterpreted.get(owner) ?? [])]),
  );
  tree.imports = [...new Map(tree.imports.map((each) => [each.path, each])).values()].sort((a, b) =>
    compareText(a.path, b.path),
  );
  sortScope(tree);
  for (const message of messagesIn(tree)) {
    sortScope(message);
    restoreMaps(message);
    message.fields.sort(byNumber);
    message.oneofs = [...new Set(message.fields.flatMap(({ oneof }) => oneof ?? []))];
    message.reserved.sort(byReservation);
    message.extensions.sort((a, b) => byReservation(a.ranges, b.ranges));
  }
  return tree;
}

function sortScope(scope: Scope): void {
  scope.enums.forEach(sortEnum);
  const blocks = [...Map.groupBy(scope.extends, ({ extendee }) => extendee)].sort(([a], [b]) =>
    compareText(a, b),
  );
  scope.extends = blocks.map(([extendee, all]) => ({
    extendee,
    fields: all.flatMap(({ fields }) => fields).sort(byNumber),
  }));
}

/** The first number stays first: it is the default. */
function sortEnum({ values, reserved }: EnumNode): void {
  const first = values[0]?.number;
  values.sort(
    (a, b) =>
      Number(b.number === first) - Number(a.number === first) ||
      byNumber(a, b) ||
      compareText(a.name, b.name),
  );
  reserved.sort(byReservation);
}

function restoreMaps({ name, messages, fields }: MessageNode): void {
  const nested = new Map(messages.map((message) => [message.name, message]));
  for (const field of fields) {
    const entry = nested.get(entryNameOf(field.name));
    if (!entry || field.label !== "repeated" || !field.type.endsWith(`.${name}.${entry.name}`))
      continue;
    if (
      !entry.options.some(
        (option) => option.name === "map_entry" && printValue(option.value) === "true",
      )
    )
      continue;
    entry.isImplied = true;
    field.mapEntry = entry;
  }
}

function sortedOptions(options: readonly Option[]): Option[] {
  return options
    .map(({ name, value }) => ({ name, value: sortedValue(value) }))
    .sort((a, b) => compareText(a.name.replace("(", ""), b.name.replace("(", "")));
}

function sortedValue(value: Value): Value {
  if (value.kind === "message") return { kind: "message", fields: sortedOptions(value.fields) };
  return value.kind === "list" ? { kind: "list", items: value.items.map(sortedValue) } : value;
}

/** Numbers before names. */
function byReservation([a]: (Range | string)[], [b]: (Range | string)[]): number {
  if (typeof a === "string") return typeof b === "string" ? compareText(a, b) : 1;
  return typeof b === "string" ? -1 : a.min - b.min;
}

const byNumber = (a: { number: number }, b: { number: number }): number => a.number - b.number;
const compareText = (a: string, b: string): number => Number(a > b) - Number(a < b);
