// A group that begins at the latest record while a transaction is open.

import { expect, setDefaultTimeout, test } from "bun:test";
import { must } from "../broker/harness.ts";
import { Writer } from "../transactions/writer.ts";
import { Queue } from "./queue.ts";

setDefaultTimeout(60_000);

test.each([
  ["read_committed", "latest", ["first", "second"]],
  ["read_committed", "left out", ["first", "second"]],
  ["read_uncommitted", "latest", ["second"]],
] as const)("with %s and from %s it gets %j", async (isolation, asked, values) => {
  const from = asked === "left out" ? undefined : asked;
  const queue = await Queue.of();
  must(await queue.configure({ "share.isolation.level": isolation }));
  const writer = new Writer((ask) => queue.cluster.until(ask(queue.broker)), {
    transactionalId: "w",
    version: 2,
  });
  await queue.send(["old"]);
  must(await writer.init());
  must(await writer.send("first"));
  expect(await queue.values({ from })).toEqual([]);
  must(await writer.send("second"));
  must(await writer.end("commit"));
  await queue.pass(1_000);
  expect(await queue.values({ from })).toEqual([...values]);
});
