// What clients need to go on at the target: their ACLs (acls.ts), their offsets (groups.ts), and where a queue begins.
//
// Promise: a group that fails does not stop the others.

import { startConfig } from "../broker/shares.ts";
import { Fault, granted, refusalOf, type Code } from "../errors.ts";
import { copyAcls } from "./acls.ts";
import {
  anywhere,
  copyGroup,
  groupsIn,
  hasShareGroups,
  type Copies,
  type Footholds,
} from "./groups.ts";
import type { Answer } from "./protocol.ts";
import { mapBounded, type MirrorParts } from "./site.ts";
import type { GroupOffset, Mirror } from "./tables.ts";

export interface CopiedClients {
  /** Why groups cannot be copied, for a person. */
  readonly problems: readonly string[];
  /** Where groups would skip records if the topics were taken over now. */
  readonly ahead: readonly GroupOffset[];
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

/** Those that were set for the group. */
export async function configsOf(
  { broker }: MirrorParts,
  groupId: string,
): Promise<(readonly [name: string, value: string])[]> {
  const { configs } = granted(
    await broker.groups.ask<"describeConfigs">({ kind: "describeConfigs", groupId }, anywhere),
  );
  return configs.filter(({ isOwn }) => isOwn).map(({ name, value }) => [name, value]);
}

/** Rejects where another try may help, once all groups had theirs. */
export async function copyClients(
  parts: MirrorParts & { readonly mirror: Mirror },
  here: { readonly copies: Copies; readonly footholds: Footholds },
  told: Answer<"clients">,
): Promise<CopiedClients> {
  const groups = groupsIn(parts, told, here.copies);
  if (parts.mirror.acls && told.acls !== null)
    await copyAcls(parts, told.acls, {
      topics: Array.from(here.copies.values(), ({ topic }) => topic),
      groupIds: groups.map(({ groupId }) => groupId),
    });
  const fromEarliest = hasShareGroups(parts) ? (told.shares?.fromEarliest ?? []) : [];
  const steps = [
    ...groups.map((group) => () => copyGroup(parts, here, group)),
    ...fromEarliest.map((groupId) => () => addConfigs(parts, groupId, earliest).then(() => [])),
  ];
  const outcomes = await mapBounded(steps, (step) => step().catch(refusalOf));
  const refusals = outcomes.filter((outcome) => "ok" in outcome);
  const passing = refusals.find(({ code }) => !lastingCodes.has(code));
  if (passing !== undefined) throw new Fault(passing.code, passing.detail);
  return {
    problems: refusals.map(({ detail }) => detail),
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
