// What can be done to a group that has no members: move its offsets, delete it.
//
// Promise: the offsets that are committed are those that the preview showed, whatever was written since.

import { useState } from "preact/hooks";
import { href, integerOf } from "../address.ts";
import { sinkOf } from "../diagnosis.ts";
import { counted, exact } from "../format.ts";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { PartitionField, Field } from "../parts/form.tsx";
import { pageRows, Pending, Table, type Column } from "../parts/layout.tsx";
import { PartitionDot } from "../parts/marks.tsx";
import { useAnswer, useRequest } from "../polling.ts";
import { v1 } from "../request.ts";
import { sum } from "../series.ts";
import { seesPart } from "../session.ts";
import type { Group, List, Topic } from "../shapes.ts";

interface Move {
  readonly topic: string;
  readonly partition: number;
  readonly old: number | null;
  readonly new: number;
}

interface Target {
  readonly text: string;
  readonly field?: { readonly label: string; readonly type: "number" | "text" | "datetime-local" };
  /** As the node takes it. */
  readonly to: (value: string) => unknown;
}

const targets: Readonly<Record<string, Target>> = {
  earliest: { text: "the first record", to: () => "earliest" },
  latest: { text: "the end", to: () => "latest" },
  time: {
    text: "a time",
    field: { label: "Local time", type: "datetime-local" },
    to: (value) => ({ timestamp: new Date(value).getTime() }),
  },
  offset: {
    text: "an offset",
    field: { label: "Offset", type: "number" },
    to: (value) => ({ offset: Number(value) }),
  },
  shift: {
    text: "some offsets on or back",
    field: { label: "Offsets (negative: back)", type: "number" },
    to: (value) => ({ shiftBy: Number(value) }),
  },
  group: {
    text: "where another group is",
    field: { label: "Other group", type: "text" },
    to: (group) => ({ group }),
  },
};

const kinds = Object.entries(targets).map(([id, { text }]) => [id, text] as const);

/** A group without offsets has no topics to choose from: one is typed. */
const choiceOf = (topics: readonly string[]) =>
  topics.length === 0 ? undefined : topics.map((one) => [one, one] as const);

export function MoveOffsets({ group }: { readonly group: Group }) {
  const topics = [...new Set(group.partitions.map((row) => row.topic))];
  const [topic, setTopic] = useState(topics.at(0) ?? "");
  const [partition, setPartition] = useState("");
  const [kind, setKind] = useState("earliest");
  const [values, setValues] = useState<Readonly<Record<string, string>>>({});
  const { field, to } = targets[kind];
  const value = values[kind] ?? "";
  const path = v1(["groups", group.name, "offsets"]);
  const isComplete = topic !== "" && (field === undefined || value !== "");
  const only = partition !== "" && { partitions: [integerOf(partition)] };
  const dryRun = isComplete
    ? ({ method: "PATCH", path, body: { topic, ...only, to: to(value), dryRun: true } } as const)
    : null;
  const own = group.partitions.filter((row) => row.topic === topic);
  const rows = new Map(own.map((row) => [row.partition, row]));
  // Members commit until they leave: the preview is made anew when they have.
  const preview = useRequest<List<Move>>(dryRun, { version: group.members.length });
  // Readers that are no members commit meanwhile. A new preview would shift twice after a lost answer.
  const moves = (preview.value?.items ?? []).map((move) => ({
    ...move,
    old: rows.get(move.partition)?.offset ?? move.old,
    start: rows.get(move.partition)?.logStartOffset ?? 0,
  }));
  const offsets = moves.map((move) => ({ topic, partition: move.partition, offset: move.new }));
  const obstacle = obstacleOf(group);
  const caveat = useCaveat(group);
  return (
    <ActionDialog
      title="Move offsets"
      effect={obstacle ?? caveat ?? effectOf(group, moves)}
      confirm={obstacle === null ? group.name : undefined}
      request={
        obstacle === null && moves.length > 0 ? { method: "POST", path, body: { offsets } } : null
      }
      done={() => ({ text: `Moved ${counted(moves.length, "offset")} of ${group.name}.` })}
    >
      <div class="fields">
        <Field label="Topic" value={topic} set={setTopic} options={choiceOf(topics)} />
        <PartitionField placeholder="all" value={partition} set={setPartition} />
      </div>
      <div class="fields">
        <Field label="Move to" value={kind} set={setKind} options={kinds} />
        {field && (
          <Field key={kind} {...field} value={value} set={(text) => setValues({ [kind]: text })} />
        )}
      </div>
      {isComplete && <Pending answer={preview} />}
      <Table
        label="New offsets"
        columns={columns}
        rows={moves.slice(0, pageRows)}
        keyOf={(move) => move.partition}
      />
      {moves.length > pageRows && <p class="cut">And {exact(moves.length - pageRows)} more.</p>}
    </ActionDialog>
  );
}

const distanceOf = (move: Move): number => move.new - (move.old ?? move.new);

const columns: readonly Column<Move>[] = [
  { title: "Partition", cell: ({ partition }) => <PartitionDot partition={partition} /> },
  {
    title: "Offset now",
    class: "number",
    cell: ({ old }) => (old === null ? <i>none</i> : exact(old)),
  },
  { title: "New offset", class: "number name", cell: (move) => exact(move.new) },
  {
    title: "Change",
    class: "number",
    cell: (move) => (
      <i>
        {distanceOf(move) > 0 && "+"}
        {exact(distanceOf(move))}
      </i>
    ),
  },
];

function effectOf({ name }: Group, moves: readonly (Move & { start: number })[]): string {
  if (moves.length === 0) return "The new offsets are shown here before anything is changed.";
  const skipped = sum(
    moves.map((move) => Math.max(0, Math.min(distanceOf(move), move.new - move.start))),
  );
  const again = sum(moves.map((move) => Math.max(0, -distanceOf(move))));
  const parts = [
    ...(again > 0 ? [`read ${counted(again, "record")} again`] : []),
    ...(skipped > 0 ? [`skip ${counted(skipped, "record")}`] : []),
  ];
  return `${name} will ${parts.join(" and ") || "go on at these offsets"}.`;
}

/** For a group that only shows how far its reader is. Names are all that tell, so it forbids nothing. */
function useCaveat({ name }: Group): string | null {
  const changelog = `${name}-changelog`;
  const topics = useAnswer<List<Topic>>(v1(["topics"], { contains: changelog }), Infinity).value;
  if (topics?.items.some((topic) => topic.name === changelog))
    return `This does not move the app or SQL query ${name}: it keeps its own offsets.`;
  const sink = sinkOf(name);
  return sink && `This may not move the connector ${sink}. Use "rivulet connect offsets".`;
}

function obstacleOf({ name, members }: Group): string | null {
  if (members.length === 0) return null;
  return `${name} has ${counted(members.length, "member")}. Stop its application first; this form goes on when the group is empty.`;
}

export function DeleteGroup({ group }: { readonly group: Group }) {
  const { name, partitions } = group;
  const obstacle = obstacleOf(group);
  return (
    <ActionDialog
      title="Delete group"
      effect={
        obstacle ??
        `Deletes ${name} and its offsets in ${counted(partitions.length, "partition")}${seesPart() ? ", and in any that you may not see" : ""}. The records stay. A consumer that joins it later begins as in a new group.`
      }
      confirm={obstacle === null ? name : undefined}
      request={obstacle === null ? { method: "DELETE", path: v1(["groups", name]) } : null}
      done={() => ({ text: `Deleted ${name}.`, next: href("groups") })}
    />
  );
}
