// A topic on its way back from a backup. How far it is stands in the cluster's metadata, so a restore can be run again.
//
//   new --begin--> begun ---open---> opening ------> restored
//                  sealed: clients cannot write; nothing expires, nothing is compacted
//
// Promise: no topic is touched that this very restore has not made. Left to others: its records (logs.ts).

import { catchUpWith } from "../broker/late-metadata.ts";
import type { NewTopic } from "../broker/broker.ts";
import { verbs } from "../broker/partition-verbs.ts";
import {
  isBeingRestored,
  isMirroredConfig,
  restoredOrigin,
  type TopicOwner,
} from "../cluster/topic-owner.ts";
import { effective, settingsOf } from "../cluster/topic-settings.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, granted } from "../errors.ts";
import { takeOver } from "../mirror/ownership.ts";
import { keepingAll } from "../own-configs.ts";
import { changeOwner, logOf, mapBounded, setSeals } from "../mirror/site.ts";
import type { Asked } from "../mirror/source.ts";
import type { Answer, Question, RestoredTopic } from "./protocol.ts";

export const restoringSeal = { epoch: 0, sealed: true } as const;
const hourMs = 3_600_000;

export async function begin(
  asked: Asked,
  { topic: wanted, isDryRun }: Question<"begin">,
): Promise<Answer<"begin">> {
  const { broker, security, caller } = asked;
  granted(await broker.cluster.catchUp());
  const there = broker.controller.state.topic(wanted.name);
  if (there !== null) {
    const state = stateOf(there, wanted.origin);
    const ends = state === "begun" && !isDryRun ? await endsOf(asked, there) : [];
    const from = isBeingRestored(there) && backupTimeOf(there);
    // "The newest" and "--until 1d" mean another backup by now.
    const goOn = `it is half restored from another backup; to go on with that: --until ${from}`;
    const notes = state === "taken" && from ? [goOn] : [];
    return { state, ends, notes };
  }
  const { wish, notes } = fitted(asked, wanted);
  if (isDryRun) return { state: "new", ends: [], notes };
  const made = await broker.internals.admin.createCopy(
    { ...wish, configs: { ...wish.configs, ...keepingAll } },
    {
      owner: ownerWhileRestoring(asked, wanted),
      ...(wanted.keepsId && { topicId: wanted.topicId }),
    },
  );
  if ("ok" in made && wanted.keepsId && broker.controller.state.deleted.has(wanted.topicId)) {
    const detail = `Cannot give ${wanted.name} its id: a topic with that id is still being deleted here. Try again in some minutes`;
    throw new Fault("precondition_failed", detail);
  }
  const { state } = granted(made);
  security.audit.changed(caller, "restore.begin", { topic: wanted.name, origin: wanted.origin });
  return { state: "begun", ends: await endsOf(asked, state), notes };
}

export async function open(asked: Asked, question: Question<"open">): Promise<Answer<"open">> {
  const { broker, security, caller } = asked;
  const { name, origin } = question.topic;
  granted(await broker.cluster.catchUp());
  let topic = broker.controller.state.topic(name);
  const state = topic === null ? "taken" : stateOf(topic, origin);
  if (topic === null || state === "taken") throw notRestoring(name);
  if (state === "restored") return { notes: [] };
  if (state === "begun") {
    await setBounds(asked, topic, question.bounds);
    const ends = await restoredEndsOf(asked, topic);
    // From here on records may go, so nobody must compare them with the backup again.
    topic = await changeOwner(asked, topic, { wanted: "promote", ...ends });
  }
  const { changes, notes } = finalConfigs(asked, question);
  const ownerRevision = topic.owner!.revision;
  granted(await broker.internals.admin.alterConfigs(name, changes, { ownerRevision }));
  await takeOver(asked, topic);
  security.audit.changed(caller, "restore.open", { topic: name, origin });
  return { notes };
}

/** The topic, if that restore is filling it. Throws precondition_failed. */
export async function restoring(
  { broker }: Asked,
  { topic: name, origin }: Pick<Question<"sum">, "topic" | "origin">,
): Promise<TopicState> {
  granted(await catchUpWith(broker, [{ topic: name }]));
  const topic = broker.controller.state.topic(name);
  if (topic !== null && stateOf(topic, origin) === "begun") return topic;
  throw notRestoring(name);
}

/** The id of that topic; null: there is none, or it has not come from a backup. */
export function restoredIdOf({ broker }: Asked, name: string): string | null {
  const topic = broker.controller.state.topic(name);
  return topic?.owner?.originId.startsWith(restoredOrigin) ? topic.topicId : null;
}

/** When the backup was taken that a restored topic has come from. */
export const backupTimeOf = ({ owner }: TopicState): string => owner!.originId.split(" ")[1];

function stateOf(topic: TopicState, origin: string): Answer<"begin">["state"] {
  if (topic.owner?.originId !== restoredOrigin + origin) return "taken";
  if (!isBeingRestored(topic)) return "restored";
  return topic.owner.wanted === null ? "begun" : "opening";
}

function ownerWhileRestoring({ world }: Asked, { origin }: RestoredTopic): TopicOwner {
  if (origin.length > 200)
    throw new Fault("invalid_request", "An origin has 200 characters at most");
  return {
    originId: restoredOrigin + origin,
    epoch: restoringSeal.epoch,
    other: { clusterId: "", url: "a backup" },
    mirror: "",
    history: [],
    wanted: null,
    revision: 1,
    termBase: termBaseAt(world.now()),
  };
}

