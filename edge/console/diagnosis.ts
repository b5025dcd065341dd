// Why a group is behind: rules over its last minutes, worst first. Pure.
//
// Promise: a group that is behind gets at least one finding, and each says what was measured and what helps.

import { counted, duration, exact, percent, plural, rate } from "./format.ts";
import { max, sum } from "./series.ts";
import type { Group, GroupPartition, LagHistory, RecordPage } from "./shapes.ts";

/** Below it a group is "live": Kafka's consumers commit every five seconds. */
export const behindMs = 7_000;
/** From here on it is shown in red. */
export const lateMs = 60_000;
/** Rates and trend are of so long: shorter, and one wave contradicts the next. */
const windowMs = 300_000;
/** A partition without a commit for so long stands still. */
const stillMs = 30_000;

export interface Finding {
  readonly severity: "bad" | "note";
  readonly title: string;
  readonly measured: string;
  readonly advice: string;
}

export interface Progress extends GroupPartition {
  /** Records a second; null: not measured yet. */
  readonly rates: { readonly written: number; readonly handled: number } | null;
  readonly standsStill: boolean;
}

interface HotKey {
  readonly key: string;
  /** Of the last records of the partition that is furthest behind. */
  readonly share: number;
}

function recent(history: LagHistory | null): LagHistory["samples"] {
  const samples = history?.samples ?? [];
  return samples.filter(({ at }) => at >= samples.at(-1)!.at - windowMs);
}

/** Each partition of the group with its rates. */
export function progressOf(group: Group, history: LagHistory | null): readonly Progress[] {
  const samples = recent(history);
  const places = new Map(history?.partitions.map((one, i) => [`${one.topic}/${one.partition}`, i]));
  return group.partitions.map((row) => {
    const i = places.get(`${row.topic}/${row.partition}`);
    if (i === undefined) return { ...row, rates: null, standsStill: false };
    // What was before the first commit, or before the offsets were moved back, says nothing of now.
    const began = samples.findLastIndex(({ committed }, k) => {
      const before = samples[k - 1]?.committed[i] ?? Infinity;
      return committed[i] !== null && committed[i] < before;
    });
    const own = samples.slice(Math.max(0, began));
    if (own.length < 2 || own.at(-1)!.at - own[0].at < behindMs)
      return { ...row, rates: null, standsStill: false };
    const [first, last] = [own[0], own.at(-1)!];
    const seconds = (last.at - first.at) / 1_000;
    const written = (last.highWatermarks[i] - first.highWatermarks[i]) / seconds;
    const handled = ((last.committed[i] ?? 0) - (first.committed[i] ?? 0)) / seconds;
    const earlier = own.findLast(({ at }) => at <= last.at - stillMs) ?? first;
    const standsStill = earlier.committed[i] === row.offset && (row.lagMs ?? 0) >= stillMs;
    return { ...row, rates: { written, handled }, standsStill };
  });
}

export function furthestBehind<T extends { readonly lagMs?: number | null }>(
  rows: readonly T[],
): T[] {
  return rows.toSorted((a, b) => (b.lagMs ?? -1) - (a.lagMs ?? -1));
}

/** A member's client id, with the end of its member id where others have the same. */
export function memberName({ members }: Group, id: string): string {
  const client = members.find((one) => one.id === id)?.client ?? "";
  if (client === "") return id;
  const isShared = members.some((one) => one.client === client && one.id !== id);
  return isShared ? `${client} ${id.slice(-6)}` : client;
}

