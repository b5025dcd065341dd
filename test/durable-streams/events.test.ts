// Server-sent events hold a place among the waiters, and a watch on the reader's rights.

import { expect, spyOn, test } from "bun:test";
import { Connection } from "../../edge/http/connection.ts";
import { Outbox } from "../../edge/http/outbox.ts";
import { LongPoll } from "../../edge/server/long-poll.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { statusOf } from "./requests.ts";

test("a reader that is cut off by the very write of its event stops waiting", async () => {
  await using node = await startSecureNode({ kafka: null });
  const authorization = `Bearer ${node.admin}`;
  await statusOf(node, "PUT s", { body: "a", authorization });
  using during = spyOn(LongPoll.prototype, "during");
  using data = spyOn(Connection.prototype, "data");
  using write = spyOn(Outbox.prototype, "writeSharedChunk");
  // As when the socket is full, and the rest does not fit into the memory for callers.
  write.mockImplementationOnce(function (this: Outbox, { length }) {
    this.unsentBytes += length;
    (data.mock.contexts.at(-1) as Connection).drop();
  });
  await statusOf(node, "GET s?offset=-1&live=sse", { authorization }).catch(() => undefined);
  expect(Bun.peek.status(during.mock.results[0].value)).toBe("fulfilled");
}, 60_000);
