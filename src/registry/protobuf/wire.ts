// A walk over a message's bytes before the library reads them.
//
// The library reads a field as the schema declares it, whatever its tag says: of a packed list it takes the length for the
// number, and the items for further fields. So a field of another wire type is refused here.

import {
  ScalarType,
  type DescExtension,
  type DescField,
  type DescMessage,
  type Registry,
} from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { Mismatch } from "../codec.ts";

type Field = DescField | DescExtension;

/** All others, and enums, are varints. */
const wireTypes = new Map<ScalarType | undefined, WireType>([
  [ScalarType.STRING, WireType.LengthDelimited],
  [ScalarType.BYTES, WireType.LengthDelimited],
  [ScalarType.FLOAT, WireType.Bit32],
  [ScalarType.FIXED32, WireType.Bit32],
  [ScalarType.SFIXED32, WireType.Bit32],
  [ScalarType.DOUBLE, WireType.Bit64],
  [ScalarType.FIXED64, WireType.Bit64],
  [ScalarType.SFIXED64, WireType.Bit64],
]);
const fieldsByNumber = new WeakMap<DescMessage, Map<number, DescField>>();

/** The messages directly within `bytes`, which they borrow. Throws Mismatch, or the library's error for broken bytes. */
export function* messagesIn(
  bytes: Uint8Array,
  parent: DescMessage,
  types: Registry,
): Generator<{ message: DescMessage; bytes: Uint8Array }> {
  if (!fieldsByNumber.has(parent))
    fieldsByNumber.set(parent, new Map(parent.fields.map((field) => [field.number, field])));
  const fields = fieldsByNumber.get(parent)!;
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    const [number, type] = reader.tag();
    const inner = contentOf(reader, number, type);
    const field = fields.get(number) ?? types.getExtensionFor(parent, number);
    if (field === undefined) continue;
    if (!fits(field, type)) refuse(field);
    const values = field.fieldKind === "map" ? valuesOf(field, inner) : [inner];
    if (field.message) for (const value of values) yield { message: field.message, bytes: value };
  }
}

/** Without its length, or the tag that ends a group. Throws for such a tag by itself. */
function contentOf(reader: BinaryReader, number: number, type: WireType): Uint8Array {
  if (type === WireType.LengthDelimited) return reader.bytes();
  const bytes = reader.skip(type, number);
  if (type !== WireType.StartGroup) return bytes;
  const tagBits = 32 - Math.clz32(number) + 3;
  return bytes.subarray(0, -Math.ceil(tagBits / 7));
}

function fits(field: Field, type: WireType): boolean {
  if ("delimitedEncoding" in field && field.delimitedEncoding) return type === WireType.StartGroup;
  if (field.fieldKind === "map") return type === WireType.LengthDelimited;
  const isPacked = field.fieldKind === "list" && type === WireType.LengthDelimited;
  return isPacked || type === wireTypeOf(field);
}

/** Of one entry of a map. One that lacks its value has an empty one. */
function valuesOf(field: DescField & { fieldKind: "map" }, entry: Uint8Array): Uint8Array[] {
  const values = [];
  for (const reader = new BinaryReader(entry); reader.pos < reader.len;) {
    const [number, type] = reader.tag();
    if (number <= 2 && type !== wireTypeOf(number === 1 ? { scalar: field.mapKey } : field))
      refuse(field);
    if (number === 2 && field.message) values.push(reader.bytes());
    else reader.skip(type, number);
  }
  return values.length > 0 ? values : [new Uint8Array()];
}

const wireTypeOf = ({ message, scalar }: Partial<Pick<Field, "message" | "scalar">>): WireType =>
  message ? WireType.LengthDelimited : (wireTypes.get(scalar) ?? WireType.Varint);

function refuse(field: Field): never {
  throw new Mismatch(`has the ${field.toString()} in another wire type than its schema's`);
}
