// Lines of known length from a sender that reads nothing before it has sent all: the receipts wait, counted and bounded.

import { afterEach, beforeEach, expect, test } from "bun:test";
import type { HttpBody } from "../../edge/http/message.ts";
import { sendable } from "../../edge/http/http2.ts";
import { limits } from "../../src/limits.ts";
import { until } from "../world/real-time.ts";
import { openDoor, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
const { receiptBacklogBytesMax } = limits;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 1 });
});
afterEach(() => {
  Object.assign(limits, { receiptBacklogBytesMax });
  return node.close();
});

const linesPerPiece = 2_000;
const piece = `{"value":"${"x".repeat(100)}"}\n`.repeat(linesPerPiece);
const pieces = (count: number): string[] => Array.from({ length: count }, () => piece);

class Upload implements HttpBody {
  readonly unsent: string[];
  keptBytes = 0;
  isCancelled = false;
  /** Nothing more comes, although some is unsent. */
  isStuck = false;

  constructor(unsent: string[]) {
    this.unsent = unsent;
  }

  whole = (): null => null;
  onGone(): void {}

  read(): Promise<Uint8Array | null> {
    if (this.isStuck) return new Promise(() => undefined);
    const next = this.isCancelled ? undefined : this.unsent.shift();
    return Promise.resolve(next === undefined ? null : new TextEncoder().encode(next));
  }

  keep(bytes: number): void {
    this.keptBytes = bytes;
  }

  cancel(): void {
    this.isCancelled = true;
    this.keptBytes = 0;
  }

  /** Resolves when the answer begins. */
  async send(headers: Record<string, string> = this.#length()): Promise<Response> {
    const { status, body } = await node.door.answer({
      method: "POST",
      target: "/v1/topics/t/records",
      headers: { "content-type": "application/x-ndjson", ...headers },
      body: this,
      ip: "127.0.0.1",
      address: "127.0.0.1",
      signal: new AbortController().signal,
    });
    return new Response(sendable(body) as BodyInit, { status });
  }

  #length = () => ({ "content-length": String(this.unsent.join("").length) });
}

/** The last line, behind one receipt for each record of the log, in order. */
async function lastLineOf(answer: Response): Promise<unknown> {
  const lines = (await answer.text()).trimEnd().split("\n");
  const last: unknown = JSON.parse(lines.pop()!);
  expect(lines.findIndex((line, at) => !line.includes(`"offset":${at},`))).toBe(-1);
  expect(node.broker.records.bounds("t")).toMatchObject([{ highWatermark: lines.length }]);
  return last;
}

test.each([1, 40])("the answer to %d pieces begins when all have come", async (count) => {
  const upload = new Upload(pieces(count));
  const answer = await upload.send();
  expect(upload.unsent.length).toBe(0);
  expect(await lastLineOf(answer)).toEqual({ done: true, count: count * linesPerPiece });
});

test("a bad line midway frees the sender, and the receipts before it count as held until they are read", async () => {
  const upload = new Upload([...pieces(30), "bad\n", ...pieces(30)]);
  const answer = await upload.send();
  expect(upload.isCancelled).toBe(true);
  expect(upload.keptBytes).toBeWithin(30 * linesPerPiece, 300 * linesPerPiece);
  expect(await lastLineOf(answer)).toMatchObject({ line: 30 * linesPerPiece + 1, error: {} });
  expect(upload.keptBytes).toBe(0);
});

test("beyond the bound the answer begins, and one who reads it loses nothing", async () => {
  Object.assign(limits, { receiptBacklogBytesMax: 20_000 });
  const upload = new Upload(pieces(40));
  const answer = await upload.send();
  expect(upload.unsent.length).toBeGreaterThan(0);
  expect(await lastLineOf(answer)).toEqual({ done: true, count: 40 * linesPerPiece });
});

test("beyond the bound one who does not read is freed, and told how far it came", async () => {
  Object.assign(limits, { receiptBacklogBytesMax: 300_000 });
  const upload = new Upload(pieces(200));
  const answer = await upload.send();
  while (!upload.isCancelled) {
    node.world.advance(limits.receiptsWaitMsMax / 10);
    await new Promise(setImmediate);
  }
  expect(await lastLineOf(answer)).toMatchObject({ error: { code: "receipts_not_read" } });
});

test("beyond the bound one whose proxy passes on no more of the body is told what to ask for", async () => {
  Object.assign(limits, { receiptBacklogBytesMax: 20_000 });
  const upload = new Upload(pieces(40));
  const answer = await upload.send();
  upload.isStuck = true;
  let last: unknown;
  void lastLineOf(answer).then((line) => (last = line));
  await until(() => (node.world.advance(limits.bodyMsMax / 10), last !== undefined), "the end");
  expect(last).toMatchObject({
    error: { code: "request_body_timeout", detail: expect.stringContaining("receipts=summary") },
  });
});

// Caddy and Traefik throw away up to 256 KB of the body when the answer begins, and pass on the rest.
test.each(["x-forwarded-for", "forwarded", "via"])(
  "chunks that a proxy has marked by %s are answered when all have come",
  async (name) => {
    const upload = new Upload(pieces(40));
    const answer = await upload.send({ [name]: "proxy" });
    expect(upload.unsent.length).toBe(0);
    expect(await lastLineOf(answer)).toEqual({ done: true, count: 40 * linesPerPiece });
  },
);

test("beyond the bound chunks through a proxy are read no more, and the last line says where to go on", async () => {
  Object.assign(limits, { receiptBacklogBytesMax: 20_000 });
  const upload = new Upload(pieces(40));
  const answer = await upload.send({ "x-forwarded-for": "192.0.2.1" });
  expect(upload.isCancelled).toBe(true);
  const [{ highWatermark }] = (await node.ask("GET /v1/topics/t/partitions")).json.items;
  expect(await lastLineOf(answer)).toMatchObject({
    error: { code: "receipts_not_read", detail: expect.stringContaining("receipts=summary") },
    line: Number(highWatermark) + 1,
  });
});
