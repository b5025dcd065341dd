// Writes one record: a new one, or a stored one again, to this topic or another.
//
// Promise: what the reader has not edited is written byte for byte as it was stored.

import { useState } from "preact/hooks";
import { toBase64 } from "../../client/base64.ts";
import { integerOf, param } from "../address.ts";
import { exact } from "../format.ts";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { PartitionField, Field } from "../parts/form.tsx";
import { recordHref } from "../parts/layout.tsx";
import { Icon } from "../parts/marks.tsx";
import { recordAt, recordPath } from "../parts/record-card.tsx";
import { useAnswer, useDebounced } from "../polling.ts";
import { v1 } from "../request.ts";
import type { Header, LogRecord, RecordPage, Topic } from "../shapes.ts";

/** The parameter `on` names the record to begin with: "3/18234". */
export function WriteRecord({ topic }: { readonly topic: string }) {
  const [partition = null, offset = null] = param("on")
    .split("/")
    .map((part) => integerOf(part));
  const place = partition === null || offset === null ? null : { topic, partition, offset };
  const answer = useAnswer<RecordPage>(place && recordPath(place, null), Infinity);
  if (place !== null && (answer.value ?? answer.problem) === null) return null;
  const model = place ? recordAt(place.offset, answer) : undefined;
  if (place === null || model !== undefined)
    return <WriteForm source={topic} model={model && asBytes(asBytes(model, "key"), "value")} />;
  const text = `The record cannot be read. ${answer.problem?.message ?? ""}`;
  return <ActionDialog title="Write record" effect={text} request={null} done={() => ({ text })} />;
}

/** What a schema has encoded is often valid UTF-8. Edited as text it would keep its id, pass the topic's check, and be unreadable. */
function asBytes(record: LogRecord, part: "key" | "value"): LogRecord {
  const text = record[part];
  const isNamed = record.headers.some(([name]) => name === `__${part}_schema_id`);
  if (typeof text !== "string" || !(isNamed || text.startsWith("\0"))) return record;
  return { ...record, [`${part}Base64`]: toBase64(new TextEncoder().encode(text)) };
}

const formats = [
  ["text", "text or JSON"],
  ["base64", "bytes as base64"],
  ["null", "none (tombstone)"],
] as const;

interface WriteFormProps {
  readonly source: string;
  readonly model: LogRecord | undefined;
}

function WriteForm({ source, model }: WriteFormProps) {
  const [topic, setTopic] = useState(source);
  const [chosen, setPartition] = useState("");
  const storedKey = model?.keyBase64 ?? model?.key ?? null;
  const [key, setKey] = useState(storedKey);
  const [format, setFormat] = useState(
    model?.valueBase64 !== undefined ? "base64" : model?.value === null ? "null" : "text",
  );
  const [value, setValue] = useState(model?.valueBase64 ?? model?.value ?? "");
  // A text area tells every line end as \n.
  const lineEnd = format === "text" && model?.value?.includes("\r\n") ? "\r\n" : "\n";
  const edit = (text: string): void => setValue(text.replaceAll("\n", lineEnd));
  const [headers, setHeaders] = useState(model?.headers ?? []);
  const exists = useExists(topic) || topic === source;
  // Its producer may place keys otherwise, as librdkafka does. In another partition a tombstone would delete nothing.
  const kept =
    key !== null && key === storedKey && topic === source ? String(model!.partition) : "";
  const partition = chosen || kept;
  // With the stored value's schema id, the node would take a text as encoded already.
  const isRetyped = format === "text" && model?.valueBase64 !== undefined;
  const sent = headers.filter(([name]) => !isRetyped || name !== "__value_schema_id");
  const record = {
    ...(key !== null && (model?.keyBase64 ? { keyBase64: key } : { key })),
    ...(format === "base64"
      ? { valueBase64: value.trim() }
      : { value: format === "null" ? null : value }),
    ...(sent.length > 0 && { headers: sent }),
    ...(partition !== "" && { partition: Number(partition) }),
  };
  return (
    <ActionDialog<{ readonly receipts: readonly LogRecord[] }>
      title="Write record"
      effect={exists ? effectOf(topic, record) : "Name a topic that exists."}
      request={
        exists
          ? { method: "POST", path: v1(["topics", topic, "records"]), body: { records: [record] } }
          : null
      }
      done={({ receipts: [receipt] }) => ({
        text: `Written to ${topic}-${receipt.partition} at offset ${exact(receipt.offset)}.`,
        link: recordHref({ ...receipt, topic }),
      })}
    >
      <Field
        label={model?.keyBase64 ? "Key (base64)" : "Key"}
        placeholder={key === null ? "none" : "empty"}
        value={key ?? ""}
        set={(text) => setKey(text || null)}
      />
      {format !== "null" && <Field label="Value" type="multiline" value={value} set={edit} />}
      <div class="fields">
        <Field label="Value is" value={format} set={setFormat} options={formats} />
        <Field label="Topic" value={topic} set={setTopic} />
        <PartitionField placeholder={kept || "by key"} value={chosen} set={setPartition} />
      </div>
      <HeaderFields headers={sent} set={setHeaders} />
    </ActionDialog>
  );
}

/** A write would create a topic whose name is mistyped. */
function useExists(topic: string): boolean {
  const asked = useDebounced(topic);
  return (
    useAnswer<Topic>(asked === "" ? null : v1(["topics", asked]), Infinity).value?.name === topic
  );
}

function effectOf(topic: string, { key, keyBase64, value, partition }: Partial<LogRecord>): string {
  const byKey = (key ?? keyBase64) === undefined ? "any partition" : "the partition of its key";
  const where = partition === undefined ? byKey : `partition ${partition}`;
  const caveat = isBrokenJson(value ?? "")
    ? " The value begins like JSON and is not valid JSON."
    : "";
  return `Appends one ${value === null ? "tombstone" : "record"} to ${topic}, in ${where}. Every consumer of ${topic} will get it.${caveat}`;
}

function HeaderFields({
  headers,
  set,
}: {
  readonly headers: readonly Header[];
  readonly set: (headers: readonly Header[]) => void;
}) {
  return (
    <>
      {headers.map(([name, value], i) => {
        const isBytes = value !== null && typeof value === "object";
        return (
          <div class="fields" key={i}>
            <Field
              label="Header"
              value={name}
              set={(text) => set(headers.with(i, [text, value]))}
            />
            <Field
              label={isBytes ? "Header value (base64)" : "Header value"}
              value={isBytes ? value.base64 : (value ?? "")}
              set={(text) => set(headers.with(i, [name, isBytes ? { base64: text } : text]))}
            />
            <button
              type="button"
              class="quiet"
              aria-label={`Remove header ${i + 1}`}
              onClick={() => set(headers.toSpliced(i, 1))}
            >
              <Icon name="close" />
            </button>
          </div>
        );
      })}
      <button type="button" class="quiet" onClick={() => set([...headers, ["", ""]])}>
        <Icon name="plus" /> Add header
      </button>
    </>
  );
}

function isBrokenJson(text: string): boolean {
  try {
    JSON.parse(text);
    return false;
  } catch {
    return /^\s*[{[]/.test(text);
  }
}
