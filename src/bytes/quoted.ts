// Strings in double quotes with backslash escapes, within a text of any length.
//
// Why no regular expression: engines keep a frame for each turn of a group such as (?:[^"\\]|\\.)*. After about a million
// turns Bun 1.4 answers that nothing matches; after a few million V8 throws. A repeated character class has no such bound.

const [quote, backslash] = [0x22, 0x5c];

/** Behind the quote that closes the one at `start`; beyond the text if none does. */
export function quotedEnd(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text.charCodeAt(at) !== quote)
    at += text.charCodeAt(at) === backslash ? 2 : 1;
  return at + 1;
}
