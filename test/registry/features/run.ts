// Runs the Gherkin files of axonops/axonops-schema-registry (tests/bdd/features) against a node in this process.
//
//   bun test/registry/features/run.ts FOLDER [--only FILE_PATTERN] [--with @TAG,@TAG]
//
// Each scenario begins without a topic `_schemas`. Ends with 1 when one fails or has an unknown step.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { schemasTopic } from "../../../src/registry/topic.ts";
import { startSecureNode } from "../../security/secure-node.ts";
import { registryAt } from "../client.ts";
import { scenariosOf, type Scenario } from "./gherkin.ts";
import { Run } from "./steps.ts";

/** That project's own extras: its APIs, its ways to log in and to store, and two sets of which parts contradict
 *  Confluent (ids that ignore metadata, subjects without their context). */
const extras =
  "@axonops-only @auth @analysis @audit @audit-outputs @operational @kms @metrics @mcp @import @pending-impl @data-contracts @contexts";
/** It removes what a soft-deleted schema refers to, which Confluent refuses too. */
const outdated = /Hard-delete reference .* dangling/;

const {
  values,
  positionals: [folder],
} = parseArgs({
  allowPositionals: true,
  options: { only: { type: "string", default: "" }, with: { type: "string", default: "" } },
});
const skipped = new Set(extras.split(" ")).difference(new Set(values.with.split(",")));
const { node, admin, stop } = await startSecureNode({ kafka: null });
const ask = registryAt(node.registry, { authorization: `Bearer ${admin}` });
const counts = { passed: 0, failed: 0, skipped: 0 };

for (const file of readdirSync(folder, { recursive: true, encoding: "utf8" }).sort()) {
  if (!file.endsWith(".feature") || !new RegExp(values.only).test(file)) continue;
  for (const scenario of scenariosOf(readFileSync(join(folder, file), "utf8")))
    counts[await outcomeOf(file, scenario)] += 1;
}
await stop();
console.log(JSON.stringify(counts));
process.exit(counts.failed === 0 && counts.passed > 0 ? 0 : 1);

async function outcomeOf(
  file: string,
  { name, tags, steps }: Scenario,
): Promise<keyof typeof counts> {
  if (outdated.test(name) || tags.some((tag) => skipped.has(tag))) return "skipped";
  await node.broker.topics.delete(schemasTopic);
  const run = new Run(ask);
  for (const step of steps)
    try {
      await run.perform(step);
    } catch (thrown) {
      const why = String(thrown).replaceAll(/\s+/g, " ").slice(-40);
      console.log(`${file}:${name}\n  ${step.text}: ${why}\n  ${run.last?.text.slice(0, 330)}`);
      return "failed";
    }
  return "passed";
}
