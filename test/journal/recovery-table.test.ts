// What a start finds, and what it does: each case harms exactly one thing, on real files and on the simulated disk.
//
//   wal-1   checkpoint | a1 b1 | a2 | b2 | a3 ...  full          wal-2   checkpoint | ... | a9 | b9       wal-3   empty
//
// Two logs, an entry a flush; nothing is sealed, so that all of it is read at the start.

import { describe, expect, setDefaultTimeout, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { Fault } from "../../src/errors.ts";
import { folderStore } from "../../src/journal/folder-store.ts";
import { readNow } from "../../src/journal/frame-reader.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { hardStateRow } from "../../src/journal/flush.ts";
import { bytesOf } from "../../src/journal/disk.ts";
import { alignUp, encodeFrame, frameAlignment } from "../../src/journal/frame.ts";
import { createReplicaHost } from "../../src/consensus/host.ts";
import type { StateMachine } from "../../src/consensus/replica.ts";
import { partsOf, whole } from "../../src/consensus/state-parts.ts";
import { rowKinds } from "../../src/journal/control-rows.ts";
import type { ReplicaLog } from "../../src/journal/replica-log.ts";
import type { Store } from "../../src/journal/store.ts";
import { scanWal, type Frame } from "../../src/journal/wal-scan.ts";
import { walNumber } from "../../src/journal/wal.ts";
import {
  logIndex,
  offset,
  offsetsSkipped,
  term,
  termsToSkipMax,
  type LocalReplicaId,
} from "../../src/quantities.ts";
import { batchBytesAt } from "../../src/records/batch-layout.ts";
import { endedAtLoss } from "../../src/records/loss-batch.ts";
import { systemWorld as world } from "../../src/world.ts";
import { contentOf, entryOf, releaseAll } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";
import { openFlatFile } from "../../src/journal/flat-file.ts";
import { flatFile } from "../../src/journal/memory-store.ts";
import { salvage, type SalvageParts } from "../../src/journal/salvage.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";

// Real files and Workers on a machine that others use too.
setDefaultTimeout(30_000);

const slabs = createSlabPool();

/** The flat files, whatever they lie on. */
interface Ground {
  store(): Store;
  readers(): Pick<SalvageParts, "files" | "openFlat">;
  names(): string[];
  read(name: string): Uint8Array;
  write(name: string, bytes: Uint8Array): void;
  remove(name: string): void;
  end(): void;
}

function folder(): Ground {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-table-"));
  return {
    store: () => folderStore({ dir, slabs }),
    readers() {
      // As --accept-loss does: the journal may have closed before its Worker made the folder.
      mkdirSync(join(dir, "segments"), { recursive: true });
      return {
        files: new LibsqlFiles(join(dir, "segments")),
        openFlat: (name) => openFlatFile(join(dir, name)),
      };
    },
    names: () =>
      readdirSync(dir)
        .filter((name) => walNumber(name) !== null && statSync(join(dir, name)).size > 0)
        .sort(),
    read: (name) => new Uint8Array(readFileSync(join(dir, name))),
    write: (name, bytes) => writeFileSync(join(dir, name), bytes),
    remove: (name) => unlinkSync(join(dir, name)),
    end: () => rmSync(dir, { recursive: true }),
  };
}

function simulated(): Ground {
  const store = new SimulatedStore({ random: () => 0.5 });
  const { files } = store.disk;
  return {
    store: () => store,
    readers: () => ({
      files: store.segments.files,
      openFlat: (name) => flatFile(store.disk, name),
    }),
    names: () => [...files].flatMap(([name, { length }]) => (length > 0 ? [name] : [])).sort(),
    read: (name) => files.get(name)!.read(0, files.get(name)!.length),
    write(name, bytes) {
      const file = files.get(name)!;
      file.write(0, [bytes]);
      file.length = bytes.length;
    },
    remove: (name) => void files.delete(name),
    end: () => undefined,
  };
}

const entriesPerFile = 6;
const count = 9;

const sealsNothing = new Fault("storage_full", "Nothing is sealed here");

/** Nothing leaves the flat files. */
function unsealed({ disk, segments }: Store): Store {
  return {
    disk,
    segments: {
      dead: false,
      open: (logs) => segments.open(logs),
      write: () => Promise.reject(sealsNothing),
      merge: () => Promise.resolve(false),
      clean: () => Promise.reject(sealsNothing),
      adopt: () => Promise.reject(sealsNothing),
      spans: (log) => segments.spans(log),
      read: (read) => segments.read(read),
      readPart: (name, part) => segments.readPart(name, part),
      find: (name, wanted) => segments.find(name, wanted),
      drop: (dead) => segments.drop(dead),
      close: () => segments.close(),
    },
  };
}

function open(ground: Ground): Promise<Journal> {
  const settings = { fileRowsMax: entriesPerFile * 4 - 2, freeBytesMin: 0, cacheBytesMax: 0 };
  return openJournal({
    world,
    store: unsealed(ground.store()),
    slabs,
    ...settings,
  });
}

const [a, b] = [0 as LocalReplicaId, 1 as LocalReplicaId];
const planAt = (index: number) => ({ index, term: 1, baseOffset: index - 1, bytes: 300 });

async function append(journal: Journal, replica: LocalReplicaId, index: number): Promise<void> {
  const entries = [entryOf(slabs, planAt(index))];
  // Committed, or it would be written again when its file is full.
  const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
  const done = journal.enqueue({ replica, entries, hardState });
  releaseAll(entries);
  await done;
}

async function written(ground: Ground): Promise<void> {
  const journal = await open(ground);
  for (const logId of ["a/0", "b/0"]) journal.createReplica({ logId, incarnation: 1 });
  for (let index = 1; index <= count; index++)
    for (const log of [a, b]) await append(journal, log, index);
  await journal.close();
}

function framesOf(ground: Ground, name: string): Frame[] {
  const bytes = ground.read(name);
  const frames: Frame[] = [];
  const follow = (item: { kind: string }) =>
    void (item.kind === "frame" && frames.push(item as Frame));
  const options = { bytes: bytes.length, endNumber: Infinity, follow };
  readNow(scanWal({ ...options, batches: "last" }), ({ position, length }) =>
    bytes.slice(position, position + length),
  );
  return frames;
}

/** Changes the bytes of one file. */
function harm(
  ground: Ground,
  name: string,
  change: (bytes: Uint8Array, frames: Frame[]) => void,
): void {
  const bytes = ground.read(name);
  change(bytes, framesOf(ground, name));
  ground.write(name, bytes);
}

const spoil = (bytes: Uint8Array, at: number): void => void (bytes[at] ^= 0xff);

function spoilHeads(bytes: Uint8Array, frame: Frame, copies: readonly (1 | 2)[]): void {
  const { position, headsBytes, bodyBytes } = frame;
  for (const copy of copies) spoil(bytes, position + 20 + (copy - 1) * (headsBytes + bodyBytes));
}

/** Of each entry: its index when it is served as it was written, else the code of the refusal. */
async function served(journal: Journal, replica: LocalReplicaId): Promise<(number | string)[]> {
  const found: (number | string)[] = [];
  for (let index = 1; index <= journal.state(replica).lastIndex; index++) {
    const request = { replica, from: { index: logIndex(index) }, endIndex: logIndex(index + 1) };
    try {
      const page = await journal.read({ ...request, maxBytes: 1e6, dataOnly: false });
      expect(Buffer.compare(page.entries[0].batch!.bytes, contentOf(planAt(index)))).toBe(0);
      page.release();
      found.push(index);
    } catch (thrown) {
      if (!(thrown instanceof Fault)) throw thrown;
      found.push(thrown.code);
    }
  }
  return found;
}

const all = Array.from({ length: count }, (_, i) => i + 1);
const without = (...lost: number[]): (number | string)[] =>
  all.map((index) => (lost.includes(index) ? "storage_damaged" : index));
/** Indexes of what each log has lost; null: a vote may be. */
const lossesOf = (journal: Journal): (number | null)[][] =>
  [a, b].map((log) => journal.state(log).damage.map(({ index }) => index as number | null));

interface Case {
  readonly found: string;
  readonly harm: (ground: Ground, files: readonly string[]) => void;
  /** What is served of both logs, and what the journal knows to be lost; or the file that the refusal names. */
  readonly outcome:
    | {
        readonly a: (number | string)[];
        readonly b: (number | string)[];
        readonly lost: (number | null)[][];
      }
    | { readonly halts: (files: readonly string[]) => string };
  /** Health tells of it. */
  readonly told?: string;
}

const cases: readonly Case[] = [
  {
    found: "the last flush is cut off: it is forgotten",
    harm: (ground, files) =>
      harm(ground, files.at(-1)!, (bytes, frames) => bytes.fill(0, frames.at(-1)!.position)),
    outcome: { a: all, b: all.slice(0, -1), lost: [[], []] },
  },
  {
    found: "one copy of heads is bad: the other counts",
    harm: (ground, files) =>
      harm(ground, files[0], (bytes, frames) => spoilHeads(bytes, frames[3], [1])),
    outcome: { a: all, b: all, lost: [[], []] },
    told: "One copy of heads",
  },
  {
    found: "one copy of heads names another format: the other counts",
    harm: (ground, files) => harm(ground, files.at(-1)!, (bytes) => void (bytes[0] ^= 2)),
    outcome: { a: all, b: all, lost: [[], []] },
    told: "One copy of heads",
  },
  {
    found: "a batch fails its sum: reads there fail, all else is served",
    harm: (ground, files) =>
      harm(ground, files[0], (bytes, frames) =>
        spoil(bytes, entryIn(frames, a, 2).batchPosition + 99),
      ),
    outcome: { a: without(2), b: all, lost: [[2], []] },
  },
  {
    found: "both copies of a flush are bad in an older file: its entries keep their places",
    harm: (ground, files) =>
      harm(ground, files[0], (bytes, frames) => spoilHeads(bytes, frameWith(frames, b, 2), [1, 2])),
    outcome: { a: all, b: without(2), lost: [[], [2]] },
  },
  {
    found:
      "both copies are bad behind the newest checkpoint: a vote may have stood there, of any log",
    harm: (ground, files) =>
      harm(ground, files.at(-1)!, (bytes, frames) =>
        spoilHeads(bytes, frameWith(frames, b, 8), [1, 2]),
      ),
    outcome: { a: all, b: without(8), lost: [[null], [null, 8]] },
  },
  {
    found: "both copies of the first flush of a log are bad: the later ones name it too",
    harm(ground, files) {
      // As if the second file had never begun.
      ground.remove(spareOf(ground));
      ground.write(files[1], new Uint8Array(0));
      harm(ground, files[0], (bytes, frames) => spoilHeads(bytes, frameWith(frames, b, 1), [1, 2]));
    },
    outcome: { a: all.slice(0, 5), b: without(1).slice(0, 5), lost: [[null], [null, 1]] },
  },
  {
    found: "an older flat file is missing: the next checkpoint tells each log's hole",
    harm: (ground, files) => ground.remove(files[0]),
    outcome: { a: without(1, 2, 3, 4, 5), b: without(1, 2, 3, 4, 5), lost: [[1], [1]] },
  },
  {
    found: "the newest flat file is missing: nobody can tell where the logs ended",
    harm: (ground) => ground.remove(spareOf(ground)),
    outcome: { halts: (files) => `wal-${String(walNumber(files.at(-1)!)! + 1).padStart(10, "0")}` },
  },
  {
    found: "the newest flat file that holds anything is missing, and those before it were sealed",
    harm: (ground, files) => files.forEach((name) => ground.remove(name)),
    outcome: { halts: (files) => files.at(-1)! },
  },
  {
    found: "the newest flat file that holds anything is missing, and older ones are there",
    harm: (ground, files) => ground.remove(files.at(-1)!),
    outcome: { halts: (files) => files.at(-1)! },
  },
  {
    found: "the newest flat file has no whole checkpoint",
    harm: (ground, files) =>
      harm(ground, files.at(-1)!, (bytes, frames) => spoilHeads(bytes, frames[0], [1, 2])),
    outcome: { halts: (files) => files.at(-1)! },
  },
  {
    found: "a newer format",
    harm: (ground, files) =>
      harm(ground, files.at(-1)!, (bytes, [{ headsBytes, bodyBytes }]) => {
        for (const copy of [0, headsBytes + bodyBytes]) bytes[copy] += 1;
      }),
    outcome: { halts: (files) => files.at(-1)! },
  },
];

const frameWith = (frames: readonly Frame[], log: number, index: number): Frame =>
  frames.find(({ heads }) => heads.some((head) => head.log === log && head.index === index))!;

const entryIn = (frames: readonly Frame[], log: number, index: number) =>
  frameWith(frames, log, index).heads.find((head) => head.log === log && head.index === index)!;

/** The empty file behind the newest. */
function spareOf(ground: Ground): string {
  const newest = walNumber(ground.names().at(-1)!)!;
  return `wal-${String(newest + 1).padStart(10, "0")}`;
}

for (const [kind, make] of Object.entries({ "real files": folder, "a simulated disk": simulated }))
  describe(`a start on ${kind} finds`, () => {
    for (const { found, harm: damage, outcome, told = "" } of cases)
      test(found, async () => {
        const ground = make();
        try {
          await written(ground);
          const files = ground.names();
          damage(ground, files);
          if ("halts" in outcome) {
            const refused = await open(ground).catch((error: unknown) => error);
            expect(refused).toMatchObject({ members: { file: outcome.halts(files) } });
            return;
          }
          // What was found is still known after another start, and nobody gets the lost places.
          for (let start = 0; start < 2; start++) {
            const journal = await open(ground);
            if (start === 0) expect(journal.health().detail).toContain(told);
            expect([await served(journal, a), await served(journal, b)]).toEqual([
              outcome.a,
              outcome.b,
            ]);
            expect(lossesOf(journal)).toEqual(outcome.lost);
            await journal.close();
          }
          const journal = await open(ground);
          await append(journal, a, journal.state(a).lastIndex + 1);
          await journal.enqueue({
            replica: a,
            hardState: { term: term(1), vote: 1, commit: journal.state(a).lastIndex },
          });
          await journal.close();
        } finally {
          ground.end();
        }
      });
  });

test.each([
  ["its start: a crash leaves the same of one long write", 0, 0],
  ["behind its header", 64, 1],
  ["its batch", 256, 1],
])("zeros from the last write but one on, from %s", async (_, from, losses) => {
  const ground = simulated();
  await written(ground);
  harm(ground, ground.names().at(-1)!, (bytes, frames) => {
    const { position } = frames.at(-2)!;
    bytes.fill(0, position + from);
  });
  for (const start of [1, 2]) {
    const journal = await open(ground);
    expect(journal.hasLostFlushes).toBe(start === 1 && losses > 0);
    expect([a, b].map((log) => journal.state(log).lossesAtEnd)).toEqual([losses, losses]);
    await journal.close();
  }
});

/** Remembers what it was told. */
class Machine implements StateMachine {
  readonly seen: number[] = [];
  readonly restore = () => whole(() => this.seen.push(-1));
  readonly apply = (entries: readonly { readonly index: number }[]) =>
    void this.seen.push(...entries.map(({ index }) => index));
  readonly snapshot = () => partsOf(new Uint8Array(9));
  readonly onRole = () => undefined;
  readonly onReady = () => undefined;
  readonly onLost = () => undefined;
}

/** What a log comes to in the hands of consensus: what its machine has seen, or the refusal. */
async function led(journal: Journal, logId: string): Promise<unknown> {
  const machine = new Machine();
  const host = createReplicaHost({ world, journal, nodeId: 1 });
  try {
    const replica = await host.open(logId, machine);
    await replica.lead();
    return machine.seen.filter((index) => index <= count);
  } catch (error) {
    return error;
  } finally {
    await host.close();
  }
}

/** The state of log a at its last entry, in two flushes; the first of them is harmed. */
async function withBadState(ground: Ground, firstIndex: number): Promise<Journal> {
  await written(ground);
  const journal = await open(ground);
  for (const number of [0, 1]) {
    const bytes = new Uint8Array(500).fill(7);
    const state = { index: logIndex(count), number, last: number === 1, bytes };
    await journal.enqueue({ replica: a, state });
  }
  const start = { index: logIndex(firstIndex), prevTerm: term(firstIndex === 1 ? 0 : 1) };
  await journal.trim(a, { ...start, offset: offset(firstIndex - 1) });
  await journal.close();
  harm(ground, ground.names().at(-1)!, (bytes, frames) => {
    const part = frames.flatMap(({ heads }) => heads).find(({ kind }) => kind === rowKinds.part)!;
    spoil(bytes, part.batchPosition + 99);
  });
  return await open(ground);
}

for (const [kind, make] of Object.entries({ "real files": folder, "a simulated disk": simulated }))
  describe(`a log without peers, on ${kind}`, () => {
    test("the newest flat file is missing and the loss is accepted: it goes on, far behind", async () => {
      const ground = make();
      await written(ground);
      ground.remove(ground.names().at(-1)!);
      const { disk } = ground.store();
      const ends = await salvage({
        world,
        disk,
        ...ground.readers(),
        metadataLogId: "a/0",
        logIds: [],
      });
      await disk.close();
      expect([...ends]).toEqual([["b/0", 5]]);
      const journal = await open(ground);
      expect(await served(journal, a)).toEqual(all.slice(0, 5));
      expect(journal.state(b)).toMatchObject({ nextOffset: 5 + offsetsSkipped, damage: [] });
      // The lost file may have held the elections of many restarts, each with a skip of its own.
      expect(journal.state(b).hardState.term).toBeGreaterThan(50 * (1 + termsToSkipMax));
      await journal.close();
      ground.end();
    });

    test("the cluster has the other logs: it alone stays, and its open transactions are in doubt", async () => {
      const ground = make();
      await written(ground);
      ground.remove(ground.names().at(-1)!);
      const { disk } = ground.store();
      const only = { incarnations: new Map([["a/0", 7]]), configurationAt: () => Uint8Array.of(1) };
      await salvage({ world, disk, ...ground.readers(), metadataLogId: "none", logIds: [], only });
      await disk.close();
      const journal = await open(ground);
      expect([...journal.replicas()]).toMatchObject([
        { logId: "a/0", incarnation: 7, nextOffset: 5 + offsetsSkipped, damage: [] },
      ]);
      expect([...journal.state(a).configuration!]).toEqual([1]);
      const bounds = { from: { index: logIndex(6) }, endIndex: logIndex(7), maxBytes: Infinity };
      const page = await journal.read({ replica: a, ...bounds, dataOnly: false });
      const jump = page.entries[0].batch!.bytes;
      const loss = jump.subarray(batchBytesAt(jump, 0));
      expect(endedAtLoss(loss, [[3, 0]])).toMatchObject([{ producerId: 3, isInDoubt: true }]);
      page.release();
      expect(journal.createReplica({ logId: "c/0", incarnation: 1 })).toBeGreaterThan(b);
      await journal.close();
      ground.end();
    });

    test("a part of its newest state is bad: it is replayed from its start", async () => {
      const ground = make();
      const journal = await withBadState(ground, 1);
      expect(await led(journal, "a/0")).toEqual(all);
      await journal.close();
      ground.end();
    });

    test("that, and its first entries are gone: it alone halts, and is named", async () => {
      const ground = make();
      const journal = await withBadState(ground, 4);
      const members = { log: "a/0", index: count };
      expect(await led(journal, "a/0")).toMatchObject({ code: "storage_damaged", members });
      expect(await led(journal, "b/0")).toEqual(all);
      await journal.close();
      ground.end();
    });

    test("its commit index lies beyond its end, and nothing is damaged: it alone halts", async () => {
      const ground = make();
      await written(ground);
      const name = ground.names().at(-1)!;
      const last = framesOf(ground, name).at(-1)!;
      const position = alignUp(last.end, frameAlignment);
      const log = { replica: a } as ReplicaLog;
      const row = hardStateRow([[log, { term: term(1), vote: 1, commit: logIndex(count + 3) }]]);
      const frame = encodeFrame([row], { ...last, number: last.number + 1, position });
      const bytes = new Uint8Array(alignUp(frame.end, frameAlignment));
      bytes.set(ground.read(name));
      bytes.set(Buffer.concat(frame.pieces.map(bytesOf)), position);
      ground.write(name, bytes);
      const journal = await open(ground);
      const members = { logId: "a/0", commit: count + 3, lastIndex: count };
      expect(await led(journal, "a/0")).toMatchObject({ code: "storage_damaged", members });
      expect(await led(journal, "b/0")).toEqual(all);
      await journal.close();
      ground.end();
    });
  });
