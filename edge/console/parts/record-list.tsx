// The list of records: as long as there are records, with as many rows as the window shows.
//
// Newest on top. At the top it follows; away from it nothing moves, and a button tells how many are new. Near its end
// older records are asked for, which with a filter is a search through the whole topic.

import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { withParams } from "../address.ts";
import { count, dateTime, exact, percent } from "../format.ts";
import { summaryOf } from "../json-tokens.ts";
import type { RecordFeed } from "../record-feed.ts";
import { sum } from "../series.ts";
import type { LogRecord } from "../shapes.ts";
import { Icon, PartitionDot } from "./marks.tsx";
import { hexOf, Tokens } from "./record-card.tsx";

interface RecordListProps {
  readonly feed: RecordFeed;
  /** The reader has paused, or reads a record. */
  readonly isHeld: boolean;
  readonly chosen: LogRecord | undefined;
  readonly choose: (record: LogRecord) => void;
  readonly resume: () => void;
}

export function RecordList({ feed, isHeld, chosen, choose, resume }: RecordListProps) {
  const box = useRef<HTMLDivElement>(null);
  const { top, height, rowHeight } = useViewport(box);
  const records = feed.records.value;
  const first = Math.max(0, Math.floor(top / rowHeight) - 4);
  const end = Math.ceil((top + height) / rowHeight) + 4;
  const isStill = isHeld || top > 4;
  useLayoutEffect(() => (isStill ? feed.hold() : feed.release()), [feed, isStill]);
  const wantsOlder = feed.search.value === "idle" && end + 10 > records.length;
  useEffect(() => void (wantsOlder && feed.older()), [wantsOlder, feed.oldest.value]);
  useEffect(() => {
    if (chosen === undefined) return;
    const own = records.indexOf(chosen) * rowHeight;
    box.current!.scrollTop = Math.min(own, Math.max(top, own + rowHeight - height));
  }, [chosen]);
  const toNewest = (): void => {
    box.current!.scrollTop = 0;
    if (feed.isLive) resume();
    else void feed.newer();
  };

  const paddingTop = `${Math.min(first, records.length) * rowHeight}px`;
  const shown = records.slice(first, end);
  const offsetLength = exact(Math.max(0, ...shown.map(({ offset }) => offset))).length;
  const rows = shown.map((record) => {
    const key = `${record.partition}/${record.offset}`;
    return <Row key={key} {...{ feed, record, chosen, choose }} />;
  });
  return (
    <div class="records" style={{ "--offset-length": offsetLength }}>
      <ListHead />
      <div
        class="window"
        ref={box}
        tabIndex={0}
        role="log"
        aria-live="off"
        aria-label="Records, newest first"
      >
        <div style={{ height: `${records.length * rowHeight}px`, paddingTop }}>{rows}</div>
        <p class={records.length === 0 ? "end empty" : "end"}>
          <ListEnd feed={feed} />
        </p>
      </div>
      <NewerButton feed={feed} onClick={toNewest} />
    </div>
  );
}

function ListHead() {
  return (
    <div class="record head" aria-hidden="true">
      <span>Time</span>
      <span>Part.</span>
      <span class="number">Offset</span>
      <span>Key</span>
      <span>Value</span>
    </div>
  );
}

function NewerButton({
  feed,
  onClick,
}: {
  readonly feed: RecordFeed;
  readonly onClick: () => void;
}) {
  const waiting = feed.waiting.value.length;
  if (waiting === 0 && !feed.hasNewer.value) return null;
  return (
    <button class="unseen" onClick={onClick}>
      <Icon name="up" />
      {feed.isLive ? `${count(waiting)}${feed.hasOverflowed.value ? "+" : ""} new` : "Newer"}
    </button>
  );
}

function useViewport(box: RefObject<HTMLElement | null>) {
  const [view, setView] = useState({ top: 0, height: 0, rowHeight: 28 });
  useLayoutEffect(() => {
    const element = box.current!;
    const measure = (): void => {
      const rowHeight = Number.parseInt(getComputedStyle(element).getPropertyValue("--row"));
      setView({ top: element.scrollTop, height: element.clientHeight, rowHeight });
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    element.addEventListener("scroll", measure);
    return () => observer.disconnect();
  }, []);
  return view;
}

function Row(
  props: Pick<RecordListProps, "feed" | "chosen" | "choose"> & { readonly record: LogRecord },
) {
  const { feed, record, chosen, choose } = props;
  const cells = useMemo(() => <Cells record={record} />, [record]);
  const isFresh = performance.now() - (feed.arrivals.get(record) ?? -Infinity) < 1_600;
  return (
    <button
      class={isFresh ? "record fresh" : "record"}
      aria-current={record === chosen}
      tabIndex={-1}
      // A row of a live list may have moved before the button is released.
      onMouseDown={(event) => event.button === 0 && choose(record)}
      onClick={() => choose(record)}
    >
      {cells}
    </button>
  );
}

function Cells({ record }: { readonly record: LogRecord }) {
  const { timestamp, partition, offset, key, keyBase64, value, valueBase64 } = record;
  const time = dateTime(timestamp);
  const hours = Math.abs(Date.now() - timestamp) / 3_600_000;
  const date = hours < 180 * 24 ? time.slice(5, 16) : time.slice(0, 10);
  return (
    <>
      <time>{hours < 20 ? time.slice(11) : date}</time>
      <PartitionDot partition={partition} />
      <span class="number">{exact(offset)}</span>
      <span class="key">
        {key?.slice(0, 80) ?? <i>{keyBase64 ? hexOf(keyBase64, 12) : "no key"}</i>}
      </span>
      <span class="value">
        {typeof value === "string" ? (
          <Tokens tokens={summaryOf(value.slice(0, 400))} />
        ) : (
          <i>{valueBase64 ? hexOf(valueBase64, 72) : "tombstone"}</i>
        )}
      </span>
    </>
  );
}

/** Why the list ends here. */
function ListEnd({ feed }: { readonly feed: RecordFeed }) {
  const page = feed.oldest.value;
  const isFiltered = feed.selection.where !== "";
  if (feed.problem.value?.retryable === false) return null;
  if (page === null) return "Loading";
  if (!page.more) {
    if (feed.records.value.length > 0)
      return isFiltered ? "No older record matches." : "The log begins here.";
    if (!feed.isLive) return isFiltered ? "No record matches up to here." : "No record up to here.";
    const wasCut = page.partitions.some(({ logStartOffset }) => logStartOffset > 0);
    return isFiltered
      ? "No record matches. The next one that does appears here."
      : `No record ${wasCut ? "is left" : "yet"}. The next one appears here.`;
  }
  if (feed.isFull)
    return (
      <a class="link" href={withParams({ cursor: page.cursor })}>
        The list is full. Go on from here
      </a>
    );
  if (!isFiltered) return "Loading";
  const all = sum(page.partitions.map((one) => one.highWatermark - one.logStartOffset));
  const left = sum(page.partitions.map((one) => one.nextOffset - one.logStartOffset));
  const isStopped = feed.search.value === "stopped";
  return (
    <>
      <progress aria-label="Searched" max={all} value={all - left} />
      {percent(1 - left / all)} searched, {count(left)} records to go
      <button class="link" onClick={() => (isStopped ? void feed.older() : feed.stopSearch())}>
        {isStopped ? "Search on" : "Stop"}
      </button>
    </>
  );
}
