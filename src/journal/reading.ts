// Reads: where a wanted entry lies, who is asked for it, and what may be handed out.
//
//   tail in memory  ->  rows of flat files, by position  ->  segments
//   at once             one file a page                      one page a call
//
// Promise: entries come in order without holes, whole and verified, up to the first damaged one; when that is the first
// wanted: Fault storage_damaged naming log, index and offset. A cut, reset, sealing or drop that happens meanwhile
// makes the read begin anew. Left to others: waiting for new entries.

import { Fault } from "../errors.ts";
import type {
  FoundTimestamp,
  LogEntry,
  LogStart,
  ReadRequest,
  ReadResult,
  StatePart,
} from "./journal.ts";
import { isJump, logIndex, offset, type LogIndex } from "../quantities.ts";
import { nextOffsetAt, splitBatches } from "../records/batch-layout.ts";
import { isHole } from "../records/loss-batch.ts";
import { shortageOf, sleep, type World } from "../world.ts";
import { firstExtent, isIoError } from "./bad-sectors.ts";
import type { Disk } from "./disk.ts";
import { readEntries, readPart, type EntriesRead } from "./flat-reading.ts";
import { readLater, windowBytes, type FileReading } from "./frame-reader.ts";
import { batchBytesOf, withOwnBatches } from "./own-batches.ts";
import type { DamagedRange, ReplicaLog } from "./replica-log.ts";
import type { Place, SegmentRead, Segments, Wanted } from "./segments.ts";
import { Semaphore } from "../semaphore.ts";
import { heldResult, type TailCache } from "./tail-cache.ts";
import type { Wal } from "./wal.ts";

const nothing: ReadResult = heldResult([]);
/** Under way at once, of flat files and of segments each. A read brings a whole entry however little was asked for: without a
 *  bound, 200 readers had 200 MB arrive in one turn of the event loop. */
const coldReadsMax = 8;
/** While memory is short, the place of a read stays empty for a while: each is garbage, and together they made 1 GB a second. */
const restBytesPerMs = 65_536;
/** By shortage. While memory was critical, 130 MB a second made the thread wait for eight collections in a row. */
const restFactors = [0, 1, 2, 3, 16, 16];
/** Entries without records that retention reads backwards in search of a jump. A mirror of aborted records has any number. */
const holesMax = 16;

type From = SegmentRead["from"];
type Bounds = Pick<SegmentRead, "endIndex" | "maxBytes" | "dataOnly">;

/** A page, and where the next one begins. */
interface Page extends EntriesRead {
  readonly nextIndex: number;
}

interface ReadingParts {
  readonly world: World;
  readonly disk: Disk;
  readonly wal: Wal;
  readonly segments: Segments;
  readonly cache: TailCache;
  /** A loss was met, perhaps not for the first time. */
  readonly onDamage: (log: ReplicaLog, range: DamagedRange) => void;
}

export class Reading {
  readonly #parts: ReadingParts;
  readonly #flatReads = new Semaphore(coldReadsMax);
  readonly #sealedReads = new Semaphore(coldReadsMax);
  readonly counters = { flatPages: 0, sealedPages: 0 };

  constructor(parts: ReadingParts) {
    this.#parts = parts;
  }

  read(log: ReplicaLog, request: ReadRequest): ReadResult | Promise<ReadResult> {
    const refusal = refuse(log, request.from);
    if (refusal !== null) return Promise.reject(refusal);
    if (isBeyond(log, request)) return nothing;
    return this.#parts.cache.read(log, request) ?? this.#coldInTurn(log, request);
  }

  /** Readers of old data do not hold up followers, who mostly read flat files. */
  #coldInTurn(log: ReplicaLog, request: ReadRequest): Promise<ReadResult> {
    const reads = flatIndex(log, request.from) === null ? this.#sealedReads : this.#flatReads;
    return reads.runUntil(
      () => (log.dropped ? Promise.reject(gone(log)) : this.#cold(log, request)),
      async (read) => this.#restAfter(await read),
    );
  }

