import { expect, spyOn, test } from "bun:test";
import { LazyRegistry } from "../../src/broker/registry/lazy-registry.ts";
import * as lateLoad from "../../src/late-load.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";

test("a registry that could not be loaded closes without a second rejection", async () => {
  using _ = spyOn(lateLoad, "loadLate").mockImplementation(() => Promise.reject(new Error("gone")));
  const registry = new LazyRegistry({ calls: { serve: () => undefined } } as never);
  expect(await registry.open().catch(String)).toBe("Error: gone");
  registry.close();
  // A rejection that nobody handles fails the test in which it is noticed.
  await nextTurn(systemWorld);
});
