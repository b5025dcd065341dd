// Server-sent events hold a place among the waiters, and a watch on the reader's rights.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Connection } from "../../edge/http/connection.ts";
import { Outbox } from "../../edge/http/outbox.ts";
import { LongPoll } from "../../edge/server/long-poll.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { ask, root, statusOf } from "./requests.ts";

const node = await startSecureNode({ kafka: null });
afterAll(() => node.stop());
const authorization = `Bearer ${node.admin}`;

test("a reader that is cut off by the very write of its event stops waiting", async () => {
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

test("events that resume within a character bring all of it, and nothing twice", async () => {
  const headers = { authorization, "content-type": "text/plain" };
  await statusOf(node, "PUT cut", headers);
  const offsets = [];
  // "a😀", and a byte that belongs to nothing.
  for (const hex of ["61f0", "9f", "98", "80", "80"]) {
    const body = Buffer.from(hex, "hex");
    const answer = await fetch(`${node.url}${root}cut`, { method: "POST", headers, body });
    offsets.push(answer.headers.get("stream-next-offset"));
  }
  await statusOf(node, "POST cut", { authorization, "stream-closed": "true" });
  const texts = offsets.slice(0, -1).map(async (offset) => {
    const answer = await ask(node, `GET cut?live=sse&offset=${offset}`, { authorization });
    return /^data:(.*)/m.exec(await answer.text())?.[1];
  });
  expect(await Promise.all(texts)).toEqual(["😀\ufffd", "😀\ufffd", "😀\ufffd", "\ufffd"]);
});
