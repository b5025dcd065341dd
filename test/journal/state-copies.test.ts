import { expect, spyOn, test } from "bun:test";

import { emptyEntry } from "../../src/journal/lost-entries.ts";
import { storageFault } from "../../src/journal/disk.ts";
import type { LogTable } from "../../src/journal/log-table.ts";
import { MemoryDisk } from "../../src/journal/memory-disk.ts";
import { noEntry, ReplicaLog } from "../../src/journal/replica-log.ts";
import { StateFiles } from "../../src/journal/state-copies.ts";
import { localReplicaId, logIndex, offset, term } from "../../src/quantities.ts";

test("an accepted loss gives up a copy that cannot be read only if a run has reported it", async () => {
  const disk = new MemoryDisk();
  const files = new StateFiles({ disk, table: {} as LogTable });
  const log = new ReplicaLog(localReplicaId(1), {
    logId: "t",
    incarnation: 1,
    configuration: null,
  });
  const index = logIndex(5);
  log.reset({ index: logIndex(6), prevTerm: term(1), offset: offset(9) });
  await files.write(log, index, [{ index, number: 0, last: true, bytes: Uint8Array.of(7) }]);
  const cause = Object.assign(new Error("i/o error"), { code: "EIO" });
  const read = spyOn(disk, "read");

  read.mockRejectedValueOnce(storageFault("read", cause));
  await files.giveUp([log]).catch(() => undefined);
  expect(await files.find(log)).toEqual({ index, isGivenUp: false });

  await files.mark(log.replica);
  read.mockRejectedValueOnce(storageFault("read", cause));
  await files.giveUp([log]);
  expect(await files.find(log)).toEqual({ index, isGivenUp: true });
});

/** Its entries have these terms. */
function logOf(terms: readonly number[]): ReplicaLog {
  const identity = { logId: "t", incarnation: 1, configuration: null };
  const log = new ReplicaLog(localReplicaId(1), identity);
  for (const [i, one] of terms.entries()) {
    const place = { index: logIndex(i + 1), term: term(one), baseOffset: offset(0) };
    log.endWith(emptyEntry({ ...place, offsetCount: 0, time: 0 }));
  }
  return log;
}

const lostEntry = { ...noEntry, firstIndex: 2, lastIndex: 2 };

test.each([
  ["serves the log that it was made of", [1, 2, 3], null, true],
  ["does not serve one with a later term there", [1, 3, 3], null, false],
  ["does not serve one with an earlier term there", [1, 1], null, false],
  ["serves one that has lost its end", [1], null, true],
  ["serves one that has filled its lost end", [1, 3, 3], noEntry, true],
  ["serves one that has a hole there", [1, 1, 3], lostEntry, true],
])("a copy at entry 2 of term 2 %s", async (_, terms, lost, serves) => {
  const files = new StateFiles({ disk: new MemoryDisk(), table: {} as LogTable });
  const index = logIndex(2);
  const part = { index, number: 0, last: true, bytes: Uint8Array.of(7) };
  await files.write(logOf([1, 2]), index, [part]);
  const log = logOf(terms);
  if (lost !== null) log.noteDamage({ ...lost, detail: "lost" });
  expect(await files.find(log)).toEqual(serves ? { index, isGivenUp: false } : null);
});

test("an accepted loss keeps a copy whose read came back short, as before a failing sector", async () => {
  const disk = new MemoryDisk();
  const files = new StateFiles({ disk, table: {} as LogTable });
  const [log, index] = [logOf([]), logIndex(5)];
  log.reset({ index: logIndex(6), prevTerm: term(1), offset: offset(9) });
  await files.write(log, index, [{ index, number: 0, last: true, bytes: new Uint8Array(9_000) }]);
  const read = disk.read.bind(disk);
  spyOn(disk, "read").mockImplementation((name, position, length) =>
    read(name, position, position < 4096 ? Math.min(length, 4096 - position) : length),
  );
  await files.giveUp([log]);
  expect(await files.find(log)).toEqual({ index, isGivenUp: false });
});
