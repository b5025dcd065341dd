// How the logs leave a full flat file, so that it can be deleted.
//
//   committed, and next to what is sealed already --> segments (compactor.ts), then a row `sealed`
//   everything else that lives                    --> written again into the active file (`moved`): no file waits for a quorum
//
// Promise: the rows are durable before the file goes; what dies or is cut meanwhile is left out. Left to others: when,
// and the segments themselves.

import { controlRow, damageRow, movedRow, packSealed, type SealedTo } from "./control-rows.ts";
import type { LogRow } from "./frame.ts";
import { nowhere, type LogTable } from "./log-table.ts";
import type { Reading } from "./reading.ts";
import type { DamagedRange, ReplicaLog } from "./replica-log.ts";
import type { Sealed, SealJob, SealRange } from "./segments.ts";
import type { Wal, WalFile } from "./wal.ts";
import type { Writer } from "./writer.ts";

export interface FullFilesParts {
  readonly wal: Wal;
  readonly table: LogTable;
  readonly writer: Writer;
  readonly reading: Reading;
  readonly onDamage: (log: ReplicaLog, range: DamagedRange) => void;
}

/** Bytes of entries that are written again with one flush. */
const movedBytesMax = 4 * 1024 * 1024;

export class FullFiles {
  readonly #parts: FullFilesParts;
  /** Files that were left. */
  sealed = 0;

  constructor(parts: FullFilesParts) {
    this.#parts = parts;
  }

  /** Oldest first. Never the newest, also when it was given up on a full disk: the checkpoint of the next one is not
   *  written yet, so what it says of votes and log starts stands nowhere else. */
  full(): readonly WalFile[] {
    return this.#parts.wal.files.slice(0, -1);
  }

  /** What lives in the file, is committed and continues what is sealed; and the states that have parts in it. Cost:
   *  every log and each of these entries once. */
  living({ name, number, endNumber, probe }: WalFile): SealJob {
    const logs = [...this.#parts.table.logs.values()];
    const ranges = logs.flatMap((log) =>
      rangesIn(log, number).map((range) => withTerms(range, log)),
    );
    return { files: [{ name, endNumber, badSectors: probe?.badSectors }], logs: ranges };
  }

  /** The ranges are sealed: everything else moves, and the file is deleted. */
  async leave(file: WalFile, { logs }: SealJob, sealed: Sealed): Promise<void> {
    const { table, wal } = this.#parts;
    for (const range of sealed.damage) this.#lose(table.sealedAs(range.log), range);
    const bytes = new Map(sealed.logs.map((log) => [log.log, log.bytes]));
    const ends = logs.flatMap(({ log, lastIndex }) => {
      const owner = table.sealedAs(log);
      return owner === undefined ? [] : [[owner.replica, lastIndex, bytes.get(log) ?? 0] as const];
    });
    await this.noteSealed(ends);
    for (const log of table.logs.values()) {
      await this.#move(log, file);
      for (const state of [log.state, log.partial])
        state?.parts.forEach((part, i) => {
          if (part?.file === file.number) state.parts[i] = null;
        });
    }
    // What lies below a start that is not durable yet was left out, and would be missed after a crash.
    await this.#parts.writer.syncStarts();
    await wal.remove(file);
    this.sealed++;
  }

  /** Segments hold these logs up to there: durable when it settles. */
  async noteSealed(ends: readonly SealedTo[]): Promise<void> {
    const row = controlRow("sealed", { meta: packSealed(ends) });
    // No flat file will tell a start where a hole right behind begins (recovery.ts).
    const holes = () =>
      ends.flatMap(([log, lastIndex]) => {
        const range = this.#parts.table.logs.get(log)?.damageAt(lastIndex + 1);
        return range === undefined ? [] : { log, row: damageRow(range) };
      });
    if (ends.length > 0) await this.#parts.writer.note(() => [...holes(), { log: -1, row }]);
  }

  /** Writes again what the file still has of a log. */
  async #move(log: ReplicaLog, file: WalFile): Promise<void> {
    const { reading, writer } = this.#parts;
    for (let indexes = rowsIn(log, file); indexes.length > 0; indexes = rowsIn(log, file)) {
      const { entries, damage } = await reading.rows(log, file.number, indexes);
      const rows = entries.map((entry): LogRow => ({ log: log.replica, row: movedRow(entry) }));
      // A newer term may have put a whole entry in its place meanwhile.
      if (damage !== null && log.liesIn(damage.firstIndex, file.number)) this.#lose(log, damage);
      await writer.note(rows);
    }
  }

  /** Its place is kept, for ever. */
  #lose(log: ReplicaLog | undefined, range: DamagedRange): void {
    if (log === undefined) return;
    const end = Math.min(range.lastIndex + 1, log.rows.end);
    for (let index = Math.max(range.firstIndex, log.rows.first); index < end; index++) {
      const row = log.rows.at(index);
      log.rows.set(row, row.kind, nowhere);
    }
    // The file cannot tell the offsets of entries whose heads are lost.
    const [firstOffset, nextOffset] = [log.offsetAt(range.firstIndex), log.offsetAt(end)];
    this.#parts.onDamage(log, { ...range, firstOffset, nextOffset });
  }
}

function rangesIn(log: ReplicaLog, file: number): SealRange[] {
  const { rows, replica, logId, hardState } = log;
  let end = rows.first;
  const last = Math.min(rows.end - 1, hardState.commit);
  while (end <= last && (rows.file(end) === file || rows.file(end) === 0)) end++;
  const states = [log.state, log.partial].flatMap((state) =>
    state?.parts.some((part) => part?.file === file) === true ? [state.index] : [],
  );
  if (end === rows.first && states.length === 0) return [];
  const range = { log: replica, logId, firstIndex: rows.first, lastIndex: end - 1, states };
  if (log.sealedAs === replica) return [range];
  return [
    { ...range, lastIndex: rows.first - 1 },
    { ...range, log: log.sealedAs, rowsOf: replica, states: [] },
  ];
}

function withTerms(range: SealRange, log: ReplicaLog): SealRange {
  const length = range.lastIndex - range.firstIndex + 1;
  return { ...range, terms: Array.from({ length }, (_, i) => log.termAt(range.firstIndex + i)) };
}

/** A page of indexes whose entries lie in the file. */
function rowsIn({ rows }: ReplicaLog, file: WalFile): number[] {
  const indexes: number[] = [];
  let bytes = 0;
  for (let index = rows.first; index < rows.end && bytes < movedBytesMax; index++) {
    if (rows.file(index) !== file.number) continue;
    indexes.push(index);
    bytes += rows.batchBytes(index);
  }
  return indexes;
}
