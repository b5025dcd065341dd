// An address that holds little does not make room for a few that hold the rest.

import { expect, test } from "bun:test";
import { Crowd, type Member } from "../../src/sockets/crowd.ts";
import { StillWorld } from "../world/virtual-world.ts";

function crowdOf(max: number) {
  const crowd = new Crowd(max, { world: new StillWorld() });
  const dropped: string[] = [];
  const come = (address: string, amount: number): Member => {
    const member = { address, drop: () => void dropped.push(address) };
    crowd.take(member, amount);
    return member;
  };
  return { crowd, dropped, come };
}

test("a small upload that waits stays beside large ones that get on", () => {
  const { crowd, dropped, come } = crowdOf(18_000);
  come("small", 500);
  const large = ["a", "b", "c", "d"].map((address) => come(address, 2_200));
  for (const one of large) crowd.take(one, 4_400);
  expect(dropped).toEqual(["a"]);
});

test("it stays beside one answer that takes nearly all, which makes room when another comes", () => {
  const { dropped, come } = crowdOf(18_000);
  come("small", 500);
  for (const address of "abcd") come(address, 400);
  come("huge", 16_000);
  expect(dropped).toEqual([]);
  come("next", 1);
  expect(dropped).toEqual(["huge"]);
});

test("many small holders make room", () => {
  const { crowd, come } = crowdOf(18_000);
  for (let n = 0; n < 100; n += 1) come(`small ${n}`, 500);
  expect(crowd.taken).toBe(18_000);
});

test("small strangers are not spared at the cost of a user's half", () => {
  const { crowd, dropped, come } = crowdOf(18_000);
  crowd.take({ address: "user", isLoggedIn: true, drop: () => void dropped.push("user") }, 8_000);
  for (const address of "abcd") come(address, 1_000);
  come("large", 7_000);
  expect(dropped).toEqual(["a"]);
});
