// The changes between two Protobuf schemas, under Confluent's names and paths. Messages and enums are matched by name,
// fields and enum values by number.

import {
  ScalarType,
  type DescEnum,
  type DescField,
  type DescFile,
  type DescMessage,
  type DescOneof,
} from "@bufbuild/protobuf";
import { Edition, FeatureSet_FieldPresence as Presence } from "@bufbuild/protobuf/wkt";

import type { Pair } from "../format.ts";
import { WorkLimit } from "../work-limit.ts";
import { isBreaking, type Change } from "./changes.ts";

/** Every change from the writer's file to the reader's, harmless ones too. Each pair of messages is looked at once. */
export function changesBetween(files: Pair<DescFile>): Change[] {
  return new Comparison(files).run();
}

class Comparison {
  readonly #files: Pair<DescFile>;
  readonly #changes: Change[] = [];
  /** Whether imported messages are compatible, by their two names. True while they are being compared. */
  readonly #imported = new Map<string, boolean>();
  readonly #limit = new WorkLimit("compare the schemas");

  constructor(files: Pair<DescFile>) {
    this.#files = files;
  }

  run(): Change[] {
    const packages = both(this.#files, ({ proto }) => proto.package || "none");
    if (this.#files.writer.proto.package !== this.#files.reader.proto.package)
      this.#changes.push({ type: "PACKAGE_CHANGED", path: "#/", name: "", ...packages });
    this.#messages(both(this.#files, (file) => file.messages));
    this.#enums(both(this.#files, (file) => file.enums));
    return this.#changes;
  }

  #messages(lists: Pair<readonly DescMessage[]>): void {
    const positions = new Map(lists.writer.map((message, index) => [message, index]));
    for (const { writer, reader } of match(lists, ({ name }) => name)) {
      if (!writer) this.#add("MESSAGE_ADDED", reader);
      else if (!reader) this.#add("MESSAGE_REMOVED", writer);
      else {
        this.#message({ writer, reader });
        if (lists.reader[positions.get(writer)!] !== reader) this.#add("MESSAGE_MOVED", reader);
      }
    }
  }

  #message(pair: Pair<DescMessage>): void {
    this.#limit.spend(1 + pair.writer.fields.length + pair.reader.fields.length);
    const written = new Map(pair.writer.fields.map((field) => [field.number, field]));
    for (const oneof of pair.reader.oneofs) this.#movesInto(oneof, written);
    for (const { writer, reader } of match(
      both(pair, ({ oneofs }) => oneofs),
      ({ name }) => name,
    )) {
      if (!writer) this.#add("ONEOF_ADDED", reader);
      else if (!reader) this.#add("ONEOF_REMOVED", writer);
    }
    for (const { writer, reader } of match(
      both(pair, ({ fields }) => fields),
      ({ number }) => number,
    )) {
      if (!writer) this.#add(`${roleOf(reader)}_ADDED`, reader);
      else if (!reader) this.#add(`${roleOf(writer)}_REMOVED`, writer);
      else this.#field({ writer, reader });
    }
    this.#messages(both(pair, (message) => message.nestedMessages));
    this.#enums(both(pair, (message) => message.nestedEnums));
  }

