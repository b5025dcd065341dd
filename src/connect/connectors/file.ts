// Lines of a file into a topic, and values of records into a file: Kafka's FileStream connectors, confined to --files.
//
// The file is on the node that runs the task. In a cluster that means a shared folder.

import { Buffer } from "node:buffer";
import { mkdir, open, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { int, text } from "../config.ts";
import { converterOf } from "../converters/converter.ts";
import { defineSink, defineSource, pause } from "../plugin.ts";

const file = text({ required: true, doc: "Its path, below the node's --files folder." });
const lineBytesMax = 1024 * 1024;
const lookMs = 250;
const valueSchema = { type: "string" } as const;

export const fileSource = defineSource({
  name: "file-source",
  aliases: ["org.apache.kafka.connect.file.FileStreamSourceConnector"],
  doc: "Follows a file as tail -F does, a record a line.",
  config: {
    file,
    topic: text({ required: true, doc: "Where the lines go." }),
    "batch.size": int({ default: 2_000, min: 1, max: 10_000, doc: "Lines in one batch." }),
  },
  async *read(context) {
    const { file: filename, topic, "batch.size": linesMax } = context.config;
    const partition = { filename };
    let { position = 0, inode = null } = (context.offset(partition) ?? {}) as Partial<Reached>;
    while (!context.signal.aborted) {
      const path = context.file(filename);
      const now = await stat(path).catch(() => null);
      context.warn("file", now === null ? `Waiting for the file ${filename}` : null);
      if (now !== null && (now.size < position || (inode ?? String(now.ino)) !== String(now.ino))) {
        context.log("info", `${filename} was cut or replaced: reading it from its start`);
        position = 0;
      }
      if (now !== null) inode = String(now.ino);
      const { lines, bytes } =
        now === null || now.size === position ? none : await linesAt(path, position, linesMax);
      position += bytes;
      const records = lines.map((value) => ({ topic, value, valueSchema }));
      if (bytes === 0) await pause(context, lookMs);
      else yield { records, partition, offset: { position, inode } };
    }
  },
});

interface Reached {
  readonly position: number;
  readonly inode: string | null;
}

const none = { lines: [], bytes: 0 };

/** Whole lines alone: the last one may still be being written. */
async function linesAt(path: string, position: number, linesMax: number) {
  await using handle = await open(path);
  const buffer = Buffer.allocUnsafe(lineBytesMax);
  const { bytesRead } = await handle.read(buffer, 0, lineBytesMax, position);
  const read = buffer.subarray(0, bytesRead);
  const lines: string[] = [];
  let bytes = 0;
  for (
    let end = read.indexOf(10);
    end >= 0 && lines.length < linesMax;
    end = read.indexOf(10, bytes)
  ) {
    lines.push(read.toString("utf8", bytes, end).replace(/\r$/, ""));
    bytes = end + 1;
  }
  if (bytes === 0 && bytesRead === lineBytesMax)
    throw new Error(`The line at byte ${position} is longer than ${lineBytesMax} bytes`);
  return { lines, bytes };
}

export const fileSink = defineSink({
  name: "file-sink",
  aliases: ["org.apache.kafka.connect.file.FileStreamSinkConnector"],
  doc: "Appends each value to a file as a line, at least once: a text as it is, all else as JSON.",
  config: { file },
  plan: () => 1,
  async open(context) {
    const path = context.file(context.config.file);
    await mkdir(dirname(path), { recursive: true });
    const json = await converterOf("value", {});
    const handle = await open(path, "a");
    let isSynced = true;
    return {
      async write(records) {
        const lines = records.map(({ topic, value, valueSchema: schema }) =>
          typeof value === "string" ? value : (json.encode(topic, schema, value) as string | null),
        );
        isSynced = false;
        await handle.appendFile(lines.map((line) => `${line}\n`).join(""));
      },
      async flush() {
        if (!isSynced) await handle.datasync();
        isSynced = true;
      },
      close: () => handle.close(),
    };
  },
});