/** Kafka's clients refuse a leader epoch below one that they have seen. No backup knows how far its cluster came after it, or
 *  an earlier restore of it; but the clock outruns them: seconds since 2025. The bounds are for wrong clocks, and leave 147
 *  million of the 31 bits for elections. */
export function termBaseAt(nowMs: number): number {
  const seconds = Math.floor((nowMs - Date.UTC(2025, 0)) / 1_000);
  return Math.min(Math.max(seconds, 10_000_000), 2_000_000_000);
}

/** None where an older program leads a log below the base: readers of its new records would be sent back. */
async function restoredEndsOf(asked: Asked, topic: TopicState) {
  const logs = await mapBounded([...topic.assignments.keys()], async (partition) =>
    granted(await logOf(asked, topic, partition).currentBounds({ consistency: "linearizable" })),
  );
  const isAbove = logs.every(
    ({ leaderEpoch }) => leaderEpoch > (topic.owner!.termBase ?? Infinity),
  );
  return isAbove ? { restoredEnds: logs.map(({ highWatermark }) => highWatermark) } : {};
}

async function endsOf(asked: Asked, topic: TopicState): Promise<number[]> {
  const ends = await setSeals(asked, topic, restoringSeal);
  if (ends !== null) return ends;
  throw new Fault("request_timed_out", `Another restore is writing to ${topic.name}`);
}

async function setBounds(asked: Asked, topic: TopicState, bounds: Question<"open">["bounds"]) {
  await mapBounded([...(await endsOf(asked, topic)).entries()], async ([partition, end]) => {
    if (end !== bounds[partition]?.end) {
      const detail = `Cannot open ${topic.name}: partition ${partition} must end at ${bounds[partition]?.end}, got ${end}`;
      throw new Fault("precondition_failed", detail);
    }
    const before = bounds[partition].start;
    if (before > 0)
      granted(await logOf(asked, topic, partition).atLeader(verbs.deleteRecords, { before }));
  });
}

/** Its own configs, and those of its old cluster's defaults that are others here. */
function configsOf({ broker }: Asked, wanted: RestoredTopic): Record<string, string> {
  const defaults = Object.fromEntries(wanted.defaults);
  const differing = broker.internals.topics
    .describeConfigs({})
    .map(({ name, value }) => ({ name, here: value, there: effective(name, {}, defaults) }))
    .filter(({ name, here, there }) => here !== there && isMirroredConfig(name))
    // A cluster that allowed all regions does not lift this one's default.
    .filter(({ name, there }) => name !== "placement.only" || there !== "all")
    .map(({ name, there }) => [name, there] as const);
  return Object.fromEntries([...differing, ...wanted.configs]);
}

/** The topic with what this cluster can do of the settings that speak of machines and buckets. */
function fitted(asked: Asked, wanted: RestoredTopic) {
  const { name, partitions, factor } = wanted;
  const copy = { owner: ownerWhileRestoring(asked, wanted) };
  const tryOut = (one: NewTopic) => asked.broker.internals.admin.preview(one, copy);
  const kinds = Map.groupBy(Object.entries(configsOf(asked, wanted)), ([config]) =>
    isMirroredConfig(config) ? "" : /^(remote|local)\./.test(config) ? "tier" : config,
  );
  let wish: NewTopic = { name, partitions, configs: Object.fromEntries(kinds.get("") ?? []) };
  granted(tryOut(wish));
  kinds.delete("");
  const notes: string[] = [];
  const add = (words: string, more: Partial<NewTopic>): void => {
    const tried = { ...wish, ...more, configs: { ...wish.configs, ...more.configs } };
    const made = tryOut(tried);
    const inSyncMin = Number(tried.configs["min.insync.replicas"] ?? 1);
    if ("ok" in made)
      notes.push(`${name} comes without ${words}: ${made.detail.replace(/^Cannot [^:]*: /, "")}`);
    else if (inSyncMin > made.replicationFactor)
      notes.push(`${name} comes without ${words}: it has fewer replicas here`);
    else wish = tried;
  };
  if (factor !== null) add(`its replication factor of ${factor}`, { replicationFactor: factor });
  for (const some of kinds.values())
    add(some.map((one) => one.join("=")).join(", "), { configs: Object.fromEntries(some) });
  return { wish, notes };
}

/** Where retention would delete restored records at once, they get the time back that they have lain in the backup. */
function finalConfigs(asked: Asked, { topic, takenAt, oldest }: Question<"open">) {
  const configs = configsOf(asked, topic);
  const changes = Object.fromEntries(
    Object.keys(keepingAll).map((name) => [name, configs[name] ?? null] as const),
  ) as Record<string, string | null>;
  const { deletes, retentionMs } = settingsOf(configs, Object.fromEntries(topic.defaults));
  const now = asked.world.now();
  if (!deletes || retentionMs === null || oldest === null || oldest + retentionMs >= now)
    return { changes, notes: [] };
  const raised = retentionMs + Math.max(1, Math.ceil((now - takenAt) / hourMs)) * hourMs;
  const note =
    `${topic.name} has retention.ms=${raised}, or restored records would expire at once. ` +
    `To go back: rivulet topics alter ${topic.name} --set retention.ms=${retentionMs}`;
  return { changes: { ...changes, "retention.ms": String(raised) }, notes: [note] };
}

const notRestoring = (name: string): Fault =>
  new Fault("precondition_failed", `Cannot restore ${name}: it was deleted or opened meanwhile`);
