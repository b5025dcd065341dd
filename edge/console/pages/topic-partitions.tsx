// A topic's partitions: who leads each, whether its replicas keep up, how far it reaches.

import { AddPartitions, DeleteRecords, type TopicWithStats } from "../actions/topic.tsx";
import { TransferLeader } from "../actions/transfer.tsx";
import { href, integerOf, param } from "../address.ts";
import { bytes, rate } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { OffsetLink, Pager, pageRows, Pending, Table, type Column } from "../parts/layout.tsx";
import { PartitionDot, Sparkline } from "../parts/marks.tsx";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import { rateNow, rates } from "../series.ts";
import type { ClusterPartition, List, TopicStats } from "../shapes.ts";
import { replicaColumns } from "./cluster.tsx";
import { may } from "../session.ts";

export function TopicPartitions({ topic, stats }: TopicWithStats) {
  const query = { topic: topic.name, after: param("after"), limit: pageRows };
  const answer = useAnswer<List<ClusterPartition>>(v1(["cluster", "partitions"], query));
  const rows =
    answer.value?.items.map((row) => ({ ...row, stats: stats?.partitions?.[row.partition] })) ?? [];
  const subject = rows.find(({ partition }) => partition === integerOf(param("on")));
  return (
    <>
      <Pending answer={answer} />
      <Table
        label="Partitions"
        columns={columns}
        rows={rows}
        keyOf={({ partition }) => partition}
      />
      <Pager next={answer.value?.next} />
      <p class="buttons">
        {may("alter", "topic") && (
          <a class="button" href={actionHref("add")}>
            Add partitions
          </a>
        )}
      </p>
      {param("do") === "add" && <AddPartitions topic={topic} />}
      {param("do") === "transfer" && subject && <TransferLeader log={subject} />}
      {param("do") === "trim" && subject && <DeleteRecords {...subject} />}
    </>
  );
}

interface Row extends ClusterPartition {
  readonly stats: NonNullable<TopicStats["partitions"]>[number] | undefined;
}

const columns: readonly Column<Row>[] = [
  {
    title: "Partition",
    cell: ({ topic, partition }) => (
      <a href={`${href("topics", topic)}?partition=${partition}`}>
        <PartitionDot partition={partition} />
      </a>
    ),
  },
  ...replicaColumns,
  {
    title: "Records/s",
    class: "wide",
    cell({ partition, stats }) {
      const counts = stats?.written?.records;
      return (
        counts && (
          <span class={`cells hue-${partition % 8}`}>
            <Sparkline values={rates(counts, 1_000)} /> {rate(rateNow(counts, 1_000))}
          </span>
        )
      );
    },
  },
  {
    title: "First offset",
    class: "number wide",
    cell: (row) => <OffsetLink {...row} offset={row.logStartOffset} />,
  },
  {
    title: "Last offset",
    class: "number",
    cell: (row) =>
      row.highWatermark > row.logStartOffset ? (
        <OffsetLink {...row} offset={row.highWatermark - 1} />
      ) : (
        <i>empty</i>
      ),
  },
  {
    title: "Size",
    class: "number wide",
    cell: ({ stats }) => stats && bytes(stats.bytes),
  },
  {
    title: "Actions",
    class: "number actions",
    cell: ({ partition, assigned }) => (
      <>
        {assigned.length > 1 && may("alter", "cluster") && (
          <a class="quiet" href={actionHref("transfer", partition)}>
            Transfer leader
          </a>
        )}
        {may("delete", "topic") && (
          <a class="quiet" href={actionHref("trim", partition)}>
            Delete records
          </a>
        )}
      </>
    ),
  },
];
