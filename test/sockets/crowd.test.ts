import { expect, test } from "bun:test";
import { countDropped, Crowd, type Member } from "../../src/sockets/crowd.ts";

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

test("those that a lowered maximum cuts off are no sign of a crowd", () => {
  let max = 2;
  const crowd = new Crowd(() => max);
  const countedOf = (members: number): number => {
    const before = countDropped();
    for (let i = 0; i < members; i += 1) crowd.take({ address: "a", drop: () => undefined });
    return countDropped() - before;
  };
  expect(countedOf(3)).toBe(1);
  max = 1;
  expect([countedOf(3), crowd.taken]).toEqual([0, 1]);
});
