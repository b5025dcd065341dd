// For every command that is printed to be run: a name in it may be of a stranger's choosing.

const octal = (char: string) => Array.from(Buffer.from(char), (byte) => `\\${byte.toString(8)}`);

/** One word of sh. What could steer a terminal is spelled as bytes. */
export function word(text: string): string {
  if (/^[\w./:=-]+$/.test(text)) return text;
  const quoted = text
    .replaceAll("'", "'\\''")
    .replaceAll(/[^\P{C}\n\t]/gu, (char) => `'"$(printf '${octal(char).join("")}')"'`);
  return `'${quoted}'`;
}
