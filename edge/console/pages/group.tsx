// One consumer group: how far behind in time, whether that grows, why, and where each partition stands.

import { DeleteGroup, MoveOffsets } from "../actions/group.tsx";
import { href, integerOf, param } from "../address.ts";
import {
  behindMs,
  diagnose,
  furthestBehind,
  lateMs,
  memberName,
  missedBy,
  progressOf,
  trendOf,
  type Progress,
} from "../diagnosis.ts";
import { count, counted, dateTime, duration, plural, rate } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import {
  Breadcrumb,
  Fact,
  Figure,
  Lag,
  Missing,
  OffsetLink,
  Pager,
  pageRows,
  Pending,
  recordHref,
  Table,
  type Column,
} from "../parts/layout.tsx";
import { PartitionDot } from "../parts/marks.tsx";
import { durationSteps, Plot } from "../parts/plot.tsx";
import { useAnswer, type Answer } from "../polling.ts";
import { v1 } from "../request.ts";
import { sum } from "../series.ts";
import type { Group, LagHistory, RecordPage } from "../shapes.ts";
import { may, seesPart } from "../session.ts";

export function GroupPage({ name }: { readonly name: string }) {
  const answer = useAnswer<Group>(v1(["groups", name]));
  const group = answer.value;
  const history = useAnswer<LagHistory>(group && v1(["groups", name, "lag"]), 5_000);
  if (group === null) return <Missing title={name}>{answer.problem?.message ?? "Loading"}</Missing>;
  const rows = progressOf(group, history.value);
  const first = integerOf(param("after")) ?? 0;
  const end = first + pageRows;
  return (
    <div class="page">
      <Heading group={group} />
      <Pending answer={answer} />
      {seesPart() && rows.length === 0 ? (
        <p class="empty">It reads no topic that you may see, so its lag is not known.</p>
      ) : (
        <LagOverTime group={group} history={history} />
      )}
      {(group.lagMs ?? 0) >= behindMs && !isLoading(history) && (
        <Findings group={group} rows={rows} />
      )}
      <Table
        label="Partitions"
        columns={partitionColumns(group)}
        rows={(rows.length > pageRows ? furthestBehind(rows) : rows).slice(first, end)}
        keyOf={({ topic, partition }) => `${topic}/${partition}`}
      />
      <Table
        label="Members"
        columns={memberColumns(group)}
        rows={group.members.toSorted((a, b) => a.client.localeCompare(b.client)).slice(first, end)}
        keyOf={({ id }) => id}
      />
      <Pager next={Math.max(rows.length, group.members.length) > end ? String(end) : null}>
        {counted(rows.length, "partition")}, furthest behind first.
      </Pager>
      {seesPart() && rows.length > 0 && (
        <p class="legend">Only topics that you may see are counted.</p>
      )}
      {group.rebalance !== null && (
        <p class="legend">
          Last rebalance at {dateTime(group.rebalance.time).slice(0, 19)}: {group.rebalance.reason}
        </p>
      )}
      {param("do") === "move" && <MoveOffsets group={group} />}
      {param("do") === "delete" && <DeleteGroup group={group} />}
    </div>
  );
}

const isLoading = ({ value, problem }: Answer<unknown>): boolean => (value ?? problem) === null;

function Heading({ group }: { readonly group: Group }) {
  return (
    <header class="top">
      <Breadcrumb section="Groups" name={group.name} />
      <p class="facts">
        <Fact n={group.members.length} of="member" />
        <Fact n={group.partitions.length} of="partition" />
        {group.type === "share" && <span>work queue</span>}
        <span>{group.state}</span>
        {group.assignor !== "" && <span>{group.assignor}</span>}
        <span>epoch {group.epoch}</span>
      </p>
      {may("delete", "group") && (
        <a class="button" href={actionHref("delete")}>
          Delete
        </a>
      )}
      {may("read", "group") && (
        <a class="button primary" href={actionHref("move")}>
          Move offsets
        </a>
      )}
    </header>
  );
}

