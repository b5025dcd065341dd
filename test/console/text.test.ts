import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { cellText } from "../../edge/client/sql-rows.ts";
import { bytes, configMeaning, dateTime, duration } from "../../edge/console/format.ts";
import { linesOf, summaryOf, type Token } from "../../edge/console/json-tokens.ts";
import { curlOf, v1 } from "../../edge/console/request.ts";
import { added, rateNow } from "../../edge/console/series.ts";
import { visible } from "../../edge/console/visible-text.ts";

const joined = (tokens: readonly Token[]): string => tokens.map(({ text }) => text).join("");
const laidOut = (text: string): string => linesOf(text).map(joined).join("\n");

test("JSON is laid out as JSON.stringify would", () => {
  const values = fc.array(fc.jsonValue({ maxDepth: 5 }));
  fc.assert(
    fc.property(
      values,
      (value) => laidOut(JSON.stringify(value)) === JSON.stringify(value, null, 2),
    ),
  );
});

test("digits, order and repeated names stay as they were stored", () => {
  const stored = '{"id":9007199254740993,"b":1.10,"a":1E400,"a":"x\\"}"}';
  expect(laidOut(stored).replaceAll(/\s/g, "")).toBe(stored);
});

test("no text loses a character other than white space, however broken or cut", () => {
  const unit = fc.constantFrom(...'{}[]",:\\ 1-e\n'.split(""), "true", "nu");
  fc.assert(
    fc.property(
      fc.string({ unit }),
      (text) => laidOut(`[${text}`).replaceAll(/\s/g, "") === `[${text}`.replaceAll(/\s/g, ""),
    ),
    { numRuns: 2_000 },
  );
});

test.each(["[INFO] it works", "[1 2]", "a;b\n c", "[".repeat(100_000)])(
  "other text stays as it is (%#)",
  (text) => {
    expect(laidOut(text)).toBe(text);
  },
);

test.each([
  "[12:30:45] done",
  "[12:30]",
  "[1] 5",
  '{"a":1}\n{"a":2}',
  "{,,}",
  "{1:2}",
  '["a":1]',
  "[1}",
])("%j is made of JSON's tokens, but is no JSON, and stays as it is", (text) => {
  expect([laidOut(text), joined(summaryOf(text))]).toEqual([text, text]);
});

test("a summary tells a string from a number, and takes a cut value", () => {
  expect(joined(summaryOf('{"a":"1","b":1,"c":"x","d":"cu'))).toBe('a "1"  b 1  c x  d cu');
});

test.each([
  ["ad\u200Bmin", "ad‹U+200B›min"],
  ["\u202Enimda\n", "‹U+202E›nimda‹LF›"],
  ["a\u200D\u3164\u{E0041}\0", "a‹U+200D›‹U+3164›‹U+E0041›‹00›"],
  ["Grüße 東京 שלום 👩🏽‍💻 ❤️", "Grüße 東京 שלום 👩🏽‍💻 ❤️"],
])("what cannot be seen is marked (%#)", (text, shown) => {
  expect(visible(text)).toBe(shown);
});

test("no text leaves the quotes of a curl command", () => {
  const unit = fc.constantFrom(..."'\"\\\n\0\u009B\u202E$`!%/? aü".split(""), "\u{E0041}", "😀");
  fc.assert(
    fc.property(fc.string({ unit }), (text) => {
      const line = curlOf({ method: "POST", path: v1([text]), body: text }, "http://node");
      const [, path, json] = /^curl 'http:\/\/node\/v1\/([^']*)' --json '([^'\p{Cc}]*)'$/u.exec(
        line,
      )!;
      expect([decodeURIComponent(path), JSON.parse(json)]).toEqual([text, text]);
    }),
  );
});

test("numbers and times as text", () => {
  expect([0, 500, 57_400, 59_600, 98_000, 3_540_000, 90_000_000].map(duration).join()).toBe(
    "0 s,500 ms,57 s,1 min,1 min 38 s,59 min,1 d 1 h",
  );
  expect([0, 1_500, 999_900].map(bytes).join()).toBe("0 B,1.5 KB,1.0 MB");
  expect([-1, Number.MAX_SAFE_INTEGER].map(dateTime)).toEqual(["", ""]);
  expect(["604800000", "-1", "x"].map((one) => configMeaning("retention.ms", one))).toEqual([
    "7 d",
    "no limit",
    "",
  ]);
  expect(configMeaning("local.retention.ms", "-2")).toBe("as retention.ms");
});

test("series end together, and rates are per second", () => {
  expect(added([[1, 2, 3], [10]])).toEqual([1, 2, 13]);
  expect([rateNow([], 1_000), rateNow([2, 4], 1_000), rateNow([0, 120], 60_000)]).toEqual([
    0, 3, 2,
  ]);
});

test.each([
  [1_001, "TIMESTAMP", "1970-01-01T00:00:01.001Z"],
  [-1, "DATE", "1969-12-31"],
  [60_000, "TIME", "00:01:00.000"],
  [9e15, "TIMESTAMP", "9000000000000000"],
  [1, "BIGINT", "1"],
])("cellText() shows %d of %s as %p", (cell, type, text) => {
  expect(cellText(cell, type)).toBe(text);
});
