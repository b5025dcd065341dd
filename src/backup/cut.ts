// The cut: where a backup ends in every partition, with the groups' offsets and the access rules of that moment.
//
//   hold commits --> wait for the markers of those decided --> groups' offsets --> ends, the schemas' last --> release --> was the hold unbroken?
//
// Promise: a transaction that is committed below the ends is so in all its partitions, and so are the offsets that it has
// committed; no group has read beyond the ends. A caller that may not read all it asks for is refused, never given a part.
// Left to others: the records (partition-copy.ts).

import { namesOf } from "../app-names.ts";
import { theCluster } from "../authorize.ts";
import { askEveryCoordinator, transactionsTopic } from "../broker/coordinators.ts";
import { isSoleTable } from "../broker/internal-shapes.ts";
import { chosenFactor } from "../cluster/layout.ts";
import { allows, rulesOf } from "../cluster/placement-rules.ts";
import { durableStreamsTopic, isInternalTopic, s2Topic } from "../cluster/topic-names.ts";
import { isBeingRestored, restoredAtOf } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { uuidV4 } from "../cluster/uuid.ts";
import { Fault, granted, isDamaged } from "../errors.ts";
import { clusterIdOf, mapBounded } from "../mirror/site.ts";
import type { Asked } from "../mirror/source.ts";
import { schemasTopic } from "../registry/topic.ts";
import { facts } from "../security/auth-mode.ts";
import type { AnswerOf } from "../transactions/requests.ts";
import { sleep } from "../world.ts";
import { requireAuth, savedAccess } from "./access.ts";
import { lastBackupChange, takesOver } from "./age.ts";
import { notesOnLeftOut, savedDefinitions } from "./definitions.ts";
import { savedGroups, withConfigs, withoutTopics } from "./groups.ts";
import type { SavedGroup } from "./manifest.ts";
import { selectorOf, type Answer, type CutTopic, type Question } from "./protocol.ts";
import { savedStreams } from "./durable-streams.ts";
import { savedS2Streams } from "./s2-streams.ts";

const markers = { looksMax: 200, lookMs: 5 } as const;

export async function takeCut(asked: Asked, question: Question<"cut">): Promise<Answer<"cut">> {
  const { broker, security, caller, world } = asked;
  if (question.withCredentials) requireAuth(security);
  if (question.withCredentials && !security.authorize(caller, "alter", theCluster))
    throw new Fault(
      "cluster_authorization_failed",
      "--with-credentials needs alter on the cluster",
    );
  const look = async () => {
    // Each time: the last transaction before the hold may have written to a topic that is new.
    granted(await broker.cluster.catchUp());
    const { topics, notes } = selected(asked, question);
    const groups = await savedGroups(asked, new Set(topics.map(({ name }) => name)));
    const takenAt = world.now();
    const cuts = await cutsOf(asked, topics, groups);
    const gone = new Set(topics.map(({ name }) => name));
    for (const { name } of cuts) gone.delete(name);
    notes.push(...Array.from(gone, (name) => `${name} is left out: it was deleted meanwhile`));
    return { takenAt, groups: withoutTopics(groups, gone), notes, topics: cuts };
  };
  // Logs that sleep hold their elections now, while nobody waits.
  await look();
  const { notes, ...cut } = await whileNothingCommits(asked, look);
  const topicIds = new Set(cut.topics.map(({ topicId }) => topicId));
  const isWhole = question.topics.length === 0;
  // Nothing mends a catalog's only replica, and the records need a way out of that node.
  const without = (catalog: string) => (thrown: unknown) => {
    const table = broker.controller.state.topic(catalog);
    if (isWhole || !isDamaged(thrown) || !table || !isSoleTable(table)) throw thrown;
    notes.push(`${catalog} is damaged: its streams are saved as plain topics`);
    return [];
  };
  return {
    ...cut,
    groups: await withConfigs(asked, cut.groups, { isWhole }),
    clusterId: clusterIdOf(asked),
    audience: security.rows(facts).get("audience") ?? clusterIdOf(asked),
    auth: security.mode,
    streams: await savedStreams(asked, topicIds).catch(without(durableStreamsTopic)),
    s2Streams: await savedS2Streams(asked, topicIds).catch(without(s2Topic)),
    access: savedAccess(security, question),
    definitions: isWhole ? await savedDefinitions(asked) : [],
    notes: isWhole ? [...notes, ...(await notesOnLeftOut(asked))] : notes,
  };
}

