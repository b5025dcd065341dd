import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { builtIn } from "../../src/sql/functions/catalogue.ts";
import { defineFunction } from "../../src/sql/index.ts";
import { casesOf, outcomeOf } from "./expressions.ts";
import { docsFile, docsText } from "./function-docs.ts";

const cases = casesOf(String.raw`
  ARRAY[ABS(-2), ABS(-big), ABS(-price)] ==> [2.00, 9007199254740993.00, 12.50]
  ARRAY[ACOS(1), ASIN(0), ATAN(0), ATAN2(0, 1), SIN(0), SINH(0), TAN(0), TANH(0), LN(1)] ==> [0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0]
  ARRAY[COS(0), COSH(0), EXP(0), CBRT(27), SQRT(2.25), POWER(2, 10), LOG(2, 8)] ==> [1.0, 1.0, 1.0, 3.0, 1.5, 1024.0, 3.0]
  ARRAY[DEGREES(PI()), ROUND(COT(RADIANS(45)), 9), LOG(1, 2), RANDOM()] ==> [180.0, 1.0, NaN, 0.25]
  ARRAY[CEIL(9.5), FLOOR(-0.5), ROUND(-2.5), ROUND(2.5), TRUNC(-2.9)] ==> [10.0, -1.0, -2.0, 3.0, -2.0]
  ARRAY[ROUND(1.005E0, 2), ROUND(1250E0, -2), TRUNC(1.999E0, 1)] ==> [1.01, 1300.0, 1.9]
  ROUND(price, -1) ==> 10.00
  ARRAY[ROUND(NULL, 2), TRUNC(NULL, 2), 1.5] ==> [null, null, 1.5]
  ROUND(-0.4E0) ==> 0
  SIGN(-price) ==> -1
  GREATEST(no_int, 3, big) ==> 9007199254740993
  LEAST(price, 9.125, NULL) ==> 9.125
  LEAST(NULL, NULL) ==> type_mismatch
  ROUND(GEO_DISTANCE(0, 0, 0, 90, 'miles')) ==> 6219
  GEO_DISTANCE(91, 0, 0, 0) ==> null!

  CHR(128512) + CHR('\u00e9') ==> ${"😀"}${"é"}
  CONCAT('a', no_text, 'b') + CONCAT_WS('-', 'c', NULL, 'd') ==> abc-d
  ELT(FIELD('b', 'a', 'b'), 'x', 'y') ==> y
  INITCAP('hELLO wide-world') + LCASE('A') + UCASE(TRIM(' b ')) ==> Hello Wide-worldaB
  ARRAY[INSTR('banana', 'an'), INSTR('banana', 'an', 3), INSTR('banana', 'an', -1), INSTR('banana', 'an', -1, 2), INSTR('banana', 'an', 1, 3)] ==> [2, 4, 4, 2, 0]
  ARRAY[LPAD('7', 4, 'ab'), RPAD('seven', 2, 'x'), LPAD('7', 4, '')] ==> [aba7, se, null]
  MASK('Ab-12${"é"}') + MASK('Ab-1', '*', NULL, '#', NULL) ==> Xx-nnx*b-#
  ARRAY[MASK_LEFT('Ab12', 1), MASK_RIGHT('Ab12', 1), MASK_KEEP_LEFT('Ab12', 1), MASK_KEEP_RIGHT('Ab12', 9)] ==> [Xb12, Ab1n, Axnn, Ab12]
  MD5('') ==> d41d8cd98f00b204e9800998ecf8427e
  REPLACE('a.b', '.', '$&') ==> a$&b
  ARRAY[SPLIT(',a,', ','), SPLIT('ab', '')] ==> [[, a, ], [a, b]]
  SPLIT_TO_MAP('a=1,b,a=2,c=', ',', '=') ==> {a=2, c=}
  ARRAY[SUBSTRING('stream', 2, 3), SUBSTRING('stream', -2), SUBSTRING('stream', 9)] ==> [tre, am, ]
  LEN(UUID()) ==> 36
  UUID(TO_BYTES('000102030405060708090a0b0c0d0e0f', 'hex')) ==> 00010203-0405-0607-0809-0a0b0c0d0e0f

  REGEXP_EXTRACT('(\d+)-(\d+)', 'a 1-22', 2) ==> 22
  REGEXP_EXTRACT_ALL('\d', 'a1b2') ==> [1, 2]
  REGEXP_REPLACE('ab ab', '(a)(b)', '$2$10\$') ==> ba0$ ba0$
  ARRAY[REGEXP_SPLIT_TO_ARRAY('1a2a', 'a'), REGEXP_SPLIT_TO_ARRAY('ab', '')] ==> [[1, 2, ], [a, b]]
  REGEXP_EXTRACT('(', 'a') ==> null!
  REGEXP_EXTRACT_ALL('\p{Alpha}+|[\p{Punct}\d]', 'ab 1!') ==> [ab, 1, !]
  REGEXP_REPLACE('a' + CHR(233) + CHR(160) + 'b' + CHR(13) + CHR(10), '\P{ASCII}\h|\R', '_') ==> a_b_
  REGEXP_EXTRACT('\p{IsLatin}\p{IsDigit}\u002e\Q[\h\E', 'a1x[\h b2.[\h') ==> b2.[\h
  REGEXP_EXTRACT_ALL('[a[-x]]+|[][:digit:]]', 'ab-x]1') ==> [a, -x, ], 1]
  REGEXP_EXTRACT('[a-z&&[^h]]+', 'hello') ==> null!
  FORMAT_TIMESTAMP('2021-07-01T12:00', 'HH z', 'PST') ==> 05 PDT
  CONVERT_TZ('2021-07-01T12:00', 'PDT', 'JST') ==> 2021-07-02T04:00:00.000

  FROM_BYTES(CONCAT(TO_BYTES('${"é"}', 'utf8'), SUBSTRING(TO_BYTES('AAE=', 'base64'), 2)), 'hex') ==> C3A901
  ENCODE('0x1', 'hex', 'base64') + ENCODE('${"é"}', 'utf8', 'hex') ==> AQ==c3a9
  INT_FROM_BYTES(TO_BYTES('01000000', 'hex'), 'LITTLE_ENDIAN') ==> 1
  BIGINT_FROM_BYTES(TO_BYTES('7fffffffffffffff', 'hex')) ==> 9223372036854775807
  DOUBLE_FROM_BYTES(TO_BYTES('3ff8', 'hex')) ==> null!

  ARRAY_CONCAT(ARRAY[1], NULL) ==> [1]
  ARRAY_CONTAINS(ARRAY[STRUCT(a := 1)], STRUCT(a := 1)) ==> true
  ARRAY[ARRAY_DISTINCT(ARRAY[2, 1, 2]), ARRAY_EXCEPT(ARRAY[1, 2, 2], ARRAY[1]), ARRAY_INTERSECT(ARRAY[1, 2], ARRAY[2]), ARRAY_UNION(ARRAY[2], ARRAY[1, 2])] ==> [[2, 1], [2], [2], [2, 1]]
  ARRAY_JOIN(ARRAY_REMOVE(ARRAY[1, NULL, 2], 2), '|') ==> 1|null
  ARRAY[ARRAY_MAX(ARRAY[9.5, 10.0, NULL]), ARRAY_MIN(ARRAY[9.5, 10.0]), ARRAY_LENGTH(ARRAY[1])] ==> [10.0, 9.5, 1.0]
  ARRAY_SORT(ARRAY[1, NULL, 3], 'desc') ==> [3, 1, null]
  ARRAY[SLICE(GENERATE_SERIES(9, 1, -3), 2, NULL), SLICE(ARRAY[1], 1, 2)] ==> [[6, 3], null]
  ENTRIES(AS_MAP(ARRAY['b', 'a'], ARRAY[1]), true) ==> [Struct{K=a}, Struct{K=b,V=1}]
  MAP_KEYS(MAP_UNION(MAP('a' := 1), MAP('a' := 2, 'b' := 3))) ==> [a, b]
  MAP_VALUES(FILTER(TRANSFORM(MAP('a' := 1, 'b' := 2), (k, v) => UCASE(k), (k, v) => v * 2), (k, v) => k = 'B')) ==> [4]
  REDUCE(MAP('a' := 1), '', (s, k, v) => s + k) ==> a
  COALESCE(no_int, NULLIF(1, 1), AS_VALUE(IFNULL(no_int, 3))) ==> 3

  EXTRACTJSONFIELD('{"a b": [{"c": 1.10, "d": 12345678901234567890}]}', '$["a b"][0]') ==> {"c":1.10,"d":12345678901234567890}
  EXTRACTJSONFIELD('{}', '$.constructor') ==> null
  ARRAY[IS_JSON_STRING('1'), IS_JSON_STRING(''), IS_JSON_STRING(no_text), JSON_ARRAY_CONTAINS('[1, null]', 1), JSON_ARRAY_CONTAINS('[1]', '1')] ==> [true, false, false, true, false]
  JSON_ARRAY_LENGTH(JSON_CONCAT('[1, [2]]', '3', '{}')) ==> 4
  JSON_RECORDS(JSON_CONCAT('{"a": 1, "b": "x"}', '{"a": [2]}')) ==> {a=[2], b=x}
  ARRAY[JSON_KEYS('{"b": 1, "a": 2}'), JSON_ITEMS('["x", 1]'), JSON_KEYS('[]')] ==> [[b, a], ["x", 1], null]
  TO_JSON_STRING(STRUCT(z := FROM_DAYS(1), a := ARRAY[price, NULL])) ==> {"A":[12.50,null],"Z":"1970-01-02"}

  CONVERT_TZ('2021-07-01T12:00', 'America/New_York', '+02:00') ==> 2021-07-01T18:00:00.000
  PARSE_TIMESTAMP('2021-10-31 02:30 +01:00 Europe/Paris', 'yyyy-MM-dd HH:mm xxx VV') ==> 2021-10-31T01:30:00.000
  PARSE_TIMESTAMP('2021-07-01 12:00 +0800 CST', 'yyyy-MM-dd HH:mm Z z') ==> 2021-07-01T04:00:00.000
  UNIX_DATE(DATEADD(DAYS, 2147483647, '2020-02-28')) ==> null!
  ARRAY[DATEADD(DAYS, 1, '2020-02-28'), DATESUB(HOURS, 24, '2020-03-01')] ==> [2020-02-29, 2020-02-29]
  ARRAY[TIMEADD(HOURS, 2, '23:00'), TIMESUB(SECONDS, 1, '00:00')] ==> [01:00, 23:59:59]
  TIMESTAMPSUB(DAYS, 1, TIMESTAMPADD(MILLISECONDS, 5, FROM_UNIXTIME(0))) ==> 1969-12-31T00:00:00.005
  FORMAT_TIMESTAMP('2021-01-03T20:05:09.07', 'EEE, d MMMM yy h:mm:ss.SS a zzz xxx ''o''''c''', 'America/Los_Angeles') ==> Sun, 3 January 21 12:05:09.07 PM PST -08:00 o'c
  FORMAT_DATE('2020-12-31', 'YYYY-ww QQQ DDD[ HH]') + DATETOSTRING(0, ' G') ==> 2021-01 Q4 366 AD
  FORMAT_DATE('2020-12-31', 'HH') ==> null!
  FORMAT_TIME('00:30', 'kk K') + TIMESTAMPTOSTRING(0, ' Z', 'Asia/Kolkata') ==> 24 0 +0530
  CONVERT_TZ('2021-03-14T05:00', 'America/New_York', 'UTC') ==> 2021-03-14T09:00:00.000
  PARSE_TIMESTAMP('20210314023000', 'yyyyMMddHHmmss', 'America/New_York') ==> 2021-03-14T07:30:00.000
  PARSE_TIMESTAMP('1 jul 2021 1:02 pm PDT', 'd MMM yyyy h:mm[:ss] a z') ==> 2021-07-01T20:02:00.000
  STRINGTOTIMESTAMP('1970-01-01T01:00:00.5+01', 'yyyy-MM-dd''T''HH:mm:ss.SX') ==> 500
  PARSE_TIMESTAMP('2021-13', 'yyyy-MM') ==> null!
  PARSE_DATE('2021-3-4 and more', 'yyyy-MM-dd') ==> 2021-03-04
  PARSE_DATE('2021-30', 'YYYY-ww') ==> 2021-07-18
  PARSE_DATE('2021-01 Thu', 'YYYY-ww EEE') ==> 2020-12-31
  PARSE_DATE('2021-53', 'YYYY-ww') ==> null!
  PARSE_DATE('2023-12-31 24-01', 'yyyy-MM-dd YY-ww') ==> 2023-12-31
  PARSE_DATE('24-01 2023', 'YY-ww yyyy') ==> 2023-12-31
  TRANSFORM(ARRAY['W', 'F'], w => PARSE_DATE('2021-07 Mon 2', 'yyyy-MM EEE ' + w)) ==> [2021-07-05, 2021-07-12]
  TRANSFORM(ARRAY['01:30 PDT', '01:30 PST', '02:30 PST'], t => PARSE_TIMESTAMP('2021-11-07 ' + t, 'yyyy-MM-dd HH:mm z')) ==> [2021-11-07T08:30:00.000, 2021-11-07T09:30:00.000, 2021-11-07T10:30:00.000]
  TRANSFORM(ARRAY['CEST', 'cet'], z => PARSE_TIMESTAMP('2021-10-31 02 ' + z, 'yyyy-MM-dd HH z')) ==> [2021-10-31T00:00:00.000, 2021-10-31T01:00:00.000]
  PARSE_TIME('12:01 AM', 'hh:mm a') ==> 00:01
  TRANSFORM(ARRAY['08:03 AM', '20:03 PM', '24:00 AM'], t => PARSE_TIME(t, 'HH:mm a')) ==> [08:03, 20:03, 00:00]
  PARSE_TIMESTAMP('2021-07-01 08:03 PM', 'yyyy-MM-dd HH:mm a') ==> null!
  PARSE_TIME('12:03 AM', 'kk:mm a') ==> null!
  PARSE_TIMESTAMP('2021070112', 'yyyyMMdd') ==> null!
  PARSE_DATE('2021070112', 'yyyyMMdd') ==> null!
  STRINGTODATE('2021-07-01', 'yyyy-MM-DD') ==> null!
  PARSE_DATE('2021-07-01', 'YYYY-MM-DD') ==> null!
  STRINGTODATE('1970-02-02 032', 'yyyy-MM-dd DDD') ==> null!
  STRINGTODATE('1970-02-01 032 Feb', 'yyyy-MM-dd DDD MMM') ==> 31
  PARSE_TIMESTAMP('2021-07-01 10:05', 'yyyy-MM-dd HH:MM') ==> null!
  PARSE_TIMESTAMP('2021-07-01 10:30', 'yyyy-mm-dd HH:mm') ==> null!
  PARSE_DATE('2021-07-01 Jan', 'yyyy-MM-dd MMM') ==> null!
  STRINGTODATE('20211-07-01', 'uuuu-MM-dd') ==> null!
  ARRAY[STRINGTODATE('1970-032', 'yyyy-DDD'), UNIX_DATE(), UNIX_TIMESTAMP()] ==> [31, 1, 86400001]

  URL_DECODE_PARAM(URL_ENCODE_PARAM('a ${"é"}&~')) + URL_ENCODE_PARAM(' ~') ==> a ${"é"}&~+%7E
  URL_EXTRACT_PROTOCOL('http://u@h.org:80/a%20b?q=1#f') + URL_EXTRACT_HOST('http://u@h.org:80/') ==> httph.org
  URL_EXTRACT_PORT('http://h.org:80/') ==> 80
  URL_EXTRACT_PATH('/a%20b?q#f') + URL_EXTRACT_QUERY('/a?q#f') + URL_EXTRACT_FRAGMENT('/a?q#f') ==> /a bqf
  URL_EXTRACT_PARAMETER('?a=1&b=x%26y=z', 'b') ==> x&y=z
  URL_EXTRACT_HOST('http://a b') ==> null!
`);

