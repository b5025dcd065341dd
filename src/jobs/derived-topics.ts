// Making the topics in which apps, SQL and connectors keep what they have read, through the client and with its rights.
//
// Left to others: the rule for their placement (derived-placement.ts).

import type { CallOptions, Client, Topic } from "../../edge/client/client.ts";
import { derivedConfigs } from "../derived-placement.ts";
import { findTopic, hasCode } from "./client-errors.ts";

type Options = NonNullable<Parameters<Client["admin"]["ensureTopic"]>[1]>;
type Wanted = Options & {
  /** Names of the topics whose records it is to hold, in whatever form. */
  readonly inputs: readonly string[];
};

/** One that is there is taken as it is. Rejects also as derivedConfigs() throws. */
export async function topicOrNew(
  client: Client,
  name: string,
  { inputs, ...wanted }: Wanted,
): Promise<Topic> {
  const find = () => findTopic(client, name, wanted);
  const found = await find();
  if (found !== null) return found;
  const placement = derivedConfigs(name, await findTopics(client, inputs, wanted));
  const configs = { ...placement, ...wanted.configs };
  try {
    return await ensureDerived(client, name, { ...wanted, configs });
  } catch (error) {
    // Another task or a reader may have made it meanwhile: otherwise, or with configs that this one may not compare.
    const mayBeThere = hasCode(error, "topic_already_exists", "topic_authorization_failed");
    const made = mayBeThere ? await find() : null;
    if (made === null) throw error;
    return made;
  }
}

/** As ensureTopic(). Our min.compaction.lag.ms gives way to a node's lower maximum, by which its operator has values erased. */
export async function ensureDerived(client: Client, name: string, wanted: Options): Promise<Topic> {
  try {
    return await client.admin.ensureTopic(name, wanted);
  } catch (error) {
    const { "min.compaction.lag.ms": lagMs, ...configs } = wanted.configs ?? {};
    if (lagMs === undefined || !hasCode(error, "invalid_config")) throw error;
    return await client.admin.ensureTopic(name, { ...wanted, configs });
  }
}

/** Those that are there, each once. */
export async function findTopics(
  client: Client,
  names: readonly string[],
  options?: CallOptions,
): Promise<Topic[]> {
  const found = Array.from(new Set(names), (name) => findTopic(client, name, options));
  return (await Promise.all(found)).filter((topic) => topic !== null);
}
