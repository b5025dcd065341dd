// ASSERT TOPIC and ASSERT SCHEMA: a script waits until something is there, or is gone.

import { RivuletError } from "../../../edge/client/client.ts";
import { Fault } from "../../errors.ts";
import type { TaskContext } from "../../jobs/task.ts";
import { plural } from "../../plural.ts";
import { schemaPath, subjectPath } from "../../records/schema-id.ts";
import { registryOf } from "../../streams/runtime/registry-calls.ts";
import { sleep } from "../../world.ts";
import { fail } from "../errors.ts";
import type { Statement } from "../syntax.ts";
import type { Outcome } from "./events.ts";

/** ksqlDB's default. */
const timeoutMsDefault = 1_000;
const timeoutMsMax = 300_000;
const lookMs = 100;

export function assertTopic(
  context: TaskContext,
  statement: Statement & { kind: "assertTopic" },
): Promise<Outcome> {
  const { topic, exists, properties } = statement;
  const { PARTITIONS: partitions, REPLICAS: replicas, ...others } = properties;
  for (const name in others)
    fail("invalid_property", `ASSERT TOPIC takes PARTITIONS and REPLICAS, not ${name}`);
  return awaitFact(context, {
    ...statement,
    what: `The topic ${topic}`,
    entity: { "@type": "assert_topic", topicName: topic, exists },
    async differences() {
      const found = await context.client.admin.describeTopic(topic, { signal: context.signal });
      return [
        partitions !== undefined &&
          Number(partitions) !== found.partitions &&
          `has ${plural(found.partitions, "partition")}`,
        replicas !== undefined &&
          Number(replicas) !== found.replicationFactor &&
          `has ${plural(found.replicationFactor, "replica")}`,
      ].filter((one) => one !== false);
    },
  });
}

export function assertSchema(
  context: TaskContext,
  statement: Statement & { kind: "assertSchema" },
): Promise<Outcome> {
  const { subject, id, exists } = statement;
  const registry = registryOf(context.client, context.signal);
  return awaitFact(context, {
    ...statement,
    what: `The schema${id === undefined ? "" : ` ${id}`}${subject === undefined ? "" : ` of ${subject}`}`,
    entity: { "@type": "assert_schema", subject: subject ?? null, id: id ?? null, exists },
    async differences() {
      const path =
        id === undefined
          ? `${subjectPath(subject ?? "")}/versions`
          : `${schemaPath(id)}/subjects?subject=${encodeURIComponent(subject ?? "")}`;
      const found = (await registry(path)) as unknown[];
      return id === undefined || subject === undefined || found.includes(subject) ? [] : null;
    },
  });
}

interface Fact {
  readonly what: string;
  readonly exists: boolean;
  readonly timeoutMs?: number;
  readonly entity: Readonly<Record<string, unknown>>;
  /** How it differs from what is asserted. null, or a rejection with the status 404: it is not there. */
  differences(): Promise<readonly string[] | null>;
}

async function awaitFact({ world, signal }: TaskContext, fact: Fact): Promise<Outcome> {
  const { what, exists, entity, timeoutMs = timeoutMsDefault } = fact;
  if (timeoutMs > timeoutMsMax)
    fail("limit_exceeded", `An ASSERT may wait ${timeoutMsMax} ms, got ${timeoutMs}`);
  for (const end = world.monotonic() + timeoutMs; ; await sleep(world, lookMs)) {
    const differences = await fact.differences().catch((error: unknown) => {
      if (error instanceof RivuletError && error.status === 404) return null;
      throw error;
    });
    const found = `${what} ${stateOf(differences)}`;
    const holds = exists ? differences?.length === 0 : differences === null;
    if (holds) return { message: found, listing: { of: "outcome", entity } };
    if (signal.aborted || world.monotonic() >= end) throw new Fault("assertion_failed", found);
  }
}

function stateOf(differences: readonly string[] | null): string {
  if (differences === null) return "does not exist";
  return differences.length === 0 ? "exists" : differences.join(" and ");
}
