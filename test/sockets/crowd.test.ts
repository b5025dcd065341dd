import { expect, test } from "bun:test";
import { Crowd, takeDropped, type Member } from "../../src/sockets/crowd.ts";
import { systemWorld } from "../../src/world.ts";

function setup(max: number) {
  const dropped: string[] = [];
  const crowd = new Crowd(max);
  const member = (address: string, name: string): Member => ({
    address,
    drop: () => void dropped.push(name),
  });
  return { dropped, crowd, member };
}

test("room is made by the address that has most places, and there by the one that was quiet for longest", () => {
  const { dropped, crowd, member } = setup(5);
  const [busy, gone, third] = ["c1", "c2", "c3"].map((name) => member("crowd", name));
  for (const one of [member("honest", "h1"), busy, gone, third, member("crowd", "c4")])
    crowd.take(one);
  crowd.take(busy);
  crowd.take(member("honest", "h2"));
  expect([dropped, crowd.taken]).toEqual([["c2"], 5]);
  crowd.leave(gone);
  expect(crowd.taken).toBe(5);
  crowd.take(member("new", "n1"));
  expect(dropped).toEqual(["c2", "c3"]);
  crowd.leave(busy);
  expect(crowd.taken).toBe(4);
});

test("of memory, the address that takes most of it makes room, however many others there are", () => {
  const { dropped, crowd, member } = setup(100);
  const slow = member("a", "slow");
  const silent = member("a", "silent");
  crowd.take(slow, 30);
  crowd.take(silent, 30);
  crowd.take(member("b", "b"), 20);
  crowd.take(slow, 40);
  expect([dropped, crowd.taken]).toEqual([[], 90]);
  crowd.take(member("c", "c"), 25);
  expect([dropped, crowd.taken]).toEqual([["silent"], 85]);
  const large = member("d", "large");
  crowd.take(large, 500);
  expect([dropped.length, crowd.taken]).toEqual([4, 500]);
  crowd.leave(large);
  expect(crowd.taken).toBe(0);
});

test("who takes next to nothing stays, whatever its neighbours at the same address take", () => {
  const { dropped, crowd, member } = setup(100);
  crowd.take(member("proxy", "parked"), 1);
  crowd.take(member("proxy", "h1"), 45);
  crowd.take(member("proxy", "h2"), 45);
  crowd.take(member("proxy", "h3"), 45);
  expect(dropped).toEqual(["h1"]);
  crowd.take(member("other", "o1"), 30);
  crowd.take(member("proxy", "h4"), 95);
  expect([dropped, crowd.taken]).toEqual([["h1", "h2", "h3", "o1"], 96]);
});

test("those that a lowered maximum cuts off are counted, but are no sign of a full room", () => {
  let max = 2;
  const crowd = new Crowd(() => max);
  const droppedOf = (members: number, of = crowd) => {
    takeDropped();
    for (let i = 0; i < members; i += 1) of.take({ address: "a", drop: () => undefined });
    return takeDropped();
  };
  expect(droppedOf(3)).toEqual({
    isRoomFull: true,
    byAddress: new Map([["a", { callers: 1, holders: 0 }]]),
  });
  max = 1;
  expect(droppedOf(3)).toEqual({
    isRoomFull: false,
    byAddress: new Map([["a", { callers: 4, holders: 0 }]]),
  });
  expect(droppedOf(3, new Crowd(1, { isOfCallers: false })).byAddress.size).toBe(0);
});

test("one upload does not make room for many addresses that each keep less, unless it stays as long", () => {
  const { dropped, crowd, member } = setup(1_000);
  for (let i = 0; i < 100; i += 1) crowd.take(member(`s${i}`, "stranger"), 10);
  crowd.take(member("honest", "upload"), 200);
  for (let i = 100; i < 130; i += 1) crowd.take(member(`s${i}`, "stranger"), 10);
  expect(dropped).not.toContain("upload");
  crowd.take(member("last", "stranger"), 10);
  expect(dropped.at(-1)).toBe("upload");
});

test("an upload that gets on stays new, and a trickle does not", () => {
  const { dropped, crowd, member } = setup(1_000);
  const upload = member("honest", "upload");
  let strangers = 0;
  const round = (...amounts: number[]): void => {
    for (const amount of amounts) crowd.take(upload, amount);
    for (let i = 0; i < 20; i += 1) crowd.take(member(`s${strangers++}`, "stranger"), 10);
  };
  for (let i = 0; i < 10; i += 1) round(100, 200);
  expect(dropped).not.toContain("upload");
  round(201);
  round(202);
  expect(dropped).toContain("upload");
});

