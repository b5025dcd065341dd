// A topic's records: as they are written, at any moment of the past, those that a filter wants, any one by a link.
//
//   /topics/orders[/PARTITION/OFFSET]?where=&partition=&at=|offset=|cursor=      the path opens a record, the query is the list

import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { go, href, integerOf, param, path, replace, setParams, withParams } from "../address.ts";
import { count, exact, rate } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { Icon, PartitionDot } from "../parts/marks.tsx";
import { isKeyTaken } from "../parts/palette.tsx";
import { Plot, stepTimes } from "../parts/plot.tsx";
import { RecordCard } from "../parts/record-card.tsx";
import { RecordList } from "../parts/record-list.tsx";
import { live, Seek } from "../parts/seek.tsx";
import { Timeline } from "../parts/timeline.tsx";
import { useDebounced } from "../polling.ts";
import { readersOf, useGroupsOf } from "../readers.ts";
import { RecordFeed } from "../record-feed.ts";
import { rates } from "../series.ts";
import type { LogRecord, Stats, Topic } from "../shapes.ts";

/** Partitions in one list: their cursor must fit into a URL. */
const partitionsMax = 200;

interface TopicRecordsProps {
  readonly topic: Topic;
  readonly stats: Stats | null;
}

export function TopicRecords({ topic, stats }: TopicRecordsProps) {
  const { name } = topic;
  const feed = useFeed(topic);
  const [isPaused, setPaused] = useState(false);
  const [partition, offset] = [integerOf(path.value[2]), integerOf(path.value[3])];
  const place = partition === null || offset === null ? null : { topic: name, partition, offset };
  const records = feed.records.value;
  const index = records.findIndex((one) => one.partition === partition && one.offset === offset);
  const chosen: LogRecord | undefined = records[index];
  const choose = (record: LogRecord | undefined): void =>
    record &&
    (place ? replace : go)(withParams({}, href("topics", name, record.partition, record.offset)));
  const close = (): void => replace(withParams({}, href("topics", name)));
  const seek = (at: number | null): void => go(withParams({ ...live, at }, href("topics", name)));
  const resume = (): void => {
    setPaused(false);
    if (feed.isLive) close();
    else seek(null);
  };
  const toggle = (): void => (isPaused || !feed.isLive ? resume() : setPaused(true));
  const [down, up] = [() => choose(records[index + 1]), () => choose(records[index - 1])];
  useKeys({ j: down, ArrowDown: down, k: up, ArrowUp: up, Escape: close, " ": toggle });
  const at = feed.isLive ? null : (integerOf(param("at")) ?? records.at(0)?.timestamp ?? 0);

  return (
    <>
      <div class="past-and-now">
        <Timeline topic={name} groups={readersOf(name, useGroupsOf([name]))} at={at} seek={seek} />
        {stats && <LastMinutes stats={stats} />}
      </div>
      <Toolbar {...{ feed, topic, isPaused, toggle }} />
      <Caveats feed={feed} topic={topic} />
      <div class={place === null ? "split" : "split open"}>
        <RecordList isHeld={isPaused || place !== null} {...{ feed, chosen, choose, resume }} />
        {place && <RecordCard place={place} known={chosen} close={close} />}
      </div>
      {param("do") === "seek" && <Seek topic={topic} />}
    </>
  );
}

function useFeed({ name: topic, partitions: all }: Topic): RecordFeed {
  const where = useDebounced(param("where").trim());
  const [partition, offset, at] = ["partition", "offset", "at"].map((name) =>
    integerOf(param(name)),
  );
  // The address names the newest record that is shown, the node wants the first that is not.
  let before = param("cursor") || "latest";
  if (before === "latest" && offset !== null) before = String(offset + 1);
  if (before === "latest" && at !== null) before = new Date(at + 1).toISOString();
  const feed = useMemo(() => {
    const first = Array.from({ length: all > partitionsMax ? partitionsMax : 0 }, (_, i) => i);
    return new RecordFeed({
      topic,
      where,
      before,
      partitions: partition === null ? first : [partition],
    });
  }, [where, before, partition, all]);
  useEffect(() => {
    void feed.start();
    return () => feed.close();
  }, [feed]);
  return feed;
}