  #restAfter({ entries }: ReadResult): Promise<void> | undefined {
    const { world } = this.#parts;
    const factor = restFactors[shortageOf(world)];
    if (factor === 0) return undefined;
    const bytes = batchBytesOf(entries);
    return bytes < restBytesPerMs ? undefined : sleep(world, (factor * bytes) / restBytesPerMs);
  }

  async #cold(log: ReplicaLog, request: ReadRequest): Promise<ReadResult> {
    let from: From = request.from;
    for (;;) {
      const refusal = refuse(log, from);
      if (refusal !== null) throw refusal;
      if (isBeyond(log, { ...request, from })) return nothing;
      const { generation } = log;
      const page = await this.#page(log, from, request);
      if (log.dropped) throw gone(log);
      // A damaged block may begin before the log does.
      const first = page.entries[0]?.index ?? page.damage?.lastIndex ?? page.nextIndex;
      if (log.generation !== generation || first < log.logStart.index) from = request.from;
      else if (page.entries.length > 0) return { ...nothing, entries: page.entries };
      else if (page.damage === null) from = { index: page.nextIndex };
      else throw this.#damaged(log, page.damage);
    }
  }

  #page(log: ReplicaLog, from: From, bounds: Bounds): Promise<Page> {
    const index = flatIndex(log, from);
    return index === null
      ? this.#sealedPage(log, from, bounds)
      : this.#flatPage(log, index, bounds);
  }

  async #sealedPage(log: ReplicaLog, from: From, request: Bounds): Promise<Page> {
    this.counters.sealedPages++;
    const { sealedAs, logId, sealedIndex } = log;
    const endIndex = Math.min(request.endIndex, sealedIndex + 1);
    const { maxBytes, dataOnly } = request;
    const read = { log: sealedAs, logId, from, endIndex, maxBytes, dataOnly };
    const page = await this.#parts.segments.read(read);
    const damage = page.damage?.file === "" ? log.boundHole(page.damage) : page.damage;
    return { ...page, damage, entries: withOwnBatches(page.entries) };
  }

  async #flatPage(log: ReplicaLog, index: number, request: Bounds): Promise<Page> {
    this.counters.flatPages++;
    const file = log.rows.file(index);
    if (file === 0) return { entries: [], damage: rangeAt(log, index), nextIndex: index };
    const { indexes, nextIndex } = wantedRows(log, index, request);
    const { entries, damage } = await this.rows(log, file, indexes);
    if (damage === null) return { entries, damage, nextIndex };
    // The file was sealed and deleted meanwhile: the entry lies elsewhere now.
    if (!log.liesIn(damage.firstIndex, file))
      return { entries, damage: null, nextIndex: damage.firstIndex };
    // The file cannot tell where an entry ends whose head is lost.
    const nextOffset = log.offsetAt(damage.lastIndex + 1);
    return { entries, damage: { ...damage, nextOffset }, nextIndex };
  }

  /** Entries of the flat file with that number. */
  rows(log: ReplicaLog, file: number, indexes: readonly number[]): Promise<EntriesRead> {
    const places = indexes.map((index) => log.rows.at(index));
    return this.#readFile(file, (bytes) => readEntries(bytes, log.replica, places));
  }

  /** A file that is gone meanwhile reads as empty: what was wanted is sealed then. */
  #readFile<T>(number: number, reading: (bytes: number) => FileReading<T>): Promise<T> {
    const { disk, wal } = this.#parts;
    const file = wal.files.find((one) => one.number === number);
    return readLater(reading(file?.bytes ?? 0), (range) => {
      const { length, isBad } = firstExtent(range, file!.probe?.badSectors);
      const read = disk.read(file!.name, range.position, length);
      if (!isBad) return read;
      return read.catch((error: unknown) => {
        if (!isIoError(error)) throw error;
        return new Uint8Array(length);
      });
    });
  }

  #damaged(log: ReplicaLog, range: DamagedRange): Fault {
    // Not a hole, which seems to begin wherever it is read.
    if ("file" in range && range.file !== "") log.narrowDamage(range);
    this.#parts.onDamage(log, range);
    return damagedFault(log, range);
  }

  async findTimestamp(
    log: ReplicaLog,
    { timestamp, fromIndex, endIndex }: Extract<Wanted, { timestamp: number }>,
  ): Promise<FoundTimestamp | null> {
    const found = await this.#find(
      log,
      () => ({ timestamp, fromIndex: Math.max(fromIndex, log.logStart.index), endIndex }),
      (index) =>
        index >= fromIndex &&
        log.rows.takesOffsets(index) &&
        log.rows.maxTimestamp(index) >= timestamp,
    );
    if (found === null || found.index >= endIndex) return null;
    return { index: logIndex(found.index), baseOffset: offset(found.offset) };
  }

  /** A place in segments, or the first of the rows behind them that `matches`. */
  async #find(
    log: ReplicaLog,
    wanted: () => Wanted,
    matches: (index: number) => boolean,
  ): Promise<Place | null> {
    for (;;) {
      const { rows, sealedIndex, logStart } = log;
      const { first } = rows;
      const sealed =
        sealedIndex < logStart.index
          ? null
          : await this.#parts.segments.find(log.sealedName, wanted());
      if (log.dropped) throw gone(log);
      if (sealed !== null) return sealed;
      // Rows that were sealed meanwhile are in neither answer.
      if (log.rows !== rows || rows.first !== first) continue;
      for (let index = first; index < rows.end; index++)
        if (matches(index)) return placeAt(log, index);
      return null;
    }
  }

  async retentionPoint(
    log: ReplicaLog,
    keep: { readonly timestampMin: number | null; readonly bytesMax: number | null },
    endIndex: number,
  ): Promise<LogStart | null> {
    const { timestampMin, bytesMax } = keep;
    const byAge = timestampMin === null ? null : await this.#youngPlace(log, timestampMin);
    const bySize = bytesMax === null ? null : await this.#surplusPlace(log, bytesMax);
    const furthest = (bySize?.index ?? 0) > (byAge?.index ?? 0) ? bySize : byAge;
    if (furthest === null) return null;
    const later = await this.#beforeJumps(log, furthest);
    if (later.index <= log.logStart.index) {
      // Within a cleaned block only the offset moves.
      const moves = later.offset > log.logStart.offset;
      return moves ? { ...log.logStart, offset: offset(later.offset) } : null;
    }
    const place = later.index <= endIndex ? later : await this.#placeOf(log, endIndex);
    const prevTerm = place === null ? null : log.termAt(place.index - 1);
    if (place === null || prevTerm === null || place.index <= log.logStart.index) return null;
    return { index: logIndex(place.index), prevTerm, offset: offset(place.offset) };
  }

  /** The first entry that must stay because of its age. What cannot be read counts as young. */
  async #youngPlace(log: ReplicaLog, timestampMin: number): Promise<Place> {
    const fromIndex = log.logStart.index;
    const found = await this.#find(
      log,
      () => ({ youngerThan: timestampMin, fromIndex, endIndex: log.sealedIndex + 1 }),
      (index) => log.rows.takesOffsets(index) && log.rows.maxTimestamp(index) >= timestampMin,
    );
    const young = found ?? placeAt(log, log.rows.end);
    const lost = log.damagedRanges
      .filter(({ firstIndex }) => firstIndex >= fromIndex && firstIndex < young.index)
      .map(({ firstIndex: index, firstOffset }) => ({ index, offset: firstOffset }));
    return lost.reduce((first, place) => (place.index < first.index ? place : first), young);
  }

  /** The first entry that must stay so that bytesMax are left; null when there are no more. Counted from the log's end,
   *  for what a moved log start has let go of is in sealedBytes until the compactor comes. */
  async #surplusPlace(log: ReplicaLog, bytesMax: number): Promise<Place | null> {
    if (log.liveBytes <= bytesMax) return null;
    let surplus: number | null = null;
    const first = await this.#find(
      log,
      // What was sealed a moment ago counts as rows still.
      () => ({
        keptBytes: bytesMax - log.rows.bytes,
        fromIndex: log.logStart.index,
        endIndex: log.rows.first,
      }),
      (index) => {
        surplus = (surplus ?? log.rows.bytes - bytesMax) - log.rows.batchBytes(index);
        return surplus < 0;
      },
    );
    return first ?? placeAt(log, log.rows.end);
  }

  /** A jump of offsets goes only with a record behind it. A reader that stands before or in it has missed nothing: out of range,
   *  it would go by its reset policy, and skip the new records. Short holes behind it, as a mirror writes them, belong to it. */
  async #beforeJumps(log: ReplicaLog, place: Place): Promise<Place> {
    let end = place.offset;
    for (let holes = 0; holes < holesMax && isJump(place.offset - log.logStart.offset); holes++) {
      const bounds = { endIndex: log.rows.end, maxBytes: 0, dataOnly: false };
      const last = (await this.#page(log, { offset: offset(end - 1) }, bounds)).entries.at(0);
      if (last === undefined) break;
      const before = Math.max(recordsEnd(last, end), log.logStart.offset);
      if (before >= end) break;
      end = before;
      if (isJump(place.offset - end))
        return await this.#beforeJumps(log, { index: last.firstIndex ?? last.index, offset: end });
    }
    return place;
  }

  async #placeOf(log: ReplicaLog, index: number): Promise<Place | null> {
    if (index >= log.rows.first) return placeAt(log, Math.min(index, log.rows.end));
    const bounds = { endIndex: index + 1, maxBytes: 0, dataOnly: false };
    const { entries } = await this.#sealedPage(log, { index }, bounds);
    return entries.length === 0 ? null : { index, offset: entries[0].baseOffset };
  }

  /** One part of the newest whole state; null when that is of another index. */
  async statePart(
    log: ReplicaLog,
    wanted: { readonly index: LogIndex; readonly number: number },
  ): Promise<StatePart | null> {
    const { state, replica, logId } = log;
    if (state?.index !== wanted.index || wanted.number >= state.parts.length) return null;
    const place = state.parts[wanted.number];
    const last = wanted.number === state.parts.length - 1;
    const sealed = { index: wanted.index, part: wanted.number };
    const bytes =
      place === null
        ? (await this.#parts.segments.readPart({ log: replica, logId }, sealed))?.bytes
        : await this.#readFile(place.file, (length) => readPart(length, place));
    if (bytes !== undefined && bytes !== null) return { ...wanted, last, bytes };
    // Another state took its place, or the part was sealed meanwhile.
    if (log.state !== state || state.parts[wanted.number] !== place)
      return this.statePart(log, wanted);
    const detail = `Cannot read the state of ${logId} at ${wanted.index}: part ${wanted.number} is damaged`;
    throw new Fault("storage_damaged", detail, { members: { log: logId, index: wanted.index } });
  }
}

