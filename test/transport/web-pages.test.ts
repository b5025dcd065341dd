// A peer port without secret and TLS believes whoever reaches it, and any web page can make a browser post there.

import { expect, test } from "bun:test";
import { Levels } from "../../src/levels.ts";
import { encodeHello } from "../../src/transport/handshake.ts";
import { startNode } from "./http2-nodes.ts";

const hello = encodeHello({
  levels: new Levels(),
  purpose: "lanes",
  clusterId: "another",
  from: 9,
  to: 1,
  bootId: "x",
  nonce: new Uint8Array(16),
  certificate: "",
});

test.each(["https://example.com", "null"])("a hello of origin %s is not heard", async (origin) => {
  const callers: number[] = [];
  const { transport } = await startNode(1, {
    onStranger: ({ from }) => {
      callers.push(from);
      return false;
    },
  });
  const url = `http://127.0.0.1:${transport.address.port}/peer/v1/hello`;
  const ask = (headers: Record<string, string>) =>
    fetch(url, { method: "POST", headers, body: hello as BodyInit });
  try {
    expect((await ask({ origin })).status).toBe(403);
    expect(callers).toEqual([]);
    await ask({});
    expect(callers).toEqual([9]);
  } finally {
    await transport.close();
  }
});