interface ToolbarProps {
  readonly feed: RecordFeed;
  readonly topic: Topic;
  readonly isPaused: boolean;
  readonly toggle: () => void;
}

function Toolbar({ feed, topic, isPaused, toggle }: ToolbarProps) {
  const state = stateOf(feed) ?? (isPaused ? "Paused" : "Live");
  return (
    <div class="filter">
      <Filter />
      <span class="hits">
        {count(feed.records.value.length)}{" "}
        {param("where") === "" ? "loaded" : feed.oldest.value?.more === false ? "found" : "so far"}
      </span>
      <PartitionChoice partitions={topic.partitions} />
      <a class="button" href={actionHref("seek")}>
        <Icon name="clock" /> Seek
      </a>
      <button
        class="state"
        data-state={state}
        onClick={state === "Try again" ? () => void feed.start() : toggle}
      >
        <Icon name={state === "Live" ? "pause" : "play"} /> {state}
      </button>
    </div>
  );
}

function stateOf({ problem, isLive }: RecordFeed): string | null {
  if (!isLive) return "Go live";
  return problem.value && (problem.value.retryable ? "Reconnecting" : "Try again");
}

function useKeys(keys: Readonly<Record<string, () => void>>): void {
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent): void => {
      const target = event.target as Element;
      const pressesButton = event.key === " " && target.matches("button:not(.record)");
      const scrollsCard = event.key.startsWith("Arrow") && target.matches(".card");
      if (!(event.key in keys) || isKeyTaken(event) || pressesButton || scrollsCard) return;
      event.preventDefault();
      keys[event.key]();
    };
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  });
}

function LastMinutes({ stats }: { readonly stats: Stats }) {
  const values = rates(stats.items.at(0)?.written.records ?? [], stats.stepMs).slice(-300);
  return (
    <Plot
      label="Records written a second"
      times={stepTimes(stats, values.length)}
      series={[{ name: "written", hue: "hue-0", values }]}
      format={(value) => `${rate(value)}/s`}
      ticks={3}
    />
  );
}

function Filter() {
  return (
    <label>
      <Icon name="search" />
      <input
        type="search"
        spellcheck={false}
        autocapitalize="off"
        placeholder="Filter: lisbon   key:c-1042   total>100   -state:refunded"
        aria-label="Filter"
        value={param("where")}
        onInput={(event) => setParams({ where: event.currentTarget.value, cursor: null })}
      />
    </label>
  );
}

const choosePartition = (partition: number | null): void =>
  setParams({ partition, offset: null, cursor: null });

function PartitionChoice({ partitions }: { readonly partitions: number }) {
  const chosen = integerOf(param("partition"));
  if (partitions === 1) return null;
  if (partitions > 12)
    return (
      <input
        class="parts"
        type="number"
        min={0}
        max={partitions - 1}
        placeholder="Partition"
        aria-label="Only this partition"
        value={param("partition")}
        onInput={(event) => choosePartition(integerOf(event.currentTarget.value))}
      />
    );
  return (
    <span class="parts" role="group" aria-label="Only this partition">
      {Array.from({ length: partitions }, (_, i) => (
        <button
          key={i}
          aria-pressed={i === chosen}
          onClick={() => choosePartition(i === chosen ? null : i)}
        >
          <PartitionDot partition={i} />
        </button>
      ))}
    </span>
  );
}

/** Why the list is not all that was asked for. */
function Caveats({ feed, topic }: { readonly feed: RecordFeed; readonly topic: Topic }) {
  const problem = feed.problem.value;
  if (problem !== null && problem.code !== "unreachable")
    return (
      <p class="problem" role="alert">
        {problem.message}
      </p>
    );
  const heldUp = feed.heldUp.value;
  if (heldUp !== undefined)
    return (
      <p class="cut">
        An open transaction holds up partition {heldUp.partition} at offset{" "}
        {exact(heldUp.lastStableOffset!)}. Later records appear when it ends.
      </p>
    );
  if (feed.selection.partitions.length < partitionsMax) return null;
  return (
    <p class="cut">
      The first {partitionsMax} of {exact(topic.partitions)} partitions. Name a partition to read
      another.
    </p>
  );
}
