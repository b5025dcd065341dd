// Is a torn tail told from damage? Random frames, then one crash (any subset of the last frame's sectors) or one fault in
// what was answered. SEEDS=n runs n seeds of 1,000 cases each; 150 were run when this was written.

import { describe, expect, test } from "bun:test";
import { crc32c } from "../../src/bytes/crc32c.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { bytesOf } from "../../src/journal/disk.ts";
import {
  alignUp,
  encodeFrame,
  frameAlignment,
  frameFlags,
  type LogRow,
} from "../../src/journal/frame.ts";
import { readNow } from "../../src/journal/frame-reader.ts";
import { scanWal, type Frame, type LostFrames, type ScanEnd } from "../../src/journal/wal-scan.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";

const seeds = Number(process.env["SEEDS"] ?? 3);
const casesPerSeed = 1_000;
const sector = 512;

class Draw {
  #state: number;
  constructor(seed: number) {
    this.#state = seed;
  }
  /** In [0, 1): mulberry32. */
  next(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let t = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  }
  below(n: number): number {
    return Math.floor(this.next() * n);
  }
}

/** Some values hold long runs of zeros: what a torn write looks like. */
function value(draw: Draw, bytes: number): Uint8Array {
  const zeros = draw.next() < 0.2;
  return new Uint8Array(bytes).map((_, i) => (zeros && i % 3_000 < 1_400 ? 0 : draw.below(256)));
}

function dataRow(draw: Draw, at: number): LogRow {
  const bytes = draw.below(4) === 0 ? draw.below(9_000) : draw.below(300);
  const records = [{ key: null, value: value(draw, bytes), headers: [], timestamp: 1 }];
  const batch = new Uint8Array(batchBytes(records));
  buildBatch(batch, records);
  stampBatch(batch, 0, { baseOffset: at, leaderEpoch: 3 });
  const place = { index: logIndex(at + 1), term: term(3), baseOffset: offset(at), offsetCount: 1 };
  const stamps = { time: 1_767_225_600_000, maxTimestamp: 1_767_225_600_000 };
  const meta = draw.below(5) === 0 ? value(draw, 20) : null;
  return {
    log: draw.below(5),
    row: { ...place, ...stamps, kind: 0, meta, batch: privateSlice(batch) },
  };
}

interface Written {
  readonly from: number;
  readonly end: number;
  readonly rows: readonly LogRow[];
}

function drawFile(draw: Draw, flags: number): { file: Uint8Array; frames: Written[] } {
  const frames: Written[] = [];
  const pieces: [number, Uint8Array][] = [];
  let at = 0;
  let next = 0;
  for (let number = 0, count = 2 + draw.below(5); number < count; number++) {
    const rows = Array.from({ length: 1 + draw.below(4) }, () => dataRow(draw, next++));
    const frame = encodeFrame(rows, { salt: 77n, number, position: at, flags });
    let position = at;
    for (const piece of frame.pieces) {
      pieces.push([position, bytesOf(piece)]);
      position += bytesOf(piece).length;
    }
    frames.push({ from: at, end: frame.end, rows });
    at = alignUp(frame.end, frameAlignment);
  }
  const file = new Uint8Array(at);
  for (const [position, bytes] of pieces) file.set(bytes, position);
  // Earlier versions did not fill the last page.
  return { file: draw.next() < 0.5 ? file : file.slice(0, frames.at(-1)!.end), frames };
}

function scanned(file: Uint8Array, batches: "last" | "all" = "all") {
  const frames: Frame[] = [];
  const lost: LostFrames[] = [];
  const end: ScanEnd = readNow(
    scanWal({
      bytes: file.length,
      endNumber: Infinity,
      batches,
      follow: (item) => (item.kind === "frame" ? frames.push(item) : lost.push(item)),
    }),
    ({ position, length }) => file.slice(position, position + length),
  );
  return { frames, lost, end, damaged: frames.flatMap((frame) => frame.damaged) };
}

/** Any subset of the last frame's sectors never reached the disk, and the file may be shorter. */
function crashed(draw: Draw, file: Uint8Array, last: Written): Uint8Array {
  const found = file.slice();
  for (let at = last.from; at < last.end; at += sector)
    if (draw.next() < 0.4) found.fill(0, at, Math.min(at + sector, last.end));
  const cut = draw.next() < 0.3 ? last.from + draw.below(file.length - last.from) : file.length;
  return found.subarray(0, cut);
}

function judgeCrash(draw: Draw): string {
  const { file, frames } = drawFile(draw, frameFlags.synced);
  const found = crashed(draw, file, frames.at(-1)!);
  const missing = found.length < file.length || Buffer.compare(found, file) !== 0;
  const { frames: read, lost, end, damaged } = scanned(found);
  const clean = lost.length === 0 && damaged.length === 0;
  if (clean && read.length === frames.length) return "every row could be read";
  const forgotten = clean && read.length === frames.length - 1;
  if (missing && forgotten && (end.nextNumber ?? 0) === frames.length - 1) return "torn, forgotten";
  return "WRONG crash";
}

/** One bit, or one sector of rubbish, anywhere in what was answered. */
function damage(draw: Draw, file: Uint8Array, frame: Written): boolean {
  const at = frame.from + draw.below(frame.end - frame.from);
  const rubbish = draw.next() < 0.3;
  if (!rubbish) file[at] ^= 1 << draw.below(8);
  const first = at - (at % sector);
  const end = Math.min(first + sector, frame.end);
  if (rubbish) for (let i = first; i < end; i++) file[i] = draw.below(256);
  return rubbish;
}

