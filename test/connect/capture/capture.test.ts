import { describe, expect, test } from "bun:test";
import { BSON, Decimal128 } from "mongodb";
import { parseConfig } from "../../../src/connect/config.ts";
import { Batch } from "../../../src/connect/connectors/capture/batch.ts";
import { capture, type Database } from "../../../src/connect/connectors/capture/capture.ts";
import { daysOf } from "../../../src/connect/connectors/capture/column-type.ts";
import { Inbox } from "../../../src/connect/connectors/capture/inbox.ts";
import { settingErrors } from "../../../src/connect/connectors/capture/settings.ts";
import { documentOf, jsonOf } from "../../../src/connect/connectors/mongodb/document-text.ts";
import { mongodb } from "../../../src/connect/connectors/mongodb/mongodb.ts";
import { mongodbSettings } from "../../../src/connect/connectors/mongodb/settings.ts";
import { postgres } from "../../../src/connect/connectors/postgres/postgres.ts";
import { postgresSettings } from "../../../src/connect/connectors/postgres/settings.ts";
import { columnType } from "../../../src/connect/connectors/postgres/types.ts";
import { contextOf } from "../../../src/connect/harness.ts";
import { limits } from "../../../src/limits.ts";
import { systemWorld } from "../../../src/world.ts";

const needed = {
  "database.hostname": "h",
  "database.user": "u",
  "database.dbname": "d",
  "topic.prefix": "p",
};

describe("settings", () => {
  test.each([
    "column.mask.with.12.chars",
    "column.truncate.to.20.chars",
    "table.whitelist",
    "converters",
    "database.ssl.truststore",
  ])("%s is refused, since going on without it would publish other data", (name) =>
    expect(settingErrors({ [name]: "x" })[name][0]).toStartWith(`${name} is not supported: `),
  );

  test("those of transforms and of the schema history are not judged", () => {
    expect(
      settingErrors({
        "transforms.a.whitelist": "x",
        "schema.history.internal.ssl.truststore": "x",
      }),
    ).toEqual({});
  });

  test("an include list and its exclude list cannot stand together", () => {
    expect(
      Object.keys(settingErrors({ "table.include.list": "a", "table.exclude.list": "b" })),
    ).toEqual(["table.exclude.list"]);
  });

  test("a list holds regular expressions", () => {
    expect(() => parseConfig(postgresSettings, { ...needed, "table.include.list": "a(" })).toThrow(
      "regular expressions",
    );
  });

  test.each(["tlsCertificateKeyFile=key.pem", "TLSCA%46ILE=key.pem", "authMechanism=MONGODB-AWS"])(
    "a connection string with %s does not reach the node's own secrets",
    (option) => {
      const raw = {
        "topic.prefix": "p",
        "mongodb.connection.string": `mongodb://h/?w=1&${option}`,
      };
      expect(() => parseConfig(mongodbSettings, raw)).toThrow("mongodb.connection.string must");
    },
  );
});

const fail = (why: string) => () => Promise.reject(new Error(why));

test.each([
  ["initial", "no log"],
  ["initial_only", "viewed"],
])("a preview with snapshot.mode=%s asks of the server what the task will", (mode, thrown) => {
  const database = { check: fail("no log"), view: fail("viewed"), close() {} };
  const given = contextOf(
    postgres,
    { ...needed, "snapshot.mode": mode },
    new AbortController().signal,
  );
  const context = { ...given, offset: () => null, preview: true };
  expect(capture(context, database as unknown as Database).next()).rejects.toThrow(thrown);
});

test("a MongoDB that is out of reach is told of while the driver still waits for it", async () => {
  const settings = {
    "topic.prefix": "p",
    "mongodb.connection.string": "mongodb://127.0.0.1:1",
    "mongodb.server.selection.timeout.ms": "3000",
  };
  const over = new AbortController();
  const told = Promise.withResolvers<string>();
  const warn = (_: string, message: string | null) => void (message && told.resolve(message));
  const given = contextOf(mongodb, settings, over.signal);
  const batches = mongodb.read({ ...given, warn, offset: () => null, preview: false });
  batches[Symbol.asyncIterator]().next().catch(told.reject);
  expect(await told.promise.finally(() => over.abort())).toContain("127.0.0.1:1");
});

