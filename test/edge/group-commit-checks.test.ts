// Named offsets are held against their logs. No heartbeat is sent meanwhile, and each question may be a far trip.

import { expect, spyOn, test } from "bun:test";
import { openDoor, overriding } from "./harness.ts";

test("the logs of a commit's offsets are asked many at a time, and each is heeded", async () => {
  const node = await openDoor({}, (broker) => overriding(broker, {}));
  await node.broker.topics.create({ name: "t", partitions: 70 });
  const all = Array.from({ length: 70 }, (_, partition) => ({ topic: "t", partition, offset: 0 }));
  const commit = (...more: readonly object[]) =>
    node.ask("POST /v1/transactions", { offsets: { group: "g", offsets: [...all, ...more] } });
  const questions = spyOn(node.broker.records, "currentBounds");
  expect((await commit()).status).toBe(200);
  expect(questions).toHaveBeenCalledTimes(2);
  const beyond = await commit({ ...all[69], offset: 1 }, all[69]);
  expect(beyond.json).toMatchObject({ code: "offset_out_of_range", partition: 69 });
  const unknown = await commit({ ...all[0], partition: 70 });
  expect(unknown.json.code).toBe("unknown_topic_or_partition");
  await node.close();
}, 30_000);
