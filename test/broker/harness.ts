// A broker for tests, over scripted parts.

import type { TopicDescription } from "../../src/broker/broker.ts";
import { createBroker, type BrokerOptions } from "../../src/broker/create-broker.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import type { Refusal } from "../../src/errors.ts";
import type { Partitions } from "../../src/partition/partitions.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { ScriptedHost } from "./scripted-host.ts";
import { ScriptedPartitions } from "./scripted-partitions.ts";
import { StillWorld, type VirtualWorld } from "../world/virtual-world.ts";

const slabs = createSlabPool();

/** A journal in good health that holds what the logs hold. */
function scriptedJournal(logs: ScriptedPartitions): Journal {
  return {
    health: () => ({ state: "ok", detail: "", oldestFlushMs: 0 }),
    metrics: () => ({}),
    stateCopies: { lost: [] },
    stopWaitingForRoom: () => undefined,
    close: () => Promise.resolve(),
    replicas: () => [...logs.logs.keys()].map((logId) => ({ logId })).values(),
  } as unknown as Journal;
}

export interface ScriptedBroker {
  readonly world: VirtualWorld;
  readonly host: ScriptedHost;
  readonly logs: ScriptedPartitions;
  readonly broker: LocalBroker;
}

/** `from`: a restart over what an earlier one left. */
export async function scriptedBroker(
  options: Partial<BrokerOptions> = {},
  from: { readonly host?: ScriptedHost; readonly logs?: ScriptedPartitions } = {},
): Promise<ScriptedBroker> {
  const world = new StillWorld();
  const host = new ScriptedHost(from.host?.logs);
  host.now = () => world.now();
  const logs = from.logs ?? new ScriptedPartitions();
  const broker = await createBroker({
    world,
    journal: scriptedJournal(logs),
    host,
    slabs,
    partitions: logs as unknown as Partitions,
    options: { nodeId: 1, version: "0.1.0", ...options },
  });
  return { world, host, logs, broker };
}

/** The value of an outcome that must not be a refusal. */
export function must<T>(outcome: T | Refusal): T {
  if (isRefusal(outcome)) throw new Error(`${outcome.code}: ${outcome.detail}`);
  return outcome;
}

function isRefusal(outcome: unknown): outcome is Refusal {
  return typeof outcome === "object" && outcome !== null && "ok" in outcome && outcome.ok === false;
}

export function configOf(topic: TopicDescription, name: string): string | undefined {
  return topic.configs.find((config) => config.name === name)?.value;
}