/** The findings are about the partition that is furthest behind; `last`: a read of its last records, where one has come. */
export function diagnose(
  group: Group,
  rows: readonly Progress[],
  last: Omit<RecordPage, "cursor"> | null,
): readonly Finding[] {
  const [worst] = furthestBehind(rows);
  if (worst === undefined || (worst.lagMs ?? 0) < behindMs) return [];
  if (group.type === "share") return [oldestNotDone(group, worst)];
  const isCommitting = rows.some((row) => !row.standsStill && row.lag > 0 && row.rates?.handled);
  if (group.members.length === 0 && sinkOf(group.name) !== null) return [sinkBehind(group)];
  if (group.members.length === 0) return [isCommitting ? noMemberLately(group) : noMember(group)];
  if (worst.memberId === null) return [unassigned(group, worst)];
  const openAt = last?.partitions.at(0)?.lastStableOffset;
  if (openAt !== undefined && isWaitingAt(openAt, worst, last!.records))
    return [openTransaction(openAt, worst)];
  const member = memberName(group, worst.memberId);
  if (worst.standsStill) return [standingStill(member, worst)];
  const own = rows.filter(({ memberId }) => memberId === worst.memberId);
  const isUneven = rows.length > 2 && worst.lag > group.lag / 2;
  const share = `One partition of ${rows.length} holds ${percent(worst.lag / group.lag)} of what waits`;
  return [
    pace(member, own),
    ...(isUneven ? [uneven(share, worst, hotKeyOf(last?.records ?? []))] : []),
  ];
}

/** Workers that lease are no members, and no partition is one worker's. */
const oldestNotDone = ({ lag }: Group, { topic, partition, offset, lagMs }: Progress): Finding => ({
  severity: "bad",
  title: `Offset ${exact(offset ?? 0)} in partition ${partition} of ${topic} is not done`,
  measured: `It has waited for ${duration(lagMs ?? 0)}. Not done in all: ${counted(lag, "record")}.`,
  advice:
    "If few wait, look at that record. If many do, add workers, or look at the subscription under Push.",
});

/** The connector that a group is named after; null: none. */
export const sinkOf = (group: string): string | null => /^connect-(.+)/.exec(group)?.[1] ?? null;

/** A sink is no member of its group, also while it runs. */
const sinkBehind = ({ name, lag, lagMs }: Group): Finding => ({
  severity: (lagMs ?? 0) < lateMs ? "note" : "bad",
  title: `The connector ${sinkOf(name)} is behind`,
  measured: `Not committed yet: ${counted(lag, "record")}, the oldest for ${duration(lagMs ?? 0)}.`,
  advice: "A sink commits what its target has stored. See under Connectors whether it runs.",
});

const noMember = ({ lag, lagMs, partitions }: Group): Finding => ({
  severity: "bad",
  title: "Nobody reads for this group",
  measured: `It has no member. Waiting: ${counted(lag, "record")}, the oldest for ${duration(lagMs ?? 0)}.`,
  advice: restartAdvice(partitions),
});

function restartAdvice(partitions: Group["partitions"]): string {
  const passed = partitions.filter(
    (row) => row.lag > 0 && (row.offset ?? Infinity) < row.logStartOffset,
  );
  if (passed.length === 0) return "Start its application. It goes on where it stopped.";
  const topics = [...new Set(passed.map(({ topic }) => topic))].join(", ");
  return `In ${topics} it stands before the first record that is left. By their default auto.offset.reset, Kafka's consumers then skip all that waits. Before you start its application, run for each topic: rivulet groups reset GROUP --topic TOPIC --to +0`;
}

const noMemberLately = (group: Group): Finding => ({
  ...noMember(group),
  title: "This group has no member, but its offsets moved lately",
  advice: "Its application has just stopped, runs on a timer, or assigns partitions by itself.",
});

const unassigned = ({ state, rebalance }: Group, { topic, partition }: Progress): Finding => ({
  severity: "bad",
  title: `No member has partition ${partition} of ${topic}`,
  measured: `The group is ${state}${rebalance === null ? "" : `; its last rebalance: ${rebalance.reason}`}.`,
  advice:
    state === "Stable"
      ? `Check that a member subscribes to ${topic}.`
      : "If the rebalance does not end, look for a member that keeps restarting.",
});

/** Nothing but markers and aborted records lies between the group and `end`. */
const isWaitingAt = (end: number, { offset }: Progress, last: RecordPage["records"]): boolean =>
  (offset ?? 0) <= end && last.every((record) => record.offset < (offset ?? 0));

const openTransaction = (offset: number, { partition }: Progress): Finding => ({
  severity: "bad",
  title: `An open transaction holds up partition ${partition}`,
  measured: `It began at offset ${exact(offset)}, and the group has read all before it.`,
  advice: "Look at its producer. It ends with a commit, an abort, or at transaction.timeout.ms.",
});

