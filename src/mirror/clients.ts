// What clients need to go on at the target: their ACLs (acls.ts), their offsets (groups.ts), and where a queue begins.
//
// Promise: a group that fails does not stop the others.

import { startConfig } from "../broker/shares.ts";
import { Fault, granted, refusalOf, type Code } from "../errors.ts";
import { aclsHidden, copyAcls } from "./acls.ts";
import {
  anywhere,
  brokerInTurn,
  copyGroup,
  groupsIn,
  hasShareGroups,
  refuseOffline,
  type Group,
  type Here,
} from "./groups.ts";
import type { Answer, Question } from "./protocol.ts";
import type { Remote } from "./remote.ts";
import { mapBounded, type MirrorParts } from "./site.ts";
import type { GroupOffset, Mirror } from "./tables.ts";

export interface CopiedClients {
  /** Why ACLs or groups cannot be copied, for a person. */
  readonly problems: readonly string[];
  /** Where groups would skip records if the topics were taken over now. */
  readonly ahead: readonly GroupOffset[];
  /** Those of which `ahead` tells. */
  readonly groupIds: ReadonlySet<string>;
  /** No group is left out for which another try may help. A switch waits for that. */
  readonly isWhole: boolean;
}

/** For topics that a share group has not begun yet. No other value is copied: it could make a group of this cluster skip records. */
const earliest = [[startConfig, "earliest"]] as const;
/** No second try mends these, and nobody takes writes while a switch waits. */
const lastingCodes: ReadonlySet<Code> = new Set([
  "group_id_not_found",
  "inconsistent_group_protocol",
  "invalid_group_id",
  "offset_metadata_too_large",
  "policy_violation",
]);

/** A page ends with the group that fills it: some 100,000 offsets. */
export const pageBytes = 8 * 2 ** 20;
/** Of all pages, for a source may never end them. */
const bytesMax = 64 * pageBytes;

/** About its bytes in memory. */
export const weightOf = ({ groupId, offsets }: Omit<Group, "kind">): number =>
  offsets.reduce((sum, one) => sum + 64 + one.topic.length + one.metadata.length, 128) +
  groupId.length;

/** All pages as one. Throws mirror_source_failed. */
export async function askClients(
  remote: Pick<Remote, "ask">,
  question: Question<"clients">,
): Promise<Answer<"clients">> {
  let [groups, shares]: Omit<Group, "kind">[][] = [[], []];
  let gap: string | null = null;
  for (let [from, bytes] = ["", 0]; bytes < bytesMax;) {
    const page = await remote.ask("clients", { ...question, from });
    const told = [page.groups, page.shares?.groups ?? []];
    // Any page may come from a node of an older version, which tells all groups.
    const news = told.map((some) => some.filter(({ groupId }) => groupId >= from));
    [groups, shares, gap] = [groups.concat(news[0]), shares.concat(news[1]), gap ?? page.gap];
    if (page.next === null)
      return { ...page, groups, gap, shares: page.shares && { ...page.shares, groups: shares } };
    const weight = news.flat().reduce((sum, group) => sum + weightOf(group), 0);
    [from, bytes] = [page.next, bytes + Math.max(weight, pageBytes)];
  }
  throw new Fault("mirror_source_failed", "The source has too many offsets for one mirror");
}

/** Those that were set for the group. */
export async function configsOf(
  parts: MirrorParts,
  groupId: string,
): Promise<(readonly [name: string, value: string])[]> {
  const { groups } = await brokerInTurn(parts);
  const { configs } = granted(await groups.ask({ kind: "describeConfigs", groupId }, anywhere));
  return configs.filter(({ isOwn }) => isOwn).map(({ name, value }) => [name, value]);
}

/** Rejects if the ACLs cannot be copied. */
export async function copyClients(
  parts: MirrorParts & { readonly mirror: Mirror },
  here: Here,
  told: Answer<"clients">,
): Promise<CopiedClients> {
  const groups = groupsIn(parts, told, here.copies);
  if (parts.mirror.acls && told.acls !== null)
    await copyAcls(parts, told.acls, {
      topics: Array.from(here.copies.values(), ({ topic }) => topic),
      groupIds: groups.map(({ groupId }) => groupId),
    });
  const fromEarliest = hasShareGroups(parts) ? (told.shares?.fromEarliest ?? []) : [];
  const attempt = async (groupId: string, step: () => Promise<GroupOffset[]>) =>
    refuseOffline(parts, groupId) ?? (await step().catch(refusalOf));
  const outcomes = await mapBounded(groups, (group) =>
    attempt(group.groupId, () => copyGroup(parts, here, group)),
  );
  const configured = await mapBounded(fromEarliest, (groupId) =>
    attempt(groupId, () => addConfigs(parts, groupId, earliest).then(() => [])),
  );
  const refusals = [...outcomes, ...configured].filter((outcome) => "ok" in outcome);
  const passing = refusals.find(({ code }) => !lastingCodes.has(code));
  const gaps = [
    ...(told.gap === null ? [] : [`Some groups cannot be read at the source: ${told.gap}`]),
    ...(passing === undefined ? [] : [passing.detail]),
  ];
  return {
    problems: [
      ...(parts.mirror.acls && told.acls === null ? [aclsHidden] : []),
      ...gaps,
      ...refusals.flatMap(({ code, detail }) => (lastingCodes.has(code) ? detail : [])),
    ],
    groupIds: new Set(groups.flatMap(({ groupId }, at) => ("ok" in outcomes[at] ? [] : groupId))),
    isWhole: gaps.length === 0,
    ahead: outcomes.flatMap((outcome) => ("ok" in outcome ? [] : outcome)),
  };
}

/** Those that were set for the group here stay. */
export async function addConfigs(
  parts: MirrorParts,
  groupId: string,
  configs: readonly (readonly [name: string, value: string])[],
): Promise<void> {
  const own = new Map(await configsOf(parts, groupId));
  const changes = configs.flatMap(([name, value]) => (own.has(name) ? [] : { name, value }));
  if (changes.length === 0) return;
  const request = { kind: "alterConfigs", groupId, changes, validateOnly: false } as const;
  granted(await parts.broker.groups.ask<"alterConfigs">(request, anywhere));
}
