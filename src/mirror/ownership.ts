// How a topic changes its owner. Each step is one committed entry, and whoever finds it done does the next.
//
//   target                                           source (epoch e)
//   record: wanted = switch       -- release -->     record: the target owns it in e + 1
//                                 <-- ends E --      every log sealed; open transactions end
//   copies up to E, then offsets and ACLs
//   every log opened in e + 1
//   record: mine in e + 1 from E  <-- describe --    follow(): its logs end at E, so it mirrors from there
//
// A promotion begins at "opened", and the source is released when it is back. What its logs hold and the new owner
// may lack (tails.ts) goes to a topic of its own, and the topic is copied anew.
//
// Promise: without a promotion no two clusters take writes at once. Any number of nodes may do these steps at the same time:
// records change by their revision, and seals never go back.

import { chosenFactor } from "../cluster/layout.ts";
import type { TopicOwner } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, granted } from "../errors.ts";
import { keepingAll } from "../own-configs.ts";
import { extendDenials } from "./acls.ts";
import type { Span } from "./fingerprints.ts";
import { withTakeover } from "./history.ts";
import { appendPage, readPages } from "./pages.ts";
import type { SourceTopic } from "./protocol.ts";
import type { Remote } from "./remote.ts";
import {
  changeOwner,
  clusterIdOf,
  inTime,
  logOf,
  ownerOf,
  setSeals,
  type MirrorParts,
} from "./site.ts";
import type { Mirror } from "./tables.ts";
import { tailsOf } from "./tails.ts";

/** One mirror at one node. */
export interface Link extends MirrorParts {
  readonly mirror: Mirror;
  readonly remote: Remote;
}

/** The source gives the topic up for that epoch. Where its logs end; null: not known yet. */
export async function askRelease(
  link: Link,
  { name, owner }: TopicState,
  { epoch, configs }: { readonly epoch: number; readonly configs?: SourceTopic["configs"] },
): Promise<readonly number[] | null> {
  const clusterId = clusterIdOf(link);
  const to = { clusterId, url: link.mirror.back?.urls[0] ?? `cluster ${clusterId}` };
  const question = { topic: name, originId: owner!.originId, epoch, to, mirror: link.mirror.name };
  return (await link.remote.ask("release", { ...question, configs })).ends;
}

export async function takeOver(parts: MirrorParts, topic: TopicState): Promise<void> {
  const epoch = topic.owner!.epoch + 1;
  const offsets = (await setSeals(parts, topic, { epoch, sealed: false }))!;
  const clusterId = clusterIdOf(parts);
  const history = withTakeover(topic.owner!.history, { epoch, clusterId, offsets });
  await changeOwner(parts, topic, { epoch, other: null, history, wanted: null });
}

/** The record of a copy that follows the source. */
function followerOf({ mirror }: Link, { originId, history, other }: SourceTopic): TopicOwner {
  const { epoch, clusterId } = history.at(-1)!;
  const url = other?.clusterId === clusterId ? other.url : mirror.from.urls[0];
  return {
    originId,
    epoch,
    other: { clusterId, url },
    mirror: mirror.name,
    history,
    wanted: null,
    revision: 1,
  };
}

export async function createCopy(
  link: Link,
  source: SourceTopic,
  replaced?: TopicState,
): Promise<void> {
  const { name, partitions } = source;
  const configs = { ...replaced?.configs, ...Object.fromEntries(source.configs) };
  const { wanted = null, revision = 0 } = replaced?.owner ?? {};
  const owner = { ...followerOf(link, source), wanted, revision: revision + 1 };
  const replicationFactor = (replaced && chosenFactor(replaced)) ?? undefined;
  const wish = { name, partitions, configs, replicationFactor };
  granted(
    await link.broker.internals.admin.createCopy(wish, {
      owner,
      ...(replaced && { replaces: replaced.topicId }),
    }),
  );
}

/** The source knows a takeover that the logs here were not compared with. */
export async function follow(link: Link, known: TopicState, source: SourceTopic): Promise<void> {
  const { epoch, other, mirror, history } = followerOf(link, source);
  const topic =
    ownerOf(link, known).epoch === epoch
      ? known
      : await changeOwner(link, known, { epoch, other, mirror, wanted: null });
  const ends = await setSeals(link, topic, { epoch, sealed: true });
  if (ends === null) return;
  const tails = await tailsOf(link, topic, { source, ends });
  const hasDiverged = tails.some(({ from, end }) => from < end);
  const isReplaced = hasDiverged || ends.length > source.partitions;
  if (hasDiverged) {
    // Another node may have done this step, and then the logs have grown by the new owner's own records.
    granted(await link.broker.cluster.catchUp());
    const current = link.broker.controller.state.topicById(topic.topicId);
    if (current?.owner?.revision !== topic.owner!.revision) return;
    await keepTails(link, topic, tails);
  }
  if (isReplaced) await createCopy(link, source, topic);
  else await changeOwner(link, topic, { other, history });
}

/** Copies them, at their offsets, into NAME.diverged-EPOCH, which nobody writes, mirrors or expires. */
async function keepTails(link: Link, topic: TopicState, tails: readonly Span[]): Promise<void> {
  const kept = await tailTopic(link, topic);
  const ends = await setSeals(link, kept, { epoch: 0, sealed: true });
  if (ends === null) throw new Fault("precondition_failed", `${kept.name} is being written`);
  for (const [partition, { from, end }] of tails.entries())
    for (let offset = ends[partition]; Math.max(offset, from) < end;) {
      const position = { topic: topic.name, partition, offset: Math.max(offset, from) };
      using held = new DisposableStack();
      const [page] = await readPages(link, [position], { maxWaitMs: 0, held });
      // Read by name: another node may have finished all this meanwhile.
      logOf(link, topic, partition);
      if (page.nextOffset <= offset)
        throw new Fault(
          "precondition_failed",
          `Cannot keep the tail of ${topic.name}: ${page.problem}`,
        );
      const logStartOffset = Math.max(from, page.logStartOffset);
      const target = { log: logOf(link, kept, partition), epoch: 0, offset };
      // An append that is late may still read the page.
      const lent = held.move();
      const appending = appendPage(link, target, { ...page, logStartOffset });
      await inTime(
        link,
        appending.finally(() => lent.dispose()),
      );
      offset = page.nextOffset;
    }
  link.warn("Records that the new owner lacks were set aside", {
    topic: topic.name,
    keptIn: kept.name,
  });
}

async function tailTopic(link: Link, topic: TopicState): Promise<TopicState> {
  const { broker } = link;
  const name = `${topic.name.slice(0, 230)}.diverged-${topic.owner!.epoch}`;
  const originId = `tail of ${topic.topicId}`;
  const there = broker.controller.state.topic(name);
  if (there?.owner?.originId === originId) return there;
  // Where another topic has the name, createCopy() refuses.
  if (there === null) await extendDenials(link, { from: topic.name, to: name });
  const only = topic.configs["placement.only"];
  const configs = { ...keepingAll, ...(only && { "placement.only": only }) };
  const owner = { ...topic.owner!, originId, mirror: "", history: [], wanted: null, revision: 1 };
  return granted(
    await broker.internals.admin.createCopy(
      { name, partitions: topic.assignments.length, configs },
      { owner },
    ),
  ).state;
}
