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
  let end = 0;
  for (const [all, string, number, word, mark] of text.matchAll(pattern)) {
    const last = tokens.at(-1);
    // "[1 2]" must not read as [12].
    if (mark === undefined && last?.kind !== "mark") return null;
    if (mark === ":" && last?.kind === "string")
      tokens[tokens.length - 1] = { ...last, kind: "name" };
    const kind = string ? "string" : number ? "number" : word ? "word" : "mark";
    tokens.push({ kind, text: string ?? number ?? word ?? mark });
    end += all.length;
  }
  return /^[ \t\r\n]*$/.test(text.slice(end)) ? tokens : null;
}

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
  let before = ",";
  for (const token of tokens) {
    const wasOpened = before === "{" || before === "[";
    const closes = token.text === "}" || token.text === "]";
    depth = Math.max(0, depth + Number(wasOpened) - Number(closes));
    if (before === "," || wasOpened !== closes)
      lines.push([plain("  ".repeat(Math.min(depth, depthMax)))]);
    lines.at(-1)!.push(token.text === ":" ? { kind: "mark", text: ": " } : token);
    before = token.text;
  }
  return lines;
}