test("an address that takes much makes room for modest ones, though these take more together", () => {
  const { dropped, crowd, member } = setup(100);
  for (let i = 0; i < 90; i += 1) crowd.take(member(`h${i}`, "honest"));
  for (let i = 0; i < 50; i += 1) crowd.take(member("one", "crowd"));
  expect(new Set(dropped)).toEqual(new Set(["crowd"]));
});

const isOffender = (address: string): boolean => address.startsWith("s");

test("all offenders count as one address", () => {
  const { dropped, member } = setup(0);
  const crowd = new Crowd(100, { world: { ...systemWorld, memoryShortage: () => 1, isOffender } });
  takeDropped();
  crowd.take(member("honest", "upload"), 40);
  for (let i = 0; i < 7; i += 1) crowd.take(member(`s${i}`, `s${i}`), 10);
  expect([dropped, ...takeDropped().byAddress]).toEqual([
    ["s0"],
    ["s0", { callers: 1, holders: 1 }],
  ]);
  crowd.take(member("other", "other"), 40);
  expect(dropped).toEqual(["s0", "s1", "s2", "s3", "upload"]);
});

test.each([
  [3, []],
  [4, ["s1 0", "s1 1", "s2 0"]],
])("offenders keep little once memory is critical: shortage %d", (level, expected) => {
  const { dropped, member } = setup(0);
  let shortage = 3;
  const world = { ...systemWorld, memoryShortage: () => shortage, isOffender };
  const crowd = new Crowd(100e6, { world });
  crowd.take(member("s1", "small"), 100);
  for (const [address, count] of Object.entries({ s1: 4, s2: 3, honest: 9 }))
    for (let i = 0; i < count; i += 1) crowd.take(member(address, `${address} ${i}`), 1e6);
  shortage = level;
  crowd.take(member("s2", "newest"), 9e6);
  expect(dropped).toEqual(expected);
});

test("of users and strangers, the side that takes more makes room", () => {
  const { dropped, member } = setup(0);
  const crowd = new Crowd(10);
  const pool = Array.from({ length: 6 }, (_, i) => ({
    ...member("u", `u${i}`),
    isLoggedIn: false,
  }));
  const logIn = (one: (typeof pool)[number]): void => {
    crowd.take(one);
    crowd.take(Object.assign(one, { isLoggedIn: true }));
  };
  pool.slice(0, 5).forEach(logIn);
  for (let i = 0; i < 7; i += 1) crowd.take(member(`s${i}`, `s${i}`));
  expect([dropped, crowd.taken, crowd.count]).toEqual([["s0", "s1"], 10, 10]);
  logIn(pool[5]);
  crowd.take(member("s7", "s7"));
  expect(dropped).toEqual(["s0", "s1", "s2", "u0"]);
  for (const one of pool) crowd.leave(one);
  expect(crowd.taken).toBe(5);
});

test("a pool of new connections does not make room for addresses that have one each", () => {
  const { dropped, crowd, member } = setup(1_000);
  for (let i = 0; i < 1_000; i += 1) crowd.take(member(`s${i}`, `s${i}`));
  for (let i = 0; i < 12; i += 1) crowd.take(member("pool", "pool"));
  expect(dropped).toEqual(Array.from({ length: 12 }, (_, i) => `s${i}`));
});

test("room for a flood from thousands of addresses is made without a look at each of them", () => {
  let looks = 0;
  const crowd = new Crowd(() => ((looks += 1), 6_400));
  for (let i = 0; i < 7_400; i += 1) crowd.take({ address: `a${i}`, drop: () => undefined });
  expect(crowd.taken).toBe(6_400);
  expect(looks).toBeLessThan(1_000 * 200);
});

test("an address that begins to flood soon makes room itself", () => {
  const { dropped, crowd, member } = setup(640);
  for (let i = 0; i < 641; i += 1) crowd.take(member(`h${i}`, "honest"));
  for (let i = 0; i < 1_000; i += 1) crowd.take(member("flood", "flood"));
  expect(dropped.filter((name) => name === "honest").length).toBeLessThan(25);
});

test("a user who becomes a stranger when auth is turned on counts once, and leaves nothing behind", () => {
  const { dropped, crowd, member } = setup(100);
  const one = { ...member("a", "one"), isLoggedIn: true };
  crowd.take(member("b", "other"), 40);
  crowd.take(one, 35);
  one.isLoggedIn = false;
  crowd.take(one, 35);
  crowd.leave(one);
  expect([dropped, crowd.taken]).toEqual([[], 40]);
});
