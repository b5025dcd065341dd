// The cluster as a map: each node, and every partition as a square on each node that has a replica of it.
//
// Filled: it leads there. A frame: a replica that keeps up. Dashed: one that does not. Round: a learner.

import { useState } from "preact/hooks";
import { regionsOf, type RegionView } from "../../client/region-view.ts";
import { TransferLeader } from "../actions/transfer.tsx";
import { go, href, param } from "../address.ts";
import { counted, duration, exact } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { AlertList } from "../parts/alerts.tsx";
import {
  Fact,
  Missing,
  NotAllowed,
  Pager,
  pageRows,
  Pending,
  Table,
  type Column,
} from "../parts/layout.tsx";
import { cluster, isDown, nodeName } from "../parts/nodes.tsx";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import { useScan, type Scan } from "../scan.ts";
import type { ClusterNode, ClusterPartition, List } from "../shapes.ts";
import { may, seesPart } from "../session.ts";

/** Partitions on one page of the map. */
const partitionsMax = 400;
/** From here on its readers are sent to the leader. */
const learnerLagMsMax = 5_000;

export function ClusterPage() {
  const path = v1(["cluster", "partitions"], { after: param("after"), limit: partitionsMax });
  const answer = useAnswer<List<ClusterPartition> & { readonly total: number }>(path);
  const unhealthy = useScan(
    v1(["cluster", "partitions"], { unhealthy: true, limit: 1_000 }),
    leaderlessFirst,
  );
  const [pointed, point] = useState<string | null>(null);
  if (!may("describe", "cluster"))
    return (
      <Missing title="Cluster">
        <NotAllowed>You may not describe the cluster.</NotAllowed>
      </Missing>
    );
  if (cluster.value === null)
    return <Missing title="Cluster">{answer.problem?.message ?? "Loading"}</Missing>;
  const { nodes, controller, partitions } = cluster.value;
  const { items: rows = [], next = null } = answer.value ?? {};
  const named = (name: string | null) => rows.find((row) => nameOf(row) === name);
  const shown = seesPart() ? answer.value?.total : partitions;
  const subject = param("on") === "" ? controller : named(param("on"));
  return (
    <div class="page">
      <header class="top">
        <h1>Cluster</h1>
        <p class="facts">
          <Fact n={nodes.length} of="node" />
          <Fact n={partitions} of="partition" />
          {controller.leader === null && <span class="late">no controller</span>}
          {shown !== undefined && shown < partitions && (
            <span>you may see {shown === 0 ? "none" : exact(shown)} of them</span>
          )}
          {((shown ?? 0) > 0 || partitions === 0) && <Health scan={unhealthy} />}
        </p>
        {nodes.length > 1 && may("alter", "cluster") && (
          <a class="button" href={actionHref("transfer")}>
            Transfer controller
          </a>
        )}
      </header>
      <Pending answer={answer} />
      <AlertList />
      <Table
        label="Regions"
        columns={regionColumns}
        rows={regionsOf(cluster.value)}
        keyOf={({ name }) => name}
      />
      <div class="nodes">
        {nodes
          .toSorted((a, b) => (a.region ?? "").localeCompare(b.region ?? ""))
          .map((node) => (
            <NodeCard key={node.nodeId} {...{ node, rows, pointed, point }} />
          ))}
      </div>
      {rows.length > 0 && <Legend row={named(pointed)} />}
      <Pager next={next}>{rows.length > 0 && rangeOf(rows)}</Pager>
      <Table
        label="Partitions that need attention"
        columns={troubleColumns}
        rows={unhealthy.items.slice(0, pageRows)}
        keyOf={nameOf}
      />
      {param("do") === "transfer" && subject && <TransferLeader log={subject} />}
    </div>
  );
}

const leaderlessFirst = (rows: readonly ClusterPartition[]): readonly ClusterPartition[] =>
  rows.toSorted((a, b) => Number(b.leader === null) - Number(a.leader === null));

function Health({
  scan: { items, isComplete, problem },
}: {
  readonly scan: Scan<ClusterPartition>;
}) {
  const leaderless = items.filter(({ leader }) => leader === null).length;
  const lagging = items.length - leaderless;
  if (items.length === 0)
    return (
      <span>{isComplete && problem === null ? "all led and in sync" : "checking replicas"}</span>
    );
  return (
    <>
      {leaderless > 0 && <span class="late">{exact(leaderless)} without a leader</span>}
      {lagging > 0 && <span class="warn">{exact(lagging)} under-replicated</span>}
    </>
  );
}

const nameOf = ({ topic, partition }: ClusterPartition): string => `${topic}-${partition}`;

const rangeOf = (rows: readonly ClusterPartition[]): string =>
  `${counted(rows.length, "partition")}, from ${nameOf(rows[0])} to ${nameOf(rows.at(-1)!)}.`;

/** Voters, and the learners that its leader tells of. */
const nodesOf = ({ assigned, members }: ClusterPartition): readonly number[] => [
  ...new Set([...assigned, ...members.map(({ nodeId }) => nodeId)]),
];

