// What a task remembers of inputs that it does not read: those that its app has no more, and those that are not made yet.
//
// Promise: `from` decides once for a topic. Asked again, "earliest" would repeat records and "latest" pass over some.

import type { Graph } from "../../dataflow/graph.ts";
import { findTopic } from "../../jobs/client-errors.ts";
import type { EpochEnd, Positions } from "./changelog-format.ts";
import type { Task } from "./task.ts";

/** Of the present and the former inputs. One that comes back as another topic of its name has none. Rejects with RivuletError. */
export async function positionsAfter(
  end: EpochEnd | null,
  { graph, client, signal }: Task,
): Promise<Positions> {
  const former = new Map(Object.entries(end?.former ?? {}));
  for (const [name, { topicId }] of former) {
    if (!graph.sources.some(({ topic }) => topic === name)) continue;
    const topic = await findTopic(client, name, { signal });
    if (topic?.topicId !== topicId) former.delete(name);
  }
  return { ...Object.fromEntries(former), ...end?.inputs };
}

/** For the end of an epoch. `start`: what positionsAfter() gave. */
export function absentInputs(
  graph: Graph,
  { start, now }: { start: Positions; now: Positions },
): Pick<EpochEnd, "former" | "awaited"> {
  const former = Object.entries(start).filter(([topic]) => !Object.hasOwn(now, topic));
  const awaited = graph.sources.flatMap(({ topic }) => (Object.hasOwn(now, topic) ? [] : topic));
  return {
    ...(former.length > 0 && { former: Object.fromEntries(former) }),
    ...(awaited.length > 0 && { awaited }),
  };
}
