// One flipped bit anywhere in the catalogue, which has no sums: no segment is deleted in which something lives, retention
// cuts where it would have, no reader is misled, and the running node makes it again.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Fault } from "../../src/errors.ts";
import { Catalogue, openCatalogue } from "../../src/journal/catalogue.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { pageOf, SegmentReading } from "../../src/journal/segment-reading.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { entriesFrom, flatFile, flatOf, rowsOf } from "./flat-file.ts";
import { FolderJournal, until } from "./folder-journal.ts";

// Real files on a machine that others use too.
const flips = Number(process.env["SEEDS"] ?? 150);
setDefaultTimeout(Math.max(flips, 150) * 2_000);
const dir = mkdtempSync(join(tmpdir(), "rivulet-catalogue-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const [kept, gone] = [
  { log: 3, logId: "orders/0" },
  { log: 4, logId: "clicks/0" },
];

function openKeeper(path: string) {
  const file = flatOf(
    flatFile([[...rowsOf(4, entriesFrom(1, 40)), ...rowsOf(3, entriesFrom(1, 300))]]),
  );
  const catalogue = openCatalogue(path);
  mkdirSync(join(dir, "segments"), { recursive: true });
  const files = new LibsqlFiles(join(dir, "segments"));
  return {
    catalogue,
    files,
    keeper: new SegmentKeeper({ files, catalogue, openFlat: () => file }),
  };
}

/** Where the log would start, by age and by size. */
function cutsOf({ files, catalogue }: ReturnType<typeof openKeeper>) {
  const reading = new SegmentReading(files, catalogue);
  return [
    reading.find(kept, { youngerThan: 1_000, fromIndex: 1, endIndex: 301 }),
    reading.find(kept, { keptBytes: 15_000, fromIndex: 1, endIndex: 301 }),
  ];
}

/** Three runs of the log that is kept, and the bytes of their catalogue. */
function sealed() {
  const path = join(dir, "catalogue.db");
  const first = openKeeper(path);
  const living = [kept, gone].map((log) => ({
    ...log,
    firstIndex: 1,
    sealedIndex: 0,
    stateIndex: 0,
  }));
  first.keeper.open(living);
  for (const [firstIndex, lastIndex] of [
    [1, 100],
    [101, 200],
    [201, 300],
  ]) {
    const logs = [{ ...kept, firstIndex, lastIndex, states: [] }];
    if (firstIndex === 1) logs.push({ ...gone, firstIndex: 1, lastIndex: 40, states: [] });
    for (const _ of first.keeper.write({ files: [{ name: "wal", endNumber: 2 }], logs }));
  }
  const segments = first.files.list();
  const cuts = cutsOf(first);
  const db = openSqlite(path, "rw");
  db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  const whole = readFileSync(path);
  return { segments, cuts, db, whole };
}

const { segments, cuts, db, whole } = sealed();

test("a catalogue that cannot be read is made again, but not without a segment that cannot", () => {
  const [path, unread] = [join(dir, "unreadable.db"), join(dir, "segments", "0000000009-0.db")];
  // A link to itself fails as a bad inode does.
  for (const link of [path, unread]) symlinkSync(link, link);
  const again = openKeeper(path);
  const living = [{ ...kept, firstIndex: 1, sealedIndex: 300, stateIndex: 0 }];
  expect(() => again.keeper.open(living)).toThrow("0000000009-0");
  rmSync(unread);
  expect(again.keeper.open(living).damage).toEqual([]);
  expect([again.files.list(), cutsOf(again)]).toEqual([segments, cuts]);
  again.catalogue.close();
});

test("a search by time opens no segment that is too old", () => {
  const files = new LibsqlFiles(join(dir, "segments"));
  const catalogue = new Catalogue(db);
  // As if the first run had a young record before the place.
  db.exec("BEGIN; UPDATE segment SET max_timestamp = 2500 WHERE last_idx = 100");
  const open = spyOn(files, "open");
  const wanted = { timestamp: 2_500, fromIndex: 50, endIndex: 301 };
  const found = new SegmentReading(files, catalogue).find(kept, wanted);
  db.rollBack();
  expect(found).toEqual({ index: 250, offset: 249 });
  expect([...new Set(open.mock.calls.flat())]).toEqual([segments[0], segments[2]]);
});

test("a bit that flips while the node runs does not move a cut forward", () => {
  const files = new LibsqlFiles(join(dir, "segments"));
  const wanted = [
    { youngerThan: 1_000, fromIndex: 1, endIndex: 301 },
    { youngerThan: 2_900, fromIndex: 1, endIndex: 301 },
    { keptBytes: 15_000, fromIndex: 1, endIndex: 301 },
    { keptBytes: 25_000, fromIndex: 1, endIndex: 301 },
  ];
  const placesOf = (bytes: Uint8Array, name: string) => {
    writeFileSync(join(dir, name), bytes);
    const catalogue = new Catalogue(openSqlite(join(dir, name), "immutable"));
    const places = wanted.map((one) => {
      try {
        return new SegmentReading(files, catalogue).find(kept, one);
      } catch (error) {
        if (!(error instanceof Fault)) throw error;
        return { index: 1, offset: 0 };
      }
    });
    catalogue.close();
    rmSync(join(dir, name));
    return places;
  };
  const right = placesOf(whole, "running.db");
  const moved: string[] = [];
  for (const [table, count] of [
    ["segment", 160],
    ["sqlite_autoindex_segment_1", 40],
  ] as const) {
    const page = db.scalar("SELECT rootpage FROM sqlite_schema WHERE name = ?", [table]);
    const end = Number(page) * Number(db.scalar("PRAGMA page_size"));
    for (let bit = (end - count) * 8; bit < end * 8; bit++) {
      if (bit % 8 > 3 && bit % 8 < 7) continue;
      const bytes = Buffer.from(whole);
      bytes[bit >> 3] ^= 1 << (bit & 7);
      for (const [i, place] of placesOf(bytes, `running-${bit}.db`).entries())
        if (place === null || place.index > right[i]!.index || place.offset > right[i]!.offset)
          moved.push(`${table}, bit ${bit}, cut ${i}`);
    }
  }
  expect(moved).toEqual([]);
});

test("after a bit has flipped, a reader gets what is right or hears that the catalogue is damaged", () => {
  const files = new LibsqlFiles(join(dir, "segments"));
  const bounds = { ...kept, endIndex: 301, maxBytes: 1, dataOnly: false };
  const answersOf = (bytes: Uint8Array, name: string) => {
    writeFileSync(join(dir, name), bytes);
    const catalogue = new Catalogue(openSqlite(join(dir, name), "immutable"));
    const reading = new SegmentReading(files, catalogue);
    const answers = [
      ...[{ index: 1 }, { index: 101 }, { offset: 250 }].map((from) => () => {
        const read = { ...bounds, from };
        const { entries, damage } = pageOf(read, reading.read(read));
        return `${entries.at(0)?.index} ${damage?.detail}`;
      }),
      () => reading.find(kept, { timestamp: 1_500, fromIndex: 1, endIndex: 301 })?.index,
      () => void [catalogue.files(), catalogue.logs(), catalogue.logId(kept.log)],
    ].map((ask) => {
      try {
        return ask();
      } catch (error) {
        if (error instanceof Fault && error.members["catalogue"] === true) return "damaged";
        throw error;
      }
    });
    catalogue.close();
    rmSync(join(dir, name));
    return answers;
  };
  const right = answersOf(whole, "read.db");
  const wrong: string[] = [];
  for (const [table, count] of [
    ["segment", 160],
    ["sqlite_autoindex_segment_1", 30],
    ["sqlite_autoindex_file_1", 20],
    ["log", 20],
  ] as const) {
    const page = db.scalar("SELECT rootpage FROM sqlite_schema WHERE name = ?", [table]);
    const end = Number(page) * Number(db.scalar("PRAGMA page_size"));
    for (let at = end - count; at < end; at++)
      for (const bit of [0, 7]) {
        const bytes = Buffer.from(whole);
        bytes[at] ^= 1 << bit;
        for (const [i, answer] of answersOf(bytes, `read-${at}-${bit}.db`).entries())
          if (answer !== right[i] && answer !== "damaged")
            wrong.push(`${table}, byte ${at}, bit ${bit}, question ${i}: ${answer}`);
      }
  }
  expect(wrong).toEqual([]);
});

test("a running journal makes its damaged catalogue again", async () => {
  // Timers wait for it: else one of them might wake the compactor.
  let timersMayFire = Promise.resolve();
  const setTimer = (ms: number, fn: () => void) =>
    systemWorld.setTimer(ms, () => void timersMayFire.then(fn));
  const told: string[] = [];
  await using bench = new FolderJournal({
    fileRowsMax: 20,
    world: { ...systemWorld, setTimer },
    onCatalogueFault: ({ message }) => told.push(message),
  });
  const journal = await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 40 });
  await bench.sealed();
  const pause = Promise.withResolvers<void>();
  timersMayFire = pause.promise;
  // What a flipped bit does, by SQLite's own means: the table changes, and its indexes do not.
  const other = openSqlite(join(bench.dir, "catalogue.db"), "rw");
  const [[root, sql]] = other.all("SELECT rootpage, sql FROM sqlite_schema WHERE name = 'segment'");
  const twin = String(sql)
    .replace("`segment`", "twin")
    .replace(/,\s*PRIMARY KEY\(.*?\)/, "");
  other.exec("BEGIN IMMEDIATE; PRAGMA writable_schema = ON");
  other.run("INSERT INTO sqlite_schema VALUES ('table', 'twin', 'twin', ?, ?)", [root, twin]);
  other.exec(`PRAGMA writable_schema = RESET; UPDATE twin SET file = CAST(x'b0' AS TEXT);
    PRAGMA writable_schema = ON; DELETE FROM sqlite_schema WHERE name = 'twin'; COMMIT`);
  other.close();

  expect(await bench.read(replica, 1)).toEqual(["storage_failed"]);
  await until(() => journal.metrics()["compactor_deaths"] === 1).finally(pause.resolve);
  await bench.append(replica, { count: 40 });
  const sealedBefore = journal.metrics()["files_sealed"];
  await bench.append(replica, { count: 40 });
  await until(() => journal.metrics()["files_sealed"] > sealedBefore);
  expect(await bench.read(replica, 1)).toEqual(Array.from({ length: 120 }, (_, i) => i + 1));
  expect(journal.state(replica).damage).toEqual([]);
  expect(told).toEqual([expect.stringContaining("catalogue.db")]);
  await bench.restart();
  expect((await bench.read(replica, 1)).length).toBe(120);
});

