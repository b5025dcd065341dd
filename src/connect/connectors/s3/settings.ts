// The S3 sink's settings, by the names of Confluent's.

import { urlFault } from "../../../outbound.ts";
import {
  faultOf,
  int,
  list,
  oneOf,
  oneOfClasses,
  password,
  text,
  verbatim,
  type ConfigOf,
} from "../../config.ts";
import type { SinkContext } from "../../plugin.ts";
import { authoritySetting, timeoutSetting } from "../../remote.ts";
import { offsetsOf, timePattern } from "../../time-pattern.ts";

const importance = "LOW";
const matching = (form: RegExp, wanted: string) => (given: string) =>
  form.test(given) ? null : `must be ${wanted}`;

export const settings = {
  "s3.bucket.name": text({
    required: true,
    check: matching(/^[a-z\d][\w.-]*$/, "a bucket's name"),
    doc: "The bucket, which must exist.",
  }),
  "s3.region": text({
    default: "us-east-1",
    check: matching(/^[\w-]+$/, "a region's name"),
    doc: "Its region.",
  }),
  "store.url": text({
    check: urlFault,
    doc: "Of a store other than Amazon's, such as https://minio.example.com:9000.",
  }),
  "aws.access.key.id": text({ required: true, doc: "The nodes' own credentials are never used." }),
  "aws.secret.access.key": password({ required: true, doc: "Of that key." }),
  "aws.session.token": password({ importance, doc: "Of a temporary key." }),
  "topics.dir": text({ default: "topics", doc: "Before every object's name." }),
  "format.class": oneOfClasses(["Json", "Avro", "Parquet", "ByteArray"], /Format$/, {
    default: "Json",
    importance: "HIGH",
    doc: "Json is one value a line.",
  }),
  "flush.size": int({
    min: 1,
    importance: "HIGH",
    doc: "A partition's files are stored when they hold so many records.",
  }),
  "rotate.schedule.interval.ms": int({
    min: -1,
    doc: "And at each multiple of this time after midnight. Default: 60000 without flush.size, else never.",
  }),
  "rotate.interval.ms": int({
    default: -1,
    min: -1,
    doc: "And when a record's time is this far behind the first one's.",
  }),
  "partitioner.class": oneOfClasses(
    ["Default", "Field", "TimeBased", "Daily", "Hourly"],
    /Partitioner$/,
    {
      default: "Default",
      doc: "What names a record's folder: its partition, its fields, or its time.",
    },
  ),
  "partition.field.name": list({ doc: "For Field." }),
  "path.format": text({
    check: (given) => faultOf(() => timePattern(given)),
    doc: "For TimeBased, such as 'year'=YYYY/'month'=MM.",
  }),
  "partition.duration.ms": int({
    default: -1,
    min: -1,
    doc: "For TimeBased: times are rounded down to this.",
  }),
  timezone: text({
    default: "UTC",
    check: (given) => faultOf(() => offsetsOf(given)),
    doc: "Of folders and the schedule.",
  }),
  "timestamp.extractor": oneOf(["Record", "RecordField", "Wallclock"], {
    default: "Record",
    doc: "Which time counts. With Wallclock, a crash may store records twice.",
  }),
  "timestamp.field": text({ default: "timestamp", doc: "For RecordField; a.b is b within a." }),
  "s3.compression.type": oneOf(["none", "gzip"], {
    default: "none",
    doc: "For Json and ByteArray.",
  }),
  "avro.codec": oneOf(["null", "deflate", "snappy"], {
    default: "null",
    importance,
    doc: "For Avro.",
  }),
  "parquet.codec": oneOf(["snappy", "gzip", "zstd", "none"], {
    default: "snappy",
    importance,
    doc: "For Parquet.",
  }),
  "json.decimal.format": oneOf(["BASE64", "NUMERIC"], {
    default: "BASE64",
    importance,
    doc: "For Json.",
  }),
  "format.bytearray.extension": text({ default: ".bin", importance, doc: "For ByteArray." }),
  "format.bytearray.separator": verbatim({
    default: "\\n",
    importance,
    doc: "For ByteArray: behind each value, with JSON's escapes.",
  }),
  "behavior.on.null.values": oneOf(["ignore", "fail"], {
    default: "ignore",
    doc: "What a tombstone does.",
  }),
  "file.delim": text({ default: "+", importance, doc: "Between the parts of a file's name." }),
  "filename.offset.zero.pad.width": int({
    default: 10,
    min: 0,
    max: 20,
    importance,
    doc: "Digits of the offset in it.",
  }),
  "s3.ssea.name": oneOf(["AES256", "aws:kms"], { importance, doc: "Encryption by the store." }),
  "s3.sse.kms.key.id": text({ importance, doc: "For aws:kms." }),
  "s3.acl.canned": text({ importance, doc: "Such as bucket-owner-full-control." }),
  "ssl.ca.location": authoritySetting,
  "s3.request.timeout.ms": timeoutSetting(120_000),
};

export type S3Settings = ConfigOf<typeof settings>;
export type S3Context = SinkContext<S3Settings>;
