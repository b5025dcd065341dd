// An episode in which clients PUT one topic through several HTTP doors at about the same time, not all with the same wish.
//
//   bun test/simulation/controller-run.ts --episodes ensure
//
// Promise: one at most has created it. Unless they are told to try again, exactly those are refused who wanted another.

import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { askHttp } from "./doors.ts";
import { heal, type Scene } from "./operator.ts";
import { disturb } from "./upkeep.ts";

export function ensure(scene: Scene, random: Stream): void {
  const { site, clients } = scene;
  // The clients would grow the topic, or delete it.
  clients.pauseMs = null;
  const topic = `ensured-${Math.floor(site.time.now)}`;
  const heard: { readonly partitions: number; readonly status: number }[] = [];
  const put = async (): Promise<void> => {
    const [{ door }, partitions] = [random.pick(site.machines), random.pick([1, 1, 2])];
    if (door === null) return;
    const body = JSON.stringify({ partitions });
    const { status, text } = await askHttp(door, `/v1/topics/${topic}`, { method: "PUT", body });
    site.trace(`PUT ${topic} ${body}: ${status}`);
    const { retryable = false } = JSON.parse(text) as { retryable?: boolean };
    if (!retryable) heard.push({ partitions, status });
  };
  const spreadMs = random.pick([5, 100, 1_000]);
  for (let left = random.between(2, 8); left > 0; left -= 1)
    site.time.after(random.below(spreadMs), () => void put().catch((error) => site.fail(error)));
  if (random.chance(0.5)) disturb(site, random);
  site.run(spreadMs);
  heal(scene, { mayRecover: false });

  const made = site.brokers[0].topics.named(topic)?.partitions;
  const isFair = heard.every(({ partitions, status }) =>
    (partitions === made ? [200, 201] : [409]).includes(status),
  );
  if (!isFair || heard.filter(({ status }) => status === 201).length > 1)
    throw new Violation("first writes", `${topic} has ${made}: ${JSON.stringify(heard)}`);
}
