import { describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryStore } from "../../src/dataflow/store/memory.ts";
import { SqliteStore } from "../../src/dataflow/store/sqlite.ts";
import type { Store } from "../../src/dataflow/store/store.ts";
import { packValue, unpackValue } from "../../src/dataflow/value-bytes.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { drawing } from "./plan.ts";

const sqlite = (cachedRowsMax: number) => (): Store =>
  new SqliteStore(openSqlite(":memory:", "rw"), { cachedRowsMax });
const stores = {
  memory: (): Store => new MemoryStore(),
  "SQLite without a cache": sqlite(0),
  "SQLite with a small cache": sqlite(50),
  "SQLite with all in its cache": sqlite(100_000),
};

const values: unknown[] = [
  null,
  false,
  0,
  0.1,
  NaN,
  2 ** 53 - 1,
  -(2 ** 40),
  5n,
  -(2n ** 63n),
  2n ** 100n,
  "",
  "ünï\0🎉",
  new Uint8Array([0, 255]),
  new Date(1_700_000_000_123),
  new Map<unknown, unknown>([
    [1, "a"],
    ["1", 2n],
  ]),
  new Set(["a"]),
  [1, undefined, null, [{}]],
  { a: { b: [{ c: new Uint8Array(0), d: new Map([["e", { f: 1n }]]) }] }, gone: undefined },
];

for (const [name, open] of Object.entries(stores))
  describe(name, () => {
    test("does what a sorted Map does, over commits", () => {
      const draw = drawing(1);
      const store = open();
      const models = { a: new Map<string, number>(), ab: new Map<string, number>() };
      const key = (): string =>
        String.fromCharCode(
          ...Array.from({ length: draw(6) }, () => [0, 1, 97, 128, 254][draw(5)]),
        );
      for (let step = 0; step < 6_000; step++) {
        const which = draw(8) === 0 ? "ab" : "a";
        const [rows, model, at] = [store.rows<number>(which), models[which], key()];
        const deletes = draw(10) < (step < 4_000 ? 1 : 9);
        expect(rows.get(at)).toBe(model.get(at));
        rows.set(at, deletes ? undefined : step);
        if (deletes) model.delete(at);
        else model.set(at, step);
        if (draw(400) === 0) store.commit();
        if (draw(20) > 0) continue;
        const [from, end, limit] = [key(), key(), draw(2) === 0 ? draw(30) : undefined];
        const wanted = [...model]
          .filter(([its]) => from <= its && its < end)
          .sort(([a], [b]) => (a < b ? -1 : 1));
        expect(rows.range(from, end, limit)).toEqual(wanted.slice(0, limit));
      }
    });

    test("keeps its order while long runs of rows go, as expired ones do", () => {
      const rows = open().rows<number>("r");
      for (let at = 1_000; at < 2_000; at++) rows.set(`${at}`, at);
      for (let at = 1_200; at < 1_900; at++) {
        expect(rows.range("1199", "2", 2).map(([, value]) => value)).toEqual([1_199, at]);
        rows.set(`${at}`, undefined);
      }
    });

    test("gives plain data back as it was", () => {
      const store = open();
      values.forEach((value, at) => store.rows("r").set(`${at}`, value));
      store.commit();
      expect(values.map((_, at) => store.rows("r").get(`${at}`))).toStrictEqual(values);
    });
  });

test("packed values stay what they were while others are packed, and need no other to be read", () => {
  expect(values.map(packValue).toReversed().map(unpackValue)).toStrictEqual(values.toReversed());
});

describe("a state file", () => {
  test.each(["written", "read"])("keeps fewer large rows in memory, once %s", (how) => {
    const db = openSqlite(":memory:", "rw");
    const [writer, keys] = [new SqliteStore(db, { cachedRowsMax: 50 }), "abcdefghij".split("")];
    for (const key of keys) writer.rows("r").set(key, key.repeat(10_000));
    writer.commit();
    const rows = (how === "read" ? new SqliteStore(db, { cachedRowsMax: 50 }) : writer).rows("r");
    if (how === "read") for (const key of keys) rows.get(key);
    const asked = spyOn(db, "get");
    expect(rows.get("j")).toBe("j".repeat(10_000));
    expect(asked).toHaveBeenCalledTimes(0);
    expect(rows.get("a")).toBe("a".repeat(10_000));
    expect(asked).toHaveBeenCalledTimes(1);
  });

  test("holds what was committed, and nothing that was set later or whose commit failed", () => {
    const folder = mkdtempSync(join(tmpdir(), "rivulet-state-"));
    const [db, other] = [0, 1].map(() => openSqlite(join(folder, "state.db"), "rw"));
    const inFile = (): unknown => new SqliteStore(other).rows("r").range("", "\xff");
    try {
      const store = new SqliteStore(db, { cachedRowsMax: 0 });
      store.rows("r").set("a", 1);
      store.commit();
      store.rows("r").set("a", undefined);
      store.rows("r").set("b", 2);
      expect(store.rows("r").range("", "\xff")).toEqual([["b", 2]]);
      const exec = db.exec.bind(db);
      const failing = spyOn(db, "exec").mockImplementation((sql) =>
        exec(sql.replace("COMMIT", "nonsense")),
      );
      expect(() => store.commit()).toThrow("nonsense");
      failing.mockRestore();
      expect([inFile(), store.uncommitted]).toEqual([[["a", 1]], 2]);
      store.commit();
      expect([inFile(), store.uncommitted]).toEqual([[["b", 2]], 0]);
    } finally {
      for (const connection of [db, other]) connection.close();
      rmSync(folder, { recursive: true });
    }
  });
});
