// One record in full: as it was stored, digit for digit, with what one does next with it.

import { useMemo } from "preact/hooks";
import { href } from "../address.ts";
import { bytes, dateTime, exact } from "../format.ts";
import { linesOf, type Token } from "../json-tokens.ts";
import { useAnswer, type Answer } from "../polling.ts";
import { prefix } from "../prefix.ts";
import { curlOf, v1 } from "../request.ts";
import type { Header, LogRecord, RecordPage } from "../shapes.ts";
import { actionHref } from "./action-dialog.tsx";
import { Copy, Pending, recordHref, type RecordPlace } from "./layout.tsx";
import { Icon, PartitionDot } from "./marks.tsx";
import { may } from "../session.ts";

export const recordPath = (
  { topic, partition, offset }: RecordPlace,
  as: "preview" | "raw" | null,
): string =>
  v1(["topics", topic, "partitions", partition, "records"], {
    offset,
    as,
    decode: as === "preview" || null,
    maxRecords: as === "raw" ? null : 1,
  });

/** A read of an offset that holds no record brings the next one. */
export const recordAt = (offset: number, { value }: Answer<RecordPage>): LogRecord | undefined =>
  value?.records.find((record) => record.offset === offset);

interface RecordCardProps {
  readonly place: RecordPlace;
  /** Where the list has it already. */
  readonly known: LogRecord | undefined;
  readonly close: () => void;
}

export function RecordCard({ place, known, close }: RecordCardProps) {
  const { partition, offset } = place;
  const answer = useAnswer<RecordPage>(known ? null : recordPath(place, "preview"), Infinity);
  const record = known ?? recordAt(offset, answer);
  const contents = useMemo(() => record && <Contents place={place} record={record} />, [record]);
  const next = answer.value?.records.at(0);
  return (
    <section class="card" tabIndex={0} aria-label={`Record ${offset} of partition ${partition}`}>
      <header>
        <PartitionDot partition={partition} /> <b>{exact(offset)}</b>
        <Copy icon="link" text={location.origin + recordHref(place)}>
          Link
        </Copy>
        <Copy text={curlOf({ method: "GET", path: recordPath(place, null) }, location.origin)}>
          curl
        </Copy>
        <button class="quiet" onClick={close} aria-label="Close">
          <Icon name="close" />
        </button>
      </header>
      {contents ?? <Pending answer={answer} />}
      {record === undefined && answer.value !== null && (
        <p class="empty">
          {answer.value.partitions[0].nextOffset <= offset
            ? "No committed record has this offset yet."
            : "This offset holds a transaction's marker, or its record was aborted or compacted. "}
          {next && (
            <a class="link" href={recordHref({ ...place, offset: next.offset })}>
              Open the next one
            </a>
          )}
        </p>
      )}
    </section>
  );
}

function Contents({ place, record }: { readonly place: RecordPlace; readonly record: LogRecord }) {
  const {
    timestamp,
    value = null,
    valueBase64,
    valueBytes,
    valueSchemaId,
    valueError,
    headers,
  } = record;
  const came = valueBase64 ? atob(valueBase64).length : new Blob([value ?? ""]).size;
  const shown = valueBase64 ? Math.min(came, hexBytesMax) : came;
  const size = valueBytes ?? came;
  const text = valueBase64 ? hexOf(valueBase64, shown) : value;
  const lines = text === null ? null : linesOf(text);
  return (
    <>
      <dl class="pairs">
        <dt>Time</dt>
        <dd>{dateTime(timestamp) || <i>none</i>}</dd>
        <dt>Key</dt>
        <dd>
          <Key topic={place.topic} record={record} />
        </dd>
        <dt>Size</dt>
        <dd>
          {bytes(size)}
          {valueSchemaId && " as JSON"}
        </dd>
        {(valueSchemaId ?? valueError) && (
          <div>
            <dt>Schema</dt>
            <dd>{valueError ?? `id ${valueSchemaId}`}</dd>
          </div>
        )}
      </dl>
      <div class="tools">
        <h2>Value</h2>
        {value !== null && shown === size && <Copy text={value}>Copy</Copy>}
        {lines !== null && (
          <a class="quiet" href={prefix + recordPath(place, "raw")} download>
            <Icon name="down" /> Download
          </a>
        )}
        {valueBytes === undefined && <WriteAgain {...place} />}
      </div>
      {shown < size && (
        <p class="cut">
          The first {bytes(shown)} of {bytes(size)}. The download has all.
        </p>
      )}
      <pre class="json">
        {lines?.map((line, i) => (
          <div key={i}>
            <Tokens tokens={line} />
          </div>
        )) ?? <i>tombstone</i>}
      </pre>
      {headers.length > 0 && <Headers headers={headers} />}
    </>
  );
}

function Key({ topic, record }: { readonly topic: string; readonly record: LogRecord }) {
  const { key = null, keyBase64 } = record;
  if (key === null || key.length > 500)
    return <Bytes of={keyBase64 ? { base64: keyBase64 } : key} />;
  const where = encodeURIComponent(`key:${JSON.stringify(key)}`);
  return (
    <a
      class="link"
      title="All records with this key"
      href={`${href("topics", topic)}?where=${where}`}
    >
      {key.trim() === key && key !== "" ? key : `"${key}"`}
    </a>
  );
}

function Headers({ headers }: Pick<LogRecord, "headers">) {
  return (
    <>
      <h2>Headers</h2>
      <dl class="pairs mono">
        {headers.slice(0, headersMax).map(([name, own], i) => (
          <div key={i}>
            <dt>
              <Bytes of={name} />
            </dt>
            <dd>
              <Bytes of={own} />
            </dd>
          </div>
        ))}
      </dl>
      {headers.length > headersMax && (
        <p class="cut">And {exact(headers.length - headersMax)} more.</p>
      )}
    </>
  );
}

const hexBytesMax = 3_000;
const textCharsMax = 2_000;
const headersMax = 100;

const WriteAgain = ({ partition, offset }: RecordPlace) =>
  may("write", "topic") && (
    <a class="quiet" href={actionHref("write", `${partition}/${offset}`)}>
      <Icon name="plus" /> Write again
    </a>
  );

function Bytes({ of }: { readonly of: Header[1] }) {
  if (of === null) return <i>none</i>;
  const text = typeof of === "string" ? of : hexOf(of.base64, textCharsMax);
  const shown = text.length > textCharsMax ? `${text.slice(0, textCharsMax)}…` : text;
  return typeof of === "string" ? <span>{shown}</span> : <i>{shown}</i>;
}

/** "00 ff 1a": the first bytes of what is no text. */
export function hexOf(base64: string, bytesMax: number): string {
  const start = atob(base64.slice(0, Math.ceil(bytesMax / 3) * 4));
  return Array.from(start, (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");
}

export function Tokens({ tokens }: { readonly tokens: readonly Token[] }) {
  return tokens.map(({ kind, text }, i) => (
    <span key={i} class={`t-${kind}`}>
      {text}
    </span>
  ));
}