test.each([
  ["a log's id", kept.logId, 7],
  ["the name of a column", "living_rows", 0],
  ["the name of a column that no index has", "last_term", 1],
])("a start finds a flipped bit in %s", (_, text, bit) => {
  const bytes = Buffer.from(whole);
  bytes[bytes.indexOf(text)] ^= 1 << bit;
  const path = join(dir, `text-${bit}.db`);
  writeFileSync(path, bytes);
  const { keeper, catalogue } = openKeeper(path);
  keeper.open([{ ...kept, firstIndex: 1, sealedIndex: 300, stateIndex: 0 }]);
  expect([catalogue.logId(kept.log), catalogue.deadFiles()]).toEqual([kept.logId, []]);
  catalogue.close();
});

test(`${flips} flipped bits delete nothing that lives`, async () => {
  const bits = Array.from({ length: flips }, (_, i) =>
    Math.floor(whole.length * 8 * ((i * 0.618_033_988_7) % 1)),
  );
  // The tables' rows stand at the end of their pages.
  const used = [...whole.keys()].filter((at) => whole[at] === 9 || whole[at] === 3);
  bits.push(...used.flatMap((at) => [at * 8, at * 8 + 1]));
  const runsPage = Number(db.scalar("SELECT rootpage FROM sqlite_schema WHERE name = 'segment'"));
  const runsEnd = runsPage * Number(db.scalar("PRAGMA page_size"));
  for (let at = runsEnd - 160; at < runsEnd; at++) bits.push(at * 8 + 6);
  for (const [i, bit] of [...new Set(bits)].entries()) {
    // A catalogue's descriptors are closed in the turn after a collection.
    if (i % 100 === 0) {
      Bun.gc(true);
      await nextTurn(systemWorld);
    }
    const bytes = Buffer.from(whole);
    bytes[bit >> 3] ^= 1 << (bit & 7);
    // Each has a name of its own: SQLite's handles of one process share what they know of a file.
    const flipped = join(dir, `flipped-${bit}.db`);
    writeFileSync(flipped, bytes);
    const opened = openKeeper(flipped);
    const { keeper, catalogue, files } = opened;
    const found = keeper.open([{ ...kept, firstIndex: 1, sealedIndex: 300, stateIndex: 0 }]);
    keeper.drop([{ log: 4, firstIndex: Infinity, stateIndex: 0 }]);
    keeper.remove(keeper.deadFiles());
    expect({ bit, segments: files.list(), damage: found.damage, cuts: cutsOf(opened) }).toEqual({
      bit,
      segments,
      damage: [],
      cuts,
    });
    files.forget(segments);
    catalogue.close();
  }
});
