import { expect, test } from "bun:test";
import { freePortAbove } from "../../src/node/free-port.ts";

test("the port that is suggested for a taken one is not taken too", async () => {
  using neighbour = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  expect(await freePortAbove("127.0.0.1", neighbour.port - 1)).not.toBe(neighbour.port);
  expect(await freePortAbove("127.0.0.1", 65_535)).toBe(0);
});
