// Consumer groups and share groups in a backup: their offsets and configs. Members are not kept; they join again.

import { isBeingRestored } from "../cluster/topic-owner.ts";
import { Fault, granted } from "../errors.ts";
import { addConfigs, configsOf } from "../mirror/clients.ts";
import { anywhere, commit, committedOf, startOffsetsOf } from "../mirror/groups.ts";
import { mapBounded } from "../mirror/site.ts";
import type { Asked } from "../mirror/source.ts";
import { hasOffsets, type SavedGroup } from "./manifest.ts";

/** Those with offsets in one of the topics, without configs. Throws group_authorization_failed if the caller may not describe one of them. */
export async function savedGroups(
  asked: Asked,
  topics: ReadonlySet<string>,
): Promise<SavedGroup[]> {
  const { broker, security, caller } = asked;
  const listed = granted(await broker.groups.list(anywhere));
  const isSaved = ({ topic }: { readonly topic: string }) => topics.has(topic);
  const all = await mapBounded(listed, async ({ groupId, type }) => ({
    groupId,
    configs: [],
    offsets: type === "share" ? [] : (await committedOf(asked, groupId)).filter(isSaved),
    startOffsets: type === "share" ? (await startOffsetsOf(asked, groupId)).filter(isSaved) : [],
  }));
  const groups = all.filter(hasOffsets);
  const hidden = groups.filter(
    ({ groupId }) => !security.allows(caller, "describe", { type: "group", name: groupId }),
  );
  if (hidden.length === 0) return groups;
  const detail = `${caller.principal} may not describe ${hidden.length} of the groups that read these topics`;
  throw new Fault("group_authorization_failed", detail);
}

/** Without their offsets in these topics, and without the groups that have no others. */
export function withoutTopics(
  groups: readonly SavedGroup[],
  topics: ReadonlySet<string>,
): SavedGroup[] {
  const stays = ({ topic }: { readonly topic: string }) => !topics.has(topic);
  return groups
    .map((group) => ({
      ...group,
      offsets: group.offsets.filter(stays),
      startOffsets: group.startOffsets.filter(stays),
    }))
    .filter(hasOffsets);
}

/** A whole backup also gets the groups that have only configs, if the caller may describe them. */
export async function withConfigs(
  asked: Asked,
  groups: readonly SavedGroup[],
  { isWhole }: { readonly isWhole: boolean },
): Promise<SavedGroup[]> {
  const { broker, security, caller } = asked;
  const configured = new Set(granted(await broker.groups.configured(anywhere)));
  const unused = [...configured.difference(new Set(groups.map(({ groupId }) => groupId)))]
    .filter((name) => isWhole && security.allows(caller, "describe", { type: "group", name }))
    .map((groupId) => ({ groupId, configs: [], offsets: [], startOffsets: [] }));
  return await mapBounded([...groups, ...unused], async (group) =>
    configured.has(group.groupId)
      ? { ...group, configs: await configsOf(asked, group.groupId) }
      : group,
  );
}

/** Configs that the group has here stay. Throws non_empty_group while it has members. */
export async function restoreGroup(asked: Asked, group: SavedGroup): Promise<object> {
  const { broker } = asked;
  const { groupId } = group;
  if (group.configs.length > 0) await addConfigs(asked, groupId, group.configs);
  granted(await broker.cluster.catchUp());
  const topicIdOf = (name: string) => restoringIdOf(asked, name);
  if (group.offsets.length > 0 && !(await commit(asked, topicIdOf, group)))
    throw hasMembers(groupId);
  if (group.startOffsets.length > 0) await setStartOffsets(asked, group);
  return {};
}

async function setStartOffsets(asked: Asked, { groupId, startOffsets }: SavedGroup): Promise<void> {
  const offsets = startOffsets.map(({ topic, partition, offset: startOffset }) => {
    return { topicId: restoringIdOf(asked, topic), partition, startOffset };
  });
  const done = await (await asked.broker.shares()).setOffsets(groupId, offsets);
  if (!done.ok && done.code === "non_empty_group") throw hasMembers(groupId);
  granted(done);
}

function restoringIdOf({ broker }: Asked, name: string): string {
  const topic = broker.controller.state.topic(name);
  if (topic !== null && isBeingRestored(topic)) return topic.topicId;
  throw new Fault("precondition_failed", `Cannot set offsets in ${name}: it is not being restored`);
}

const hasMembers = (groupId: string): Fault =>
  new Fault(
    "non_empty_group",
    `Cannot restore the offsets of ${groupId}: it has members. Stop them and run this again, or add --skip-groups`,
  );
