// A mirror of a topic whose older records lie in a bucket.

import { expect, setDefaultTimeout, test } from "bun:test";
// A start loads it on demand, which takes real time.
import "../../src/broker/tier-rounds.ts";
import { granted } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { SimulatedBucket } from "../tier/simulated-bucket.ts";
import { Stream } from "../world/random.ts";
import { twoSites, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

test.each(["down", "silent"] as const)(
  "what is on the source's disk is copied while its store is %s",
  async (mode) => {
    const { world, a, b } = await twoSites();
    const bucket = new SimulatedBucket({ sleep: (ms) => sleep(world, ms) }, new Stream(1));
    const [node] = a.cluster.nodes;
    node.tier = { stores: new Map([["", bucket]]), onFault: () => undefined };
    a.kill(node);
    await world.until(a.start(node));
    const { topics, records } = a.broker;
    const tiered = { "remote.storage.enable": "true", "local.retention.bytes": "0" };
    granted(await world.until(topics.alterConfigs("t", tiered)));
    await write(a, "a", "b");
    await b.mirror(a);
    await world.run(35_000);
    const localStart = records.listOffsets([{ topic: "t", partition: 0, at: "earliestLocal" }]);
    expect(await world.until(localStart)).toMatchObject([{ offset: 2 }]);
    bucket.mode = mode;
    await write(a, "c");
    await world.run(15_000);
    expect(await b.read()).toEqual(["0 a", "1 b", "2 c"]);
  },
);
