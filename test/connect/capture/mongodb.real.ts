// The MongoDB source against a real replica set.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { Socket } from "node:net";
import { Long, MaxKey, ObjectId, Timestamp, type Document } from "mongodb";
import { mongodb } from "../../../src/connect/connectors/mongodb/mongodb.ts";
import { until } from "../../world/real-time.ts";
import { mongodbPrograms, startMongodb } from "../servers/mongodb.ts";
import { isFound } from "../servers/packages.ts";
import { Reading } from "./reading.ts";
import { mongodbConfig } from "./sites.ts";
import { failureOf } from "./table-suite.ts";

const programs = await mongodbPrograms();
if (!isFound("MongoDB", programs)) process.exit(0);
const server = await startMongodb(programs, ["--setParameter", "enableTestCommands=1"]);
const client = await server.connect();
afterAll(() => client.close().then(() => server.stop()));

const things = (database: string) =>
  client.db(database).collection<Document & { _id: never }>("things");
const documents = (ids: readonly unknown[]) => ids.map((_id) => ({ _id: _id as never }));
const story = ({ records }: Reading): string[] =>
  records.flatMap(({ key, value }) =>
    value === null ? [] : `${(value as { op: string }).op}${(key as { id: string }).id}`,
  );

test("a snapshot that is cut off goes on behind its last document, whatever the types of the ids", async () => {
  const ids = [1, 2.5, Long.fromNumber(3), "a", "b", { x: 1 }, new ObjectId(), true, new Date(0)];
  await things("cut").insertMany(documents(ids));
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, "cut"),
    "max.batch.size": "1",
  });
  await reading.run({ batches: 1 });
  await things("cut").deleteOne(documents([1])[0]);
  while (reading.offset?.snapshotTable !== undefined) await reading.run({ batches: 1 });
  await (await reading.start()).until(() => story(reading).includes("d1"));
  expect([story(reading).length, new Set(story(reading)).size]).toEqual([
    ids.length + 1,
    ids.length + 1,
  ]);
});

test("a transaction that is cut off goes on behind its last committed change", async () => {
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, "inside"),
    "max.batch.size": "4",
  });
  await (await reading.start()).stop();
  const ids = Array.from({ length: 10 }, (_, at) => at);
  await client.withSession((session) =>
    session.withTransaction(() => things("inside").insertMany(documents(ids), { session })),
  );
  while (reading.records.length < ids.length) await reading.run({ batches: 1 });
  expect(story(reading)).toEqual(ids.map((id) => `c${id}`));
});

test("a database that is dropped and made again is followed, and other collections are not", async () => {
  const scope = {
    "capture.scope": "database",
    "capture.target": "dropped",
    "collection.exclude.list": "dropped.other",
  };
  await using reading = await new Reading(mongodb, {
    ...mongodbConfig(server, "dropped"),
    ...scope,
  }).start();
  await things("dropped").insertMany(documents([1]));
  await client.db("dropped").dropDatabase();
  await client.db("dropped").collection("other").insertOne({});
  await things("dropped").insertMany(documents([2]));
  await reading.until(() => story(reading).length >= 2);
  expect(story(reading)).toEqual(["c1", "c2"]);
});

test("a snapshot warns of the time series that the lists take in, for they make no events", async () => {
  for (const name of ["heat", "other"])
    await client.db("series").createCollection(name, { timeseries: { timeField: "at" } });
  await things("series").insertMany(documents([1]));
  await using reading = await new Reading(mongodb, {
    ...mongodbConfig(server, "series"),
    "collection.exclude.list": "series.other",
  }).start();
  expect(story(reading)).toEqual(["r1"]);
  expect(reading.warnings.get("series")).toMatch(/no events: series\.heat$/);
});

