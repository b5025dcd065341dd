// Inline tags of messages and fields: `tags` in the options (confluent.message_meta) and (confluent.field_meta).

import { InvalidSchema, type TagEdit } from "../format.ts";
import { stringValue, type FileNode, type MessageNode, type Option, type Value } from "./tree.ts";

const metaPath = "confluent/meta.proto";

/** Changes `file`. A path is `Outer.Inner.field`, with or without the package; `InvalidSchema` if it leads nowhere. */
export function editTags(file: FileNode, edit: TagEdit): void {
  const holder = find(file, edit);
  if (holder === undefined)
    throw new InvalidSchema(`Cannot tag ${edit.entityPath}: the schema has nothing of that name`);
  const name =
    edit.entityType === "sr_field" ? "(confluent.field_meta)" : "(confluent.message_meta)";
  const meta = holder.options.flatMap((option) => {
    if (option.name.startsWith(`${name}.`))
      return [{ ...option, name: option.name.slice(name.length + 1) }];
    return option.name === name && option.value.kind === "message" ? option.value.fields : [];
  });
  const old = meta.flatMap((field) => (field.name === "tags" ? stringsOf(field.value) : []));
  const tags = [...new Set([...old, ...edit.add]).difference(new Set(edit.remove))];
  const fields = meta.filter((field) => field.name !== "tags");
  if (tags.length > 0)
    fields.push({ name: "tags", value: { kind: "list", items: tags.map(stringValue) } });
  holder.options = holder.options.filter((option) => !option.name.startsWith(name));
  if (fields.length === 0) return;
  holder.options.push({ name, value: { kind: "message", fields } });
  if (!file.imports.some(({ path }) => path === metaPath)) file.imports.push({ path: metaPath });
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
