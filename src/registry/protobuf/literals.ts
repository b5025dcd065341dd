// Strings and numbers as the Protobuf language spells them, in both directions.

import { Buffer, isUtf8 } from "node:buffer";

const escaped: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
  "'": "'",
  '"': '"',
  "?": "?",
};
const letters = new Map(Object.entries(escaped).map(([letter, character]) => [character, letter]));
const stringPart =
  /([^\\]+)|\\([0-7]{1,3})|\\[xX]([\da-fA-F]{1,2})|((?:\\u[\da-fA-F]{4})+)|\\U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|\\(.?)/gs;

/** The bytes of what stands between two quotes; undefined if it holds an unknown escape. */
export function unescapeBytes(text: string): Buffer | undefined {
  const parts: Buffer[] = [];
  for (const [, plain, octal, hex, units, point, letter] of text.matchAll(stringPart)) {
    if (plain) parts.push(Buffer.from(plain));
    else if (octal || hex) parts.push(Buffer.of(octal ? parseInt(octal, 8) : parseInt(hex, 16)));
    else if (units) parts.push(Buffer.from(JSON.parse(`"${units}"`) as string));
    else if (point) parts.push(Buffer.from(String.fromCodePoint(parseInt(point, 16))));
    else if (letter in escaped) parts.push(Buffer.from(escaped[letter]));
    else return undefined;
  }
  return Buffer.concat(parts);
}

/** ASCII only, as a descriptor holds the default of a bytes field. */
export function escapeBytes(bytes: Buffer): string {
  return bytes
    .toString("latin1")
    .replace(/[^ -~]|["'\\]/g, (character) =>
      /[\n\r\t"'\\]/.test(character) ? `\\${letters.get(character)}` : octalOf(character),
    );
}

/** A string literal. Text stays readable; other bytes are escaped. */
export function quote(content: Buffer | string): string {
  if (typeof content !== "string" && !isUtf8(content)) return `"${escapeBytes(content)}"`;
  const text = content
    .toString()
    .replace(/[^ -\uffff]|["'\\]/g, (character) =>
      letters.has(character) ? `\\${letters.get(character)}` : octalOf(character),
    );
  return `"${text}"`;
}

/** A decimal, octal or hexadecimal integer with its sign; undefined for anything else. */
export function integerOf(text: string): bigint | undefined {
  const found = /^(-?)(?:0([0-7]+)|(0|[1-9]\d*|0x[\da-f]+))$/i.exec(text);
  if (found === null) return undefined;
  const size = BigInt(found[3] ?? `0o${found[2]}`);
  return found[1] ? -size : size;
}

/** As protoc writes a default: C's %g with few digits if they give the value back, else with all. */
export function floatText(value: number, type: "float" | "double"): string {
  const round = type === "float" ? Math.fround : Number;
  const exact = round(value);
  if (!Number.isFinite(exact)) return exact < 0 ? "-inf" : "inf";
  if (Object.is(exact, -0)) return "-0";
  const [few, all] = type === "float" ? [6, 9] : [15, 17];
  const digits = round(Number(exact.toPrecision(few))) === exact ? few : all;
  const [mantissa, exponent] = exact.toExponential(digits - 1).split("e");
  if (Number(exponent) >= -4 && Number(exponent) < digits)
    return trimZeros(exact.toPrecision(digits));
  return `${trimZeros(mantissa)}e${exponent[0]}${exponent.slice(1).padStart(2, "0")}`;
}

const trimZeros = (text: string): string =>
  text.includes(".") ? text.replace(/\.?0*$/, "") : text;
const octalOf = (character: string): string =>
  `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`;