function holdsZeros({ rows }: Written): boolean {
  const text = "\0".repeat(sector);
  return rows.some(({ row }) => Buffer.from(row.batch!.bytes).includes(text));
}

function judgeDamage(draw: Draw): string {
  const { file, frames } = drawFile(draw, frameFlags.synced);
  const number = draw.below(frames.length);
  const hit = frames[number];
  const rubbish = damage(draw, file, hit);
  const { frames: read, lost, end, damaged } = scanned(file);
  if (read.length === frames.length && lost.length === 0) {
    const named = damaged.every(({ head }) => hit.rows.some(({ row }) => row.index === head.index));
    return named && (rubbish || damaged.length <= 1) ? "the row is named" : "WRONG name";
  }
  const last = hit === frames.at(-1);
  const place = lost.length === 1 && lost[0].position === hit.from && damaged.length === 0;
  if (place && rubbish && read.length === frames.length - 1)
    return "both copies: its place is named";
  if (last && end.torn && holdsZeros(hit)) return "KNOWN: a last batch that holds 512 zeros";
  return "WRONG damage";
}

test("a frame fills its last page, so that no later write touches it", () => {
  const place = { salt: 77n, number: 1, position: 0, flags: 0 };
  const { pieces, end } = encodeFrame([dataRow(new Draw(1), 0)], place);
  expect(Buffer.concat(pieces.map(bytesOf)).length).toBe(alignUp(end, frameAlignment));
});

describe("a flat file is read", () => {
  test(`crashes and faults are told apart (${seeds * casesPerSeed} cases)`, () => {
    const tally = new Map<string, number>();
    for (let seed = 1; seed <= seeds; seed++) {
      const draw = new Draw(seed);
      for (let i = 0; i < casesPerSeed; i++) {
        const verdict = i % 2 === 0 ? judgeCrash(draw) : judgeDamage(draw);
        tally.set(verdict, (tally.get(verdict) ?? 0) + 1);
        expect(verdict, `seed ${seed}, case ${i}`).not.toStartWith("WRONG");
      }
    }
    if (process.env["SEEDS"] !== undefined) console.log(Object.fromEntries(tally));
  }, 600_000);

  test("under durability os it ends before the first bad frame, and nothing behind counts", () => {
    const draw = new Draw(9);
    for (let i = 0; i < 300; i++) {
      const { file, frames } = drawFile(draw, frameFlags.relaxed);
      const from = draw.below(frames.length);
      const found = file.slice();
      for (const frame of frames.slice(from))
        for (let at = frame.from; at < frame.end; at += sector)
          if (draw.next() < 0.3) found.fill(0, at, Math.min(at + sector, frame.end));
      const { frames: read, lost, damaged } = scanned(found, "last");
      expect(lost.length + damaged.length).toBe(0);
      expect(read.length).toBeGreaterThanOrEqual(from);
      read.forEach((frame, k) => expect(frame.number).toBe(k));
    }
  });

  test("what a newer file begins with is void here, and what it wants and is not here is lost", () => {
    const { file, frames } = drawFile(new Draw(4), frameFlags.synced);
    const ask = (endNumber: number) => {
      const seen: (Frame | LostFrames)[] = [];
      const options = { bytes: file.length, batches: "last" as const };
      readNow(scanWal({ ...options, endNumber, follow: (item) => seen.push(item) }), (range) =>
        file.slice(range.position, range.position + range.length),
      );
      return seen;
    };
    expect(ask(frames.length - 1).map((item) => item.kind)).toEqual(
      frames.slice(1).map(() => "frame"),
    );
    expect(ask(frames.length + 3).at(-1)?.kind).toBe("lost");
    expect(ask(0)).toEqual([]);
  });
});

test.each<[string, (header: DataView) => void]>([
  ["more rows than its heads can hold", (header) => header.setUint32(36, 100_000, true)],
  ["heads that end within it", (header) => header.setUint32(32, 0, true)],
  ["a frame that ends where it begins", (header) => header.setFloat64(40, -256, true)],
  ["a body without an end", (header) => header.setFloat64(40, Infinity, true)],
  ["no number", (header) => header.setFloat64(16, NaN, true)],
])("a header whose sums hold is damage if it tells of %s", (_, change) => {
  const draw = new Draw(1);
  const file = new Uint8Array(3 * frameAlignment);
  for (const number of [0, 1, 2]) {
    const { log, row } = dataRow(draw, number);
    const position = number * frameAlignment;
    const at = { salt: 77n, number, position, flags: frameFlags.synced };
    const { pieces } = encodeFrame([{ log, row: { ...row, meta: null, batch: null } }], at);
    const a = bytesOf(pieces[0]);
    const header = new DataView(a.buffer);
    if (number === 1) change(header);
    header.setUint32(48, crc32c(a.subarray(64, header.getUint32(32, true))), true);
    header.setUint32(4, crc32c(a.subarray(8, 64)), true);
    for (const copy of [position, position + a.length]) file.set(a, copy);
  }
  const seen: string[] = [];
  const follow = ({ kind }: Frame | LostFrames) =>
    expect(seen.push(kind), "it goes round in circles").toBeLessThan(10);
  readNow(scanWal({ bytes: file.length, batches: "all", endNumber: Infinity, follow }), (range) =>
    file.slice(range.position, range.position + range.length),
  );
  expect(seen).toEqual(["frame", "lost", "frame"]);
});
