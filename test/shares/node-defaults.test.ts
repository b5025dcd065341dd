// Dead letters at a node that compacts its topics by default.

import { expect, test } from "bun:test";
import { deadLetterTopic, Queue } from "./queue.ts";

test("no dead letter replaces another of its key, and none needs a key", async () => {
  const queue = await Queue.of({
    settings: { "log.cleanup.policy": "compact" },
    configs: { "cleanup.policy": "delete" },
  });
  const giveUp = async (values: readonly string[]) => {
    await queue.send(values);
    await queue.settle(await queue.lease({ deadLetterTopic }), { type: "reject" });
    await queue.pass(120_000);
    return (await queue.deadLetters()).map(({ value }) => value);
  };
  expect(await giveUp(["a:1", "a:2"])).toEqual(["a:1", "a:2"]);
  expect(await giveUp(["3"])).toEqual(["a:1", "a:2", "3"]);
});
