import { expect, spyOn, test } from "bun:test";
import { LazyRegistry } from "../../src/broker/registry/lazy-registry.ts";
import { LazyShares } from "../../src/broker/shares/lazy-shares.ts";
import * as lateLoad from "../../src/late-load.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";

test.each([
  ["a registry", LazyRegistry],
  ["a service of share groups", LazyShares],
])("%s that could not be loaded closes without a second rejection", async (_name, Lazy) => {
  using _ = spyOn(lateLoad, "loadLate").mockImplementation(() => Promise.reject(new Error("gone")));
  const part = new Lazy({ calls: { serve: () => undefined } } as never);
  expect(await part.open().catch(String)).toBe("Error: gone");
  part.close();
  // A rejection that nobody handles fails the test in which it is noticed.
  await nextTurn(systemWorld);
});