function roleOf(
  { leader, members, assigned }: ClusterPartition,
  id: number,
): "leads" | "follows" | "reads" | "lags" {
  if (isDown(id)) return "lags";
  if (leader === id) return "leads";
  const member = members.find(({ nodeId }) => nodeId === id);
  if (member?.voter === false && !assigned.includes(id) && member.lagMs < learnerLagMsMax)
    return "reads";
  return member?.inSync === true ? "follows" : "lags";
}

interface NodeCardProps {
  readonly node: ClusterNode;
  readonly rows: readonly ClusterPartition[];
  readonly pointed: string | null;
  readonly point: (name: string | null) => void;
}

/** The squares are for the pointer; each topic's Partitions tab has the same as a table. */
function NodeCard({ node, rows, pointed, point }: NodeCardProps) {
  const { nodeId, region, state, leads, replicas, http, kafka, version } = node;
  return (
    <section class={`hue-${(nodeId - 1) % 7}`}>
      <h2>
        <i class={`lamp ${state}`} /> node {nodeId} <em>{region}</em>
        {state === "down" ? (
          <span class="late">down</span>
        ) : (
          nodeId === cluster.value?.controller.leader && <span>controller</span>
        )}
      </h2>
      <p>
        leads <b>{exact(leads)}</b>
        {/* An older node's `replicas` leave out those that move away, which it may still lead. */}
        {leads <= replicas && ` of ${exact(replicas)}`}
        {node.maintenance !== "none" && <span class="late">, drained</span>}
        {node.removing === true && <span class="late">, being removed</span>}
      </p>
      <div class="squares" onPointerLeave={() => point(null)}>
        {rows
          .filter((row) => nodesOf(row).includes(nodeId) || row.leader === nodeId)
          .map((row) => (
            <i
              key={nameOf(row)}
              class={`${roleOf(row, nodeId)} ${nameOf(row) === pointed ? "pointed" : ""}`}
              title={nameOf(row)}
              onPointerEnter={() => point(nameOf(row))}
              onClick={() => may("alter", "cluster") && go(actionHref("transfer", nameOf(row)))}
            />
          ))}
      </div>
      <dl class="pairs">
        {/* A node without peers registers no addresses. */}
        {http !== null && (
          <>
            <dt>HTTP</dt>
            <dd>{http}</dd>
            <dt>Kafka</dt>
            <dd>{kafka ?? "none"}</dd>
          </>
        )}
        <dt>Version</dt>
        <dd>{version}</dd>
      </dl>
    </section>
  );
}

function Legend({ row }: { readonly row: ClusterPartition | undefined }) {
  if (row === undefined)
    return (
      <p class="legend">
        A filled square leads, a dashed one is behind, a round one is a learner. Point at one to
        find its replicas; click to transfer its leader.
      </p>
    );
  const others = nodesOf(row)
    .filter((id) => id !== row.leader)
    .map((id) => `; node ${id} is ${stateOf(row, id)}`);
  return (
    <p class="legend">
      <b>{nameOf(row)}</b>{" "}
      {row.leader === null ? "has no leader" : `is led by node ${row.leader} in term ${row.term}`}
      {others}.
    </p>
  );
}

function stateOf(row: ClusterPartition, id: number): string {
  if (roleOf(row, id) === "reads") return "a learner";
  if (roleOf(row, id) !== "lags") return "in sync";
  const member = row.members.find(({ nodeId }) => nodeId === id);
  return isDown(id)
    ? "down"
    : member === undefined
      ? "not heard of"
      : `${duration(member.lagMs)} behind`;
}

export const replicaColumns: readonly Column<ClusterPartition>[] = [
  {
    title: "Leader",
    class: "wraps",
    cell: ({ leader }) => (leader === null ? <span class="late">none</span> : nodeName(leader)),
  },
  {
    title: "Replicas",
    class: "spaced wraps",
    cell: (row) =>
      nodesOf(row)
        .toSorted((a, b) => a - b)
        .map((id) =>
          roleOf(row, id) === "lags" ? (
            <span key={id} class="warn">
              {id} ({stateOf(row, id)})
            </span>
          ) : (
            <span key={id}>
              {id}
              {roleOf(row, id) === "reads" && " (learner)"}
            </span>
          ),
        ),
  },
];

const regionColumns: readonly Column<RegionView>[] = [
  { title: "Region", cell: ({ name }) => <b>{name}</b> },
  {
    title: "State",
    cell: ({ state }) => <span class={state === "up" ? "" : "late"}>{state}</span>,
  },
  { title: "Nodes up", cell: ({ up, nodeIds }) => `${up} of ${nodeIds.length}` },
  { title: "Leads", cell: ({ leads }) => exact(leads) },
  {
    title: "Trip",
    cell: ({ isOwn, tripMs }) => (isOwn ? "here" : tripMs !== null && `${tripMs} ms`),
  },
];

const troubleColumns: readonly Column<ClusterPartition>[] = [
  {
    title: "Needs attention",
    class: "name wraps",
    cell: (row) => <a href={href("topics", row.topic, "partitions")}>{nameOf(row)}</a>,
  },
  ...replicaColumns,
];
