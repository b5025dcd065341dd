// Inline tags of messages and fields: `tags` in the options (confluent.message_meta) and (confluent.field_meta).

import { InvalidSchema, type TagEdit, type TaggedEntity } from "../format.ts";
import { plainName } from "./options.ts";
import { stringValue, type FileNode, type MessageNode, type Option, type Value } from "./tree.ts";

const metaPath = "confluent/meta.proto";
const metaOptions = { sr_record: "(confluent.message_meta)", sr_field: "(confluent.field_meta)" };

export function* entitiesIn(
  { messages }: FileNode | MessageNode,
  prefix = "",
): Iterable<TaggedEntity> {
  for (const message of messages) {
    const path = prefix + message.name;
    yield entityOf("sr_record", path, message.options);
    for (const { name, options } of message.fields)
      yield entityOf("sr_field", `${path}.${name}`, options);
    yield* entitiesIn(message, `${path}.`);
  }
}

/** Changes `file`. A path is `Outer.Inner.field`, with or without the package; `InvalidSchema` if it leads nowhere. */
export function editTags(file: FileNode, edit: TagEdit): void {
  const holder = find(file, edit);
  if (holder === undefined)
    throw new InvalidSchema(`Cannot tag ${edit.entityPath}: the schema has nothing of that name`);
  const name = metaOptions[edit.entityType];
  const meta = metaOf(holder.options, name);
  const tags = [...new Set([...tagsOf(meta), ...edit.add]).difference(new Set(edit.remove))];
  const fields = meta.filter((field) => field.name !== "tags");
  if (tags.length > 0)
    fields.push({ name: "tags", value: { kind: "list", items: tags.map(stringValue) } });
  holder.options = holder.options.filter((option) => !plainName(option).startsWith(name));
  if (fields.length === 0) return;
  holder.options.push({ name, value: { kind: "message", fields } });
  if (!file.imports.some(({ path }) => path === metaPath)) file.imports.push({ path: metaPath });
}

function entityOf(
  entityType: TaggedEntity["entityType"],
  entityPath: string,
  options: readonly Option[],
): TaggedEntity {
  return { entityType, entityPath, tags: tagsOf(metaOf(options, metaOptions[entityType])) };
}

/** The fields of the option `name`, whether it is set whole or field by field. */
function metaOf(options: readonly Option[], name: string): Option[] {
  return options.flatMap((option) => {
    const written = plainName(option);
    if (written.startsWith(`${name}.`))
      return [{ ...option, name: written.slice(name.length + 1) }];
    return written === name && option.value.kind === "message" ? option.value.fields : [];
  });
}

function tagsOf(meta: readonly Option[]): string[] {
  return meta.flatMap(({ name, value }) => (name === "tags" ? stringsOf(value) : []));
}

function find(
  file: FileNode,
  { entityPath, entityType }: TagEdit,
): { options: Option[] } | undefined {
  const path = entityPath.replace(/^\./, "");
  const prefix = `${file.package ?? ""}.`;
  const names = (path.startsWith(prefix) ? path.slice(prefix.length) : path).split(".");
  const fieldName = entityType === "sr_field" ? names.pop() : undefined;
  let message: MessageNode | undefined;
  for (const name of names) {
    if (fieldName !== undefined && message?.oneofs.some((oneof) => oneof.name === name)) continue;
    message = (message ?? file).messages.find((nested) => nested.name === name);
    if (message === undefined) return undefined;
  }
  return fieldName === undefined ? message : message?.fields.find(({ name }) => name === fieldName);
}

function stringsOf(value: Value): string[] {
  if (value.kind === "list") return value.items.flatMap(stringsOf);
  return value.kind === "string" ? [value.bytes.toString()] : [];
}
