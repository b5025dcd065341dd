// A copy of a compacted log from one journal into another, packet by packet.

import { expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { CopyStore } from "../../src/consensus/copy-store.ts";
import { raftIdOf } from "../../src/consensus/identity.ts";
import type { ReplicaContext } from "../../src/consensus/replica-context.ts";
import { encodeBlocks } from "../../src/consensus/wire/block-pages.ts";
import { decodeStatePacket } from "../../src/consensus/wire/state-packets.ts";
import { catalogueOf } from "../../src/journal/catalogue.ts";
import { packCopy } from "../../src/journal/control-rows.ts";
import { flatFile } from "../../src/journal/memory-store.ts";
import { salvage, type SalvageParts } from "../../src/journal/salvage.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import type { OutPacket } from "../../src/transport/transport.ts";
import { committed, KeyedLog } from "./keyed-log.ts";
import { recordsOf } from "./model.ts";

setDefaultTimeout(120_000);

const [from, to] = [1, 2].map((nodeId) => raftIdOf({ nodeId, incarnation: 1 }));
const logId = "table/0";

/** A leader with ten cleaned blocks of one key each, and a follower that has nothing. */
class Pair {
  readonly leader = new KeyedLog(1);
  readonly follower = new KeyedLog(2, this.leader);
  readonly store: CopyStore;
  /** Why the follower asked to be replaced. */
  readonly complaints: string[] = [];
  #wanted = { number: 0, index: 0 };
  #transfer = 0;

  constructor() {
    for (let i = 0; i < 10; i++) this.leader.put([`k${i}`, "x".repeat(400)]);
    this.leader.clean();
    const { world, journal, replica } = this.follower;
    const sendAnswer = (_: number, { head }: OutPacket): void => {
      const mark = decodeStatePacket({ from: 2, head, body: new Uint8Array(0) }, 1);
      if (mark.ok) this.#wanted = mark;
    };
    const damaged: ReplicaContext["damaged"] = ({ fault }) =>
      void this.complaints.push(fault.message);
    const context = {
      world,
      journal,
      damaged,
      sender: { sendAnswer },
    } as unknown as ReplicaContext;
    this.store = new CopyStore({ context, replica, installs: () => false });
  }

  /** One sending, which is cut off after so many pages. Returns the indexes that were asked for. */
  send(pagesMax = Infinity, lost: "skip" | "fail" = "fail"): number[] {
    const { leader, store } = this;
    const copy = leader.journal.copies.send(leader.replica)!;
    const mark = { of: "copy", logId, from, to, transfer: ++this.#transfer, index: 0 } as const;
    const asked: number[] = [];
    leader.wait(store.take({ ...mark, number: 0 }, packCopy(copy.version, copy.head)));
    while (asked.length < pagesMax && this.#wanted.index <= copy.head.cleaned.index) {
      const { number, index } = this.#wanted;
      asked.push(index);
      const page = encodeBlocks(logId, leader.wait(copy.read(index, { lost })));
      leader.wait(store.take({ ...mark, number }, page));
    }
    copy.release();
    return asked;
  }

  async install(): Promise<void> {
    const { index, offset: at } = this.leader.state.cleaned;
    expect(this.store.holds({ from, index })).toBe(true);
    const { journal, replica } = this.follower;
    const copy = this.store.detach()!;
    const reset = { index: logIndex(index + 1), prevTerm: term(1), offset: offset(at) };
    await journal.enqueue({ replica, reset, copy, hardState: committed(index) });
    await copy.close();
  }
}

test("a copy that was cut off goes on where it was, and the log goes on behind it", () => {
  const pair = new Pair();
  const { follower } = pair;
  expect(pair.send(4)).toEqual([1, 2, 3, 4]);
  expect(pair.send()).toEqual([5, 6, 7, 8, 9, 10]);
  follower.wait(pair.install());
  for (let start = 0; start < 3; start++) {
    follower.crash();
    follower.put([`k${start}`, "newer"]);
    expect(follower.clean()).toEqual(follower.model.compacted(0));
  }
});

/** Keys of the records that are left when the file's checkpoint is lost, and that is accepted. */
function salvagedKeys(
  log: KeyedLog,
  { lostFlushes = 1, ...parts }: Partial<SalvageParts> & { lostFlushes?: number } = {},
) {
  log.crash((store) => {
    const { disk, segments } = store;
    for (const flush of store.flushes().slice(0, lostFlushes)) flush.garble();
    const only = { incarnations: new Map([[logId, 1]]), configurationAt: () => Uint8Array.of(1) };
    const readers = {
      ...parts,
      files: segments.files,
      openFlat: (name: string) => flatFile(disk, name),
    };
    return salvage({ world: log.world, disk, ...readers, metadataLogId: "", logIds: [], only });
  });
  const [{ replica, lastIndex: endIndex, damage }] = log.journal.replicas();
  expect(damage).toEqual([]);
  const bounds = { replica, endIndex, maxBytes: 0, dataOnly: true };
  const keys = [];
  for (let index = 1; index < endIndex;) {
    const [entry] = log.wait(
      log.journal.read({ ...bounds, from: { index: logIndex(index) } }),
    ).entries;
    keys.push(...recordsOf(entry.batch!.bytes).map(({ key }) => key));
    index = entry.index + 1;
  }
  return keys;
}

test.each([0, 1])("a salvage keeps what was appended to a copy, after %d passes", (passes) => {
  const pair = new Pair();
  const { follower } = pair;
  pair.send();
  follower.wait(pair.install());
  follower.put(["a", "1"]);
  if (passes > 0) follower.clean();
  follower.put(["b", "1"]);
  follower.put(["c", "1"]);
  const copied = Array.from({ length: 10 }, (_, i) => `k${i}`);
  expect(salvagedKeys(follower)).toEqual([...copied, "a", "b", "c"]);
});

test("a salvage keeps what was appended to a compacted log", () => {
  const { leader } = new Pair();
  leader.put(["a", "1"]);
  expect(salvagedKeys(leader).slice(9)).toEqual(["k9", "a"]);
});

const keysUpTo = (length: number) => Array.from({ length }, (_, i) => `k${i}`);

/** A start seals the last run's file. */
function seal(log: KeyedLog): void {
  log.crash();
  log.time.runUntil(() => false, 3_000);
}

function installed(): KeyedLog {
  const pair = new Pair();
  pair.send();
  pair.follower.wait(pair.install());
  return pair.follower;
}

test.each(["segment", "second copy"])("a salvage finds the state of a copy in a %s", (place) => {
  const log = installed();
  const state = { index: logIndex(10), number: 0, last: true, bytes: Uint8Array.of(7) };
  log.wait(log.journal.enqueue({ replica: log.replica, state }));
  // A start carries the last flush to its own file.
  log.wait(log.journal.enqueue({ replica: log.replica, hardState: { ...committed(10), vote: 1 } }));
  if (place === "segment") seal(log);
  else log.wait(log.journal.stateCopies.keep(log.replica, state.index));
  expect(salvagedKeys(log, { lostFlushes: Infinity })).toEqual(keysUpTo(10));
  seal(log);
  const [{ replica, snapshotIndex }] = log.journal.replicas();
  expect(snapshotIndex).toBe(state.index);
  expect([...log.wait(log.journal.readState(replica, state))!.bytes]).toEqual([7]);
});

/** The follower has the leader's first entries. Later ones have made the leader drop k0. */
function behind(entries: number): Pair {
  const pair = new Pair();
  for (const key of keysUpTo(entries)) pair.follower.put([key, "x"]);
  pair.leader.put(["k0", "newer"]);
  pair.leader.clean();
  return pair;
}

test.each([8, 2])(
  "a salvage prefers a log with %d sealed entries of 8 to a shorter copy",
  (sealed) => {
    const pair = behind(sealed);
    const { follower } = pair;
    follower.clean();
    for (const key of keysUpTo(8).slice(sealed)) follower.put([key, "x"]);
    pair.send(4);
    expect(salvagedKeys(follower)).toEqual(keysUpTo(8));
    expect<number>(follower.journal.createReplica({ logId: "other/0", incarnation: 1 })).toBe(2);
  },
);

test("a salvage keeps an installed copy that reaches further than the log before it", () => {
  const pair = behind(8);
  pair.follower.clean();
  pair.send();
  pair.follower.wait(pair.install());
  const keys = salvagedKeys(pair.follower, { lostFlushes: Infinity });
  expect(keys).toEqual([...keysUpTo(10).slice(1), "k0"]);
});

test("a salvage tells of a copy that reaches further, and may be unfinished", () => {
  const pair = behind(2);
  pair.follower.clean();
  pair.send(4);
  const onBareCopy = mock();
  expect(salvagedKeys(pair.follower, { onBareCopy })).toEqual(keysUpTo(5).slice(1));
  expect(onBareCopy.mock.calls).toEqual([[logId]]);
});

test.each([logId, ""])("rows that the catalogue alone names as %j are kept, or told of", (name) => {
  const log = installed();
  seal(log);
  log.put(["a", "1"]);
  log.put(["b", "1"]);
  const lastCatalogue = catalogueOf(openSqlite(":memory:", "rw"));
  spyOn(lastCatalogue, "logId").mockImplementation((number) => (number === 0 ? name : ""));
  const onUnnamed = mock();
  const kept = salvagedKeys(log, { lastCatalogue, onUnnamed }).slice(10);
  expect([kept, onUnnamed.mock.calls]).toEqual(name === "" ? [[], [[0, 2]]] : [["a", "b"], []]);
});

test("a copy begins anew when the log was cleaned meanwhile: else a deleted key would be back", () => {
  const pair = new Pair();
  pair.leader.put(["k0", null], ["last", "1"]);
  pair.send(4);
  pair.leader.clean({ tombstoneMs: 0 });
  pair.send();
  pair.follower.wait(pair.install());
  pair.follower.check();
});

test("a log is not cleaned while it is sent, nor sent while it is cleaned", () => {
  const { leader } = new Pair();
  const send = () => leader.journal.copies.send(leader.replica);
  leader.put(["k0", "newer"]);
  const passing = leader.pass();
  const copy = send()!;
  leader.wait(passing);
  expect(leader.state.cleaned.index).toBe(10);
  copy.release();
  void leader.pass();
  leader.time.runUntil(() => leader.state.cleaned.index === 11, 10_000);
  expect(send()).toBeNull();
});

test("an unfinished copy is deleted after a minute of silence", () => {
  const pair = new Pair();
  pair.send(4);
  const { files } = pair.follower.store.segments;
  expect(files.list()).not.toEqual([]);
  pair.follower.time.run(61_000);
  expect(files.list()).toEqual([]);
});

test("after a crash an unfinished copy belongs to no log, and is deleted", () => {
  const pair = new Pair();
  const { follower } = pair;
  pair.send();
  follower.crash();
  follower.journal.createReplica({ logId: "other/0", incarnation: 1 });
  follower.time.run(5_000);
  expect(follower.state.lastIndex).toBe(logIndex(0));
  expect(follower.store.segments.files.list()).toEqual([]);
});

test("a cleaned block that is damaged is not mended; a sole voter sends the rest without it", () => {
  const pair = new Pair();
  const { leader, follower } = pair;
  leader.store.flip({ log: 0, index: 3 });
  expect(() => pair.send()).toThrow("fails its sum");
  expect(leader.journal.copies.isMendable(leader.replica)).toBe(false);
  pair.send(Infinity, "skip");
  follower.wait(pair.install());
  expect(follower.pages(1e6).flatMap((page) => page.map((one) => one.offset))).toEqual([
    0, 1, 3, 4, 5, 6, 7, 8, 9,
  ]);
});

test("a replica without room for a copy asks once to be replaced, if that would make room", () => {
  const pair = new Pair();
  const { follower, complaints } = pair;
  follower.store.disk.space = async () => ({ freeBytes: 1_000, usedBytes: 0 });
  pair.send(1);
  expect(complaints).toEqual([]);
  follower.put(["old", "x".repeat(5_000)]);
  pair.send(1);
  pair.send(1);
  expect(complaints).toEqual([expect.stringContaining("1000 bytes are free")]);
});

test("it asks again a minute later, if it still has no room: the controller may have had no leader", () => {
  const pair = new Pair();
  const { follower, complaints } = pair;
  follower.store.disk.space = async () => ({ freeBytes: 1_000, usedBytes: 0 });
  follower.put(["old", "x".repeat(5_000)]);
  pair.send(1);
  follower.time.run(61_000);
  expect(complaints).toHaveLength(1);
  pair.send(1);
  pair.send(1);
  expect(complaints).toHaveLength(2);
});
