// A count with its noun, for messages.

/** "1 topic", "2 topics". Only for nouns that take an s. */
export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
