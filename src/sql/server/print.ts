// PRINT: the records of a topic as they lie, decoded by their schema where they name one.

import type { ReadRecord } from "../../../edge/client/client.ts";
import type { TaskContext } from "../../jobs/task.ts";
import type { Statement } from "../syntax.ts";
import { BIGINT, INTEGER, STRING, TIMESTAMP } from "../types.ts";
import type { SqlEvent } from "./events.ts";
import { inParts } from "./push.ts";

const columns = Object.entries({
  ROWTIME: TIMESTAMP,
  PARTITION: INTEGER,
  OFFSET: BIGINT,
  KEY: STRING,
  VALUE: STRING,
}).map(([name, type]) => ({ name, type, key: false }));

export async function* printEvents(
  { client, signal }: TaskContext,
  { statement, text }: { statement: Statement & { kind: "print" }; text: string },
): AsyncGenerator<SqlEvent> {
  const { topic, interval = 1, limit = Infinity } = statement;
  const from = statement.fromBeginning ? "earliest" : "latest";
  let page = await client.read(topic, { from, schema: true, signal });
  yield {
    type: "head",
    text,
    queryId: "",
    columns,
    reads: "print",
    live: { yields: "stream", from },
  };
  for (let [seen, count] = [0, 0]; ;) {
    const shown = page.records.filter(() => seen++ % interval === 0).slice(0, limit - count);
    count += shown.length;
    yield* inParts(shown.map((record) => ({ json: JSON.stringify(cellsOf(record)) })));
    if (count >= limit) {
      yield { type: "done", text, isLimited: true };
      return;
    }
    // An empty cursor: the rows so far are whole, but PRINT is not resumed.
    yield { type: "cursor", cursor: "" };
    page = await client.read(topic, {
      from: { cursor: page.cursor },
      schema: true,
      waitMs: 20_000,
      signal,
    });
  }
}

function cellsOf(record: ReadRecord): unknown[] {
  const { timestamp, partition, offset, key, keyBase64, value, valueBase64 } = record.toJSON();
  const time = new Date(timestamp).toJSON() as string | null;
  return [
    time?.slice(0, -1) ?? null,
    partition,
    offset,
    key ?? hexOf(keyBase64),
    value ?? hexOf(valueBase64),
  ];
}

const hexOf = (base64: string | null | undefined): string | null =>
  typeof base64 === "string" ? `0x${Uint8Array.fromBase64(base64).toHex()}` : null;
