// Configurations and records, of which each pair is a case: the record is read by the JsonConverter, transformed, and
// written again. judge.ts asks Kafka's own classes for the answers; answers.json keeps their digests.

import { converterOf, headerConverterOf } from "../../../src/connect/converters/converter.ts";
import type { Typed, Wire } from "../../../src/connect/converters/converter.ts";
import { ConfigError, type RawConfig } from "../../../src/connect/config.ts";
import { withJavaEscapes } from "../../../src/connect/converters/json.ts";
import { DataError } from "../../../src/connect/data.ts";
import { chainOf } from "../../../src/connect/transforms/chain.ts";
import { records } from "./records.ts";

/** A class and its settings, between spaces. Without a class, the settings are the converter's. */
export const configurations: readonly string[] = [
  "",
  "- decimal.format=NUMERIC",
  "- replace.null.with.default=false",
  "- schemas.enable=false",
  ...["int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string"].flatMap(
    (type) => [`Cast$Value spec=${type}`, `Cast$Value spec=a:${type},n:${type}`],
  ),
  "Cast$Key spec=id:string",
  "Cast$Value spec=d:string,day:string,at:string,time:string,bytes:string",
  "Cast$Value spec=d:float64,day:int32,at:int64,time:int32",
  "Cast$Value spec=d:int32",
  "Cast$Value spec=n:string replace.null.with.default=false",
  ...["", "a:faketype", "a:array", "a:int8:x", "a:int8,int32", "bytes"].map(
    (one) => `Cast$Value spec=${one}`,
  ),
  "DropHeaders headers=trace,other",
  "DropHeaders headers=other",
  "DropHeaders headers=",
  "ExtractField$Key field=id",
  "ExtractField$Value field=a",
  "ExtractField$Value field=n",
  "ExtractField$Value field=n replace.null.with.default=false",
  "ExtractField$Value field=after",
  "ExtractField$Value field=in.x",
  "ExtractField$Value field=in.x field.syntax.version=V2",
  "ExtractField$Value field=in.`y.z` field.syntax.version=V2",
  "ExtractField$Value field=in.`y field.syntax.version=V2",
  "Filter",
  "Flatten$Key",
  "Flatten$Value",
  "Flatten$Value delimiter=_",
  "HeaderFrom$Key fields=id headers=key operation=copy",
  "HeaderFrom$Value fields=a,n headers=h,trace operation=move",
  "HeaderFrom$Value fields=n headers=h operation=copy replace.null.with.default=false",
  "HeaderFrom$Value fields=d,day,at,time,bytes,list headers=1,2,3,4,5,6 operation=copy",
  "HeaderFrom$Value fields=a,n headers=h operation=move",
  "HoistField$Key field=k",
  "HoistField$Value field=v",
  "InsertField$Key topic.field=t",
  "InsertField$Value topic.field=t! partition.field=p offset.field=o? timestamp.field=ts static.field=s static.value=x",
  "InsertField$Value static.field=a static.value=x",
  "InsertField$Value static.field=s",
  "InsertField$Value",
  ...["text", "1", "1.5", "true", "2026-01-31"].map(
    (one) => `InsertHeader header=trace value.literal=${one}`,
  ),
  "MaskField$Key fields=id",
  "MaskField$Value fields=a,n",
  "MaskField$Value fields=n replace.null.with.default=false",
  "MaskField$Value fields=day,at,time,list,map",
  "MaskField$Value fields=bytes",
  "MaskField$Value fields=in",
  "MaskField$Value fields=a replacement=12",
  "MaskField$Value fields=a replacement=***",
  "MaskField$Value fields=list replacement=12",
  "RegexRouter regex=(.*)\\.(.*) replacement=$2-$1",
  "RegexRouter regex=shop replacement=x",
  "RegexRouter regex=shop\\.(?<table>\\w+) replacement=\\$${table}$0",
  "RegexRouter regex=(.*) replacement=$2",
  "RegexRouter regex=( replacement=x",
  "ReplaceField$Key renames=id:key",
  "ReplaceField$Value exclude=a,d renames=n:m",
  "ReplaceField$Value include=a,n renames=a:n,n:a replace.null.with.default=false",
  "ReplaceField$Value renames=a",
  "SetSchemaMetadata$Key schema.name=Key",
  "SetSchemaMetadata$Value schema.name=my.Order schema.version=7",
  "SetSchemaMetadata$Value",
  ...["unix", "Date", "Time", "Timestamp", "string"].flatMap((type) =>
    ["", " field=at"].map(
      (field) =>
        `TimestampConverter$Value target.type=${type} format=yyyy-MM-dd'T'HH:mm:ss.SSSXXX${field}`,
    ),
  ),
  ...["seconds", "microseconds", "nanoseconds"].map(
    (unit) => `TimestampConverter$Value field=at target.type=unix unix.precision=${unit}`,
  ),
  "TimestampConverter$Value field=at target.type=Timestamp unix.precision=microseconds",
  "TimestampConverter$Value field=day target.type=string format=EEE,dd_MMM_yy_hh:mm_a_Z_z_D''EEEE'o''c'MMMM",
  "TimestampConverter$Value target.type=unix format=yyyyMMdd",
  "TimestampConverter$Value target.type=string",
  "TimestampConverter$Value target.type=string format=bad-format",
  "TimestampRouter",
  "TimestampRouter topic.format=${timestamp}.${topic}$1 timestamp.format=yyyy-MM-dd-HH",
  "ValueToKey fields=a,n",
  "ValueToKey fields=n replace.null.with.default=false",
  "ExtractNewRecordState",
  ...["drop", "tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"].map(
    (mode) => `ExtractNewRecordState delete.tombstone.handling.mode=${mode}`,
  ),
  "ExtractNewRecordState delete.tombstone.handling.mode=rewrite add.fields=op,table,source.ts_ms,lsn:at",
  "ExtractNewRecordState delete.tombstone.handling.mode=rewrite-with-tombstone add.headers=op add.headers.prefix=x",
  "ExtractNewRecordState delete.tombstone.handling.mode=rewrite replace.null.with.default=false",
  "ExtractNewRecordState add.fields=before.name",
  "ExtractNewRecordState add.fields=ts_ms add.fields.prefix= add.headers=table route.by.field=name",
];

