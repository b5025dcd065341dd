// Debezium's engine as a process, and how its events are held against ours.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RawConfig } from "../../../src/connect/config.ts";
import { converterOf } from "../../../src/connect/converters/converter.ts";
import type { ConnectRecord } from "../../../src/connect/data.ts";
import { Program } from "../../estate/program.ts";
import { until } from "../../world/real-time.ts";

export class Debezium implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "rivulet-debezium-"));
  readonly #program: Program;

  /** `purpose`: "count" gives it the JVM's full compiler, and makes each line the count of events so far. */
  constructor(classes: string, config: RawConfig, purpose: "compare" | "count") {
    const settings = {
      name: "judge",
      "offset.storage": "org.apache.kafka.connect.storage.MemoryOffsetBackingStore",
      "schema.history.internal": "io.debezium.relational.history.MemorySchemaHistory",
      "include.schema.changes": "false",
      "extended.headers.enabled": "false",
      "poll.interval.ms": "50",
      ...config,
    };
    const lines = Object.entries(settings).map(
      ([name, value]) => `${name}=${value.replaceAll("\\", "\\\\")}`,
    );
    writeFileSync(join(this.#folder, "settings"), lines.join("\n"));
    const command = [
      "java",
      "-XX:+UseSerialGC",
      "-Xms512m",
      "-Duser.timezone=UTC",
      "-Dfile.encoding=UTF-8",
    ];
    if (purpose === "compare") command.push("-XX:TieredStopAtLevel=1");
    command.push(
      "-cp",
      classes,
      join(import.meta.dir, "DebeziumEvents.java"),
      "settings",
      "events",
    );
    if (purpose === "count") command.push("count");
    this.#program = new Program(this.#folder, { name: "debezium", command });
  }

  get pid(): number {
    return this.#program.pid;
  }

  lines(): string[] {
    const file = join(this.#folder, "events");
    return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  }

  async until(look: (lines: string[]) => boolean): Promise<void> {
    const hasFailed = (): boolean => this.#program.hasEnded;
    await until(
      () => Bun.sleep(300).then(() => hasFailed() || look(this.lines())),
      "Debezium",
      240_000,
    );
    if (hasFailed())
      throw new Error(`Debezium has ended:\n${this.#program.output().slice(-4_000)}`);
  }

  /** Until it has logged this. */
  untilSaid(words: RegExp): Promise<void> {
    return this.until(() => words.test(this.#program.output()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Our records in the form of Debezium's lines: by the JSON converter, with schemas. */
export async function linesOf(records: readonly ConnectRecord[]): Promise<string[]> {
  const converter = await converterOf("value", { "value.converter": "JsonConverter" });
  const json = (schema: ConnectRecord["keySchema"], value: unknown): string =>
    (converter.encode("", schema, value ?? null) as string | null) ?? "null";
  return records.map(({ topic, key, keySchema, value, valueSchema, headers = [] }) => {
    const named = headers.map((header) => `"${header.key}":${json(header.schema, header.value)}`);
    return `{"topic":"${topic}","key":${json(keySchema, key)},"value":${json(valueSchema, value)},"headers":{${named.join(",")}}}`;
  });
}

const exact = (name: string, value: unknown, { source }: { source: string }): unknown => {
  // Debezium has them in the order of a hash table, and a Java object's address as the name of messages.
  if (name === "data_collections" && Array.isArray(value))
    return value
      .map((one) =>
        JSON.stringify(one).replace(/io\.[\w.$]+MessageId@\w+/, "LOGICAL_DECODING_MESSAGE"),
      )
      .sort();
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source)
    ? BigInt(source)
    : value;
};

/** With every digit of a large integer. */
export function parseExactly(line: string): unknown {
  return JSON.parse(line, exact as (name: string, value: unknown) => unknown);
}

/** Where two JSON values differ, as [path, theirs, ours]. A schema's fields are named in the path. */
export function* differences(
  theirs: unknown,
  ours: unknown,
  path = "",
): Generator<[string, unknown, unknown]> {
  if (typeof theirs !== "object" || typeof ours !== "object" || theirs === null || ours === null) {
    const isFloat =
      typeof theirs !== typeof ours &&
      [theirs, ours].every((one) => /^(number|bigint)$/.test(typeof one));
    if (isFloat ? Number(theirs) !== Number(ours) : theirs !== ours) yield [path, theirs, ours];
    return;
  }
  const [one, other] = [theirs, ours] as Record<string, { field?: string } | undefined>[];
  for (const key of new Set([...Object.keys(one), ...Object.keys(other)]))
    yield* differences(
      one[key],
      other[key],
      `${path}.${(Array.isArray(one) ? one[key]?.field : undefined) ?? key}`,
    );
}
