// Keys, values, headers, groups and client ids are strangers' text: a key that reads "admin" must be "admin".
//
// Control, direction and zero-width characters are shown as marks, such as ‹U+202E›. main.tsx applies this to every text
// that is rendered, so that no page can forget it.

/** All but the joiner and the selector within an emoji. */
export const invisible =
  /(?!(?<=[\p{ExtPict}\p{EMod}]\uFE0F?)(?:\u200D|\uFE0F))[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{DI}]/gu;

const names: Readonly<Record<string, string>> = { "\n": "LF", "\r": "CR", "\t": "TAB" };

export function visible(text: string): string {
  return text.replaceAll(invisible, (character) => {
    const code = character.codePointAt(0)!.toString(16).toUpperCase();
    // Short for ASCII: binary formats are full of it.
    const mark = character < "\x80" ? code.padStart(2, "0") : `U+${code.padStart(4, "0")}`;
    return `‹${names[character] ?? mark}›`;
  });
}
