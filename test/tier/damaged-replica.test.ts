// A replica that cannot load its state does not know what lies in the tier.

import { expect, setDefaultTimeout, test } from "bun:test";
import { place, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

test("it calls no tiered record deleted, at its own node or at its neighbour", () => {
  using site = new TieredSite(1, 4);
  site.fill(30);
  site.untilEvicted();
  site.run(3_000);
  const [damaged, , , neighbour] = site.machines;
  damaged.kill();
  expect(damaged.store.flipStates()).toBe(true);
  site.restartAll();
  const firsts = (["earliest", { timestamp: 0 }] as const).map((at) => ({ ...place, at }));
  const asking = [damaged.broker!, neighbour.broker!].flatMap((broker) =>
    (["local", "leader", "linearizable"] as const).map((consistency) =>
      Promise.all([
        site.read(broker, 0, { consistency }).catch(String),
        broker.records.listOffsets(firsts, { consistency }),
      ]),
    ),
  );
  expect(site.await(Promise.all(asking))).toMatchObject(
    asking.map(() => [expect.any(Number), [{ offset: 0 }, { offset: 0 }]]),
  );
});
