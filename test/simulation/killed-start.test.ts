// The simulated machine itself: what is killed writes nothing more.

import { expect, spyOn, test } from "bun:test";
import { Wal } from "../../src/journal/wal.ts";
import { TieredSite } from "../tier/tiered-site.ts";

test("a start that is killed at once does not open the disk of the next", () => {
  using site = new TieredSite(1, 1);
  using begin = spyOn(Wal.prototype, "begin");
  const [machine] = site.machines;
  machine.kill();
  machine.start();
  site.restartAll();
  expect(begin).toHaveBeenCalledTimes(1);
});
