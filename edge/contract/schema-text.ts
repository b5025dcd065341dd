// Schemas and the registry's answers as people read them, for the command line and the console.

/** A version of a subject, as Confluent's API has it. */
export interface SchemaVersion {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  /** Left out: AVRO. */
  readonly schemaType?: "AVRO" | "JSON" | "PROTOBUF";
  readonly schema: string;
  readonly references?: readonly SchemaReference[];
}

export interface SchemaReference {
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

/** A reference that names no context is in that of its schema. */
export const referredSubject = (from: SchemaVersion, { subject }: SchemaReference): string =>
  subject.startsWith(":.")
    ? subject.replace(/^:\.:/, "")
    : (/^:\.[^:]*:/.exec(from.subject)?.[0] ?? "") + subject;

/** The sentences in Confluent's `{errorType:'..', description:'..'}`; other text stays as it is. */
export function reasonsIn(message: string): readonly string[] {
  const found = message.matchAll(/description:['"](.*?)['"](?:, additionalInfo:|\})/g);
  const reasons = [...new Set(Array.from(found, ([, sentence]) => sentence))];
  return reasons.length > 0 ? reasons : [message];
}

/** JSON is indented, with what is short on one line. Numbers keep their digits. */
export function schemaLines({
  schema,
  schemaType,
}: Pick<SchemaVersion, "schema" | "schemaType">): string[] {
  if (schemaType === "PROTOBUF") return schema.trimEnd().split("\n");
  // The members of each object or list that is open.
  const open = [[""]];
  for (const [token] of schema.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[^\s"[\]{}:,]+|\S/g)) {
    const closed = "]}".includes(token) && open.length > 1 ? layOut(open.pop()!, open.length) : "";
    const members = open.at(-1)!;
    members.push(token === "," ? "" : members.pop()! + closed + (token === ":" ? ": " : token));
    if ("[{".includes(token)) open.push([""]);
    if (open.length > 100) return [schema];
  }
  return open.flat().join("").split("\n");
}

function layOut(members: readonly string[], depth: number): string {
  const line = members.join(", ");
  const isFlat = members.length === 1 || depth > 2;
  if (isFlat && !line.includes("{") && line.length <= 80) return line;
  const indent = `\n${"  ".repeat(depth - 1)}`;
  return `${indent}  ${members.join(`,${indent}  `)}${indent}`;
}

/** Beyond so many pairs of lines, all between the first and the last change counts as changed. */
const pairsMax = 4_000_000;

/** Every line behind " ", "-" or "+", by their longest common subsequence. A comma at a line's end is no change. */
export function diffLines(lines: {
  readonly before: readonly string[];
  readonly after: readonly string[];
}): string[] {
  const [a, b] = [lines.before, lines.after].map((all) =>
    all.map((line) => line.replace(/,$/, "")),
  );
  let [start, aEnd, bEnd] = [0, a.length, b.length];
  while (start < aEnd && a[start] === b[start]) start += 1;
  while (Math.min(aEnd, bEnd) > start && a[aEnd - 1] === b[bEnd - 1])
    [aEnd, bEnd] = [aEnd - 1, bEnd - 1];
  const at = (i: number, j: number): number => (i - start) * (bEnd - start + 1) + j - start;
  const common = new Uint16Array(at(aEnd, bEnd) < pairsMax ? at(aEnd, bEnd) + 1 : 0);
  for (let i = aEnd - 1; i >= start && common.length > 0; i--)
    for (let j = bEnd - 1; j >= start; j--)
      common[at(i, j)] =
        a[i] === b[j]
          ? common[at(i + 1, j + 1)] + 1
          : Math.max(common[at(i + 1, j)], common[at(i, j + 1)]);
  const diff = [];
  for (let i = 0, j = 0; i < aEnd || j < bEnd;) {
    if (i < aEnd && j < bEnd && a[i] === b[j]) {
      diff.push(` ${lines.after[j++]}`);
      i += 1;
    } else if (i === aEnd || (j < bEnd && common[at(i, j + 1)] > common[at(i + 1, j)]))
      diff.push(`+${lines.after[j++]}`);
    else diff.push(`-${lines.before[i++]}`);
  }
  return [...diff, ...lines.after.slice(bEnd).map((line) => ` ${line}`)];
}
