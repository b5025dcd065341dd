// Bytes of a stream, cut into lines.
//
// Promise: a line's bytes are as they came (no decoding), without the line end, which is LF or, as Windows has it, CR LF;
// the last line needs none; a byte order mark before the first line is no part of it; memory is bounded by `lineBytesMax`,
// beyond which the line is refused by its number. Input that begins with the byte order mark of UTF-16 is converted to UTF-8;
// a packed file is refused.

import { joinBytes } from "../bytes/join.ts";
import { encodeUtf8, utf16Of } from "../bytes/unicode.ts";
import { Failure } from "./failure.ts";

const lineFeed = 0x0a;

/** The lines that became whole with one chunk, so that what came together can travel together. Owned. */
export async function* lineGroups(
  input: AsyncIterable<Uint8Array>,
  lineBytesMax: number,
): AsyncGenerator<readonly Uint8Array[]> {
  let rest: Uint8Array[] = [];
  let restBytes = 0;
  let count = 0;
  for await (const chunk of asText(input)) {
    const lines: Uint8Array[] = [];
    let from = 0;
    for (let end = chunk.indexOf(lineFeed); end >= 0; end = chunk.indexOf(lineFeed, from)) {
      lines.push(lineOf([...rest, chunk.subarray(from, end)], count + lines.length === 0));
      [rest, restBytes, from] = [[], 0, end + 1];
    }
    if (from < chunk.length) {
      rest.push(chunk.slice(from));
      restBytes += chunk.length - from;
    }
    count += lines.length;
    if (lines.length > 0) yield lines;
    if (restBytes > lineBytesMax)
      throw new Failure(`Line ${count + 1} is longer than ${lineBytesMax} bytes`);
  }
  if (rest.length > 0) yield [lineOf(rest, count === 0)];
}

/** Whether these bytes, which end with a line feed, hold no other line end: lineGroups() would cut at it, or drop it. */
export const isOneLine = (bytes: Uint8Array): boolean =>
  bytes.indexOf(lineFeed) === bytes.length - 1 && bytes.at(-2) !== carriageReturn;

const carriageReturn = 0x0d;
const byteOrderMark = [0xef, 0xbb, 0xbf] as const;

function lineOf(parts: readonly Uint8Array[], isFirst: boolean): Uint8Array {
  const line = joinBytes(parts);
  const start = isFirst && byteOrderMark.every((byte, i) => line[i] === byte) ? 3 : 0;
  return line.subarray(start, line.at(-1) === carriageReturn ? -1 : undefined);
}

/** Windows PowerShell's `>` and Excel's "Unicode text" write UTF-16. Other input passes unchanged. */
async function* asText(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let decoder: TextDecoder | null = null;
  let isFirst = true;
  for await (const chunk of input) {
    if (isFirst) refusePacked(chunk);
    const charset = isFirst ? utf16Of(chunk) : null;
    if (charset !== null) decoder = new TextDecoder(charset);
    isFirst = false;
    yield decoder === null ? chunk : encodeUtf8(decoder.decode(chunk, { stream: true }));
  }
}

/** How packed files begin, and what unpacks them. None of these is the beginning of a text in UTF-8. */
const packings = [
  { name: "gzip", magic: [0x1f, 0x8b], unpack: "gzip -dc" },
  { name: "zstd", magic: [0x28, 0xb5, 0x2f, 0xfd], unpack: "zstd -dc" },
  { name: "xz", magic: [0xfd, 0x37, 0x7a, 0x58, 0x5a], unpack: "xz -dc" },
] as const;

/** Cut wherever a byte happens to be a line feed, it would be stored as pieces that nobody can read. */
function refusePacked(first: Uint8Array): void {
  const packing = packings.find(({ magic }) => magic.every((byte, i) => first[i] === byte));
  if (packing === undefined) return;
  throw new Failure(
    `The input is packed with ${packing.name}, and lines are wanted: pipe it through ${packing.unpack}`,
  );
}
