import { expect, test } from "bun:test";
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileSink, fileSource } from "../../src/connect/connectors/file.ts";
import { decimalSchema, structSchema } from "../../src/connect/data.ts";
import { contextOf, readSource, writeSink } from "../../src/connect/harness.ts";
import { pathBelow } from "../../src/connect/runtime/secrets.ts";
import { scratchFolder } from "./rest.ts";
import { failureOf } from "./sinks/open-sink.ts";

test.each([
  ["b\n", ["b"]],
  ["b\nc", ["b", "c"]],
  ["b\0\0", ["b"]],
  ["b\n\0\0", ["b"]],
])("a file that is rotated behind %j is read to its end first", async (end, last) => {
  using folder = scratchFolder();
  const file = join(folder.path, "log");
  writeFileSync(file, "a\n");
  const context = contextOf(fileSource, { file, topic: "t" }, new AbortController().signal);
  const lines: unknown[] = [];
  for await (const batch of fileSource.read({ ...context, offset: () => null, preview: false })) {
    lines.push(...batch.records.map(({ value }) => value));
    if (lines.includes("new")) break;
    if (lines.length > 1) continue;
    appendFileSync(file, end);
    renameSync(file, `${file}.1`);
    writeFileSync(file, "new\n");
  }
  expect(lines).toEqual(["a", ...last, "new"]);
});

test.each([
  ["has grown", "a\nb\nc\n", {}, ["c"]],
  ["was cut and has grown beyond the position", "first\nnext\n", {}, ["first", "next"]],
  ["was cut under a writer that keeps its place", "\0\0\0\0c\n", {}, ["c"]],
  ["has a hole that ends behind the position", "\0\0\0\0\0\0c\n", {}, ["c"]],
  ["was seen empty before its hole", "\0\0\0\0c\n", { position: 0 }, ["c"]],
  ["has a hole longer than any line", `${"\0".repeat(2 ** 21 + 3)}cd\n`, {}, ["cd"]],
  ["has its position set by hand", "a\nb\n", { position: 2 }, ["b"]],
])("the source goes on rightly in a file that %s", async (_, text, edit, lines) => {
  using folder = scratchFolder();
  const settings = { file: join(folder.path, "log"), topic: "t" };
  writeFileSync(settings.file, "a\nb\n");
  const [[key, offset]] = (await readSource(fileSource, settings, { count: 2 })).offsets;
  writeFileSync(settings.file, text);
  const offsets = new Map([[key, { ...offset, ...edit }]]);
  const { records } = await readSource(fileSource, settings, { count: 1, offsets });
  expect(records.map(({ value }) => value)).toEqual(lines);
});

test("a file that is empty when the task starts is read from its start", async () => {
  using folder = scratchFolder();
  const file = join(folder.path, "log");
  writeFileSync(file, "");
  const context = contextOf(fileSource, { file, topic: "t" }, new AbortController().signal);
  const setTimer = (_: number, fire: () => void) => {
    writeFileSync(file, "first\n");
    return context.world.setTimer(0, fire);
  };
  const own = { world: { ...context.world, setTimer }, offset: () => ({ position: 2 }) };
  for await (const { records } of fileSource.read({ ...context, ...own, preview: false }))
    return expect(records).toMatchObject([{ value: "first" }]);
});

test("the sink does not join a line to one that was cut off", async () => {
  using folder = scratchFolder();
  const file = join(folder.path, "out");
  writeFileSync(file, "12");
  for (const value of ["123", "4"]) await writeSink(fileSink, { file }, [{ topic: "t", value }]);
  expect(readFileSync(file, "utf8")).toBe("12\n123\n4\n");
});

test("the sink writes a decimal as a number, since its line has no scale", async () => {
  using folder = scratchFolder();
  const file = join(folder.path, "out");
  const valueSchema = structSchema(undefined, [["price", decimalSchema(2)]]);
  await writeSink(fileSink, { file }, [{ topic: "t", valueSchema, value: { price: "12.30" } }]);
  expect(readFileSync(file, "utf8")).toBe('{"price":12.30}\n');
});

test.each(["2", -1, 2.5])("the position %j is refused", async (position) => {
  using folder = scratchFolder();
  const file = join(folder.path, "log");
  writeFileSync(file, "a\nb\n");
  const offsets = new Map([[JSON.stringify({ filename: file }), { position }]]);
  const reading = readSource(fileSource, { file, topic: "t" }, { count: 1, offsets });
  expect(await failureOf(reading)).toContain("position must be a whole number");
});

test.each([
  ["is read to its end first", "a\nb\n", ["b", "new"]],
  ["is left alone if it has other lines by now", "x\ny\n", ["new"]],
])("a file that was rotated under an earlier task %s", async (_, text, lines) => {
  using folder = scratchFolder();
  const settings = { file: join(folder.path, "log"), topic: "t" };
  writeFileSync(settings.file, "a\n");
  const { offsets } = await readSource(fileSource, settings, { count: 1 });
  writeFileSync(settings.file, text);
  renameSync(settings.file, `${settings.file}.1`);
  writeFileSync(settings.file, "new\n");
  const first = await readSource(fileSource, settings, { count: 1, offsets });
  expect(first.records).toMatchObject([{ value: lines[0] }]);
  const { records } = await readSource(fileSource, settings, { count: lines.length, offsets });
  expect(records.map(({ value }) => value)).toEqual(lines);
});

test("an offset's inode leads to no file beside --files", async () => {
  using folder = scratchFolder();
  const [files, secret] = [join(folder.path, "files"), join(folder.path, "secret")];
  mkdirSync(files);
  writeFileSync(secret, "hidden\n");
  const batches = fileSource.read({
    ...contextOf(fileSource, { file: ".", topic: "t" }, new AbortController().signal),
    file: (path) => pathBelow(files, path, "--files"),
    offset: () => ({ position: 0, inode: String(statSync(secret).ino), mark: "0:0" }),
    preview: false,
  });
  expect(await failureOf(batches[Symbol.asyncIterator]().next())).toContain("not below");
});
