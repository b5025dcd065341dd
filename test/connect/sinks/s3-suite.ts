// What the S3 sink does in any store.

import { expect, test } from "bun:test";
import { gunzipSync } from "node:zlib";
import type { RawConfig } from "../../../src/connect/config.ts";
import { s3Sink } from "../../../src/connect/connectors/s3/s3.ts";
import { writeSink } from "../../../src/connect/harness.ts";
import type { SinkWriter } from "../../../src/connect/plugin.ts";
import { systemWorld, withWallClock } from "../../../src/world.ts";
import { failureOf, openSink, partitionOf, placed } from "./open-sink.ts";

export interface TestBucket {
  readonly settings: RawConfig;
  /** By their keys behind the prefix, in order. */
  files(prefix: string): Promise<Map<string, Uint8Array>>;
}

const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const at = (time: string, value: object = { id: 1 }) => ({ timestamp: Date.parse(time), value });

export function s3Suite(bucket: TestBucket, rounds: number): void {
  nameTests(bucket);
  onceTests(bucket, rounds);
}

function nameTests(bucket: TestBucket): void {
  const night = [
    at("2025-12-31T22:59:00Z", { a: "x/../y z", t: "2020-01-01T00:00" }),
    at("2025-12-31T23:00:00Z", { a: null, t: 0 }),
  ];
  test.each([
    [
      "plain",
      { "flush.size": "1" },
      ["partition=0/plain+0+0000000000.json", "partition=0/plain+0+0000000001.json"],
    ],
    [
      "aged",
      { "rotate.interval.ms": "60000", "file.delim": "-", "filename.offset.zero.pad.width": "0" },
      ["partition=0/aged-0-0.json", "partition=0/aged-0-1.json"],
    ],
    [
      "field",
      {
        "partitioner.class": "io.confluent.connect.storage.partitioner.FieldPartitioner",
        "partition.field.name": "a",
      },
      [
        "a=__HIVE_DEFAULT_PARTITION__/field+0+0000000001.json",
        "a=x%2F..%2Fy z/field+0+0000000000.json",
      ],
    ],
    [
      "daily",
      { "partitioner.class": "Daily", timezone: "Europe/Berlin" },
      [
        "year=2025/month=12/day=31/daily+0+0000000000.json",
        "year=2026/month=01/day=01/daily+0+0000000001.json",
      ],
    ],
    [
      "timed",
      {
        "partitioner.class": "TimeBased",
        "path.format": "HH-mm",
        "partition.duration.ms": "900000",
      },
      ["22-45/timed+0+0000000000.json", "23-00/timed+0+0000000001.json"],
    ],
    [
      "own",
      {
        "partitioner.class": "TimeBased",
        "path.format": "YYYY",
        "timestamp.extractor": "RecordField",
        "timestamp.field": "t",
      },
      ["1970/own+0+0000000001.json", "2020/own+0+0000000000.json"],
    ],
  ])("files are named as Confluent names them: %s", async (topic, settings, keys) => {
    await writeSink(
      s3Sink,
      { ...bucket.settings, ...settings },
      night.map((record) => ({ topic, ...record })),
    );
    expect([...(await bucket.files(`topics/${topic}/`)).keys()]).toEqual(keys);
  });

  test("bytes are kept as they are, with gzip", async () => {
    const settings = {
      ...bucket.settings,
      "format.class": "ByteArray",
      "s3.compression.type": "gzip",
    };
    await writeSink(
      s3Sink,
      settings,
      ["a", null, new Uint8Array([98])].map((value) => ({ topic: "bytes", value })),
    );
    const [[key, bytes]] = await bucket.files("topics/bytes/");
    expect([key, textOf(gunzipSync(bytes))]).toEqual([
      "partition=0/bytes+0+0000000000.bin.gz",
      "a\nb\n",
    ]);
  });

  test("a separator of white space is kept", async () => {
    const format = { "format.class": "ByteArray", "format.bytearray.separator": "\r\n" };
    const records = ["a", "b"].map((value) => ({ topic: "lines", value }));
    await writeSink(s3Sink, { ...bucket.settings, ...format }, records);
    const [[, bytes]] = await bucket.files("topics/lines/");
    expect(textOf(bytes)).toBe("a\r\nb\r\n");
  });

  test("records are held until the schedule says, and nothing is committed before", async () => {
    let now = Date.now();
    const context = {
      partitions: [partitionOf("held")],
      world: withWallClock(systemWorld, () => now),
    };
    await using sink = await openSink(s3Sink, bucket.settings, context);
    await sink.write(placed({ topic: "held", offset: 7 }, night));
    expect(await sink.flush!({ closing: false })).toEqual([
      { topic: "held", partition: 0, offset: 7 },
    ]);
    now += 60_000;
    expect(await sink.flush!({ closing: false })).toEqual([]);
    expect((await bucket.files("topics/held/")).size).toBe(1);
  });
}

interface Task {
  readonly sink: SinkWriter;
  next: number;
}

function onceTests(bucket: TestBucket, rounds: number): void {
  test.each(Array.from({ length: rounds }, (_, round) => round + 1))(
    "tasks that die, sleep and wake late, each with files of another size, store each record once (seed %d)",
    async (round) => {
      let seed = round * 7_919;
      const draw = (end: number) => (seed = (seed * 48_271) % 2_147_483_647) % end;
      const topic = `once-${round}`;
      const log = placed(
        { topic },
        Array.from({ length: 120 }, (_, id) => ({ value: { id, shop: draw(3) } })),
      );
      const settings = {
        ...bucket.settings,
        "partitioner.class": "Field",
        "partition.field.name": "shop",
      };
      const tasks: Task[] = [];
      for (let committed = 0; committed < log.length;) {
        if (tasks.length === 0 || draw(4) === 0) {
          const own = { ...settings, "flush.size": String(1 + draw(25)) };
          tasks.push({
            sink: await openSink(s3Sink, own, { partitions: [partitionOf(topic)] }),
            next: committed,
          });
        }
        const task = draw(3) === 0 ? tasks[draw(tasks.length)] : tasks.at(-1)!;
        const batch = log.slice(task.next, task.next + 1 + draw(15));
        await task.sink.write(batch);
        task.next += batch.length;
        // Only the owner's commits are taken, and it may die before one.
        if (task !== tasks.at(-1) || draw(2) === 0) continue;
        const [held] = (await task.sink.flush!({ closing: task.next === log.length })) ?? [];
        committed = held?.offset ?? task.next;
      }
      for (const { sink } of tasks) await sink.flush!({ closing: true });
      for (const { sink } of tasks) await sink.close!();
      const lines = [...(await bucket.files(`topics/${topic}/`)).values()].flatMap((file) =>
        textOf(file).trim().split("\n"),
      );
      expect(lines.sort()).toEqual(log.map(({ value }) => JSON.stringify(value)).sort());
    },
  );

  test("files of an earlier topic of the same name are neither replaced nor taken for this one's", async () => {
    await writeSink(s3Sink, bucket.settings, [{ topic: "anew", value: 1 }]);
    await using sink = await openSink(s3Sink, bucket.settings, {
      partitions: [partitionOf("anew")],
    });
    await sink.write(placed({ topic: "anew" }, [{ value: 2 }]));
    expect(await failureOf(sink.flush!({ closing: true }))).toContain("Set another topics.dir");
    expect([...(await bucket.files("topics/anew/")).values()].map(textOf)).toEqual(["1\n"]);
  });
}
