// Runs Confluent's cases of schema pairs, which are not ours to ship: the same verdicts, kinds of change and paths.
//
//   bun test/registry/schema-cases.ts FOLDER
//
// FOLDER holds the test resources of confluentinc/schema-registry as json-schema-*.json and protobuf-*.json.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { changesBetween as jsonChanges } from "../../src/registry/json-schema/compare.ts";
import { jsonSchema } from "../../src/registry/json-schema/format.ts";
import { changesBetween as protobufChanges } from "../../src/registry/protobuf/compare.ts";
import { protobuf } from "../../src/registry/protobuf/format.ts";
import { backward, jsonOf, protoOf } from "./parsed-schemas.ts";

type Side = "original" | "update";
type Case = Record<`${Side}_schema`, unknown> &
  Partial<Record<`${Side}_dependencies`, { name: string; dependency: string }[]>> & {
    description: string;
    changes: string[];
    compatible: boolean;
    compatible_lenient?: boolean;
  };

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error("Name the folder of the cases");
for (const file of readdirSync(folder).filter((name) => name.includes("-diff-"))) {
  const all = Bun.JSON5.parse(readFileSync(join(folder, file), "utf8")) as Case[];
  const cases = all.filter(
    ({ original_schema: schema }) => typeof schema !== "string" || !schema.endsWith(".proto"),
  );
  const passed = cases.filter(passes).length;
  const skipped = all.length - cases.length;
  console.log(
    `${file}: ${passed} of ${cases.length}${skipped > 0 ? `; ${skipped} skipped: it only names its files` : ""}`,
  );
  if (passed < cases.length) process.exitCode = 1;
}

function passes(each: Case): boolean {
  const { changes, verdicts } =
    typeof each.original_schema === "string" ? runProtobuf(each) : runJson(each);
  const found = [changes.map(({ type, path }) => `${type} ${path}`).sort(), verdicts];
  const wanted = [
    each.changes.toSorted(),
    [each.compatible, each.compatible_lenient ?? each.compatible],
  ];
  if (Bun.deepEquals(found, wanted)) return true;
  console.log(each.description, { found, wanted });
  return false;
}

function runJson(each: Case) {
  const [writer, reader] = [jsonOf(each.original_schema), jsonOf(each.update_schema)];
  return {
    changes: jsonChanges({ writer: writer.root, reader: reader.root }, "STRICT"),
    verdicts: (["STRICT", "LENIENT"] as const).map(
      (policy) => jsonSchema.compare({ writer, reader }, { ...backward, policy }).length === 0,
    ),
  };
}

function runProtobuf(each: Case) {
  const [writer, reader] = (["original", "update"] as const).map((side) => {
    const references = (each[`${side}_dependencies`] ?? []).map(({ name, dependency }) => [
      name,
      dependency,
    ]);
    return protoOf(each[`${side}_schema`] as string, Object.fromEntries(references));
  });
  const verdict = protobuf.compare({ writer, reader }, backward).length === 0;
  return {
    changes: protobufChanges({ writer: writer.file, reader: reader.file }),
    verdicts: [verdict, verdict],
  };
}
