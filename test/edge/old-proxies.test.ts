// A proxy that speaks HTTP/1.0, as nginx does unless told otherwise, takes a node's death for the end of its answer.

import { afterAll, expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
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

test.each([
  ["a durable stream of text", () => stream("text", large)],
  ["a durable stream of JSON", () => stream("json", [large])],
  ["a full block", block],
])("%s comes with its length where it cannot come in chunks", async (_, make) => {
  const path = await make();
  const chunked = await fetch(broker.url + path);
  expect(chunked.headers.get("content-length")).toBeNull();
  const whole = Buffer.from(await chunked.arrayBuffer()).toString("latin1");
  const line = new Line(Number(new URL(broker.url).port));
  line.send(`GET ${path} HTTP/1.0\r\nHost: localhost\r\n\r\n`);
  await line.until(() => line.closed);
  const [head, body] = line.text.split("\r\n\r\n");
  expect(head).toContain(`content-length: ${whole.length}\r\n`);
  expect(body === whole).toBe(true);
});
