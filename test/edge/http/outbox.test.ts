// What a fan-out costs each reader.

import { expect, test } from "bun:test";
import { Outbox } from "../../../edge/http/outbox.ts";
import type { Wire } from "../../../src/sockets/listen.ts";

const owner = { stalled: () => undefined, broken: () => undefined };

test.each([10, 100_000])("a shared chunk of %d bytes is framed once, and is one write", (size) => {
  const written: Uint8Array[] = [];
  const wire = { write: (bytes: Uint8Array) => (written.push(bytes), bytes.length) } as Wire;
  const events = [new Uint8Array(size), new Uint8Array(size)];
  for (let reader = 0; reader < 3; reader++) {
    const outbox = new Outbox(wire, owner);
    for (const event of events) outbox.writeSharedChunk(event);
  }
  expect([written.length, new Set(written).size]).toEqual([6, 2]);
});

test.each(["drain", "close"] as const)(
  "%s() frees the copy of a rest, but nothing borrowed",
  (end) => {
    const written: Uint8Array[] = [];
    const room = [300_000, 10_000, Infinity];
    const wire = {
      write: (bytes: Uint8Array) => (written.push(bytes), Math.min(bytes.length, room.shift()!)),
    } as Wire;
    const outbox = new Outbox(wire, owner);
    outbox.write(new Uint8Array(400_000));
    outbox.drain();
    expect(written.map(({ length }) => length)).toEqual([400_000, 100_000]);
    outbox[end]();
    expect([written[0].length, written[1].length]).toEqual([400_000, 0]);
  },
);

test("a head that echoes more than ASCII is counted in bytes: nothing of it is kept or lost", () => {
  for (let room = 0; room <= 6; room++) {
    let stalls = 0;
    const outboxOf = () =>
      new Outbox({ write: () => room } as unknown as Wire, {
        ...owner,
        stalled: () => void stalls++,
      });
    const [bare, whole] = [outboxOf(), outboxOf()];
    bare.write("äää");
    whole.writeAnswer("ää", "no", 2);
    expect([bare.unsentBytes, whole.unsentBytes]).toEqual([6 - room, 6 - room]);
    expect(stalls).toBe(room < 6 ? 2 : 0);
  }
});