/** Only who could have taken the backup may say so: it silences an alert. */
export async function finish(asked: Asked, question: Question<"finish">): Promise<object> {
  const { security, caller, world } = asked;
  if (selected(asked, question).topics.length === 0) return {};
  const last = {
    location: question.location.slice(0, 200),
    takenAt: Math.min(question.takenAt, world.now()),
    everyMs: question.everyMs,
  };
  if (takesOver(security, last)) granted(await security.change([lastBackupChange(last)]));
  security.audit.changed(caller, "backup.finish", last);
  return {};
}

type Selection = Pick<Question<"cut">, "topics" | "storedIn">;

/** A cut holds everybody's commits, and a backup's end silences the cluster's alert: neither is for a key that scrapes metrics,
 *  or reads one team's topics. */
function requireWholeCluster({ broker, security, caller }: Asked): void {
  const readsAll = broker.controller.state.names
    .filter((name) => !isInternalTopic(name) && name !== schemasTopic)
    .every((name) => security.allows(caller, "read", { type: "topic", name }));
  if (readsAll || security.authorize(caller, "cluster_action", theCluster)) return;
  const detail = `A backup holds the commits of the whole cluster: ${caller.principal} needs read on all topics, or cluster_action on the cluster`;
  throw new Fault("cluster_authorization_failed", detail);
}

function selected(asked: Asked, { topics: patterns, storedIn }: Selection) {
  const { broker, security, caller } = asked;
  const { state } = broker.controller;
  const mayRead = (name: string) => security.allows(caller, "read", { type: "topic", name });
  const isSelected = selectorOf(patterns);
  const wanted = state.names
    .filter((name) => !isInternalTopic(name))
    .filter((name) => isSelected(name) || (name === schemasTopic && mayRead(name)));
  const hidden = wanted.filter((name) => !mayRead(name)).length;
  if (hidden > 0)
    throw new Fault(
      "topic_authorization_failed",
      `${caller.principal} may not read ${hidden} of the topics. Allow it, or name the others by --topic`,
    );
  requireWholeCluster(asked);
  const notes: string[] = [];
  if (state.topic(schemasTopic) !== null && !wanted.includes(schemasTopic))
    notes.push(`Schemas are left out: ${caller.principal} may not read ${schemasTopic}`);
  const topics = wanted
    .map((name) => state.topic(name)!)
    .filter((topic) => {
      const rules = rulesOf(state, topic.configs);
      const why = isBeingRestored(topic)
        ? "it is being restored"
        : !allows(rules, storedIn) && `its placement.only is ${rules.only!.join()}`;
      if (storedIn === null && rules.only !== null)
        throw new Fault(
          "policy_violation",
          `${topic.name} may be stored in ${rules.only.join()} only. Say where the backup lies: --stored-in REGION`,
        );
      if (why !== false) notes.push(`${topic.name} is left out: ${why}`);
      return why === false;
    });
  return { topics, notes };
}

/** An app's epoch without outputs is no transaction, and so goes on meanwhile: the positions in its changelog must lie neither
 *  before a repartition topic's start nor beyond an input's end. In the order of copying, for an app soon empties those topics. */
