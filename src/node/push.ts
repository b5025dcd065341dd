// Push on a node: src/push is loaded when the cluster has its first subscription, or somebody asks about one.
//
// Promise: until then there is no topic, socket or timer for it.

import type { LocalBroker } from "../broker/local-broker.ts";
import { subscriptionsTopic } from "../cluster/topic-names.ts";
import { Fault } from "../errors.ts";
import type { Push, PushParts } from "../push/push.ts";
import { pushVerb } from "../push/verb.ts";
import type { RecordCodecs } from "../registry/record-codecs.ts";
import type { Security } from "../security/security.ts";
import type { Parts } from "./node.ts";

export function lazyPush(
  { world, security, options: { jobs } }: Parts & { readonly security: Security },
  broker: LocalBroker,
  codecs: () => RecordCodecs,
) {
  let push: Promise<Push> | null = null;
  let isStopping = false;
  const load = async (): Promise<Push> => {
    const [{ Push }, { decodeLeased, showOf }] = await Promise.all([
      import("../push/push.ts"),
      import("../../edge/server/leased-records.ts"),
    ]);
    const [secrets, allow] = [jobs?.secrets ?? null, jobs?.pushAllow ?? []];
    const services = { world, broker, security, codecs: codecs() };
    const decode: PushParts["decode"] = (caller, group, records) =>
      decodeLeased({ services, context: { caller } }, group, records);
    return new Push({ world, broker, security, secrets, allow, showOf, decode });
  };
  const open = (): Promise<Push> =>
    push === null && isStopping
      ? Promise.reject(new Fault("shutting_down", "The node is stopping"))
      : (push ??= load());
  const look = (): void => {
    if (!isStopping && broker.topics.named(subscriptionsTopic) !== null) void open();
  };
  return {
    open,
    samples: async () => (await push)?.samples() ?? [],
    start(): void {
      broker.forJobs.calls.serve(pushVerb, async (call) => (await open()).answer(call));
      broker.guardGroups(async (group) => {
        if (broker.topics.named(subscriptionsTopic) !== null)
          await (await open()).checkUnused(group);
      });
      broker.controller.onChange(look);
      look();
    },
    async close(graceMs: number): Promise<void> {
      isStopping = true;
      if (push !== null) await (await push).close(graceMs);
    },
  };
}
