// Consumer groups, of the cluster or of one topic: the one that is furthest behind first.

import { href, param, withParams } from "../address.ts";
import { behindMs, furthestBehind } from "../diagnosis.ts";
import { count, counted } from "../format.ts";
import { Find, Lag, Pager, pageRows, Pending, Table, type Column } from "../parts/layout.tsx";
import { useAnswer, useDebounced } from "../polling.ts";
import { readersOf } from "../readers.ts";
import { v1 } from "../request.ts";
import { useScan } from "../scan.ts";
import type { GroupRow, List } from "../shapes.ts";
import { seesPart } from "../session.ts";

export function GroupsPage() {
  return (
    <div class="page">
      <header class="top">
        <h1>Groups</h1>
        <Find label="Find a group" />
      </header>
      <GroupTable topic={null} />
    </div>
  );
}

export function GroupTable({ topic }: { readonly topic: string | null }) {
  const find = useDebounced(param("find"));
  const query = { lag: true, topic, contains: find };
  const isScanning = param("behind") !== "";
  const path = v1(["groups"], { ...query, after: param("after"), limit: pageRows });
  const groups = useAnswer<List<GroupRow>>(isScanning ? null : path);
  if (isScanning) return <FurthestBehind path={v1(["groups"], query)} topic={topic} />;
  const { items = [], next = null } = groups.value ?? {};
  const rows = ranked(items, topic);
  return (
    <>
      <Pending answer={groups} />
      {(next !== null || param("after") !== "") && (
        <p class="scope">
          Pages go by name.{" "}
          <a class="link" href={withParams({ behind: "all", after: null })}>
            Find the furthest behind of all
          </a>
        </p>
      )}
      <Table label="Groups" columns={columns} rows={rows} keyOf={({ name }) => name} />
      {groups.value?.items.length === 0 && (
        <p class="empty">
          {find === ""
            ? seesPart()
              ? "There is no group that you may see."
              : "No consumer group yet. The first consumer that joins one makes it, and it appears here."
            : "No group has such a name."}
        </p>
      )}
      {rows.length > 0 && topic === null && seesPart() && (
        <p class="legend">Only topics that you may see are counted.</p>
      )}
      <Pager next={next} />
    </>
  );
}

const ranked = (items: readonly GroupRow[], topic: string | null): readonly GroupRow[] =>
  topic === null ? furthestBehind(items) : readersOf(topic, { items, next: null });

/** Costs the node a look at every group, so the reader asks for it. */
function FurthestBehind({ path, topic }: { readonly path: string; readonly topic: string | null }) {
  const { items, seen, isComplete, problem } = useScan<GroupRow>(path, (rows) =>
    ranked(rows, topic).slice(0, pageRows),
  );
  return (
    <>
      <Pending answer={{ value: items, problem }} />
      <p class="scope">
        The furthest behind of{" "}
        {isComplete ? `all ${counted(seen, "group")}` : `${counted(seen, "group")} so far`}.{" "}
        <a class="link" href={withParams({ behind: null })}>
          {isComplete ? "Back to pages" : "Stop"}
        </a>
      </p>
      <Table label="Groups" columns={columns} rows={items} keyOf={({ name }) => name} />
    </>
  );
}

const isUnseen = ({ topics }: GroupRow): boolean => seesPart() && topics?.length === 0;

const columns: readonly Column<GroupRow>[] = [
  {
    title: "Group",
    class: "name",
    cell: ({ name }) => (
      <a href={href("groups", name)}>{name.trim() === "" ? `"${name}"` : name}</a>
    ),
  },
  {
    title: "Behind",
    cell: (row) => (isUnseen(row) ? <i>no topic that you may see</i> : <Lag ms={row.lagMs} />),
  },
  {
    title: "Waiting",
    class: "number",
    rank: ({ lag = 0 }) => lag,
    cell: (row) => row.lag !== undefined && !isUnseen(row) && count(row.lag),
  },
  {
    title: "Members",
    class: "number",
    rank: ({ members = 0 }) => members,
    // A work queue's workers need be no members, nor are queries and apps.
    cell: ({ members, type, lagMs }) => {
      if (members !== 0) return members;
      if (type === "share") return <i>queue</i>;
      return (lagMs ?? Infinity) < behindMs ? <i>none</i> : <span class="warn">none</span>;
    },
  },
  { title: "State", class: "wide", cell: ({ state }) => <i>{state}</i> },
  {
    title: "Topics",
    class: "wide spaced",
    cell: ({ topics = [] }) => [
      topics.slice(0, 3).map(({ topic }) => (
        <a key={topic} href={href("topics", topic)}>
          {topic}
        </a>
      )),
      topics.length > 3 && <i>and {topics.length - 3} more</i>,
    ],
  },
];
