// What produce does and says when a node's answers are not all receipts.

import { expect, test } from "bun:test";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { runLine } from "./memory-terminal.ts";

type Scripted = readonly [status: number, json: unknown] | "lost";

const receipt = { partition: 0, offset: 0 };
const written: Scripted = [200, { receipts: [receipt, receipt, receipt, receipt] }];
const error = {
  status: 503,
  code: "leader_not_available",
  detail: "No leader",
  retryable: true,
  sideEffects: "none",
};

/** Four lines to a door that answers writes so; the last answer is repeated. */
async function produceTo(...answers: Scripted[]) {
  const next = () => (answers.length > 1 ? answers.shift()! : answers[0]);
  const door = createServer((request, response) => {
    const answer = request.method === "GET" ? ([200, {}] as const) : next();
    if (answer === "lost") request.socket.destroy();
    else response.writeHead(answer[0], { connection: "close" }).end(JSON.stringify(answer[1]));
  });
  await new Promise<void>((resolve) => void door.listen(0, "127.0.0.1", resolve));
  const { port } = door.address() as AddressInfo;
  const ran = await runLine(`produce t --json --url 127.0.0.1:${port}`, { input: "a\nb\nc\nd\n" });
  door.close();
  return ran;
}

test("produce sends its very first batch again when the answer is lost", async () => {
  expect((await produceTo("lost", written)).code).toBe(0);
});

test("produce waits for a node behind a proxy", async () => {
  expect((await produceTo([502, "Bad Gateway"], written)).code).toBe(0);
});

test("produce tells the lines that some partitions took from the rest", async () => {
  const receipts = [{ error }, receipt, { error }, { error }];
  const { code, out, err } = await produceTo([207, { receipts }], [503, error]);
  expect(err).toContain("Lines 1, 3-4 were not written (the others up to line 4 were): No leader");
  expect(err).toContain("1 record was written");
  expect({ code, out }).toEqual({ code: 1, out: `${JSON.stringify(receipt)}\n` });
});

test("produce does not call unwritten what an earlier attempt may have written", async () => {
  const { err } = await produceTo([503, { ...error, sideEffects: "unknown" }], [503, error]);
  expect(err).toContain("Lines 1-4 may not have been written");
});

test("produce takes no 200 without receipts for a write", async () => {
  const { code, err } = await produceTo([200, "Welcome"]);
  expect(err).toContain("is a Rivulet node there?");
  expect(code).toBe(1);
});

test("produce waits for a quota however often it is told to", async () => {
  const debt = { ...error, status: 429, code: "throttling_quota_exceeded", retryAfterMs: 50_000 };
  const refusals = Array.from({ length: 12 }, (): Scripted => [429, debt]);
  expect((await produceTo(...refusals, written)).code).toBe(0);
});

test.each<[number, unknown]>([
  [502, "Bad Gateway"],
  [503, error],
])("produce goes on at the next node when one keeps answering %d", async (status, json) => {
  const at = { port: 0, hostname: "127.0.0.1" };
  using ill = Bun.serve({ ...at, fetch: () => Response.json(json, { status }) });
  using well = Bun.serve({ ...at, fetch: () => Response.json({ receipts: [receipt] }) });
  const ran = await runLine(`produce t --url ${ill.url.host},${well.url.host}`, { input: "a\n" });
  expect(ran.code).toBe(0);
});

test("produce does not leave a node that refuses for one that gives no answer", async () => {
  const at = { port: 0, hostname: "127.0.0.1" };
  using ill = Bun.serve({ ...at, fetch: () => Response.json(error, { status: 503 }) });
  using mute = Bun.listen({ ...at, socket: { data: (socket) => void socket.end() } });
  const urls = `${ill.url.host},127.0.0.1:${mute.port}`;
  const { err } = await runLine(`produce t --url ${urls}`, { input: "a\n" });
  expect(err).toContain("Line 1 was not written: No leader");
});
