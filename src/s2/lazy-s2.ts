// src/s2 is loaded at the first request for it, or when the cluster has a basin: until then a node pays nothing for it.

import type { LocalBroker } from "../broker/local-broker.ts";
import { s2Topic } from "../cluster/topic-names.ts";
import type { World } from "../world.ts";
import type { S2 } from "./s2.ts";

export const appendVerb = "basin-append";

export function lazyS2(world: World, broker: LocalBroker) {
  let loading: Promise<S2> | null = null;
  let stopHearing: (() => void) | undefined;
  const open = (): Promise<S2> =>
    (loading ??= import("./s2.ts").then(({ S2 }) => new S2(world, broker)));
  const look = (): void => {
    if (broker.topics.named(s2Topic) !== null) void open();
  };
  broker.forJobs.calls.serve(appendVerb, async (call) => await (await open()).answer(call));
  return {
    open,
    start(): void {
      stopHearing = broker.topics.onCreated(look);
      look();
    },
    close(): void {
      stopHearing?.();
      void loading?.then((s2) => s2.close());
    },
  };
}
