// All topics: who writes how much, on which partitions, and who is behind.

import { useRef, useState } from "preact/hooks";
import { CreateTopic } from "../actions/topic.tsx";
import { href, param, setParams } from "../address.ts";
import { bytes, count, rate } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import {
  Copy,
  Figure,
  Find,
  Lag,
  NotAllowed,
  Pager,
  pageRows,
  Pending,
  Table,
  type Column,
} from "../parts/layout.tsx";
import { Icon, PartitionStrip, Sparkline } from "../parts/marks.tsx";
import { UndercountNote } from "../parts/nodes.tsx";
import { Plot, stepTimes } from "../parts/plot.tsx";
import { useAnswer, useDebounced } from "../polling.ts";
import { readersOf, useGroupsOf } from "../readers.ts";
import { curlOf, v1 } from "../request.ts";
import { added, rateNow, rates, sum } from "../series.ts";
import type { GroupRow, List, Stats, Topic, TopicStats } from "../shapes.ts";
import { mayCreateTopics, seesPart } from "../session.ts";

interface Row extends Topic {
  readonly stats: TopicStats | undefined;
  readonly rates: readonly number[];
  readonly rate: number;
  readonly hue: string;
  /** Records of each partition lately. */
  readonly shares: readonly number[];
  /** null: nobody reads; undefined: not known, or there are too many groups to tell. */
  readonly worst: GroupRow | null | undefined;
}

export function TopicsPage() {
  const [pointed, point] = useState<string | null>(null);
  const find = useDebounced(param("find"));
  const topics = useAnswer<List<Topic>>(
    v1(["topics"], { contains: find, after: param("after"), limit: pageRows }),
    3_000,
  );
  const { items = [], next = null } = topics.value ?? {};
  const { rows, stats } = useRows(items);
  const isAll = next === null && find === "" && param("after") === "";
  return (
    <div class="page">
      <header class="top">
        <h1>Topics</h1>
        <Find label="Find a topic" />
        {mayCreateTopics() && (
          <a class="button primary" href={actionHref("create")}>
            <Icon name="plus" /> New topic
          </a>
        )}
      </header>
      <UndercountNote topics={items} />
      <Pending answer={topics} />
      {rows.length > 0 && (
        <section class="flow">
          {stats && (
            <Throughput
              title={isAll ? "Written now" : "Written to those below"}
              {...{ stats, rows, pointed }}
            />
          )}
        </section>
      )}
      <Table
        label="Topics"
        columns={columns}
        rows={rows}
        keyOf={({ name }) => name}
        onPoint={(row) => point(row?.name ?? null)}
      />
      {topics.value?.items.length === 0 &&
        (isAll ? <FirstRecord /> : <p class="empty">No topic has such a name.</p>)}
      <Pager next={next}>Pages go by name; a column sorts this page.</Pager>
      {param("do") === "create" && <CreateTopic />}
    </div>
  );
}

function useRows(topics: readonly Topic[]): { rows: readonly Row[]; stats: Stats | null } {
  const names = topics.map(({ name }) => name);
  const step = param("range") === "day" ? "minute" : "second";
  const path = names.length === 0 ? null : v1(["stats"], { topic: names, step });
  const stats = useAnswer<Stats>(path, step === "second" ? 2_000 : 15_000).value;
  const groups = useGroupsOf(names);
  const { items = [], stepMs = 1_000 } = stats ?? {};
  const coloured = items.toSorted((a, b) => b.records - a.records).slice(0, 6);
  const firstSeen = useRef(new Map<string, readonly number[]>()).current;
  const rows = topics.map((topic) => {
    const own = items.find((one) => one.topic === topic.name);
    const counts = own?.written.records ?? [];
    const ends = own?.partitions?.map(({ highWatermark }) => highWatermark) ?? [];
    if (own !== undefined && !firstSeen.has(topic.topicId)) firstSeen.set(topic.topicId, ends);
    const since = ends.map((end, i) => Math.max(0, end - (firstSeen.get(topic.topicId)?.[i] ?? 0)));
    const hue = coloured.indexOf(own!);
    return {
      ...topic,
      stats: own,
      rates: rates(counts, stepMs),
      rate: rateNow(counts, stepMs),
      hue: hue < 0 ? othersHue : `hue-${hue}`,
      // All that was ever written, until enough has come since the page was opened.
      shares: sum(since) > 50 * ends.length ? since : ends,
      worst: groups?.next === null ? (readersOf(topic.name, groups).at(0) ?? null) : undefined,
    };
  });
  return { rows, stats };
}

