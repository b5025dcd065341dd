// Lines of a file into a topic, and values of records into a file: Kafka's FileStream connectors, confined to --files.
//
// The file is on the node that runs the task. In a cluster that means a shared folder.

import { Buffer } from "node:buffer";
import type { Stats } from "node:fs";
import { appendFile, lstat, open, readdir, stat, type FileHandle } from "node:fs/promises";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { makeFolders, syncName } from "../../journal/file-sync.ts";
import { int, text } from "../config.ts";
import { converterOf } from "../converters/converter.ts";
import { defineSink, defineSource, pause, type SourceContext } from "../plugin.ts";

const file = text({ required: true, doc: "Its path, below the node's --files folder." });
const lineBytesMax = 1024 * 1024;
const markBytes = 1024;
const lookMs = 250;
const valueSchema = { type: "string" } as const;
const unread: Reached = { position: 0, inode: null, mark: null };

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
    let reached: Reached = { ...unread, ...context.offset(partition) };
    // It may have been set by hand. A text would grow by concatenation, until the file counted as cut.
    if (!Number.isSafeInteger(reached.position) || reached.position < 0)
      throw new Error(
        `The offset's position must be a whole number from 0, got ${JSON.stringify(reached.position)}`,
      );
    const look = async () => {
      const named = await stat(context.file(filename)).catch(() => null);
      context.warn("file", named === null ? `Waiting for the file ${filename}` : null);
      return named;
    };
    let renamed = await renamedFile(context, reached);
    for (; !context.signal.aborted; await pause(context, lookMs)) {
      if (renamed === null) {
        const size = (await look())?.size;
        if (size === 0) reached = unread;
        if (!size) continue;
      }
      // It stays open, so that its last lines are read when it has been renamed.
      await using handle = await open(renamed ?? context.file(filename));
      renamed = null;
      while (!context.signal.aborted) {
        const [named, own] = [await look(), await handle.stat()];
        // While its successor is empty, the writer may not have moved yet.
        const isLeft = named === null ? own.nlink === 0 : named.ino !== own.ino && named.size > 0;
        const found = await linesBehind(reached, { handle, own, linesMax, isLeft });
        const { position } = reached;
        reached = found?.reached ?? unread;
        if (found === null)
          context.log("info", `${filename} was cut or replaced: reading it from its start`);
        else if (found.lines.length > 0) {
          const records = found.lines.map((value) => ({ topic, value, valueSchema }));
          yield { records, partition, offset: reached };
        } else if (reached.position > position) continue;
        else if (isLeft) break;
        else await pause(context, lookMs);
      }
    }
  },
});

type Reached = {
  readonly position: number;
  readonly inode: string | null;
  /** "POSITION:CRC" of the bytes before it, for a file that is cut keeps its inode, and a new one may get it. It does not
   *  count once the position was changed by hand. */
  readonly mark: string | null;
};

/** Where the file lies in its folder that an earlier task has not read to its end; null: under its name, or nowhere. */
async function renamedFile(
  context: SourceContext<{ readonly file: string }>,
  reached: Reached,
): Promise<string | null> {
  const path = context.file(context.config.file);
  const hasInode = (found: Stats | null): found is Stats =>
    found !== null && found.isFile() && String(found.ino) === reached.inode;
  // Without its mark, any file that has got the inode since would pass for it.
  const isMarked = reached.mark?.startsWith(`${reached.position}:`);
  if (!isMarked || hasInode(await stat(path).catch(() => null))) return null;
  // That of "." is beyond --files, and an offset may name any inode.
  const folder = context.file(dirname(path));
  for (const name of await readdir(folder).catch(() => [])) {
    const other = join(folder, name);
    const own = await lstat(other).catch(() => null);
    if (!hasInode(own)) continue;
    await using handle = await open(other).catch(() => null);
    const found =
      handle && (await linesBehind(reached, { handle, own, linesMax: 1, isLeft: false }));
    return found === null ? null : other;
  }
  return null;
}

