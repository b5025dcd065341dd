// Deletes all that an app keeps in the log for itself, so that it begins anew. Its inputs, outputs and dead letters stay.
//
// Promise: the changelog goes last, so a reset that was broken off can be run again. Left to others: stopping the app first.

import type { Client } from "../../../edge/client/client.ts";
import { namesOf } from "../../app-names.ts";
import { findTopic, unless } from "../../jobs/client-errors.ts";
import { topicOfView } from "../../views/table.ts";
import { claimOf } from "./view-row.ts";

/** `views`: the items of GET /v1/views. Resolves with the topics that were deleted. Rejects with RivuletError. */
export async function resetApp(
  client: Client,
  app: string,
  views: AsyncIterable<{ name: string; app: string | null }>,
): Promise<string[]> {
  const names = namesOf(app);
  const changelog = await findTopic(client, names.changelog);
  // Ends a transaction that its last owner left open.
  for (let shard = 0; shard < (changelog?.partitions ?? 0); shard++)
    await client.raiseFence(names.fence(shard));
  const topics: string[] = [];
  for await (const view of views) {
    const name = topicOfView(view.name);
    if (view.app !== app || topics.includes(name)) continue;
    // Anybody's view may name the app. Its own are among those that it may read.
    const claim = await claimOf(client, name).catch(unless("topic_authorization_failed"));
    if (claim?.app === app) topics.push(name);
  }
  for await (const { name } of client.admin.listTopics({ prefix: names.repartition("") }))
    topics.push(name);
  if (changelog !== null) topics.push(changelog.name);
  for (const group of [names.lagGroup, names.owners]) {
    // Nothing depends on them.
    const answer = await client.fetch(`/v1/groups/${group}`, { method: "DELETE" });
    await answer.arrayBuffer();
  }
  for (const topic of topics) await client.admin.deleteTopic(topic);
  return topics;
}
