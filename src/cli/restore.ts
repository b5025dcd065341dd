// rivulet restore: shows the plan, asks where it gives somebody rights, and carries it out.

import { bytesOf, objectsOf } from "../backup/manifest.ts";
import { planRestore, restore, type Plan, type RestoreWish } from "../backup/restore.ts";
import { findBackup } from "../backup/upkeep.ts";
import { plural } from "../plural.ts";
import { word } from "../shell-word.ts";
import {
  archiveOf,
  dateOf,
  definitionLines,
  meterOf,
  say,
  tell,
  untilOf,
  withCluster,
} from "./backup.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { byteText } from "./format.ts";
import { lineGroups } from "./lines.ts";

const restoredBefore =
  "Every topic was restored before, and stays as it is. For another copy of one: --topic TOPIC --as NAME";

export async function restoreBackup(call: Invocation): Promise<number> {
  const [wish, until, archive] = [wishOf(call), untilOf(call), archiveOf(call)];
  await withCluster(call, async (cluster) => {
    const plan = await planRestore(cluster, await findBackup(archive, until), wish);
    const { manifest, added } = plan;
    const toMake = toMakeLines(call, plan);
    const told = {
      backup: manifest.number,
      takenAt: manifest.takenAt,
      topics: plan.topics.map(({ topic }) => topic.name),
      groups: plan.groups.map(({ groupId }) => groupId),
      access: added,
      notes: [...plan.notes, ...toMake],
    };
    for (const line of planLines(plan)) say(call, line);
    if (call.options.dryRun) for (const line of toMake) say(call, line);
    if (call.options.dryRun) return await tell(call, told, "Nothing was changed.");
    if (added.length > 0 && !call.options.takesAccess) await confirm(call);
    const meter = meterOf(call, "Restored and compared");
    const lost: string[] = [];
    const onLoss = (loss: string): void => {
      lost.push(loss);
      say(call, loss);
    };
    const notes = await restore({ cluster, archive, onBytes: meter.add, onLoss }, plan);
    const { words, bytes, ms } = meter.end();
    for (const note of notes) say(call, note);
    const done = plan.topics.length > 0 ? words : restoredBefore;
    const lacks = lost.length > 0 ? ` Given up: ${plural(lost.length, "damaged object")}.` : "";
    await tell(call, { ...told, notes: [...told.notes, ...notes], lost, bytes, ms }, done + lacks);
    // Last, where a tired person looks.
    for (const line of toMake) say(call, line);
  });
  return 0;
}

function wishOf({ options }: Invocation): RestoreWish {
  const { backupTopics: topics, restoreAs: as, keepId, withCredentials } = options;
  if (as !== null && (topics.length !== 1 || topics[0].endsWith("*")))
    throw new WrongUsage("--as needs exactly one --topic, without a *");
  if (as !== null && keepId)
    throw new WrongUsage("--as makes another topic, which cannot --keep-id");
  if (topics.length > 0 && withCredentials)
    throw new WrongUsage("Credentials come only with a whole backup, not with --topic");
  return {
    topics,
    as,
    withCredentials,
    keepsIds: keepId,
    jumps: options.jumpOffsets,
    keepsRetention: options.keepRetention,
    acceptsLoss: options.acceptLoss,
    withGroups: !options.skipGroups,
    withAccess: !options.skipAccess,
  };
}

function planLines({ manifest, wish, topics, groups, added, notes }: Plan): string[] {
  const { number, takenAt, clusterId, selection } = manifest;
  const bytes = bytesOf(topics.flatMap(({ saved }) => objectsOf(saved)));
  return [
    `Backup ${number} of ${dateOf(takenAt)}, from cluster ${clusterId}.`,
    ...(selection.length > 0 ? [`It was taken with --topic ${selection.join(", ")}.`] : []),
    ...(wish.keepsIds ? [`Only tokens made out to ${manifest.audience} will work here.`] : []),
    `To restore: ${plural(topics.length, "topic")} with ${byteText(bytes)}, ${plural(groups.length, "group")}.`,
    ...notes,
    ...(added.length > 0
      ? ["To add (whoever can write the location could have put any of them there):"]
      : []),
    ...added.map((words) => `  ${words}`),
  ];
}

function toMakeLines({ positionals: [location] }: Invocation, { manifest, wish }: Plan): string[] {
  const lines = definitionLines(
    "Not restored:",
    wish.topics.length > 0 ? [] : (manifest.definitions ?? []),
  );
  const command = `rivulet backup definitions ${word(location)} --until ${dateOf(manifest.takenAt)}`;
  return lines.length === 0 ? [] : [...lines, `A script that makes them again: ${command}`];
}

async function confirm({ terminal }: Invocation): Promise<void> {
  if (!terminal.typed)
    throw new WrongUsage(
      "Nothing was changed. To take these, add --yes; to leave ACLs and quotas out, --skip-acls",
    );
  terminal.say("Take them, and restore? Type yes:");
  for await (const [line] of lineGroups(terminal.input(), 1_000)) {
    if (new TextDecoder().decode(line).trim() === "yes") return;
    break;
  }
  throw new Failure("Nothing was changed");
}
