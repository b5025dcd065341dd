// Our Protobuf beside `protoc`, which must be on the PATH.
//
//   bun test/registry/beside-protoc.ts [COUNT] [FOLDER...]
//
// For COUNT random files and every .proto file in the folders: both accept or both refuse, and the descriptors are equal;
// protoc's descriptor, registered in base64, is the same schema; and protoc accepts our canonical and normalised text.
// protoc has no compatibility check. For pairs it is asked in another way: what one schema writes, can the other read?

import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { fromBinary, toBinary, toJsonString } from "@bufbuild/protobuf";
import {
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  type DescriptorProto,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";

import { InvalidSchema } from "../../src/registry/format.ts";
import { protobuf } from "../../src/registry/protobuf/format.ts";
import { backward, protoOf } from "./parsed-schemas.ts";
import { constants, randomProto } from "./random-proto.ts";

const [count = "500", ...folders] = process.argv.slice(2);
const scratch = mkdtempSync(join(tmpdir(), "rivulet-protoc-"));
const files = folders.flatMap((folder) =>
  Array.from(new Bun.Glob("**/*.proto").scanSync(folder), (path) => [
    path,
    readFileSync(join(folder, path), "utf8"),
  ]),
);
const tally: Record<string, number> = {};

for (let seed = 1; seed <= Number(count); seed += 1)
  attempt(`seed ${seed}`, () => `random, ${checkFile(randomProto(seed), {})}`);
for (const [path, text] of files)
  attempt(path, () => `real, ${checkFile(text, Object.fromEntries(files))}`);
const types = [...Object.keys(constants), "E"];
for (const writer of types)
  for (const reader of types)
    attempt(`${writer} read as ${reader}`, () => checkPair({ writer, reader }));
rmSync(scratch, { recursive: true });
console.log(tally);

function attempt(name: string, check: () => string): void {
  let outcome = "DIFFERENT";
  try {
    outcome = check();
  } catch (thrown) {
    console.log(`${name}: ${String(thrown).slice(0, 900)}`);
    process.exitCode = 1;
  }
  tally[outcome] = (tally[outcome] ?? 0) + 1;
}

function checkFile(text: string, imports: Record<string, string>): string {
  const theirs = compile(text);
  let ours;
  try {
    ours = protoOf(text, imports);
  } catch (thrown) {
    if (thrown instanceof InvalidSchema && typeof theirs === "string") return "refused by both";
    throw thrown;
  }
  if (typeof theirs === "string") {
    const isOfOptions = theirs
      .trim()
      .split("\n")
      .every((line) => /Option .* is not defined/.test(line));
    ok(isOfOptions && ours.uninterpreted.size > 0, `only protoc refuses: ${theirs}`);
    return "an option is unknown to both, which we allow";
  }
  const { registry, file } = ours;
  // `rpc ... {}` has empty options for protoc, and none for us.
  const plain = (proto: FileDescriptorProto): unknown =>
    JSON.parse(
      toJsonString(FileDescriptorProtoSchema, proto, { registry }).replaceAll(',"options":{}', ""),
    );
  deepStrictEqual(
    plain(file.proto),
    plain({ ...theirs, messageType: entriesLast(theirs.messageType) }),
  );
  const registered = protoOf(
    Buffer.from(toBinary(FileDescriptorProtoSchema, theirs)).toString("base64"),
    imports,
  );
  equal(protobuf.normalized(registered), protobuf.normalized(ours));
  for (const printed of [protobuf.canonical(ours), protobuf.normalized(ours)]) {
    const again = compile(printed);
    if (typeof again === "string") throw new Error(`protoc refuses our text: ${again}`);
  }
  return "equal descriptors";
}

/** Our order of nested messages (describe.ts). */
function entriesLast(messages: DescriptorProto[]): DescriptorProto[] {
  return messages
    .map((message) => ({ ...message, nestedType: entriesLast(message.nestedType) }))
    .sort((a, b) => Number(a.options?.mapEntry === true) - Number(b.options?.mapEntry === true));
}

/** The value 1 survives exactly where the types are called compatible. */
function checkPair({ writer, reader }: { writer: string; reader: string }): string {
  // Both ways, because every number but 0 reads as true.
  const survives = [
    [writer, reader],
    [reader, writer],
  ].every(([from, to]) => {
    const written = protoc(withField(from), ["--encode=M"], Buffer.from(one(from)));
    ok(written.success);
    return protoc(withField(to), ["--decode=M"], written.stdout).stdout.toString() === one(to);
  });
  equal(
    protobuf.compare(
      { writer: protoOf(withField(writer)), reader: protoOf(withField(reader)) },
      backward,
    ).length === 0,
    survives,
  );
  return `pairs, ${survives ? "compatible" : "incompatible"} for both`;
}

function withField(type: string): string {
  return `syntax = "proto3"; message M { ${type} f = 1; } enum E { ZERO = 0; ONE = 1; }`;
}

function one(type: string): string {
  return `f: ${{ bool: "true", string: '"1"', bytes: '"1"', E: "ONE" }[type] ?? 1}\n`;
}

/** The descriptor, or protoc's complaint. */
function compile(text: string): FileDescriptorProto | string {
  const out = join(scratch, "out");
  const { success, stderr } = protoc(text, ["--retain_options", `-o${out}`]);
  return success
    ? fromBinary(FileDescriptorSetSchema, readFileSync(out)).file[0]
    : stderr.toString();
}

function protoc(text: string, flags: string[], stdin?: Buffer) {
  writeFileSync(join(scratch, "default"), text);
  return Bun.spawnSync(
    ["protoc", ...[scratch, ...folders].map((folder) => `-I${folder}`), ...flags, "default"],
    { stdin },
  );
}
