// The refusals for names that are not there.

import { refuse, type Refusal } from "../errors.ts";

/** The detail names the command that makes the topic. */
export function unknownTopic(name: string): Refusal {
  const detail = `Unknown topic ${JSON.stringify(name.slice(0, 300))}; create it with: rivulet topics create NAME`;
  return refuse("unknown_topic_or_partition", detail);
}

export function unknownPartition(topic: string, partition: number): Refusal {
  return refuse("unknown_topic_or_partition", `Topic ${topic} has no partition ${partition}`);
}

/** For a partition that the cluster's metadata does not know, by its log. */
export function unknownLog(logId: string): Refusal {
  const detail = `There is no partition ${logId}: its topic was deleted, or is not known here yet`;
  return refuse("unknown_topic_or_partition", detail);
}

/** For one who knew it by its id. */
export function deletedTopic(name: string): Refusal {
  return refuse("unknown_topic_or_partition", `Topic ${name} was deleted`);
}
