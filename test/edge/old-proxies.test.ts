// A proxy that speaks HTTP/1.0, as nginx does unless told otherwise, takes a node's death for the end of its answer.

import { afterAll, expect, spyOn, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { below } from "../../edge/http/changed-request.ts";
import { behindProxies } from "../../edge/http/forwarded.ts";
import type { HttpRequest } from "../../edge/http/message.ts";
import type { RouteContext } from "../../edge/server/route-context.ts";
import * as streamed from "../../edge/server/streamed.ts";
import { Fault } from "../../src/errors.ts";
import { startBroker } from "../../src/testing/index.ts";
import { root, statusOf } from "../durable-streams/requests.ts";
import { Line } from "./line.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const large = "ü".repeat(350_000);

async function stream(name: string, body: unknown): Promise<string> {
  for (const method of ["PUT", "POST", "POST"])
    await statusOf(broker, `${method} ${name}`, { body });
  return root + name;
}

async function block(): Promise<string> {
  const client = connect(broker.url);
  const { topicId } = await client.admin.createTopic("blocks", { partitions: 1 });
  await client.send("blocks", { value: large });
  await client.send(
    "blocks",
    Array.from({ length: 999 }, () => ({ value: "small" })),
  );
  return `/v1/topic-ids/${topicId}/partitions/0/blocks/0.ndjson`;
}

async function askInHttp10(path: string): Promise<string[]> {
  const line = new Line(Number(new URL(broker.url).port));
  line.send(`GET ${path} HTTP/1.0\r\nHost: localhost\r\n\r\n`);
  await line.until(() => line.closed);
  return line.text.split("\r\n\r\n");
}

test.each([
  ["a durable stream of text", () => stream("text", large)],
  ["a durable stream of JSON", () => stream("json", [large])],
  ["a full block", block],
])("%s comes with its length where it cannot come in chunks", async (_, make) => {
  const path = await make();
  const chunked = await fetch(broker.url + path);
  expect(chunked.headers.get("content-length")).toBeNull();
  const whole = Buffer.from(await chunked.arrayBuffer()).toString("latin1");
  const [head, body] = await askInHttp10(path);
  expect(head).toContain(`content-length: ${whole.length}\r\n`);
  expect(body === whole).toBe(true);
});

test("a request takes no chunks behind a named proxy either, or below a path", async () => {
  const answer = behindProxies(["10.0.0.5"], (request) => {
    return { status: 200, headers: {}, body: String(below("/a", request).takesChunks) };
  });
  const request = { ip: "10.0.0.5", headers: {}, takesChunks: false } as HttpRequest;
  expect((await answer(request)).body).toBe("false");
});

test("what fails while a stream is counted tells of no end, and has no ETag", async () => {
  const path = await stream("failing", large);
  using count = spyOn(streamed, "lengthHeaders");
  count.mockImplementation(() => Promise.reject(new Fault("overloaded", "No room")));
  const [head] = await askInHttp10(path);
  expect(head).toStartWith("HTTP/1.1 503");
  expect(head).not.toMatch(/^(?:etag|stream-)/m);
  expect(head).toContain("cache-control: no-store");
});

test("what takes too long to count comes without its length, and for no cache", async () => {
  let now = 0;
  async function* pieces() {
    for (; now < 60_000; now += 1_000) yield new Uint8Array(1);
  }
  const context = { request: { signal: new AbortController().signal } };
  const call = { context, services: { world: { monotonic: () => now } } } as RouteContext;
  expect(await streamed.lengthHeaders(call, pieces())).toEqual({ "cache-control": "no-store" });
  expect(now).toBe(16_000);
});
