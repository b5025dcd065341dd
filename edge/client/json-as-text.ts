// A delivery's `keyJson` and `valueJson` as `key` and `value`, before JSON.parse() can round their numbers.

/** Of the members of a record in {"records": [{...}]}. */
const memberDepth = 3;

/** `delivery`: JSON as a node writes it, without spaces around the records' own members. Cost: one pass. */
export function withJsonAsText(delivery: string): string {
  if (!delivery.includes('Json":')) return delivery;
  let [text, copied, depth] = ["", 0, 0];
  let isInJson = false;
  for (let at = 0; at < delivery.length; at += 1) {
    const char = delivery[at];
    if (isInJson && depth === memberDepth && (char === "," || char === "}")) {
      text += JSON.stringify(delivery.slice(copied, at));
      [copied, isInJson] = [at, false];
    }
    if (char === "{" || char === "[") depth += 1;
    else if (char === "}" || char === "]") depth -= 1;
    if (char !== '"') continue;
    const name: string | undefined =
      depth === memberDepth && !isInJson ? jsonMemberAt(delivery, at) : undefined;
    if (name !== undefined) {
      text += `${delivery.slice(copied, at)}"${name}":`;
      [copied, isInJson] = [at + `"${name}Json":`.length, true];
    }
    at = closingQuote(delivery, at);
  }
  return text + delivery.slice(copied);
}

const jsonMemberAt = (text: string, at: number): string | undefined =>
  ["key", "value"].find((name) => text.startsWith(`"${name}Json":`, at));

function closingQuote(text: string, opening: number): number {
  let at = opening + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at;
}
