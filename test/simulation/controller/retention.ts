// A topic's retention on a simulated machine, and what it has deleted.

import { expect } from "bun:test";
import { entryKinds } from "../../../src/journal/journal.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

/** Returns the command, as the machine's disk has it. */
export function retainFor(
  site: Site,
  machine: Machine,
  { topic, ms }: { readonly topic: string; readonly ms: number },
) {
  const altered = machine.broker!.topics.alterConfigs(topic, { "retention.ms": String(ms) });
  expect(site.await(altered)).toMatchObject({ name: topic });
  return machine.store.entries().findLast(({ kind }) => kind === entryKinds.command)!;
}

/** Of the topic's first partition. */
export function logStartOf(machine: Machine, topic: string): number {
  const { topicId } = machine.broker!.topics.named(topic)!;
  return machine.replicas().findLast(({ logId }) => logId === `${topicId}/0`)!.logStart.offset;
}
