import { describe, expect, test } from "bun:test";
import {
  controlRow,
  entryKindOf,
  isMoved,
  movedRow,
  damageRow,
  packHardStates,
  packIdentity,
  packSealed,
  packStarts,
  rowKinds,
  unpackDamage,
  unpackHardStates,
  unpackIdentity,
  unpackSealed,
  unpackStarts,
} from "../../src/journal/control-rows.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";

const large = 2 ** 52;

describe("a control row", () => {
  test("says what was packed", () => {
    const identity = { logId: "topic/3", incarnation: 2, configuration: new Uint8Array([1, 2]) };
    const hardState = { term: term(9), vote: 3, commit: logIndex(large) };
    const start = { index: logIndex(5), prevTerm: term(2), offset: offset(large) };
    const note = {
      firstIndex: 3,
      firstOffset: 7,
      nextOffset: 12,
      lastIndex: 12,
      detail: "its sum is wrong",
    };
    expect(unpackIdentity({ meta: packIdentity(identity) })).toEqual(identity);
    expect(unpackHardStates({ meta: packHardStates([[7, hardState]]) })).toEqual([[7, hardState]]);
    expect(unpackStarts({ meta: packStarts([[0, start]]) })).toEqual([[0, start]]);
    expect(unpackSealed({ meta: packSealed([[1, 20, large]]) })).toEqual([[1, 20, large]]);
    expect(unpackDamage(damageRow(note))).toEqual(note);
  });

  test("whose meta makes no sense is a fault", () => {
    expect(() => unpackHardStates({ meta: new Uint8Array([0x80]) })).toThrow("control row");
    expect(() => unpackHardStates({ meta: new Uint8Array([2, 2, 2]) })).toThrow("control row");
    expect(() => unpackIdentity({ meta: null })).toThrow("control row");
  });

  test("is told from an entry, and a moved entry keeps its kind", () => {
    const entry = { ...controlRow("drop"), kind: 1 };
    expect(entryKindOf(rowKinds.part)).toBeNull();
    expect(entryKindOf(entry.kind)).toBe(1);
    expect(isMoved(entry.kind)).toBe(false);
    expect(isMoved(movedRow(entry).kind)).toBe(true);
    expect(entryKindOf(movedRow(entry).kind)).toBe(1);
  });
});