  /** A oneof keeps one field, so it must not join fields that the writer could set together. */
  #movesInto(oneof: DescOneof, written: ReadonlyMap<number, DescField>): void {
    const origins = oneof.fields
      .flatMap(({ number }) => written.get(number) ?? [])
      .map((field) => field.oneof);
    if (origins.filter((origin) => origin === undefined).length > 1)
      this.#add("MULTIPLE_FIELDS_MOVED_TO_ONEOF", oneof);
    else if (new Set(origins).size > 1) this.#add("FIELD_MOVED_TO_EXISTING_ONEOF", oneof);
  }

  #field(pair: Pair<DescField>): void {
    const { writer, reader } = pair;
    if (writer.oneof && !reader.oneof) this.#add("ONEOF_FIELD_MOVED_TO_TOP_LEVEL", reader);
    if (writer.name !== reader.name) this.#add("FIELD_NAME_CHANGED", reader);
    const type = this.#typeChange(pair);
    if (type) return this.#add(type, reader, both(pair, typeText));
    const labels = both(pair, labelOf);
    if (reader.message || !labels.writer || !labels.reader || labels.writer === labels.reader)
      return;
    const isText = encodingOf(reader.scalar) === ScalarType.BYTES;
    this.#add(
      isText ? "FIELD_STRING_OR_BYTES_LABEL_CHANGED" : "FIELD_NUMERIC_LABEL_CHANGED",
      reader,
      labels,
    );
  }

  #typeChange({ writer, reader }: Pair<DescField>): Change["type"] | undefined {
    if (writer.fieldKind === "map" && reader.fieldKind === "map") {
      if (encodingOf(writer.mapKey) !== encodingOf(reader.mapKey))
        return "FIELD_SCALAR_KIND_CHANGED";
    } else if (writer.fieldKind === "map" || reader.fieldKind === "map")
      return "FIELD_KIND_CHANGED";
    if (isGroup(writer) !== isGroup(reader)) return "FIELD_KIND_CHANGED";
    if (writer.message && reader.message)
      return this.#isSameType({ writer: writer.message, reader: reader.message })
        ? undefined
        : "FIELD_NAMED_TYPE_CHANGED";
    if (writer.message || reader.message) return "FIELD_KIND_CHANGED";
    return encodingOf(writer.scalar) === encodingOf(reader.scalar)
      ? undefined
      : "FIELD_SCALAR_KIND_CHANGED";
  }

  /** A message may move to another file or package, if it keeps its name and stays compatible. */
  #isSameType(pair: Pair<DescMessage>): boolean {
    const { writer, reader } = pair;
    if (localName(writer) !== localName(reader)) return false;
    // The files' own messages are compared where they are declared.
    if (writer.file === this.#files.writer && reader.file === this.#files.reader) return true;
    const key = `${writer.typeName} ${reader.typeName}`;
    if (!this.#imported.has(key)) {
      this.#imported.set(key, true);
      const start = this.#changes.length;
      this.#limit.nested(() => this.#message(pair));
      this.#imported.set(key, !this.#changes.slice(start).some(isBreaking));
    }
    return this.#imported.get(key)!;
  }

  #enums(lists: Pair<readonly DescEnum[]>): void {
    for (const { writer, reader } of match(lists, ({ name }) => name)) {
      if (!writer) this.#add("ENUM_ADDED", reader);
      else if (!reader) this.#add("ENUM_REMOVED", writer);
      else this.#enumValues({ writer, reader });
    }
  }

  #enumValues(pair: Pair<DescEnum>): void {
    for (const { writer, reader } of match(
      both(pair, ({ values }) => values),
      ({ number }) => number,
    )) {
      const { name, number } = reader ?? writer;
      const place = { name, path: `${pathOf(pair.reader)}/${number}` };
      if (!writer) this.#changes.push({ type: "ENUM_CONST_ADDED", ...place });
      else if (!reader) this.#changes.push({ type: "ENUM_CONST_REMOVED", ...place });
      else if (writer.name !== name) this.#changes.push({ type: "ENUM_CONST_CHANGED", ...place });
    }
  }

  #add(type: Change["type"], part: Part, sides?: Pair<string>): void {
    this.#changes.push({ type, path: pathOf(part), name: localName(part), ...sides });
  }
}

type Part = DescMessage | DescEnum | DescOneof | DescField;
type Match<Item> =
  Pair<Item> | { writer: Item; reader: undefined } | { writer: undefined; reader: Item };

/** Pairs the items that have the same key. */
function match<Item>(
  lists: Pair<readonly Item[]>,
  keyOf: (item: Item) => string | number,
): Match<Item>[] {
  const { writer, reader } = both(
    lists,
    (items) => new Map(items.map((item) => [keyOf(item), item])),
  );
  return Array.from(
    new Set([...writer.keys(), ...reader.keys()]),
    (key) => ({ writer: writer.get(key), reader: reader.get(key) }) as Match<Item>,
  );
}

function both<From, To>({ writer, reader }: Pair<From>, pick: (side: From) => To): Pair<To> {
  return { writer: pick(writer), reader: pick(reader) };
}

/** Types that may replace each other, by the one that stands for them. */
const encodings = new Map([
  [ScalarType.INT32, ScalarType.INT64],
  [ScalarType.UINT32, ScalarType.INT64],
  [ScalarType.UINT64, ScalarType.INT64],
  [ScalarType.BOOL, ScalarType.INT64],
  [ScalarType.SINT32, ScalarType.SINT64],
  [ScalarType.STRING, ScalarType.BYTES],
  [ScalarType.SFIXED32, ScalarType.FIXED32],
  [ScalarType.SFIXED64, ScalarType.FIXED64],
]);

/** An enum has no scalar type, and is encoded like an int32. */
const encodingOf = (type = ScalarType.INT32): ScalarType => encodings.get(type) ?? type;

/** The label as it is written. Confluent compares labels only where both fields have one. */
function labelOf(field: DescField): string {
  if (field.fieldKind === "list") return "repeated";
  if (field.presence === Presence.LEGACY_REQUIRED) return "required";
  const isProto2 = field.parent.file.edition === Edition.EDITION_PROTO2;
  return field.proto.proto3Optional || (isProto2 && !field.oneof && field.fieldKind !== "map")
    ? "optional"
    : "";
}

function roleOf(field: DescField): "FIELD" | "ONEOF_FIELD" | "REQUIRED_FIELD" {
  if (field.oneof) return "ONEOF_FIELD";
  return labelOf(field) === "required" ? "REQUIRED_FIELD" : "FIELD";
}

function typeText(field: DescField): string {
  const type = (field.message ?? field.enum)?.typeName ?? ScalarType[field.scalar!].toLowerCase();
  if (field.fieldKind === "map") return `map<${ScalarType[field.mapKey].toLowerCase()}, ${type}>`;
  return isGroup(field) ? `group ${type}` : type;
}

function pathOf(part: Part): string {
  if (part.kind === "field") return `${pathOf(part.oneof ?? part.parent)}/${part.number}`;
  return `${part.parent ? pathOf(part.parent) : "#"}/${part.name}`;
}

const isGroup = (field: DescField): boolean =>
  "delimitedEncoding" in field && field.delimitedEncoding;
const localName = (part: Part): string =>
  part.parent ? `${localName(part.parent)}.${part.name}` : part.name;
