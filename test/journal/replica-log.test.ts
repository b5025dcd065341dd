import { expect, test } from "bun:test";
import { keepHole } from "../../src/journal/log-table.ts";
import { noEntry, ReplicaLog } from "../../src/journal/replica-log.ts";
import { localReplicaId, logIndex, offset, term } from "../../src/quantities.ts";

test("a commit index that is older than what is sealed has an offset too", () => {
  // The row that told the newer one was damaged, with all rows behind it.
  const identity = { logId: "a/0", incarnation: 1, configuration: null };
  const log = new ReplicaLog(localReplicaId(1), identity);
  keepHole(log, { endIndex: 10, nextOffset: 9 });
  log.seal(9, 900);
  expect(Number(log.offsetAt(4))).toBe(9);
});

const lost = (firstIndex: number, lastIndex: number) => {
  const offsets = { firstOffset: firstIndex - 1, nextOffset: lastIndex };
  return { firstIndex, lastIndex, ...offsets, detail: "flipped" };
};

test("damage ends with the entries that are cut, but a lost vote stays lost", () => {
  const identity = { logId: "a/0", incarnation: 1, configuration: null };
  const log = new ReplicaLog(localReplicaId(1), identity);
  const vote = { ...noEntry, detail: "vote" };
  keepHole(log, { endIndex: 10, nextOffset: 9 });
  for (const range of [vote, lost(1, 2), lost(6, 8), lost(4, 6)]) log.noteDamage(range);
  log.truncateFrom(logIndex(6), offset(5));
  expect(log.damagedRanges).toEqual([vote, lost(1, 2), lost(4, 5)]);
  log.reset({ index: logIndex(4), prevTerm: term(2), offset: offset(3) });
  expect(log.damagedRanges).toEqual([vote]);
});
