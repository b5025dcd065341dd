// One field of a JSON text, found without parsing the text: JSON.parse would round 9007199254740993.
//
// Promise: one pass, no recursion, nothing is built. The text is not validated: of broken JSON, what stands before the
// break is found.

/** Whether `test` holds for a string (unescaped), number (as written), true, false or null at the path, which is the names of
 *  nested members. Arrays are looked through: ["items", "sku"] is the sku of each item. Cost: O(text.length). */
export function someField(
  text: string,
  path: readonly string[],
  test: (found: string) => boolean,
): boolean {
  /** Objects that are open, and how many of the outer ones stand at the member that the path names. */
  let [depth, matched] = [0, 0];
  let at = skipSpace(text, text.startsWith("\uFEFF") ? 1 : 0);
  if (text[at] !== "{" && text[at] !== "[") return false;
  while (at < text.length) {
    const start = at;
    const end = tokenEnd(text, start);
    const first = text[start];
    at = skipSpace(text, end);
    if (first === "{") depth += 1;
    else if (first === "}") {
      depth -= 1;
      matched = Math.min(matched, depth);
    } else if (first === '"' && text[at] === ":") {
      if (matched < depth - 1 || depth > path.length) continue;
      matched = unquote(text.slice(start, end)) === path[depth - 1] ? depth : depth - 1;
    } else if (depth === path.length && matched === depth && !isMark(first)) {
      const token = text.slice(start, end);
      if (test(first === '"' ? unquote(token) : token)) return true;
    }
  }
  return false;
}

/** Behind the closing quote of the string that begins at `start`; -1: it has none. */
export function stringEnd(text: string, start: number): number {
  for (let at = start + 1; at < text.length; at += 1) {
    if (text[at] === '"') return at + 1;
    if (text[at] === "\\") at += 1;
  }
  return -1;
}

const escapes = new Map(Object.entries({ b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" }));

/** What a JSON string says. An unknown escape is its character: a thrown error for each would let a record cost seconds. */
export function unquote(quoted: string): string {
  const inner = quoted.slice(1, -1);
  let [text, done] = ["", 0];
  for (let at = inner.indexOf("\\"); at >= 0; at = inner.indexOf("\\", done)) {
    const letter = inner.charAt(at + 1);
    const code = letter === "u" ? Number(`0x${inner.slice(at + 2, at + 6)}`) : Number.NaN;
    text +=
      inner.slice(done, at) +
      (code >= 0 ? String.fromCharCode(code) : (escapes.get(letter) ?? letter));
    done = at + (code >= 0 ? 6 : 2);
  }
  return text + inner.slice(done);
}

function tokenEnd(text: string, start: number): number {
  if (isMark(text[start])) return start + 1;
  if (text[start] === '"') {
    const end = stringEnd(text, start);
    return end < 0 ? text.length : end;
  }
  let end = start + 1;
  while (text.charCodeAt(end) > 0x20 && !isMark(text[end])) end += 1;
  return end;
}

function skipSpace(text: string, start: number): number {
  let at = start;
  while (text.charCodeAt(at) <= 0x20) at += 1;
  return at;
}

const isMark = (one: string): boolean =>
  one === "," || one === ":" || one === "{" || one === "}" || one === "[" || one === "]";
