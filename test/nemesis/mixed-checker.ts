// Judges what each kind of client was told against the committed records that were read when all was quiet.
//
// Promise: pure; each check returns its violations. A client that achieved nothing is one, so no check passes for lack of data.

export interface Stored {
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
}

export interface Write {
  /** "CLIENT N": used once, and N rises. It goes to each of the topics, or to none. */
  readonly value: string;
  readonly topics: readonly string[];
  /** "refused": it certainly does not count. "aborted": nor does it, because its client chose so. */
  readonly outcome: "acknowledged" | "refused" | "aborted" | "unknown";
  /** Its place in the first of the topics, where the client was told one. */
  readonly told?: Pick<Stored, "partition" | "offset"> | null;
}

/** The writes of one client: there once and as told if acknowledged, never if refused, in all their topics or none, in order. */
export function checkWrites(
  writes: readonly Write[],
  logs: ReadonlyMap<string, readonly Stored[]>,
): string[] {
  const stored = new Map(Array.from(logs, ([topic, log]) => [topic, Map.groupBy(log, valueOf)]));
  const violations: string[] = [];
  const newest = new Map<number, number>();
  const numberOf = ({ value }: Write): number => Number(value.split(" ")[1]);
  const inOrder = writes.toSorted((a, b) => numberOf(a) - numberOf(b));
  for (const { value, topics, outcome, told } of inOrder) {
    const found = topics.map((topic) => stored.get(topic)!.get(value) ?? []);
    const unknown = Math.min(1, found[0].length);
    const wanted = { acknowledged: 1, refused: 0, aborted: 0, unknown }[outcome];
    if (found.some(({ length }) => length !== wanted)) {
      const counts = topics.map((topic, at) => `${found[at].length} times in ${topic}`);
      violations.push(`${value} was ${outcome}, and stands ${counts.join(", ")}`);
    } else if (outcome === "acknowledged") {
      const [[{ partition, offset }]] = found;
      if (told && (told.partition !== partition || told.offset !== offset))
        violations.push(`${textOf(found[0][0])} was told ${told.partition}/${told.offset}`);
      if (offset < (newest.get(partition) ?? 0)) violations.push(`${value} is out of order`);
      newest.set(partition, offset);
    }
  }
  return newest.size === 0 ? [...violations, "nothing was written"] : violations;
}

/** A tail saw each partition as it is: every record once, in order. */
export function checkTail(seen: readonly Stored[], log: readonly Stored[]): string[] {
  return firstDifference(byPartition(seen).map(textOf), byPartition(log).map(textOf));
}

/** An exactly-once copy has each partition's values once, in order. */
export function checkCopy(copy: readonly Stored[], log: readonly Stored[]): string[] {
  return firstDifference(byPartition(copy).map(valueOf), byPartition(log).map(valueOf));
}

/** The members of a group saw every record at least once, and no other. */
export function checkGroup(
  members: readonly (readonly Stored[])[],
  log: readonly Stored[],
): string[] {
  const [seen, stored] = [members.flat(), log].map((records) => new Set(records.map(textOf)));
  return [
    ...(members.some(({ length }) => length === 0) ? ["a member saw nothing"] : []),
    ...Array.from(stored.difference(seen), (record) => `nobody saw ${record}`),
    ...Array.from(seen.difference(stored), (record) => `saw ${record}, which is not committed`),
  ];
}

/** A null value deletes the key. */
export type Update = readonly [key: string, value: string | null];

/** A compacted log has the newest value of each key, no deleted key, and fewer records than were written. */
export function checkTable(written: readonly Update[], log: readonly Update[]): string[] {
  const [found, wanted] = [log, written].map((updates) =>
    [...new Map(updates)]
      .flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`))
      .sort(),
  );
  return [
    ...firstDifference(found, wanted),
    ...(log.length < written.length ? [] : ["nothing was compacted"]),
  ];
}

function firstDifference(found: readonly string[], wanted: readonly string[]): string[] {
  for (let at = 0; at < Math.max(found.length, wanted.length); at += 1)
    if (found[at] !== wanted[at])
      return [`wanted ${wanted[at] ?? "no more"}, found ${found[at] ?? "no more"}`];
  return [];
}

const byPartition = (records: readonly Stored[]) =>
  records.toSorted((a, b) => a.partition - b.partition);
const valueOf = ({ value }: Stored): string => value;
const textOf = ({ partition, offset, value }: Stored): string =>
  `${value} at ${partition}/${offset}`;
