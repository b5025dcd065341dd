// Reads a schema with all that it imports, from text or from descriptors, and links the files.

import { Buffer } from "node:buffer";

import {
  create,
  createFileRegistry,
  fromBinary,
  type DescFile,
  type DescMessage,
  type FileRegistry,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import {
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";

import { InvalidSchema, type SchemaSource } from "../format.ts";
import { WorkLimit } from "../work-limit.ts";
import { builtIn } from "./built-in.ts";
import { decompile } from "./decompile.ts";
import { describe, type Described } from "./describe.ts";
import { isCustom, optionsOf, setOption, type OptionOwner } from "./options.ts";
import { parseFile } from "./parse.ts";
import { printFile } from "./print.ts";
import type { FileNode, Option } from "./tree.ts";

export interface ProtobufSchema {
  readonly tree: FileNode;
  readonly file: DescFile;
  /** The file and all that it imports. */
  readonly registry: FileRegistry;
  /**
   * Options that stand in the text but not in the descriptor, since no import defines them or their value does not fit.
   * They are no reason to refuse a schema: they do not change its data, and people leave out what only a code generator needs.
   */
  readonly uninterpreted: ReadonlyMap<OptionOwner, readonly Option[]>;
}

/** The name that Confluent gives a schema's own file. */
const rootName = "default";

/** Throws `InvalidSchema`. Only the references that are imported are read, each once. */
export function link(source: SchemaSource): ProtobufSchema {
  try {
    return new Linker(source).link(source.text);
  } catch (cause) {
    if (cause instanceof InvalidSchema || !(cause instanceof Error)) throw cause;
    // The library throws plain errors for descriptors that make no sense.
    throw new InvalidSchema(`Cannot read the Protobuf schema: ${cause.message}`, { cause });
  }
}

/** It names the file at fault, so those that import it add nothing. */
class InvalidImport extends InvalidSchema {}

class Linker {
  readonly #references: ReadonlyMap<string, string>;
  /** Each after those that it imports. */
  readonly #files = new Map<string, FileDescriptorProto>();
  readonly #begun = new Set([rootName]);
  readonly #uninterpreted = new Map<OptionOwner, Option[]>();
  readonly #limit = new WorkLimit("read the schema");

  constructor({ references }: SchemaSource) {
    this.#references = new Map(references.map(({ name, text }) => [name, text]));
  }

  link(text: string): ProtobufSchema {
    const tree = parseFile(this.#sourceText(text));
    const described = this.#describe(tree, rootName);
    const linked = this.#registryWith(described.proto);
    this.#setOptions(described, linked);
    return {
      tree,
      registry: linked,
      file: linked.getFile(rootName)!,
      uninterpreted: this.#uninterpreted,
    };
  }

  /** No .proto text is also base64: every statement has a semicolon or a brace. */
  #sourceText(text: string): string {
    if (!/^[\w+/-]+=*$/.test(text.trim())) return text;
    const proto = fromBinary(FileDescriptorProtoSchema, Buffer.from(text, "base64"));
    if (proto.$unknown?.length)
      throw new InvalidSchema(
        "The schema is neither .proto text nor a FileDescriptorProto in base64",
      );
    for (const path of proto.dependency) this.#import(path);
    // Under an import's name it would hide that file from avoidInheritedNames().
    proto.name = rootName;
    const registry = this.#registryWith(proto);
    return printFile(decompile(proto, (owner) => optionsOf(owner, registry)));
  }

  #describe(tree: FileNode, name: string): Described {
    const visible = new Set(tree.imports.map(({ path }) => this.#import(path)));
    for (const file of visible)
      for (const index of file.publicDependency) visible.add(this.#import(file.dependency[index]));
    const described = describe(tree, visible);
    described.proto.name = name;
    this.#setOptions(described);
    return described;
  }

  #import(path: string): FileDescriptorProto {
    const known = this.#files.get(path);
    if (known) return known;
    if (this.#begun.has(path)) throw new InvalidSchema(`Cannot import ${path}: it imports itself`);
    this.#begun.add(path);
    const found = this.#references.get(path) ?? builtIn(path);
    if (found === undefined)
      throw new InvalidSchema(
        `Cannot import ${path}: register it, and add a reference of that name to the schema`,
      );
    const proto =
      typeof found === "string"
        ? this.#limit.nested(() => this.#describeImport(found, path))
        : found;
    for (const dependency of proto.dependency) this.#import(dependency);
    this.#files.set(path, proto);
    return proto;
  }

  #describeImport(text: string, path: string): FileDescriptorProto {
    try {
      return this.#describe(parseFile(this.#sourceText(text)), path).proto;
    } catch (cause) {
      if (cause instanceof InvalidImport || !(cause instanceof Error)) throw cause;
      throw new InvalidImport(`In the imported ${path}: ${cause.message}`, { cause });
    }
  }

  /** Without a registry the standard options, which linking needs; with one the custom options, which need linking. */
  #setOptions({ sites, symbols }: Described, registry?: FileRegistry): void {
    const known = { symbols, registry, limit: this.#limit };
    for (const site of sites) {
      const due = site.options.filter((option) => isCustom(option) === (registry !== undefined));
      const left = due.flatMap((option) => setOption(site, option, known));
      if (left.length > 0)
        this.#uninterpreted.set(site.owner, [
          ...(this.#uninterpreted.get(site.owner) ?? []),
          ...left,
        ]);
    }
  }

  #registryWith(proto: FileDescriptorProto): FileRegistry {
    const registry = createFileRegistry(
      create(FileDescriptorSetSchema, { file: [...this.#files.values(), proto] }),
    );
    avoidInheritedNames(registry);
    return registry;
  }
}

/**
 * The library merges a message into whatever a plain object has under the field's name, also by inheritance: `constructor`
 * leads to Object.prototype. The registry lists only one type of each name, and a file none within the entry of a map.
 */
function avoidInheritedNames(linked: FileRegistry): void {
  const types = new Set(linked);
  for (const file of linked.files) for (const type of nestedTypes(file)) types.add(type);
  for (const type of types)
    if (type.kind === "message") {
      separateProperties(type);
      for (const { message } of type.fields) if (message) types.add(message);
    } else if (type.kind === "extension") {
      if (type.typeName in Object.prototype)
        throw new InvalidSchema(`Cannot name an extension ${type.typeName} outside a package`);
      if (type.message) types.add(type.message);
    }
}

/** Gives each member a property that is neither inherited nor another's: the library keeps line_1 and line1 in one. */
function separateProperties({ fields, oneofs }: DescMessage): void {
  const taken = new Set<string>();
  for (const member of [...fields, ...oneofs]) {
    if (taken.has(member.localName) || member.localName in Object.prototype)
      Object.assign(member, { localName: `#${member.name}` });
    taken.add(member.localName);
  }
}
