// Functions between bytes, their encodings as text, and numbers.

import { Buffer } from "node:buffer";
import { parseBase64 } from "../cast.ts";
import { fail } from "../errors.ts";
import type { Value } from "../types.ts";
import { checkLength, long, quoted } from "../values.ts";
import { scalar, type Computations } from "./definition.ts";

export const bytes = [
  scalar(
    "BIGINT_FROM_BYTES",
    "8 bytes as a number: 'BIG_ENDIAN' unless the order is 'LITTLE_ENDIAN'.",
    numberFrom("BIGINT", 8, (bytes) => long(bytes.readBigInt64BE())),
  ),
  scalar(
    "DOUBLE_FROM_BYTES",
    "8 bytes as a DOUBLE: 'BIG_ENDIAN' unless the order is 'LITTLE_ENDIAN'.",
    numberFrom("DOUBLE", 8, (bytes) => bytes.readDoubleBE()),
  ),
  scalar(
    "ENCODE",
    "A text from one of the encodings 'hex', 'utf8', 'ascii' and 'base64' in another.",
    {
      "text STRING, from STRING, to STRING -> STRING": recoded,
    },
  ),
  scalar("FROM_BYTES", "Bytes as text in 'hex', 'utf8', 'ascii' or 'base64'.", {
    "bytes BYTES, encoding STRING -> STRING": (bytes: Uint8Array, name: string) =>
      encodingOf(name).text(bytes),
  }),
  scalar(
    "INT_FROM_BYTES",
    "4 bytes as a number: 'BIG_ENDIAN' unless the order is 'LITTLE_ENDIAN'.",
    numberFrom("INTEGER", 4, (bytes) => bytes.readInt32BE()),
  ),
  scalar("TO_BYTES", "The bytes of a text in 'hex', 'utf8', 'ascii' or 'base64'.", {
    "text STRING, encoding STRING -> BYTES": (text: string, name: string) =>
      encodingOf(name).bytes(text),
  }),
];

/** One character a byte: so the functions of strings serve bytes too. */
export const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

export const fromLatin1 = (text: string | null): Uint8Array | null =>
  text === null ? null : new Uint8Array(Buffer.from(text, "latin1"));

/** Without the nulls. Throws SqlError (limit_exceeded) before too many bytes are made. */
export function joinBytes(
  parts: readonly (Uint8Array | null)[],
  separator: Uint8Array = new Uint8Array(),
): Uint8Array {
  const all = parts.flatMap((part) => (part === null ? [] : [separator, part])).slice(1);
  checkLength(all.reduce((sum, part) => sum + part.length, 0));
  return new Uint8Array(Buffer.concat(all));
}

interface Encoding {
  text(bytes: Uint8Array): string;
  bytes(text: string): Uint8Array;
}

const encodings = new Map<string, Encoding>([
  [
    "hex",
    { text: (bytes) => bytes.toHex().toUpperCase(), bytes: (text) => Uint8Array.fromHex(text) },
  ],
  ["base64", { text: (bytes) => bytes.toBase64(), bytes: parseBase64 }],
  [
    "utf8",
    {
      text: (bytes) => Buffer.from(bytes).toString(),
      bytes: (text) => new TextEncoder().encode(text),
    },
  ],
  [
    "ascii",
    {
      text: (bytes) => latin1(bytes).replaceAll(/\P{ASCII}/gu, "\ufffd"),
      bytes: (text) => new TextEncoder().encode(text.replaceAll(/\P{ASCII}/gu, "?")),
    },
  ],
]);

const encodingOf = (name: string): Encoding =>
  encodings.get(name.toLowerCase()) ??
  fail("invalid_value", `An encoding must be hex, utf8, ascii or base64, got ${quoted(name)}`);

/** Unlike TO_BYTES it takes 0x1f and X'1f', and base64 with other characters in it; its hex is in lower case. */
function recoded(text: string, from: string, to: string): string {
  const [source, target] = [from.toLowerCase(), to.toLowerCase()];
  if (source === target)
    fail("invalid_value", `ENCODE needs two encodings, got ${quoted(from)} twice`);
  const bytes =
    source === "base64"
      ? Buffer.from(text, "base64")
      : encodingOf(source).bytes(source === "hex" ? hexDigits(text) : text);
  return target === "hex" ? bytes.toHex() : encodingOf(target).text(bytes);
}

function hexDigits(text: string): string {
  if (text.startsWith("0x")) return (text.length % 2 === 0 ? "" : "0") + text.slice(2);
  return /^[xX]'.*'$/.test(text) ? text.slice(2, -1) : text;
}

function numberFrom(type: string, length: number, read: (bytes: Buffer) => Value): Computations {
  return {
    [`bytes BYTES, order? STRING -> ${type}`](bytes: Uint8Array, order = "BIG_ENDIAN") {
      if (!/^(?:BIG|LITTLE)_ENDIAN$/i.test(order))
        fail(
          "invalid_value",
          `Byte order must be BIG_ENDIAN or LITTLE_ENDIAN, got ${quoted(order)}`,
        );
      if (bytes.length !== length)
        fail(
          "invalid_value",
          `Number of bytes must be equal to ${length}, but found ${bytes.length}`,
        );
      return read(Buffer.from(/^B/i.test(order) ? bytes : bytes.toReversed()));
    },
  };
}