/** Null below the rows of flat files: segments have it. */
function flatIndex({ rows, flatOffset }: ReplicaLog, from: From): number | null {
  if ("index" in from) return from.index >= rows.first ? from.index : null;
  return from.offset >= flatOffset ? rows.findOffset(from.offset) : null;
}

/** Entries from the index on, up to the bounds or to the last one in the same flat file. A consumer's page also ends when much
 *  of other logs has to be read for it: everybody else's wait behind it. */
function wantedRows({ rows }: ReplicaLog, index: number, { endIndex, maxBytes, dataOnly }: Bounds) {
  const end = Math.min(endIndex, rows.end);
  const indexes: number[] = [];
  let next = index;
  let passedBytes = 0;
  for (let bytes = 0; next < end && indexes.length < rowsPerPageMax; next++) {
    if (rows.file(next) !== rows.file(index) || passedBytes > passedBytesMax) break;
    if (dataOnly && !rows.takesOffsets(next)) continue;
    if (dataOnly && next > index) passedBytes += Math.min(rows.gapBefore(next), windowBytes.small);
    bytes += rows.batchBytes(next);
    if (indexes.length > 0 && bytes > maxBytes) break;
    indexes.push(next);
  }
  return { indexes, nextIndex: next };
}

const rowsPerPageMax = 2_000;
const passedBytesMax = 2 * 1024 * 1024;