test.each(cases)("%s gives %s", (text, outcome) => {
  expect(outcomeOf(text)).toBe(outcome);
});

test("every scalar function is called above", () => {
  const called = new Set(cases.flatMap(([text]) => text.match(/\w+(?=\()/g) ?? []));
  expect(builtIn.list().filter(({ kind, name }) => kind === "scalar" && !called.has(name))).toEqual(
    [],
  );
});

test("the documents list what there is; if not, run test/sql/function-docs.ts", () => {
  expect(readFileSync(docsFile, "utf8")).toBe(docsText());
});

const zero = () => 0;

describe("a function in TypeScript", () => {
  const functions = builtIn.with(
    defineFunction({
      name: "tally",
      args: ["STRUCT<WORDS ARRAY<STRING>>", "factor? DECIMAL(3, 1)"],
      returns: "MAP<STRING, DECIMAL(4, 2)>",
      call: ({ WORDS }: { WORDS: string[] }, factor = "1") =>
        new Map(WORDS.map((word) => [word, word.length * Number(factor)])),
    }),
    defineFunction({ name: "LIAR", args: [], returns: "INTEGER", call: () => 1.5 }),
    defineFunction({
      name: "LATE",
      args: [],
      returns: "STRUCT<A INT>",
      call: () => Promise.resolve({}),
    }),
    defineFunction({
      name: "FAILS",
      args: [],
      returns: "INT",
      call: () => Promise.reject(new Error("late")),
    }),
  );

  test.each(
    casesOf(`
    TALLY(STRUCT(words := ARRAY['ab']), 2) ==> {ab=4.00}
    TALLY(NULL) ==> null!
    TALLY('ab') ==> type_mismatch
    LIAR() ==> null!
    LATE() ==> null!
    FAILS() ==> null!
  `),
  )("%s gives %s", (text, outcome) => {
    expect(outcomeOf(text, { functions })).toBe(outcome);
  });

  test.each(["init", "add", "remove", "merge"])(
    "fails if %s of its aggregate gives a promise",
    (name) => {
      const fold = { init: zero, add: zero, remove: zero, merge: zero, result: zero };
      const aggregate = () => ({ ...fold, [name]: () => Promise.resolve(0) });
      const { overloads } = defineFunction({ name: "F", args: [], returns: "INT", aggregate });
      const made = overloads[0].make({ types: [], constants: [] } as never) as unknown as Record<
        string,
        (...args: unknown[]) => unknown
      >;
      expect(() => made[name](0, [])).toThrow("Cannot wait for a promise");
    },
  );

  test("fails if its rows are a promise, which is not none", () => {
    const rows = (() => Promise.resolve([1])) as never;
    const { overloads } = defineFunction({ name: "F", args: [], returns: "INT", rows });
    expect(overloads[0].make({ types: [] } as never)).toThrow("Cannot wait for a promise");
  });

  test("is refused with a name that is taken or a type that is none", () => {
    expect(() =>
      builtIn.with(defineFunction({ name: "len", args: [], returns: "INT", call: () => 1 })),
    ).toThrow("there is one");
    expect(() =>
      defineFunction({ name: "F", args: ["a TEXT"], returns: "INT", call: () => 1 }),
    ).toThrow('at "TEXT"');
  });
});

test("a long URL with a line end in its fragment is refused in one pass", () => {
  expect(outcomeOf("URL_EXTRACT_HOST(RPAD('//', 100000, 'a') + '#' + CHR(10))")).toBe("null!");
});