async function cutsOf(asked: Asked, topics: readonly TopicState[], groups: readonly SavedGroup[]) {
  // An input may be called users-changelog, which the app's group tells. The rest goes by name: an app runs without a group too.
  const names = new Set(topics.map(({ name }) => name));
  const inputs = new Set(
    groups.flatMap(({ groupId, offsets }) => {
      const app = namesOf(groupId);
      const read = names.has(app.changelog) ? offsets.map(({ topic }) => topic) : [];
      return read.filter((topic) => !topic.startsWith(app.repartition("")));
    }),
  );
  const kinds = Object.groupBy(topics, ({ name }) => {
    if (name === schemasTopic) return "schemas";
    if (inputs.has(name)) return "other";
    if (name.includes("-repartition-")) return "repartition";
    return name.endsWith("-changelog") ? "changelog" : "other";
  });
  const note = (some: readonly TopicState[] = []) => mapBounded(some, (one) => cutOf(asked, one));
  const ofApps = [...(await note(kinds.repartition)), ...(await note(kinds.changelog))];
  const others = await note(kinds.other);
  // Last, or a record could name a schema that the backup lacks, and whose id would be given anew.
  return [...(await note(kinds.schemas)), ...ofApps, ...others].filter((one) => one !== null);
}

/** null: it was deleted meanwhile. To begin again would never end where topics come and go, as streams with a TTL do. */
async function cutOf({ broker }: Asked, topic: TopicState): Promise<CutTopic | null> {
  const { name, topicId, configs } = topic;
  const { topics } = broker.internals;
  const told = await broker.records.currentBounds(name, [], "linearizable");
  const compaction = topics.byId(topicId)?.settings.compaction;
  const described = compaction ? await broker.topics.describePartitions(name) : [];
  // Its leader may know of a deletion earlier than this node.
  if ("ok" in told || "ok" in described) await broker.cluster.catchUp();
  if (topics.byId(topicId) === null) return null;
  const [bounds, sizes] = [granted(told), granted(described)];
  return {
    name,
    topicId,
    factor: chosenFactor(topic),
    configs: Object.entries(configs),
    defaults: topics
      .describeConfigs(configs)
      .filter(({ source }) => source === "broker")
      .map((config) => [config.name, config.value]),
    tombstoneMs: compaction?.tombstoneMs ?? null,
    restoredAt: restoredAtOf(topic),
    partitions: bounds.map(({ logStartOffset, lastStableOffset, highWatermark }, at) => ({
      start: logStartOffset,
      stable: lastStableOffset,
      end: highWatermark,
      bytes: sizes[at]?.bytes ?? 0,
    })),
  };
}

type Held = Extract<AnswerOf<"holdCommits">, { readonly ok: true }>;

/** Throws a retryable Fault if a commit may have been decided meanwhile. */
async function whileNothingCommits<T>(
  { broker, world }: Asked,
  work: () => Promise<T>,
): Promise<T> {
  const token = uuidV4(world);
  const tell = async (how: { readonly releases: boolean }) => {
    const request = { kind: "holdCommits", transactionalId: "", token, ...how };
    const topic = broker.internals.topics.byName(transactionsTopic);
    return await askEveryCoordinator<Held>(topic, request, "anywhere");
  };
  // Releases nothing, and wakes the coordinators.
  granted(await tell({ releases: true }));
  let held: readonly Held[];
  let done: T;
  try {
    for (let looks = 1; ; looks += 1) {
      held = granted(await tell({ releases: false }));
      if (held.every(({ committing }) => committing === 0)) break;
      if (looks === markers.looksMax) throw again("a transaction does not get its markers");
      await sleep(world, markers.lookMs);
    }
    done = await work();
  } catch (thrown) {
    await tell({ releases: true });
    throw thrown;
  }
  // The first transaction of a cluster may have come meanwhile.
  if (held.length === 0) granted(await broker.cluster.catchUp());
  const released = granted(await tell({ releases: true }));
  if (released.every(({ since }, at) => since === held[at]?.since)) return done;
  throw again("a coordinator of transactions has moved, or it took too long");
}

const again = (why: string): Fault =>
  new Fault("request_timed_out", `Cannot note where the logs end: ${why}`);