/** What is known of a lost entry. */
function rangeAt(log: ReplicaLog, index: number): DamagedRange {
  const known = log.damageAt(index);
  const firstOffset = log.rows.baseOffset(index);
  const bounds = { firstIndex: index, lastIndex: index, firstOffset, nextOffset: firstOffset };
  return known ?? { ...bounds, detail: "it is missing" };
}

/** Behind the entry's last record below the offset; without one, where the entry begins. */
function recordsEnd({ batch, baseOffset }: LogEntry, below: number): number {
  const last = splitBatches(batch?.bytes ?? new Uint8Array(0)).findLast(
    (one) => nextOffsetAt(one, 0) <= below && !isHole(one),
  );
  return last === undefined ? baseOffset : nextOffsetAt(last, 0);
}

const placeAt = (log: ReplicaLog, index: number): Place => ({ index, offset: log.offsetAt(index) });

function isBeyond(log: ReplicaLog, { from, endIndex }: { from: From; endIndex: number }): boolean {
  if ("offset" in from) return from.offset >= log.nextOffset;
  return from.index > log.lastIndex || from.index >= endIndex;
}

function refuse({ logId, logStart }: ReplicaLog, from: From): Fault | null {
  const [what, found] =
    "index" in from ? (["index", from.index] as const) : (["offset", from.offset] as const);
  if (found >= logStart[what]) return null;
  const detail = `Cannot read ${logId}: ${what} must be at least ${logStart[what]}, got ${found}`;
  return new Fault("offset_out_of_range", detail, { members: { logStart: logStart.offset } });
}

function damagedFault({ logId: log }: ReplicaLog, range: DamagedRange): Fault {
  const { firstIndex: index, firstOffset: offset, nextOffset, detail } = range;
  const message = `Cannot read ${log}, index ${index}: ${detail}`;
  return new Fault("storage_damaged", message, { members: { log, index, offset, nextOffset } });
}

const gone = ({ logId }: ReplicaLog): Fault =>
  new Fault("unknown_topic_or_partition", `Cannot read ${logId}: it was dropped`);