function LagOverTime({
  group: { lag, lagMs, type, partitions },
  history,
}: {
  readonly group: Group;
  readonly history: Answer<LagHistory>;
}) {
  const samples = history.value?.samples.filter((sample) => sample.lagMs !== null) ?? [];
  const hue = (lagMs ?? 0) >= lateMs ? "hue-bad" : "hue-0";
  return (
    <section class="flow">
      <dl>
        <Figure title="Behind">
          <Lag ms={lagMs} />
        </Figure>
        <Figure title="Waiting">
          {count(lag)}
          <small> {plural(lag, "record")}</small>
        </Figure>
        {type !== "share" && !isLoading(history) && (
          <Figure title="Trend">
            <p>{missedBy(partitions) ?? trendOf(lagMs, history.value)}</p>
          </Figure>
        )}
      </dl>
      {type === "share" ? (
        <p class="plot waiting">A work queue's past lag is not kept.</p>
      ) : isLoading(history) ? (
        <p class="plot waiting">Loading</p>
      ) : (
        <Plot
          label="Time behind"
          times={samples.map(({ at }) => at)}
          series={[{ name: "behind", hue, values: samples.map((sample) => sample.lagMs!) }]}
          format={duration}
          steps={durationSteps}
        />
      )}
    </section>
  );
}

function Findings({ group, rows }: { readonly group: Group; readonly rows: readonly Progress[] }) {
  const [{ topic, partition, offset, logStartOffset }] = furthestBehind(rows);
  const path = v1(["topics", topic, "partitions", partition, "records"], {
    before: "latest",
    last: 500,
    as: "preview",
    decode: true,
  });
  const last = useAnswer<RecordPage>(path, 10_000).value;
  return (
    <section class="why">
      <h2>Why it is behind</h2>
      <ol>
        {diagnose(group, rows, last).map(({ severity, title, measured, advice }, i) => (
          <li key={i} class={severity}>
            <b>{title}</b>
            <p>
              {measured} <span>{advice}</span>
            </p>
            {i > 0 || offset === null ? (
              <a href={`${href("topics", topic)}?partition=${partition}`}>Open the partition</a>
            ) : (
              <a href={recordHref({ topic, partition, offset: Math.max(offset, logStartOffset) })}>
                Open the record
              </a>
            )}
          </li>
        ))}
      </ol>
    </section>
  );
}

const partitionColumns = (group: Group): readonly Column<Progress>[] => [
  {
    title: "Partition",
    class: "yields",
    cell: ({ topic, partition }) => (
      <a href={`${href("topics", topic)}?partition=${partition}`}>
        <PartitionDot partition={partition} /> {topic}
      </a>
    ),
  },
  {
    title: "Read by",
    class: "wide",
    cell: ({ memberId }) =>
      memberId === null ? (
        <i>{group.type === "share" ? "any worker" : "nobody"}</i>
      ) : (
        memberName(group, memberId)
      ),
  },
  {
    title: "Behind",
    cell: ({ lagMs }) => (
      <span class="cells">
        <span class={(lagMs ?? 0) >= lateMs ? "bar wide hue-bad" : "bar wide hue-0"}>
          {(lagMs ?? 0) >= behindMs && (
            <span style={{ width: `${(lagMs! / group.lagMs!) * 100}%` }} />
          )}
        </span>
        <Lag ms={lagMs} />
      </span>
    ),
  },
  { title: "Waiting", class: "number", cell: ({ lag }) => count(lag) },
  { title: "Written/s", class: "number wide", cell: ({ rates }) => rates && rate(rates.written) },
  {
    title: "Handled/s",
    class: "number wide",
    cell: ({ rates, lagMs }) =>
      rates && (
        <span
          class={(lagMs ?? 0) >= behindMs && rates.handled < rates.written * 0.98 ? "late" : ""}
        >
          {rate(rates.handled)}
        </span>
      ),
  },
  {
    title: "Next offset",
    class: "number",
    cell: ({ topic, partition, offset }) =>
      offset === null ? <i>none</i> : <OffsetLink {...{ topic, partition, offset }} />,
  },
];

const memberColumns = (group: Group): readonly Column<Group["members"][number]>[] => [
  { title: "Member", class: "name", cell: ({ id }) => memberName(group, id) },
  {
    title: "Host",
    class: "wide",
    cell: ({ host, region }) => (
      <>
        {host.replace(/^\//, "")} <em>{region}</em>
      </>
    ),
  },
  {
    title: "Partitions",
    class: "number",
    cell: (member) => sum(member.partitions.map(({ partitions }) => partitions.length)),
  },
  { title: "Waiting", class: "number", cell: ({ lag }) => count(lag) },
  {
    title: "Last heard",
    class: "number",
    cell: ({ lastHeardMs }) => (lastHeardMs < 1_000 ? "now" : `${duration(lastHeardMs)} ago`),
  },
];
