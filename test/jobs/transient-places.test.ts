// Who gets a transient Worker, and where.

import { expect, test } from "bun:test";
import { TransientPlaces, type Taker } from "../../src/jobs/transient-places.ts";

function takeAll(places: TransientPlaces, taker: Taker) {
  const taken = [];
  try {
    for (;;) taken.push(places.take(taker));
  } catch (thrown) {
    expect(thrown).toMatchObject({ code: "overloaded" });
    return taken;
  }
}

test("who takes all that it can leaves places to its short requests and to others, in other processes", () => {
  const places = new TransientPlaces();
  const pushes = takeAll(places, { principal: "User:eve", isLasting: true });
  const short = takeAll(places, { principal: "User:eve" });
  const others = takeAll(places, { principal: "User:bob" });
  expect([pushes.length, short.length, others.length]).toEqual([64, 22, 7]);
  expect(new Set([...pushes, ...short].map((place) => place.processName)).size).toBe(1);
  expect(others[0].processName).not.toBe(pushes[0].processName);
  for (const place of [...pushes, ...short, ...others]) place.release();
  expect(takeAll(places, { principal: "User:bob" })).toHaveLength(64);
});
