// JSON as it was written: cut into tokens for colour and laid out over lines, never parsed and printed again.
//
// Why: JSON.parse rounds 9007199254740993 and drops the first of two equal names. Here a digit that was stored is the
// digit that is shown. Text that is no JSON stays as it is. All takes time linear in the text.

export interface Token {
  readonly kind: "name" | "string" | "number" | "word" | "mark" | "plain";
  readonly text: string;
}

const plain = (text: string): Token => ({ kind: "plain", text });

/** The last token may be cut off: lists show the beginning of a value. */
const pattern =
  /[ \t\r\n]*(?:("(?:[^"\\]|\\.)*(?:"|\\?$))|([-\d][\d.eE+-]*)|(true|false|null|[a-z]{1,4}$)|([{}[\],:]))/gsy;

/** null: it is not the beginning of an object or array. */
function tokensOf(text: string): readonly Token[] | null {
  if (!/^\s*[{[]/.test(text)) return null;
  const tokens: Token[] = [];
  const closers: string[] = [];
  let end = 0;
  for (const [all, string, number, word, mark] of text.matchAll(pattern)) {
    const last = tokens.at(-1);
    const wantsName = closers.at(-1) === "}" && last?.text !== ":";
    const quoted = wantsName ? "name" : "string";
    const kind = string ? quoted : number ? "number" : word ? "word" : "mark";
    const token: Token = { kind, text: string ?? number ?? word ?? mark };
    // "[1 2]" must not read as [12], nor "[12:30] done" as a list.
    if (last !== undefined && !mayFollow(token, last, closers.at(-1))) return null;
    if (opens(token)) closers.push(mark === "{" ? "}" : "]");
    else if (closes(token)) closers.pop();
    tokens.push(token);
    end += all.length;
  }
  return /^[ \t\r\n]*$/.test(text.slice(end)) ? tokens : null;
}

/** `closer`: of the innermost object or array; undefined: the outermost has ended. */
function mayFollow(token: Token, last: Token, closer: string | undefined): boolean {
  if (closer === undefined) return false;
  if (last.kind === "name") return token.text === ":";
  if (last.kind !== "mark" || closes(last)) return token.text === "," || token.text === closer;
  if (token.text === closer) return opens(last);
  if (closer === "}" && last.text !== ":") return token.kind === "name";
  return token.kind !== "mark" || opens(token);
}

const opens = ({ text }: Token): boolean => text === "{" || text === "[";
const closes = ({ text }: Token): boolean => text === "}" || text === "]";

/** One line to skim, without the marks that colour and order make needless. A string that would read as something else
 *  keeps its quotes. */
export function summaryOf(text: string): readonly Token[] {
  const tokens = tokensOf(text);
  if (tokens === null) return [plain(text)];
  const isObject = tokens[0].text === "{" && tokens.length > 2;
  const inner = isObject ? tokens.slice(1, tokens.at(-1)?.text === "}" ? -1 : undefined) : tokens;
  return inner.map(({ kind, text }) => {
    if (kind === "mark")
      return text === "," ? plain("  ") : text === ":" ? plain(" ") : { kind, text };
    const keepsQuotes = kind === "string" && /^"(?:[\d.+-]*|true|false|null)"$/.test(text);
    return { kind, text: keepsQuotes ? text : text.replaceAll(/^"|"$/g, "") };
  });
}

/** More would make the page slow: such a value is shown without colour. */
const tokensMax = 20_000;
const linesMax = 10_000;
const depthMax = 20;

/** JSON with two spaces a level; other text by its own lines. */
export function linesOf(text: string): readonly (readonly Token[])[] {
  const tokens = tokensOf(text);
  if (tokens === null || tokens.length > tokensMax) {
    const lines = text.split("\n");
    return (lines.length > linesMax ? [text] : lines).map((line) => [plain(line)]);
  }
  const lines: Token[][] = [];
  let depth = 0;
  let before = plain(",");
  for (const token of tokens) {
    depth += Number(opens(before)) - Number(closes(token));
    if (before.text === "," || opens(before) !== closes(token))
      lines.push([plain("  ".repeat(Math.min(depth, depthMax)))]);
    lines.at(-1)!.push(token.text === ":" ? { kind: "mark", text: ": " } : token);
    before = token;
  }
  return lines;
}
