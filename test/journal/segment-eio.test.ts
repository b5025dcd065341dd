// A real segment on a device that answers EIO: damage is only what a few sectors have cost for a minute.

import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Fault } from "../../src/errors.ts";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import { Unreadable, wholeHead } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { SegmentReading } from "../../src/journal/segment-reading.ts";
import { Connection, openSqlite } from "../../src/journal/sqlite.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entriesFrom, flatFile, flatOf, rowsOf } from "./flat-file.ts";

const name = { log: 3, logId: "orders/0" };
const segment = "0000000001-0";
const { readSync } = fs;
type ReadArguments = [number, Uint8Array, number, number, number];

/** Nine entries of 100 KB. So many sectors fail, from the middle of the file on, so many times. */
function failingSegment(fault: { sectors: number; times: number }) {
  const dir = fs.mkdtempSync(join(tmpdir(), "rivulet-eio-"));
  const world = new VirtualWorld(1);
  const files = new LibsqlFiles(dir, world);
  const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
  const flat = flatOf(flatFile([rowsOf(3, entriesFrom(1, 9, 100_000))]));
  const keeper = new SegmentKeeper({ files, catalogue, openFlat: () => flat });
  const logs = [{ ...name, firstIndex: 1, lastIndex: 9, states: [] }];
  Array.from(keeper.write({ files: [{ name: "wal", endNumber: 2 }], logs }));
  const [from, end] = [140 * 4096, (140 + fault.sectors) * 4096];
  const failing = (...args: ReadArguments): number => {
    const [, , , length, position] = args;
    if (position >= end || position + length <= from || fault.times-- <= 0)
      return readSync(...args);
    throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO" });
  };
  const reads = spyOn(fs, "readSync").mockImplementation(failing as typeof readSync);
  const all = { ...name, from: { index: 1 }, endIndex: 10, maxBytes: 1e7, dataOnly: false };
  return {
    world,
    files,
    keeper,
    damage: () => new SegmentReading(files, catalogue).read(all).damage,
    [Symbol.dispose]() {
      reads.mockRestore();
      files.forget([segment]);
      fs.rmSync(dir, { recursive: true });
    },
  };
}

/** What libSQL makes of an EIO. */
const failingSql = () =>
  spyOn(Connection.prototype, "get").mockImplementation(() => {
    throw new Fault("storage_damaged", "database disk image is malformed");
  });

test("a read that fails twice is answered", () => {
  using one = failingSegment({ sectors: 1, times: 2 });
  expect(one.damage()).toBeNull();
});

test.each([
  ["a sector that fails for a while", 1, 50_000],
  ["a long outage of the device", 70, 600_000],
])("%s fails reads, and leaves no damage", (_, sectors, forMs) => {
  const fault = { sectors, times: Infinity };
  using one = failingSegment(fault);
  expect(one.damage).toThrow(Unreadable);
  one.world.advance(forMs);
  expect(one.damage).toThrow(Unreadable);
  fault.times = 0;
  expect(one.damage()).toBeNull();
});

test("a sector that has failed for a minute costs its block", () => {
  using one = failingSegment({ sectors: 1, times: Infinity });
  expect(one.damage).toThrow(Unreadable);
  one.world.advance(60_000);
  expect(one.damage()).toMatchObject({ firstIndex: 5, lastIndex: 5 });
});

test("libSQL's word for corruption counts only where the device delivers the file", () => {
  const fault = { sectors: 1, times: Infinity };
  using one = failingSegment(fault);
  using _ = failingSql();
  expect(() => wholeHead(one.files, segment)).toThrow(Unreadable);
  fault.times = 0;
  one.world.advance(5_000);
  expect(wholeHead(one.files, segment)).toBeNull();
});

test("a dead file whose head cannot be read stays until it can, and fails no call", () => {
  using one = failingSegment({ sectors: 70, times: Infinity });
  one.keeper.drop([{ ...name, firstIndex: Infinity, stateIndex: 0 }]);
  {
    using _ = failingSql();
    expect(one.keeper.deadFiles()).toEqual([]);
  }
  expect(one.keeper.deadFiles()).toEqual([segment]);
});

test("libSQL's word for corruption does not count where reads fail now and then", () => {
  using one = failingSegment({ sectors: 0, times: 0 });
  using _ = failingSql();
  let reads = 0;
  const failing = (...args: Parameters<typeof readSync>): number => {
    if (++reads % 20 !== 0) return readSync(...args);
    throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO" });
  };
  spyOn(fs, "readSync").mockImplementation(failing as typeof readSync);
  expect(() => wholeHead(one.files, segment)).toThrow(Unreadable);
});

test("a head is read again when libSQL has answered a failed read with the wrong rows", () => {
  using one = failingSegment({ sectors: 0, times: 0 });
  using _ = spyOn(Connection.prototype, "all").mockReturnValueOnce([]);
  expect(wholeHead(one.files, segment)?.spans).toHaveLength(1);
});

test.each([1, 2, 3])("a leaf of which a read brings %d sectors of four is no damage", (sectors) => {
  using one = failingSegment({ sectors: 0, times: 0 });
  const leaf = 13;
  const short = (...[fd, into, at, length, position]: ReadArguments): number => {
    const got = readSync(fd, into, at, length, position);
    if (length !== 4 * 4096 || into[0] !== leaf) return got;
    into.fill(0, sectors * 4096);
    return sectors * 4096;
  };
  spyOn(fs, "readSync").mockImplementation(short as typeof readSync);
  expect(one.damage()).toBeNull();
});

test("a head outlasts three failed queries on a device in which the probe finds no fault", () => {
  using one = failingSegment({ sectors: 0, times: 0 });
  using all = spyOn(Connection.prototype, "all");
  for (let i = 0; i < 3; i++)
    all.mockImplementationOnce(() => {
      throw new Fault("storage_damaged", "database disk image is malformed");
    });
  expect(wholeHead(one.files, segment)?.spans).toHaveLength(1);
});

test("a handle that has gone stale is no damage, and the next read takes a new one", () => {
  using one = failingSegment({ sectors: 0, times: 0 });
  const reads = spyOn(fs, "readSync");
  one.damage();
  const [reader, [stale]] = [one.files.open(segment), reads.mock.lastCall!];
  const failing = (...args: ReadArguments): number => {
    if (args[0] !== stale) return readSync(...args);
    throw Object.assign(new Error("ESTALE: stale file handle, read"), { code: "ESTALE" });
  };
  reads.mockImplementation(failing as typeof readSync);
  expect(one.damage).toThrow(Unreadable);
  expect(one.files.open(segment)).not.toBe(reader);
});

test("libSQL's word for a failed read is no damage", () => {
  using one = failingSegment({ sectors: 0, times: 0 });
  using _ = spyOn(Connection.prototype, "get").mockImplementation(() => {
    throw new Fault("storage_failed", "disk I/O error", { members: { sqlite: 10 } });
  });
  expect(() => wholeHead(one.files, segment)).toThrow(Unreadable);
});
