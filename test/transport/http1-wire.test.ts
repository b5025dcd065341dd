// How much of a lane goes into one request of HTTP/1.1.

import { expect, test } from "bun:test";
import { encodeHead } from "../../src/transport/call-message.ts";
import { chunkBytes } from "../../src/transport/chunk-pool.ts";
import { Http1Wire } from "../../src/transport/http1-wire.ts";
import { systemWorld } from "../../src/world.ts";

/** The chunks of each batch. A burst is written when the one before it is acknowledged. */
async function batchesOf(bursts: number[], { chunkMs = 1, tripMs = 0 }): Promise<number[]> {
  const batches: number[] = [];
  let [written, total] = [0, 0];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const chunks = (await request.arrayBuffer()).byteLength / chunkBytes;
      batches.push(chunks);
      total += chunks;
      return new Response(new Uint8Array(encodeHead(total * chunkBytes)));
    },
  });
  const world = { ...systemWorld, monotonic: () => total * chunkMs + batches.length * tripMs };
  const wire = new Http1Wire({ host: "127.0.0.1", port: server.port!, tls: null }, world);
  let taken = Promise.withResolvers<void>();
  const onAck = () => void (total === written && taken.resolve());
  const lane = await wire.openLane("bulk", {}, { onAck, onEnd: (why) => taken.reject(why) });
  for (const chunks of bursts) {
    taken = Promise.withResolvers<void>();
    written += chunks;
    for (let i = 0; i < chunks; i += 1) lane.write(new Uint8Array(chunkBytes));
    await taken.promise;
  }
  wire.close();
  return batches;
}

test.each([
  [1, 0, 16],
  [500, 0, 2],
  [3_000, 0, 1],
  [1, 1_100, 16],
])("at %d ms a chunk and %d a trip, a batch grows to %d", async (chunkMs, tripMs, wanted) => {
  expect(Math.max(...(await batchesOf([50], { chunkMs, tripMs })))).toBe(wanted);
});

test("a batch that is short for want of bytes does not shorten the next", async () => {
  expect((await batchesOf([21, 17], { tripMs: 200 })).slice(-2)).toEqual([1, 16]);
});