test("an excluded field is in no part of an event", async () => {
  await using reading = await new Reading(mongodb, {
    ...mongodbConfig(server, "hidden"),
    "field.exclude.list": "hidden.*.cards.number",
  }).start();
  const [one] = documents([1]);
  await things("hidden").insertOne({ ...one, cards: [{ number: "secret", kind: "shown" }] });
  for (const $set of [
    { "cards.0.number": "secret 2" },
    { "cards.1": { number: "secret 3" } },
    { cards: [{ number: "secret 4" }] },
  ])
    await things("hidden").updateOne(one, { $set });
  await reading.until(() => story(reading).length === 4);
  const said = Bun.inspect(reading.events(), { depth: 9 });
  expect([said.includes("shown"), said.includes("secret")]).toEqual([true, false]);
});

test("a server that is killed loses no change", async () => {
  await using reading = await new Reading(mongodb, mongodbConfig(server, "killed")).start();
  await things("killed").insertMany(documents([1]));
  await reading.until(() => story(reading).length === 1);
  await server.kill();
  await server.start();
  await things("killed").insertMany(documents([2]));
  await reading.until(() => story(reading).length >= 2);
  expect(story(reading)).toEqual(["c1", "c2"]);
});

test("an offset that the oplog has lost stops the task", async () => {
  await using small = await startMongodb(programs, ["--oplogSize", "1", "--syncdelay", "1"]);
  await using writer = await small.connect();
  await using reading = await new Reading(mongodb, mongodbConfig(small, "lost")).start();
  await reading.stop();
  const lost = writer.db("lost").collection("things");
  await lost.insertOne({});
  await reading.until(async () => {
    await writer
      .db("other")
      .collection("things")
      .insertOne({ filling: "x".repeat(200_000) });
    return (
      (await writer.db("local").collection("oplog.rs").countDocuments({ ns: "lost.things" })) === 0
    );
  });
  expect(await failureOf(reading.run())).toMatch(/oplog no longer holds.*when_needed/);
});

test("an offset from a server whose clock was ahead is a gap at one whose clock is right", async () => {
  await using early = await startMongodb(programs);
  await using writer = await early.connect();
  await using session = writer.startSession();
  await writer.db("admin").command({ ping: 1 }, { session });
  const clusterTime = new Timestamp({ t: session.clusterTime!.clusterTime.t + 3_600, i: 1 });
  session.advanceClusterTime({ ...session.clusterTime!, clusterTime });
  await writer.db("ahead").collection("things").insertOne({}, { session });
  await using reading = await new Reading(mongodb, mongodbConfig(early, "ahead")).start();
  await reading.stop();
  await things("ahead").insertMany(documents([1]));
  reading.raw = { ...mongodbConfig(server, "ahead"), "heartbeat.interval.ms": "1" };
  expect(await failureOf(reading.run({ batches: 5 }))).toMatch(/later than the server's time/);
  expect(reading.offset).toHaveProperty("gap");
});

test.each<[string, (n: number) => [string, unknown][]]>([
  [
    "digits",
    (n) => [
      ["b", n],
      ["1", n],
    ],
  ],
  [
    "nested",
    (n) => [
      [
        "a",
        [
          new Map<string, unknown>([
            ["b", n],
            ["1", "x"],
          ]),
        ],
      ],
    ],
  ],
  [
    "references",
    (n) => [
      ["$ref", "fs.pictures"],
      ["$id", n],
    ],
  ],
])("a snapshot goes on behind an id that the driver would change: %s", async (name, fieldsOf) => {
  await things(name).insertMany(documents([1, 2, 3, 4].map((n) => new Map(fieldsOf(n)))));
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, name),
    "max.batch.size": "1",
  });
  await reading.run({ batches: 2 });
  await reading.run({ snapshotOnly: true });
  expect([story(reading).length, new Set(story(reading)).size]).toEqual([4, 4]);
});

