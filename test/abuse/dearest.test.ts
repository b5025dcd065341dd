// The dearest request of each kind that the limits let through, while another thread asks /livez: none holds the node.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { EventReader } from "../edge/events.ts";
import { ask, prepare } from "./attacks.ts";
import { dearBodies, dearReads } from "./dearest-requests.ts";
import { LivezWatch } from "./livez-watch.ts";
import { dearOfOtherApis } from "./other-routes.ts";

/** CPU time between two answers; half of it is usual. What a busy machine puts off comes together. */
const heldMsMax = 200;

const folder = mkdtempSync(join(tmpdir(), "rivulet-dear-"));
let node: NodeProcess;
let watch: LivezWatch;

beforeAll(async () => {
  node = await startNodeProcess({ data: join(folder, "data") });
  await prepare(node.url);
  // Its code is loaded at the first request, once and whatever the body: that alone holds the thread for 100 ms or more.
  await (await fetch(`${node.url}/compat/ksql/info`)).arrayBuffer();
  watch = new LivezWatch(node);
}, 60_000);

afterAll(async () => {
  await watch.stop();
  await node[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

test.each(
  [...dearReads, ...dearBodies, ...dearOfOtherApis].map((dear) => [dear.name, dear] as const),
)(
  "%s",
  async (_, dear) => {
    const body = dear.body?.();
    await watch.lap();
    await ask(node.url, dear, body);
    const { heldMs } = await watch.lap();
    expect(heldMs).toBeLessThan(heldMsMax);
  },
  20_000,
);

test("8 terms over a batch of long arrays: forwards, backwards and in a tail", async () => {
  const topic = `${node.url}/v1/topics/arrays`;
  const long = `${"1.0000,".repeat(30_000)}1`;
  const records = ["2", long, "2", long, long, long].map((items) => ({
    value: `{"a":[${items}]}`,
    partition: 0,
  }));
  const headers = { "content-type": "application/json" };
  await fetch(`${topic}/records`, { method: "POST", headers, body: JSON.stringify({ records }) });
  const where = `where=${"-a>1+".repeat(8)}`;
  const offsets = async (query: string): Promise<number[]> => {
    const page = await (await fetch(`${topic}/records?${where}&${query}`)).json();
    return (page as { records: { offset: number }[] }).records.map(({ offset }) => offset);
  };
  await watch.lap();
  expect(await offsets("from=earliest")).toEqual([1, 3, 4, 5]);
  expect(await offsets("before=latest")).toEqual([5, 4, 3, 1]);
  const tail = new EventReader(await fetch(`${topic}/tail?${where}&from=earliest`));
  for (const offset of [1, 3, 4, 5]) expect((await tail.record()).json["offset"]).toBe(offset);
  await tail.cancel();
  expect((await watch.lap()).heldMs).toBeLessThan(heldMsMax);
}, 120_000);