const standingStill = (member: string, { partition, offset }: Progress): Finding => ({
  severity: "bad",
  title: `Partition ${partition} stands still at ${offset === null ? "its start" : `offset ${exact(offset)}`}`,
  measured: `${member} is alive and commits nothing there.`,
  advice: "Look at that record: one that cannot be handled stops all behind it.",
});

/** What a member handles against what is written to all of its partitions. */
function pace(member: string, own: readonly Progress[]): Finding {
  if (own.every(({ rates }) => rates === null))
    return {
      severity: "note",
      title: `${member} is furthest behind`,
      measured: "Its rate is not measured yet.",
      advice: "That takes about twenty seconds.",
    };
  const written = sum(own.map(({ rates }) => rates?.written ?? 0));
  const handled = sum(own.map(({ rates }) => rates?.handled ?? 0));
  const numbers = new Intl.ListFormat("en").format(
    own.slice(0, 4).map((row) => String(row.partition)),
  );
  const where =
    own.length > 4
      ? `its ${own.length} partitions`
      : `${plural(own.length, "partition")} ${numbers}`;
  const measured = `${rate(written)} records/s are written to ${where}, it handles ${rate(handled)}.`;
  if (handled > written * 1.02) {
    const doneMs = (sum(own.map(({ lag }) => lag)) / (handled - written)) * 1_000;
    const advice = `At this rate it is done in ${duration(doneMs)}.`;
    return { severity: "note", title: `${member} is working off a backlog`, measured, advice };
  }
  // A partition has one reader, however many members there are.
  const busiest = max(own.map(({ rates }) => rates?.written ?? 0));
  const advice =
    own.length > 1 && busiest < handled
      ? "Add members until one takes over a part, or make the handling faster."
      : "More members do not help: one partition alone gets too much.";
  return {
    severity: "bad",
    title: `${member} is too slow for what it was given`,
    measured,
    advice,
  };
}

function uneven(title: string, { partition, lag }: Progress, hotKey: HotKey | null): Finding {
  const isHot = hotKey !== null && hotKey.share > 0.2;
  return {
    severity: "note",
    title,
    measured: isHot
      ? `Key ${hotKey.key.slice(0, 100)} alone makes ${percent(hotKey.share)} of partition ${partition}.`
      : `Waiting in partition ${partition}: ${counted(lag, "record")}.`,
    advice: isHot
      ? "Records of one key stay in one partition: split that key, or handle it apart."
      : "Compare its rates with the others' below.",
  };
}

/** The most frequent key; null: there are too few records to tell, or none has a key. */
function hotKeyOf(records: readonly { readonly key?: string | null }[]): HotKey | null {
  const byKey = Map.groupBy(
    records.flatMap(({ key }) => key ?? []),
    (key) => key,
  );
  const [most] = [...byKey.values()].sort((a, b) => b.length - a.length);
  if (most === undefined || records.length < 20) return null;
  return { key: most[0], share: most.length / records.length };
}

/** What retention has taken ahead of the group, which no lag shows; null: nothing. */
export function missedBy(partitions: Group["partitions"]): string | null {
  const missed = sum(
    partitions.map((row) => Math.max(0, row.logStartOffset - (row.offset ?? Infinity))),
  );
  return missed > 0 ? `Up to ${counted(missed, "record")} deleted unread` : null;
}

/** Whether the time behind grows, as a sentence. */
export function trendOf(lagMs: number | null, history: LagHistory | null): string {
  if (lagMs !== null && lagMs < behindMs) return "Keeps up";
  const samples = recent(history).filter((sample) => sample.lagMs !== null);
  if (lagMs === null || samples.length < 2) return "Not measured yet";
  const [first, last] = [samples[0], samples.at(-1)!];
  const slope = (last.lagMs! - first.lagMs!) / (last.at - first.at);
  if (slope > 0.02) return `Falls behind, ${duration(slope * 60_000)} more each minute`;
  if (slope < -0.02) return `Catches up, ${duration(-slope * 60_000)} less each minute`;
  return "Neither catches up nor falls behind";
}
