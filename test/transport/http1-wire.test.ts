// How much of a lane goes into one request of HTTP/1.1.

import { expect, test } from "bun:test";
import { encodeHead } from "../../src/transport/call-message.ts";
import { chunkBytes } from "../../src/transport/chunk-pool.ts";
import { Http1Wire } from "../../src/transport/http1-wire.ts";
import { systemWorld } from "../../src/world.ts";

test.each([
  [1, 16],
  [500, 2],
  [3_000, 1],
])("where a chunk takes %d ms, a batch grows to %d of them", async (chunkMs, wanted) => {
  let [total, longest] = [0, 0];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const chunks = (await request.arrayBuffer()).byteLength / chunkBytes;
      [total, longest] = [total + chunks, Math.max(longest, chunks)];
      return new Response(new Uint8Array(encodeHead(total * chunkBytes)));
    },
  });
  const world = { ...systemWorld, monotonic: () => total * chunkMs };
  const wire = new Http1Wire({ host: "127.0.0.1", port: server.port!, tls: null }, world);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const onAck = () => void (total === 40 && resolve());
  const lane = await wire.openLane("bulk", {}, { onAck, onEnd: reject });
  for (let i = 0; i < 40; i += 1) lane.write(new Uint8Array(chunkBytes));
  await promise.finally(() => wire.close());
  expect(longest).toBe(wanted);
});
