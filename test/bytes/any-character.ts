// Any character, for fc.string({ unit }). It draws what the unit "binary" draws, but that one fills a map with all 1.1
// million of them: seconds in each process that loads it, and work for every later collection.

import * as fc from "fast-check";

const surrogates = { first: 0xd800, count: 0x800 };

export const anyCharacter = fc.nat(0x10ffff - surrogates.count).map(characterAt, indexOf);

function characterAt(index: number): string {
  return String.fromCodePoint(index < surrogates.first ? index : index + surrogates.count);
}

/** With the way back, fast-check also mixes in words such as "__proto__". */
function indexOf(text: unknown): number {
  const point = String(text).codePointAt(0) ?? 0;
  const index = point < surrogates.first ? point : point - surrogates.count;
  if (characterAt(index) !== text) throw new Error("Not one character");
  return index;
}