test("a snapshot that is cut off has the highest of all ids once", async () => {
  await things("highest").insertMany(documents([1, 2, 3, new MaxKey()]));
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, "highest"),
    "max.batch.size": "1",
  });
  await reading.run({ batches: 2 });
  await reading.run({ snapshotOnly: true });
  expect([story(reading).length, new Set(story(reading)).size]).toEqual([4, 4]);
});

test("a snapshot that is cut off at a date beyond JavaScript's misses nothing", async () => {
  await things("times").insertMany(documents([1n, 2n, 3n, 4n].map((n) => n - 2n ** 62n)));
  await things("times")
    .aggregate([{ $set: { _id: { $toDate: "$_id" } } }, { $out: "things" }], {
      writeConcern: { w: "majority" },
    })
    .toArray();
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, "times"),
    "max.batch.size": "1",
  });
  await reading.run({ batches: 2 });
  await reading.run({ snapshotOnly: true });
  expect(new Set(story(reading)).size).toBe(4);
});

test("a snapshot that is cut off at an id that is no UTF-8 misses nothing", async () => {
  // The driver writes only UTF-8, so the bytes are put in on their way to the server.
  const write = Reflect.get(Socket.prototype, "write");
  const spy = spyOn(Socket.prototype, "write").mockImplementation(function (
    this: Socket,
    ...given: unknown[]
  ) {
    const at = Buffer.isBuffer(given[0]) ? given[0].indexOf("b-spoiled") : -1;
    if (at >= 0) (given[0] as Buffer)[at + 1] = 0xf0;
    return Reflect.apply(write, this, given) as boolean;
  });
  await things("spoiled").insertMany(documents(["a", "b-spoiled", "c", "d"]));
  spy.mockRestore();
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, "spoiled"),
    "max.batch.size": "1",
  });
  await reading.run({ batches: 2 });
  await reading.run({ snapshotOnly: true });
  expect(new Set(story(reading))).toEqual(new Set(['r"a"', 'r"b\ufffdspoiled"', 'r"c"', 'r"d"']));
});

test.each([
  ["clustered", { clusteredIndex: { key: { _id: 1 }, unique: true } }],
  ["collated", { collation: { locale: "en" } }],
  ["both", { clusteredIndex: { key: { _id: 1 }, unique: true }, collation: { locale: "en" } }],
])("a snapshot goes on behind its last id in a collection that is %s", async (name, options) => {
  await client.db(name).createCollection("things", options);
  await things(name).insertMany(documents(["a", "B", "c", new MaxKey()]));
  await using reading = new Reading(mongodb, {
    ...mongodbConfig(server, name),
    "max.batch.size": "1",
  });
  await reading.run({ batches: 2 });
  await reading.run({ snapshotOnly: true });
  expect([story(reading).length, new Set(story(reading)).size]).toEqual([4, 4]);
});

test("a write that no majority has yet when the snapshot begins is not missed", async () => {
  const admin = client.db("admin");
  const holdMajority = (mode: string) =>
    admin.command({ configureFailPoint: "disableSnapshotting", mode });
  const isWaiting = async () =>
    (await admin.command({ currentOp: 1, "command.find": "things" })).inprog.length > 0;
  await things("lag").insertMany(documents([1]));
  await holdMajority("alwaysOn");
  await things("lag").insertMany(documents([2]), { writeConcern: { w: 1 } });
  // No stream follows a preview, so it does not wait.
  const impatient = { ...mongodbConfig(server, "lag"), "mongodb.socket.timeout.ms": "5000" };
  await new Reading(mongodb, impatient).run({ preview: true });
  await using reading = new Reading(mongodb, mongodbConfig(server, "lag"));
  const started = reading.start();
  await until(async () => reading.offset !== null || (await isWaiting()), "the snapshot");
  await holdMajority("off");
  await started;
  await things("lag").insertMany(documents([3]));
  await reading.until(() => story(reading).includes("c3"));
  expect(story(reading)).toEqual(["r1", "r2", "c3"]);
});
