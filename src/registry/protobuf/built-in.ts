// The files that a schema may import without a reference, because Confluent's serializers do not register them: Protobuf's
// well-known types, Google's common types, and Confluent's own. Only names, types and numbers stand here.

import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import * as pb from "@bufbuild/protobuf/wkt";

const wellKnown = [
  pb.file_google_protobuf_any,
  pb.file_google_protobuf_api,
  pb.file_google_protobuf_descriptor,
  pb.file_google_protobuf_duration,
  pb.file_google_protobuf_empty,
  pb.file_google_protobuf_field_mask,
  pb.file_google_protobuf_source_context,
  pb.file_google_protobuf_struct,
  pb.file_google_protobuf_timestamp,
  pb.file_google_protobuf_type,
  pb.file_google_protobuf_wrappers,
  pb.file_google_protobuf_cpp_features,
  pb.file_google_protobuf_go_features,
  pb.file_google_protobuf_java_features,
];

/** Numbers a list with commas: "int32 a, int32 b" gives "int32 a = 1; int32 b = 2;". */
const numbered = (list: string, first = 1): string =>
  list
    .split(",")
    .map((item, index) => `${item} = ${first + index};`)
    .join("");
const uses = (name: string): string => `import "google/protobuf/${name}.proto";`;

const googleTypes = {
  calendar_period: `enum CalendarPeriod { ${numbered("CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR", 0)} }`,
  color: `${uses("wrappers")}
    message Color { ${numbered("float red, float green, float blue, google.protobuf.FloatValue alpha")} }`,
  date: `message Date { ${numbered("int32 year, int32 month, int32 day")} }`,
  datetime: `${uses("duration")}
    message DateTime {
      ${numbered("int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos")}
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    message TimeZone { string id = 1; string version = 2; }`,
  dayofweek: `enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0;
    ${numbered("MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY")} }`,
  decimal: "message Decimal { string value = 1; }",
  expr: `message Expr { ${numbered("string expression, string title, string description, string location")} }`,
  fraction: "message Fraction { int64 numerator = 1; int64 denominator = 2; }",
  interval: `${uses("timestamp")}
    message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2; }`,
  latlng: "message LatLng { double latitude = 1; double longitude = 2; }",
  localized_text: "message LocalizedText { string text = 1; string language_code = 2; }",
  money: `message Money { ${numbered("string currency_code, int64 units, int32 nanos")} }`,
  month: `enum Month { MONTH_UNSPECIFIED = 0;
    ${numbered("JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, SEPTEMBER, OCTOBER, NOVEMBER, DECEMBER")} }`,
  phone_number: `message PhoneNumber {
      message ShortCode { string region_code = 1; string number = 2; }
      oneof kind { string e164_number = 1; ShortCode short_code = 2; }
      string extension = 3;
    }`,
  postal_address: `message PostalAddress {
    ${numbered(`int32 revision, string region_code, string language_code, string postal_code, string sorting_code,
      string administrative_area, string locality, string sublocality, repeated string address_lines,
      repeated string recipients, string organization`)} }`,
  quaternion: `message Quaternion { ${numbered("double x, double y, double z, double w")} }`,
  timeofday: `message TimeOfDay { ${numbered("int32 hours, int32 minutes, int32 seconds, int32 nanos")} }`,
};

const meta = `package confluent; ${uses("descriptor")}
  message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
  message Rule { ${numbered("string name, string doc, string expr, string sql")} }
  extend google.protobuf.FileOptions { Meta file_meta = 1088; }
  extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
  extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
  extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
  extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`;
const decimal = `package confluent.type; message Decimal { ${numbered("bytes value, uint32 precision, int32 scale")} }`;
const variant = "package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }";

const texts = new Map<string, string>([
  ...Object.entries(googleTypes).map(
    ([name, text]) => [`google/type/${name}.proto`, `package google.type; ${text}`] as const,
  ),
  ["confluent/meta.proto", meta],
  ["confluent/type/decimal.proto", decimal],
  // The path that Confluent's JavaScript client gives it.
  ["confluent/types/decimal.proto", 'import public "confluent/type/decimal.proto";'],
  ["confluent/type/variant.proto", variant],
]);

/** The text or the (borrowed) descriptor of the file with this import path. */
export function builtIn(path: string): string | FileDescriptorProto | undefined {
  if (texts.has(path)) return `syntax = "proto3"; ${texts.get(path)}`;
  return wellKnown.find(({ proto }) => proto.name === path)?.proto;
}