test("a batch fits a commit, though each record has a partition of its own", () => {
  const batch = new Batch(parseConfig(postgresSettings, needed));
  while (!batch.isFull) batch.add({ topic: "t", value: 1 });
  expect(batch.take().length).toBeLessThan(limits.commitPartitionsMax - 10);
});

const plain = (name: string) => ({ name, modifier: -1, labels: null, element: null });

describe("PostgreSQL's texts", () => {
  const config = parseConfig(postgresSettings, needed);

  test.each<[string, string, unknown]>([
    ["int8", "9007199254740993", 9_007_199_254_740_993n],
    ["numeric", "3.14150", { scale: 4, value: Uint8Array.of(0x7a, 0xb7) }],
    ["money", "-$1,234.50", "-1234.50"],
    ["timestamp", "1969-12-31 23:59:59.999999", -1],
    ["timestamp", "9999-12-31 23:59:59.000001", 253_402_300_799_000_001n],
    ["timestamp", "0001-12-31 00:00:00 BC", -62_135_683_200_000_000n],
    ["timestamptz", "0044-03-15 12:00:00+00 BC", "-0043-03-15T12:00:00.000000Z"],
    ["timetz", "01:00:00.5+05:30", "19:30:00.5Z"],
    ["interval", "-1 days +02:00:00", -79_200_000_000],
    ["hstore", String.raw`"a\"=>"=>NULL, "b"=>"1"`, String.raw`{"a\"=>":null,"b":"1"}`],
  ])("%s %s", (name, text, value) =>
    expect(columnType(config, plain(name))!.convert(text)).toEqual(value),
  );

  test("an hstore keeps a value of megabytes, and those behind it", () => {
    const long = "x".repeat(2_000_000);
    const json = columnType(config, plain("hstore"))!.convert(`"a"=>"${long}", ""=>"NULL"`);
    expect((json as string).replace(long, "long")).toBe('{"a":"long","":"NULL"}');
  });

  test("an array keeps null, quotes and empty texts apart", () => {
    const type = columnType(config, { ...plain("_text"), element: plain("text") })!;
    expect(type.convert(String.raw`[0:4]={a,NULL,"NULL","","\\\",}"}`)).toEqual([
      "a",
      null,
      "NULL",
      "",
      String.raw`\",}`,
    ]);
  });

  test("days are counted as the calendar does, also before the year 100", () => {
    for (let days = -719_162; days < 2_900_000; days += 997)
      expect(daysOf(new Date(days * 86_400_000).toISOString())).toBe(days);
  });
});

test("a document's text keeps the order of its fields and the types of its numbers", () => {
  const fields = new Map<string, unknown>([
    ["b", new BSON.Double(1)],
    ["2", 3n],
    ["1", [1e21, new Date(5), Decimal128.fromString("1.50")]],
  ]);
  const style = {
    mode: "strict",
    comma: ",",
    decimalText: (bytes: Uint8Array) => String(new Decimal128(bytes)),
  } as const;
  expect(jsonOf(documentOf(BSON.serialize(fields)), style)).toBe(
    '{"b": 1.0,"2": {"$numberLong": "3"},"1": [1.0E21,{"$date": 5},{"$numberDecimal": "1.50"}]}',
  );
});

describe("an inbox", () => {
  const hasty = {
    ...systemWorld,
    setTimer: (_: number, fn: () => void) => (queueMicrotask(fn), { cancel: () => {} }),
  };
  const inboxOf = (calls: string[]) =>
    new Inbox<number>({
      world: hasty,
      socket: { pause: () => calls.push("pause"), resume: () => calls.push("resume") },
      silenceMsMax: 2_000,
    });

  test("pauses its socket while it is full, and hands out what came before a failure", async () => {
    const calls: string[] = [];
    const inbox = inboxOf(calls);
    for (const item of [1, 2]) inbox.push(item, 2 ** 20);
    inbox.end(new Error("cut"));
    expect([await inbox.take(), calls]).toEqual([
      [1, 2],
      ["pause", "resume"],
    ]);
    expect(await inbox.take().catch(String)).toBe("Error: cut");
  });

  test("gives up on a server that says nothing", async () => {
    const inbox = inboxOf([]);
    expect(await inbox.take()).toEqual([]);
    inbox.hear();
    expect(await inbox.take()).toEqual([]);
    expect(await inbox.take().catch(String)).toContain("said nothing for 2 s");
  });
});
