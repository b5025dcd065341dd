// What a message repeats of a text that may be long.

/** At most `charsMax` of its UTF-16 units, and "..." where it had more. No half of a surrogate pair is left. */
export function clipped(text: string, charsMax = 80): string {
  return text.slice(0, charsMax).toWellFormed() + (text.length > charsMax ? "..." : "");
}
