// Random pairs of schemas beside Apache Avro's own parser, printer and checker: `bun test/registry/beside-avro.ts [PAIRS] [SEED]`.
// Needs Java and Maven.

import { join } from "node:path";
import { avro } from "../../src/registry/avro/format.ts";
import { InvalidSchema } from "../../src/registry/format.ts";
import { programClasses } from "../clients/java-programs.ts";
import { randomAvro } from "./random-avro.ts";

const [count = 20_000, seed = 1] = process.argv.slice(2).map(Number);
const classes = programClasses("avro");
if (typeof classes !== "string") throw new Error(classes.why);

const pathless = (line: string): string => line.replaceAll(/ \/\S*/g, "");

let drawn = 0;
const draw = (): number => Bun.hash.murmur32v3(String(drawn++), seed);
const pairs = Array.from({ length: count }, () => {
  const draws = Array.from({ length: 280 }, draw);
  const changed = draws.map((one) => (draw() % 8 === 0 ? draw() : one));
  return [draws, changed].map((own) => JSON.stringify(randomAvro(own)));
});
const java = Bun.spawnSync(["java", "-cp", classes, join(import.meta.dir, "AvroVerdicts.java")], {
  stdin: Buffer.from(pairs.map((pair) => `${pair.join("\t")}\n`).join("")),
});
if (!java.success) throw new Error(java.stderr.toString());

const lines = java.stdout.toString().split("\n");
const tally: Record<string, number> = { different: 0 };
for (const [i, pair] of pairs.entries()) {
  const [ours, theirs] = [verdict(pair), lines[i]];
  const kind = kindOf({ ours, theirs });
  tally[kind] = (tally[kind] ?? 0) + 1;
  if (kind === "different" && tally[kind] <= 5)
    console.log(`writer ${pair[1]}\nours   ${ours}\ntheirs ${theirs}\n`);
}
console.log(tally);
process.exitCode = tally["different"] === 0 ? 0 : 1;

function verdict(pair: readonly string[]): string {
  try {
    const [reader, writer] = pair.map((text) => avro.parse({ type: "AVRO", text, references: [] }));
    const reasons = avro.compare({ reader, writer }, { readerIs: "new", policy: "STRICT" });
    return [
      avro.canonical(reader),
      ...reasons.map((one) => `${one.errorType} ${one.path} ${one.additionalInfo}`),
    ].join("\t");
  } catch (thrown) {
    if (thrown instanceof InvalidSchema) return "invalid";
    throw thrown;
  }
}

/** Where a pair of named types is met again, Java repeats the path of their first meeting. We give the true one. */
function kindOf({ ours, theirs }: { readonly ours: string; readonly theirs: string }): string {
  if (ours === theirs) return /^invalid|(?<=\t)\w+/.exec(ours)?.[0] ?? "compatible";
  const usesTypeTwice = /"(type|items|values)":"[\w.]*\d"/.test(ours);
  return usesTypeTwice && pathless(ours) === pathless(theirs)
    ? "only Java's stale path"
    : "different";
}
