import { expect, test } from "bun:test";
import { RequestRoom, type Claim } from "../../src/kafka/request-room.ts";
import { StillWorld } from "../world/virtual-world.ts";

const claimOf = (address: string): Claim => ({
  address,
  bytes: 100,
  unreadBytes: () => 0,
  progress: () => null,
  admitted: () => undefined,
  drop: () => undefined,
});

test("while memory is shortest a quarter of the room is given out, and the rest once that is over", () => {
  let shortage = 3;
  const world = Object.assign(new StillWorld(), { memoryShortage: () => shortage });
  const room = new RequestRoom(world, 1_600);
  for (let n = 0; n < 30; n += 1) room.enter(claimOf("crowd"));
  expect(room.bytes).toBe(400);
  expect(room.enter(claimOf("other"))).toBe(true);
  shortage = 0;
  world.advance(500);
  expect(room.bytes).toBe(1_600);
});

test("a request that has come in part does not wait for hundreds that have only told their length", () => {
  const world = new StillWorld();
  const room = new RequestRoom(world, 800);
  for (let n = 0; n < 600; n += 1) room.enter({ ...claimOf(`stranger ${n}`), progress: () => 0 });
  let admittedAt = Infinity;
  const admitted = (): void => void (admittedAt = world.monotonic());
  const startedAt = world.monotonic();
  expect(room.enter({ ...claimOf("honest"), unreadBytes: () => 10, admitted })).toBe(false);
  world.advance(10_000);
  expect(admittedAt - startedAt).toBe(1_500);
});

test.each([
  { pauseMs: 4_000, shortage: 0, areCut: false },
  { pauseMs: 7_000, shortage: 0, areCut: true },
  { pauseMs: 2_000, shortage: 2, areCut: true },
])("who waits beside requests of its address that stand still: %j", (given) => {
  const world = Object.assign(new StillWorld(), { memoryShortage: () => given.shortage });
  const room = new RequestRoom(world, 32e6);
  const paused = { bytes: 1e6, unreadBytes: () => 5e5, progress: () => 0 };
  let cutInLine = 0;
  for (let n = 0; n < 300; n += 1) {
    const claim: Claim = {
      ...claimOf("fleet"),
      ...paused,
      admitted: () => void (isInLine = false),
      drop: () => {
        if (isInLine) cutInLine += 1;
        room.leave(claim);
      },
    };
    let isInLine = !room.enter(claim);
  }
  world.advance(given.pauseMs);
  expect(cutInLine > 0).toBe(given.areCut);
});
