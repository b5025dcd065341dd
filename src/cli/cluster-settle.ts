// rivulet cluster settle: an administrator says how a transaction in doubt has ended.

import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure } from "./failure.ts";
import { tell } from "./outcome.ts";

export async function settleDoubt({ options, positionals, terminal }: Invocation): Promise<number> {
  const [topic, outcome, numbers] = [positionals[0], positionals[4], positionals.slice(1, 4)];
  const wrong = numbers.find((text) => !/^\d+$/.test(text));
  if (wrong !== undefined)
    throw new Failure(`PARTITION, PRODUCER and OFFSET must be whole numbers, got ${wrong}`);
  if (outcome !== "commit" && outcome !== "abort")
    throw new Failure(`OUTCOME must be commit or abort, got ${outcome}`);
  const [partition, producerId, offset] = numbers.map(Number);
  const body = { topic, partition, producerId, offset, outcome };
  await new Client(options).ask("/v1/cluster/settle", { method: "POST", body });
  const ended = outcome === "commit" ? "committed" : "aborted";
  const words = `The transaction at offset ${offset} of ${topic}-${partition} counts as ${ended}`;
  return await tell({ options, terminal }, body, words);
}
