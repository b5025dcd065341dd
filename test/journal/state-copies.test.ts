import { expect, spyOn, test } from "bun:test";

import { storageFault } from "../../src/journal/disk.ts";
import type { LogTable } from "../../src/journal/log-table.ts";
import { MemoryDisk } from "../../src/journal/memory-disk.ts";
import { ReplicaLog } from "../../src/journal/replica-log.ts";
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
