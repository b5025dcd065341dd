// The names that a file declares or imports, and protoc's rule for finding one from inside a scope.

import type {
  DescriptorProto,
  EnumDescriptorProto,
  FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";

import { InvalidSchema } from "../format.ts";

export type SymbolKind =
  | "package"
  | "message"
  | "enum"
  | "enum value"
  | "field"
  | "oneof"
  | "extension"
  | "service"
  | "method";

export const qualify = (scope: string, name: string): string =>
  scope === "" ? name : `${scope}.${name}`;

export class Symbols {
  readonly #kinds = new Map<string, SymbolKind>();

  /** Throws `InvalidSchema` if the files declare a name twice. */
  constructor(files: Iterable<FileDescriptorProto>) {
    for (const file of files) {
      const scope = file.package;
      if (scope !== "")
        scope.split(".").reduce((outer, name) => this.#add(outer, { name }, "package"), "");
      this.#addTypes(scope, file.messageType, file.enumType);
      for (const extension of file.extension) this.#add(scope, extension, "extension");
      for (const service of file.service) {
        const inner = this.#add(scope, service, "service");
        for (const method of service.method) this.#add(inner, method, "method");
      }
    }
  }

  kindOf(fullName: string): SymbolKind | undefined {
    return this.#kinds.get(fullName);
  }

  /**
   * The full name, without a leading dot, of what `name` means in `scope`. The innermost scope that has the first part of
   * a dotted name decides, even if the rest is not there.
   */
  find(
    name: string,
    { scope, kinds }: { readonly scope: string; readonly kinds: readonly SymbolKind[] },
  ): string | undefined {
    const is = (fullName: string, wanted = kinds) =>
      wanted.some((kind) => kind === this.kindOf(fullName));
    if (name.startsWith(".")) return is(name.slice(1)) ? name.slice(1) : undefined;
    const [first] = name.split(".", 1);
    for (let outer = scope; ; outer = outer.slice(0, Math.max(0, outer.lastIndexOf(".")))) {
      if (is(qualify(outer, name))) return qualify(outer, name);
      const isHidden =
        first !== name && is(qualify(outer, first), ["package", "message", "enum", "service"]);
      if (isHidden || outer === "") return undefined;
    }
  }

  #addTypes(scope: string, messages: DescriptorProto[], enums: EnumDescriptorProto[]): void {
    for (const message of messages) {
      const inner = this.#add(scope, message, "message");
      for (const field of message.field) this.#add(inner, field, "field");
      for (const oneof of message.oneofDecl) this.#add(inner, oneof, "oneof");
      for (const extension of message.extension) this.#add(inner, extension, "extension");
      this.#addTypes(inner, message.nestedType, message.enumType);
    }
    for (const node of enums) {
      this.#add(scope, node, "enum");
      for (const value of node.value) this.#add(scope, value, "enum value");
    }
  }

  #add(scope: string, { name }: { readonly name: string }, kind: SymbolKind): string {
    const fullName = qualify(scope, name);
    // Every lookup walks through the parts of its scope. protoc allows a package 511 characters.
    if (fullName.length > 1024 || (kind === "package" && fullName.split(".").length > 32))
      throw new InvalidSchema(
        `The name ${fullName.slice(0, 60)}... is too long: at most 1024 characters, and 32 parts in a package`,
      );
    const known = this.kindOf(fullName);
    if (known !== undefined && (known !== "package" || kind !== "package")) {
      const hint =
        kind === "enum value"
          ? ": the values of an enum share the scope that the enum stands in"
          : "";
      throw new InvalidSchema(`${fullName} is defined twice${hint}`);
    }
    this.#kinds.set(fullName, kind);
    return fullName;
  }
}
