// Protobuf as a format of the registry. tree.ts shows how the parts fit together.

import { Buffer } from "node:buffer";

import { toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";

import type { Format } from "../format.ts";
import { explain } from "./changes.ts";
import { changesBetween } from "./compare.ts";
import { link, type ProtobufSchema } from "./link.ts";
import { normalize } from "./normalize.ts";
import { isCustom, plainName } from "./options.ts";
import { parseFile } from "./parse.ts";
import { printFile } from "./print.ts";
import { editTags, entitiesIn } from "./tags.ts";
import { messagesIn, optionHolders, type FileNode } from "./tree.ts";
import { validate } from "./validate.ts";

export const protobuf = {
  parse: link,
  validate,
  canonical: ({ tree }) => printFile(tree),
  normalized: (schema) => printFile(normalize(schema)),
  formatted({ tree, file }, format) {
    if (format === "serialized")
      return Buffer.from(toBinary(FileDescriptorProtoSchema, file.proto)).toString("base64");
    return format === "ignore_extensions" ? printChanged(tree, removeExtensions) : undefined;
  },
  compare: ({ reader, writer }, options) =>
    explain(changesBetween({ reader: reader.file, writer: writer.file }), options),
  fieldNames: ({ tree }) => tree.messages.flatMap(({ fields }) => fields.map(({ name }) => name)),
  entities: ({ tree }) => entitiesIn(tree),
  tagged: ({ tree }, edits) =>
    printChanged(tree, (copy) => edits.forEach((edit) => editTags(copy, edit))),
} satisfies Format<ProtobufSchema>;

function printChanged(tree: FileNode, change: (copy: FileNode) => void): string {
  const copy = parseFile(printFile(tree));
  change(copy);
  return printFile(copy);
}

/** Extensions, their ranges, and custom options other than Confluent's. */
function removeExtensions(file: FileNode): void {
  file.extends = [];
  for (const message of messagesIn(file)) Object.assign(message, { extends: [], extensions: [] });
  for (const holder of optionHolders(file))
    holder.options = holder.options.filter(
      (option) => !isCustom(option) || plainName(option).startsWith("(confluent."),
    );
}