/** null: it is no longer the file that was read. */
async function linesBehind(
  { position, inode, mark }: Reached,
  how: { handle: FileHandle; own: Stats; linesMax: number; isLeft: boolean },
): Promise<{ lines: string[]; reached: Reached } | null> {
  const { handle, own, linesMax, isLeft } = how;
  if (own.size < position || (inode !== null && inode !== String(own.ino))) return null;
  const start = Math.max(0, position - markBytes);
  const buffer = Buffer.alloc(Math.min(own.size, position + lineBytesMax) - start);
  const { bytesRead } = await handle.read(buffer, 0, buffer.length, start);
  const markAt = (end: number) =>
    `${end}:${crc32(buffer.subarray(0, end - start).subarray(-markBytes))}`;
  // A writer that does not append (`> log`) keeps its place in a file that is cut, and leaves zeros before it.
  const isHole = buffer.subarray(0, position - start).every((byte) => byte === 0);
  if (!isHole && mark?.startsWith(`${position}:`) && mark !== markAt(position)) return null;
  const read = buffer.subarray(position - start, bytesRead);
  const from = isHole ? holeBytes(read) : 0;
  const isLast = isLeft && read.length < lineBytesMax && !read.includes(10);
  const { lines, bytes } = isLast ? lastLineIn(read, from) : linesIn(read, { from, linesMax });
  if (bytes === 0 && read.length === lineBytesMax)
    throw new Error(`The line at byte ${position} is longer than ${lineBytesMax} bytes`);
  const end = position + bytes;
  return { lines, reached: { position: end, inode: String(own.ino), mark: markAt(end) } };
}

/** Zeros up to the file's end are none: they may be room that the writer has yet to fill. */
function holeBytes(read: Buffer): number {
  const end = read.findIndex((byte) => byte !== 0);
  return end < 0 && read.length === lineBytesMax ? read.length : Math.max(0, end);
}

/** Whole lines alone: the last one may still be being written. */
function linesIn(read: Buffer, { from, linesMax }: { from: number; linesMax: number }) {
  const lines: string[] = [];
  let bytes = from;
  for (
    let end = read.indexOf(10);
    end >= 0 && lines.length < linesMax;
    end = read.indexOf(10, bytes)
  ) {
    lines.push(read.toString("utf8", bytes, end).replace(/\r$/, ""));
    bytes = end + 1;
  }
  return { lines, bytes };
}

/** Of a file that its writer has left: no newline will come. Zeros behind it are room that was never filled. */
function lastLineIn(read: Buffer, from: number) {
  const bytes = read.findLastIndex((byte) => byte !== 0) + 1;
  return { lines: bytes === 0 ? [] : [read.toString("utf8", from, bytes)], bytes };
}

export const fileSink = defineSink({
  name: "file-sink",
  aliases: ["org.apache.kafka.connect.file.FileStreamSinkConnector"],
  doc: "Appends each value to a file as a line, at least once: a text as it is, all else as JSON.",
  config: { file },
  plan: () => 1,
  async open(context) {
    const path = context.file(context.config.file);
    makeFolders(dirname(path));
    // Base64 would be of no use without the scale, which a line does not have.
    const json = await converterOf("value", { "value.converter.decimal.format": "NUMERIC" });
    if (await endsAmidLine(path)) await appendFile(path, "\n");
    const handle = await open(path, "a");
    let isNameSynced = false;
    let isSynced = true;
    return {
      async write(records) {
        const lines = records.map(({ topic, value, valueSchema: schema }) =>
          typeof value === "string" ? value : (json.encode(topic, schema, value) as string | null),
        );
        if (!isNameSynced) syncName(path);
        isNameSynced = true;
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

/** As a crash or a full disk leaves it. A file that may only be written counts as whole. */
async function endsAmidLine(path: string): Promise<boolean> {
  const { size } = await stat(path).catch(() => ({ size: 0 }));
  await using handle = size === 0 ? null : await open(path).catch(() => null);
  return handle !== null && (await handle.read(Buffer.alloc(1), 0, 1, size - 1)).buffer[0] !== 10;
}