const othersHue = "hue-7";

const columns: readonly Column<Row>[] = [
  { title: "Topic", class: "name", cell: ({ name }) => <a href={href("topics", name)}>{name}</a> },
  {
    title: "Written",
    cell: (row) => (
      <span class={row.hue}>
        <Sparkline values={row.rates} />
      </span>
    ),
  },
  {
    title: "Records/s",
    class: "number",
    rank: (row) => row.rate,
    cell: (row) => row.stats && rate(row.rate),
  },
  {
    title: "Partitions",
    class: "wide",
    rank: (row) => row.partitions,
    cell: (row) => (
      <span class="cells">
        <PartitionStrip records={row.shares} /> {count(row.partitions)}
      </span>
    ),
  },
  {
    title: "Records",
    class: "number wide",
    rank: ({ stats }) => stats?.kept ?? 0,
    cell: ({ stats }) => stats && count(stats.kept),
  },
  {
    title: "Size",
    class: "number wide",
    rank: ({ stats }) => stats?.bytes ?? 0,
    cell: ({ stats }) => stats && bytes(stats.bytes),
  },
  {
    title: "Furthest behind",
    rank: ({ worst }) => worst?.lagMs ?? -1,
    cell({ name, worst }) {
      if (worst === null) return <i>{seesPart() ? "no group that you may see" : "no group"}</i>;
      if (worst === undefined)
        return (
          <a href={`${href("topics", name, "groups")}?behind=all`}>
            <i>see groups</i>
          </a>
        );
      return (
        <a href={href("groups", worst.name)}>
          <Lag ms={worst.lagMs} /> <em class="wide">{worst.name}</em>
        </a>
      );
    },
  },
];

function Throughput(props: {
  readonly title: string;
  readonly stats: Stats;
  readonly rows: readonly Row[];
  readonly pointed: string | null;
}) {
  const { title, stats, rows, pointed } = props;
  const series = Array.from(
    Map.groupBy(rows, ({ hue }) => hue),
    ([hue, own]) => ({
      name: hue === othersHue ? "all others" : own[0].name,
      hue,
      values: added(own.map((row) => row.rates)),
    }),
  ).sort((a, b) => a.hue.localeCompare(b.hue));
  const volume = added(stats.items.map(({ written }) => written.bytes));
  const isDay = param("range") === "day";
  return (
    <>
      <div>
        <dl>
          <Figure title={title}>
            {rate(sum(rows.map((row) => row.rate)))}
            <small> records/s</small>
          </Figure>
          <Figure title="Volume">
            {bytes(rateNow(volume, stats.stepMs))}
            <small>/s</small>
          </Figure>
        </dl>
        <div class="switch" role="group" aria-label="Time range">
          <button aria-pressed={!isDay} onClick={() => setParams({ range: null })}>
            10 min
          </button>
          <button aria-pressed={isDay} onClick={() => setParams({ range: "day" })}>
            24 h
          </button>
        </div>
      </div>
      <Plot
        label="Records written a second"
        times={stepTimes(stats, volume.length)}
        series={series}
        format={(value) => `${rate(value)}/s`}
        highlighted={pointed && (series.find(({ name }) => name === pointed)?.name ?? "all others")}
      />
    </>
  );
}

function FirstRecord() {
  if (seesPart())
    return (
      <p class="empty">
        <NotAllowed>There is no topic that you may see.</NotAllowed>
      </p>
    );
  const path = v1(["topics", "greetings", "records"]);
  const curl = curlOf(
    { method: "POST", path, body: { records: [{ value: "hello" }] } },
    location.origin,
  );
  return (
    <div class="empty first">
      <p>No topic yet. The first record that is written makes one, and it appears here.</p>
      <pre class="json">{curl}</pre>
      <Copy text={curl}>Copy</Copy>
    </div>
  );
}
