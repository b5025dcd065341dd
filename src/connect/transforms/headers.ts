// Kafka's transforms of headers.

import { objectFrom } from "../../bytes/numeric-names.ts";
import { list, oneOf, text, type ConfigOf } from "../config.ts";
import { parseValueText } from "../converters/value-text.ts";
import { memberOf, type ConnectRecord } from "../data.ts";
import { defaultsSetting, define, fieldOf, membersOf, notEmpty, partOf } from "./transform.ts";
import { refuseSetting, schemaChange, withFields, withPart } from "./transform.ts";
import type { Definition, Transform } from "./transform.ts";

export const insertHeader = define(
  {
    header: text({ required: true, doc: "The header's name." }),
    "value.literal": text({ required: true, doc: "Its value." }),
  },
  (settings) => {
    const header = { key: settings.header, ...parseValueText(settings["value.literal"]) };
    return (record: ConnectRecord) => ({ ...record, headers: [...(record.headers ?? []), header] });
  },
);

export const dropHeaders = define(
  { headers: list({ required: true, check: notEmpty, doc: "Names of the headers to drop." }) },
  ({ headers }) =>
    (record: ConnectRecord) => ({
      ...record,
      headers: record.headers?.filter(({ key }) => !headers.includes(key)),
    }),
);

const headerFromSettings = {
  fields: list({ required: true, check: notEmpty, doc: "Fields that become headers." }),
  headers: list({ required: true, check: notEmpty, doc: "Their names, in the same order." }),
  operation: oneOf(["move", "copy"], { required: true, doc: "Whether the fields go or stay." }),
  ...defaultsSetting,
};

export const headerFrom: Definition<Transform> = {
  settings: headerFromSettings,
  sided: true,
  make(settings: ConfigOf<typeof headerFromSettings>, side) {
    const { fields, headers: names } = settings;
    if (fields.length !== names.length) refuseSetting("headers", "must be as many as fields");
    const isKept = (name: string) => !fields.includes(name);
    const narrowed = schemaChange((schema) =>
      withFields(
        schema,
        schema.fields!.filter(({ name }) => isKept(name)),
      ),
    );
    return (record) => {
      const part = partOf(record, side);
      if (part.value === null) return record;
      const members = membersOf(part, settings);
      const added = fields.map((name, index) => ({
        key: names[index],
        schema: part.schema && fieldOf(part.schema, name),
        value: memberOf(members, name),
      }));
      const copied = { ...record, headers: [...(record.headers ?? []), ...added] };
      if (settings.operation === "copy") return copied;
      const value = objectFrom(Object.entries(members).filter(([name]) => isKept(name)));
      return withPart(copied, side, { schema: narrowed(part.schema), value });
    };
  },
};
