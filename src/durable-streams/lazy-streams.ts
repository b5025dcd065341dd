// Durable Streams are loaded when somebody asks for one, or the cluster has one: until then they cost a node this file.

import type { LocalBroker } from "../broker/local-broker.ts";
import { durableStreamsTopic } from "../cluster/topic-names.ts";
import type { Security } from "../security/security.ts";
import type { World } from "../world.ts";
import type { DurableStreams } from "./durable-streams.ts";

export interface DurableStreamsParts {
  readonly world: World;
  readonly broker: LocalBroker;
  readonly security: Security;
  /** Hosts that webhooks may go to though they are not public. */
  readonly allowPrivate: readonly string[];
  readonly warn: (message: string, more: Record<string, unknown>) => void;
}

export const appendVerb = "stream-append";

export function lazyDurableStreams(parts: DurableStreamsParts) {
  const { broker } = parts;
  const closing = new AbortController();
  let loaded: Promise<DurableStreams> | null = null;
  const open = (): Promise<DurableStreams> =>
    (loaded ??= import("./durable-streams.ts").then(
      (module) => new module.DurableStreams(parts, closing.signal),
    ));
  const look = (): void => {
    if (loaded === null && broker.topics.named(durableStreamsTopic) !== null) void open();
  };
  broker.forJobs.calls.serve(appendVerb, async (call) => (await open()).streams.answer(call));
  return {
    open,
    start(): void {
      broker.controller.onChange(look);
      look();
    },
    close: () => closing.abort(),
  };
}
