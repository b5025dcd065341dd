// The checkpoint: the state of all living logs, the first rows of every flat file.
//
//   row 0   | log | log | ... 1,000 logs |      index 0 of records 3, first offset: the next log number
//   row 1   | log | log | ...
//
//   log     [number, id, incarnation], [term, vote, commit], [start index, term before it, start offset],
//           [last index, last term, next offset, last time], [sealed up to, bytes], configuration, epochs, state, unfinished
//           state, damage, compaction                                               about 120 bytes, packed with msgpackr
//
// Promise: the newest checkpoint and the rows behind it are all that a start needs to know of older files. A log keeps
// its packed bytes until it changes: 10,000 logs take 2.5 ms instead of 46. Left to others: that it is written twice, a
// page apart (frame.ts), and what it is compared with (recovery.ts).

import { pack } from "msgpackr/pack";
import { unpackMultiple } from "msgpackr/unpack";
import { cleanedNumbers, cleanedOf, neverCleaned } from "./cleaning/cleaned.ts";
import { logIndex, offset, localReplicaId, term } from "../quantities.ts";
import { bytesOrNull, controlRow, epochNumbers, epochsOf } from "./control-rows.ts";
import type { LogRow } from "./frame.ts";
import { keepHole, type LogTable, type RowFacts } from "./log-table.ts";
import { ReplicaLog, type DamagedRange, type StoredState } from "./replica-log.ts";

const logsPerRow = 1_000;

/** Rows of a checkpoint. Cost: what changed since the last one is packed, the rest is copied. */
export function checkpointRows(table: LogTable): LogRow[] {
  const logs = [...table.logs.values()].filter((log) => log.declared && !log.dropped);
  const count = Math.max(1, Math.ceil(logs.length / logsPerRow));
  return Array.from({ length: count }, (_, i) => {
    const part = logs.slice(i * logsPerRow, (i + 1) * logsPerRow);
    const place = { index: logIndex(i), offsetCount: count, baseOffset: offset(table.nextLog) };
    const meta = Buffer.concat(part.map((log) => (log.packed ??= packLog(log))));
    return { log: -1, row: controlRow("checkpoint", { ...place, meta }) };
  });
}

/** Adds the logs that a row of a checkpoint names. Entries behind what is sealed are holes until a flat file is found to have
 *  them, parts of states lie in segments until then. */
export function followCheckpoint(table: LogTable, { baseOffset, meta }: RowFacts): void {
  table.nextLog = Math.max(table.nextLog, baseOffset);
  if (meta === null || meta.length === 0) return;
  unpackMultiple(meta, (packedLog: unknown, start = 0, end = meta.length) => {
    const log = unpackLog(packedLog as PackedLog);
    log.packed = meta.subarray(start, end);
    table.logs.set(log.replica, log);
    if (log.sealedAs !== log.replica) table.copied.set(log.sealedAs, log);
  });
}

type PackedState = readonly [index: number, parts: number] | null;
type PackedLog = readonly [
  identity: readonly [number: number, logId: string, incarnation: number],
  hardState: readonly [term: number, vote: number, commit: number],
  start: readonly [index: number, prevTerm: number, offset: number],
  /** `losses` stands only where there were some; a program of level 3 passes over it. */
  last: readonly [index: number, term: number, nextOffset: number, time: number, losses?: number],
  /** `offset` is that of the entry behind; folders of before December 2026 lack it. */
  sealed: readonly [index: number, bytes: number, offset?: number],
  configuration: Uint8Array | null,
  epochs: readonly number[],
  state: PackedState,
  partial: PackedState,
  damage: readonly DamagedRange[],
  /** Of a log that was ever cleaned. */
  compaction?: readonly [sealedAs: number, ...cleaned: number[]],
];

function packLog(log: ReplicaLog): Uint8Array {
  const { hardState: hard, logStart: start } = log;
  const last = [log.lastIndex, log.lastTerm, log.nextOffset, log.lastTime] as const;
  const packed: PackedLog = [
    [log.replica, log.logId, log.incarnation],
    [hard.term, hard.vote, hard.commit],
    [start.index, start.prevTerm, start.offset],
    log.lossesAtEnd === 0 ? last : [...last, log.lossesAtEnd],
    [log.sealedIndex, log.sealedBytes, log.flatOffset],
    log.configuration,
    epochNumbers(log.epochs),
    packState(log.state),
    packState(log.partial),
    log.damagedRanges,
  ];
  if (log.cleaned === neverCleaned) return pack(packed);
  return pack([...packed, [log.sealedAs, ...cleanedNumbers(log.cleaned)]]);
}

const packState = (state: StoredState | null): PackedState =>
  state === null ? null : [state.index, state.parts.length];

function unpackLog(packedLog: PackedLog): ReplicaLog {
  const [[number, logId, incarnation], hard, start, last, sealed, configuration] = packedLog;
  const identity = { logId, incarnation, configuration: bytesOrNull(configuration) };
  const log = new ReplicaLog(localReplicaId(number), identity);
  log.declared = true;
  log.hardState = { term: term(hard[0]), vote: hard[1], commit: logIndex(hard[2]) };
  log.reset({ index: logIndex(start[0]), prevTerm: term(start[1]), offset: offset(start[2]) });
  const [sealedIndex, sealedBytes, flatOffset = start[2]] = sealed;
  log.seal(sealedIndex, sealedBytes);
  log.nextOffset = offset(flatOffset);
  keepHole(log, { endIndex: last[0] + 1, nextOffset: last[2] });
  log.lastIndex = logIndex(last[0]);
  log.lastTerm = term(last[1]);
  log.lastTime = last[3];
  log.lossesAtEnd = last[4] ?? 0;
  log.epochs = epochsOf(packedLog[6]);
  log.state = unpackState(packedLog[7]);
  log.partial = unpackState(packedLog[8]);
  if (packedLog[10] !== undefined) {
    const [sealedAs, ...cleaned] = packedLog[10];
    log.sealedAs = sealedAs;
    log.cleaned = cleanedOf(cleaned);
  }
  for (const range of packedLog[9]) log.noteDamage(range);
  return log;
}

const unpackState = (packed: PackedState): StoredState | null =>
  packed && { index: packed[0], parts: Array.from({ length: packed[1] }, () => null) };
