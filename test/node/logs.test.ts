// Log lines for people and for programs.

import { expect, test } from "bun:test";
import { answerLog, unexpectedLog } from "../../src/node/limited-logs.ts";
import { createLog, type LogLevel } from "../../src/node/logs.ts";
import { systemWorld } from "../../src/world.ts";

const world = { ...systemWorld, now: () => Date.UTC(2026, 0, 31, 12, 0, 0, 7) };

function logged(format: "pretty" | "json", level: LogLevel = "info") {
  const lines: string[] = [];
  return { lines, log: createLog({ level, format, world, write: (line) => lines.push(line) }) };
}

test("a line for a program is one JSON object", () => {
  const { lines, log } = logged("json");
  log.write("warn", "Disk is slow", { ms: 120, path: "/v1", nothing: undefined });
  expect(lines).toEqual([
    '{"time":"2026-01-31T12:00:00.007Z","level":"warn","message":"Disk is slow","ms":120,"path":"/v1"}\n',
  ]);
});

test("a line for a person quotes what has blanks", () => {
  const { lines, log } = logged("pretty");
  log.write("info", "Ready", { url: "http://a", why: "two words", list: [1] });
  expect(lines).toEqual(['12:00:00.007 INFO  Ready url=http://a why="two words" list=[1]\n']);
});

test("a text with a line feed stays in its line", () => {
  const { lines, log } = logged("pretty");
  log.write("info", "Answer", { path: "/a\n12:00 FAKE" });
  expect(lines[0].trimEnd().includes("\n")).toBe(false);
});

test("a text cannot steer the terminal of who reads it", () => {
  const { lines, log } = logged("pretty");
  log.write("info", "Answer", { client: "\u001b[2J", other: "\u009b2J" });
  expect(lines[0]).toBe('12:00:00.007 INFO  Answer client="\\u001b[2J" other="\\u009b2J"\n');
});

test("lines below the level are not written", () => {
  const { lines, log } = logged("json", "warn");
  log.write("info", "quiet");
  log.write("error", "loud");
  expect(lines).toHaveLength(1);
});

test("an error is told with its causes", () => {
  const { lines, log } = logged("json");
  log.write("error", "Failed", { cause: new Error("outer", { cause: new Error("inner") }) });
  expect(JSON.parse(lines[0])).toMatchObject({ cause: "outer; cause: inner" });
});

test.each([
  ["info", 100, 50],
  ["debug", 150, undefined],
] as const)("at %s, 150 refusals make %d lines and hide no error", (level, count, unlogged) => {
  const { lines, log } = logged("json", level);
  let now = 0;
  const write = answerLog(log, { ...world, monotonic: () => now });
  const line = { message: "", requestId: "", traceparent: null, method: "", path: "", status: 503 };
  for (let i = 0; i < 150; i++) write({ ...line, level: "warn" });
  write({ ...line, level: "error" });
  expect(lines).toHaveLength(count + 1);
  now = 60_000;
  write({ ...line, level: "warn" });
  expect(JSON.parse(lines[count + 1]).unlogged).toBe(unlogged);
});

test("a loop that fails again and again fills 100 lines a minute", () => {
  const { lines, log } = logged("json");
  const report = unexpectedLog(log, { ...world, monotonic: () => 0 });
  for (let i = 0; i < 150; i++) report(new Error("planted"));
  expect(lines).toHaveLength(100);
});
