// Options between the syntax tree and a descriptor. Both ways lead through Protobuf's text format, which the library reads
// and writes: `(a.b).c = 1` is `[a.b] { c: 1 }` there.

import { create, createRegistry, mergeFromBinary, toBinary } from "@bufbuild/protobuf";
import type { DescExtension, DescField, DescMessage, Message, Registry } from "@bufbuild/protobuf";
import { fromText, toText } from "@bufbuild/protobuf/txtpb";
import { file_google_protobuf_descriptor } from "@bufbuild/protobuf/wkt";

import type { WorkLimit } from "../work-limit.ts";
import { parseTextFormat } from "./parse.ts";
import { printValue } from "./print.ts";
import type { Symbols } from "./symbols.ts";
import type { Option, Value } from "./tree.ts";

/** The descriptor of a file, message, field and so on. */
export type OptionOwner = Message & { options?: Message };

/** Options as they were written, and the descriptor that they belong to. */
export interface OptionSite {
  readonly owner: OptionOwner;
  readonly options: readonly Option[];
  readonly scope: string;
}

const descriptors = createRegistry(file_google_protobuf_descriptor);

export const isCustom = ({ name }: Option): boolean => name.includes("(");

/** The name of an option without the dot that may stand before a full name: `(.a.b).c` gives `(a.b).c`. */
export const plainName = ({ name }: Option): string => name.replace(/^\(\./, "(");

interface Known {
  readonly symbols: Symbols;
  readonly registry?: Registry | undefined;
  readonly limit: WorkLimit;
}

/** Sets an option on the site's owner; answers what is left of it, because nothing defines it or the value does not fit. Of
 *  Confluent's meta options each member is set that fits: an unknown one must not hide the tags by which clients mask a field. */
export function setOption(site: OptionSite, option: Option, known: Known): readonly Option[] {
  if (setWhole(site, option, known)) return [];
  const { name, value } = option;
  if (value.kind !== "message" || !/^\(confluent\.\w+_meta\)$/.test(plainName(option)))
    return [option];
  // No meta.proto has extensions, and their names cannot follow a dot.
  if (value.fields.some((member) => member.name.startsWith("["))) return [option];
  const left = value.fields
    .map((member) => ({ ...member, name: `${name}.${member.name}` }))
    .filter((member) => !setWhole(site, member, known));
  return left.length === value.fields.length ? [option] : left;
}

function setWhole(
  { owner, scope }: OptionSite,
  option: Option,
  { symbols, registry, limit }: Known,
): boolean {
  limit.spend(50);
  // optionsOf() and tags.ts write full names without a dot in front. By protoc's rule alone, a package `io.confluent` would
  // hide `confluent.field_meta`.
  const extension = (name: string): string | undefined =>
    symbols.find(name, { scope, kinds: ["extension"] }) ??
    symbols.find(name, { scope: "", kinds: ["extension"] });
  const path = option.name
    .match(/\(.*?\)|\w+/g)!
    .map((part) => (part.startsWith("(") ? `[${extension(part.slice(1, -1)) ?? ""}]` : part));
  const text = `${path.join("{")}: ${printValue(option.value)}${"}".repeat(path.length - 1)}`;
  const schema = schemaOf(owner);
  try {
    const bytes = toBinary(schema, fromText(schema, text, { registry }));
    mergeFromBinary(schema, (owner.options ??= create(schema)), bytes);
    return true;
  } catch {
    return false;
  }
}

/** The options of a descriptor; of the custom ones, those that `registry` defines. */
export function optionsOf(owner: OptionOwner, registry: Registry | undefined): Option[] {
  if (owner.options === undefined) return [];
  const schema = schemaOf(owner);
  const fieldOf = (
    parent: DescMessage | undefined,
    name: string,
  ): DescField | DescExtension | undefined =>
    name.startsWith("[")
      ? registry?.getExtension(name.slice(1, -1))
      : parent?.fields.find((field) => field.name === name);
  // The text format repeats a field for each element; Confluent's text has a list.
  const withLists = (value: Value, parent: DescMessage | undefined): Value => {
    if (value.kind !== "message") return value;
    const fields = Array.from(
      Map.groupBy(value.fields, ({ name }) => name),
      ([name, all]): Option => {
        const field = fieldOf(parent, name);
        const items = all.map((each) =>
          withLists(each.value, field?.fieldKind === "map" ? undefined : field?.message),
        );
        const isList =
          items.length > 1 || field?.fieldKind === "list" || field?.fieldKind === "map";
        return { name, value: isList ? { kind: "list", items } : items[0] };
      },
    );
    return { kind: "message", fields };
  };
  return parseTextFormat(toText(schema, owner.options, { registry })).map(({ name, value }) => ({
    name: name.replace(/^\[(.*)\]$/, "($1)"),
    value: withLists(value, fieldOf(schema, name)?.message),
  }));
}

const schemaOf = (owner: OptionOwner): DescMessage =>
  descriptors.getMessage(owner.$typeName)!.field.options.message!;