export interface Case {
  readonly config: RawConfig;
  readonly key: string | null;
  readonly value: string | null;
}

/** Topic, key, value, and each header; null: it was dropped. */
export type Answer = "refused" | null | (string | null)[];

export function caseOf(configuration: string, record: string): Case {
  const [name, ...pairs] = configuration.split(" ");
  const isBare = name === "" || name === "-";
  const config: Record<string, string> = { "key.converter": "json", "value.converter": "json" };
  const home = name.startsWith("ExtractNew") ? "io.debezium" : "org.apache.kafka.connect";
  if (!isBare)
    Object.assign(config, {
      transforms: "t",
      "transforms.t.type": `${home}.transforms.${name}`,
      // Else the converter puts defaults in, and hides whether the transform does.
      "value.converter.replace.null.with.default": "false",
    });
  for (const [key, value] of pairs.map((pair) => pair.split("=")))
    config[(isBare ? "value.converter." : "transforms.t.") + key] = value;
  const id = '{"type":"struct","fields":[{"type":"int32","field":"id"}]}';
  const key = `{"schema":${record.startsWith("plain") ? "null" : id},"payload":{"id":7}}`;
  return { config, key, value: records[record] };
}

export async function ourAnswer({ config, key, value }: Case): Promise<Answer> {
  try {
    const [keys, values] = [await converterOf("key", config), await converterOf("value", config)];
    const [ofKey, ofValue] = [keys.decode("", key) as Typed, values.decode("", value) as Typed];
    const place = { topic: "shop.orders", partition: 3 };
    const record = chainOf(config).apply({
      ...place,
      origin: { ...place, offset: 42 },
      timestamp: 1_767_225_600_123,
      key: ofKey.value,
      keySchema: ofKey.schema,
      value: ofValue.value,
      valueSchema: ofValue.schema,
      headers: [{ key: "trace", value: "t-1" }],
    });
    if (record === null) return null;
    const headers = record.headers.map((header) => headerConverterOf(config).encode(header));
    return [
      record.topic,
      keys.encode("", record.keySchema, record.key) as string,
      values.encode("", record.valueSchema, record.value) as string,
      ...headers.map(([name, text]: [string, Wire]) => `${name}=${text as string}`),
    ];
  } catch (thrown) {
    if (thrown instanceof DataError || thrown instanceof ConfigError) return "refused";
    throw thrown;
  }
}

/** Byte for byte where there is a schema. Without one, the order of members and 1.0 beside 1 do not count. */
export function comparable(answer: Answer, { config }: Case): string {
  const isPlain = (text: string | null): text is string =>
    text !== null &&
    (text.startsWith('{"schema":null') ||
      (/^[{[]/.test(text) && "value.converter.schemas.enable" in config));
  if (!Array.isArray(answer)) return String(answer);
  return JSON.stringify(
    answer.map((text) => (isPlain(text) ? sorted(text) : text && withJavaEscapes(text))),
  );
}

function sorted(text: string): unknown {
  return JSON.parse(text, (_name, value: unknown, { source }: { source?: string } = {}) => {
    if (typeof value === "number") return /^-?\d{16,}$/.test(source!) ? source : value;
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

export const digestOf = (text: string): string =>
  text === "refused" ? "-" : Bun.hash.crc32(text).toString(36).slice(-4);
