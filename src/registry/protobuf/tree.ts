// The syntax tree of a .proto file: what was written, without comments and spacing. The canonical text is printed from it,
// because a descriptor forgets how types and options were spelled.
//
//   text --parse--> tree --describe, link--> FileDescriptorProto
//   text <--print-- tree <-----decompile---- FileDescriptorProto

import { Buffer } from "node:buffer";

export interface FileNode extends Scope {
  /** "proto2", "proto3" or an edition's year; absent means proto2. */
  syntax?: string;
  package?: string;
  imports: { readonly path: string; readonly modifier?: string }[];
  services: ServiceNode[];
}

/** What both a file and a message may declare. */
export interface Scope {
  options: Option[];
  /** In the order of the text, with the bodies of groups and the entries of maps: as protoc lists them. */
  messages: MessageNode[];
  enums: EnumNode[];
  extends: { readonly extendee: string; readonly fields: FieldNode[] }[];
}

export interface MessageNode extends Scope {
  name: string;
  /** Declared by a map or group field, and printed with that field. */
  isImplied?: boolean;
  /** Those of oneofs too. */
  fields: FieldNode[];
  oneofs: OneofNode[];
  /** One list for each statement. */
  reserved: (Range | string)[][];
  extensions: { readonly ranges: Range[]; readonly options: Option[] }[];
}

export interface FieldNode {
  label?: string;
  type: string;
  name: string;
  number: number;
  /** With `default` and `json_name`. */
  options: Option[];
  oneof?: OneofNode;
  mapEntry?: MessageNode;
  group?: MessageNode;
}

export interface OneofNode {
  name: string;
  options: Option[];
}

export interface EnumNode {
  name: string;
  options: Option[];
  values: { readonly name: string; readonly number: number; options: Option[] }[];
  reserved: (Range | string)[][];
}

export interface ServiceNode {
  name: string;
  options: Option[];
  methods: {
    readonly name: string;
    readonly input: Parameter;
    readonly output: Parameter;
    options: Option[];
  }[];
}

export interface Parameter {
  readonly type: string;
  readonly isStream: boolean;
}

/** Both ends inclusive. */
export interface Range {
  readonly min: number;
  readonly max: number;
}

export interface Option {
  /** Such as `packed` or `(confluent.field_meta).tags`; inside a message value, an extension is `[its.name]`. */
  readonly name: string;
  readonly value: Value;
}

export type Value =
  /** A number or an identifier, with its sign. */
  | { readonly kind: "word"; readonly text: string }
  | { readonly kind: "string"; readonly bytes: Buffer }
  | { readonly kind: "list"; readonly items: readonly Value[] }
  | { readonly kind: "message"; readonly fields: readonly Option[] };

export const fieldNumberMax = 2 ** 29 - 1;
export const enumNumberMax = 2 ** 31 - 1;

export const emptyScope = (): Scope => ({ options: [], messages: [], enums: [], extends: [] });

export function emptyMessage(name: string): MessageNode {
  return { ...emptyScope(), name, fields: [], oneofs: [], reserved: [], extensions: [] };
}

export const stringValue = (text: string): Value => ({ kind: "string", bytes: Buffer.from(text) });

/** Every message in a scope, nested ones too. */
export function messagesIn(scope: Scope): MessageNode[] {
  return scope.messages.flatMap((message) => [message, ...messagesIn(message)]);
}

/** Everything in a file that can have options, but for extension ranges. */
export function optionHolders(file: FileNode): { options: Option[] }[] {
  const messages = messagesIn(file);
  const scopes = [file, ...messages];
  return [
    ...scopes,
    ...messages.flatMap((message) => [...message.fields, ...message.oneofs]),
    ...scopes.flatMap((scope) => scope.extends.flatMap(({ fields }) => fields)),
    ...scopes.flatMap((scope) => scope.enums.flatMap((node) => [node, ...node.values])),
    ...file.services.flatMap((service) => [service, ...service.methods]),
  ];
}

/** protoc's default for a field's name in JSON: order_id becomes orderId. */
export function jsonNameOf(name: string): string {
  return name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase());
}

/** The name of the message that a map field implies: by_id has ByIdEntry. */
export const entryNameOf = (field: string): string => `${jsonNameOf(`_${field}`)}Entry`;
