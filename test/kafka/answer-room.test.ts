import { expect, test } from "bun:test";
import { AnswerRoom } from "../../src/kafka/answer-room.ts";
import { limits } from "../../src/limits.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { systemWorld } from "../../src/world.ts";

test("however many read at once, their answers fit into what may lie unsent", () => {
  const unsent = new Crowd(limits.kafkaUnsentBytesMax);
  const room = new AnswerRoom(systemWorld, unsent);
  const taken = Array.from({ length: 1_000 }, () => room.take());
  const all = taken.reduce((sum, { bytesMax }) => sum + bytesMax, 0);
  expect(taken[0].bytesMax).toBe(limits.responseBytesMax);
  expect(all).toBeLessThanOrEqual(limits.kafkaUnsentBytesMax + taken.length);
  for (const one of taken) one.release();
  expect(room.take().bytesMax).toBe(limits.responseBytesMax);
});

test("what clients leave unread makes answers smaller, and never nothing", () => {
  const unsent = new Crowd(limits.kafkaUnsentBytesMax);
  unsent.take({ address: "a", drop: () => undefined }, limits.kafkaUnsentBytesMax);
  expect(new AnswerRoom(systemWorld, unsent).take().bytesMax).toBe(1);
});
