// Bugs of the runtime, each planted alone: its tests must notice.
//
//   bun test/streams/runtime/mutants.ts [part of a name]

import { join } from "node:path";
import type { Edit } from "../../levels/edited-source.ts";

const runtime = "src/streams/runtime";

/** `by`: the test file that must fail. */
const mutants: Readonly<Record<string, Edit & { readonly by: string }>> = {
  "the file is written in mid-epoch": {
    file: `${runtime}/ownership.ts`,
    find: "await this.#end(gathered);",
    replace: "file.write(); await this.#end(gathered);",
    by: "faults",
  },
  "the changelog is read before the fence": {
    file: `${runtime}/ownership.ts`,
    find: "await changelog.acquire(signal);\n    this.#counts.restored = await file.catchUp(changelog, signal);",
    replace: "await file.catchUp(changelog, signal); await changelog.acquire(signal);",
    by: "faults",
  },
  "a week-old file is kept": {
    file: `${runtime}/state-file.ts`,
    find: "< Math.min(changelog.trustMs, reach.trustMs ?? Infinity)",
    replace: "< Infinity",
    by: "faults",
  },
  "a skipped record is half undone": {
    file: "src/dataflow/topology.ts",
    find: "this.#state.undoStep();",
    replace: "",
    by: "faults",
  },
  "the fence is not checked behind the token": {
    file: `${runtime}/changelog.ts`,
    find: "await this.#client.atomically([], { fence, signal });",
    replace: "",
    by: "faults",
  },
  "a plain write shows no token": {
    file: `${runtime}/changelog.ts`,
    find: "fence: String(fence.epoch),",
    replace: "",
    by: "faults",
  },
  "the parts of a huge epoch count without their number": {
    file: `${runtime}/huge-epoch.ts`,
    find: "parts.length < left.length",
    replace: "parts.length > 0",
    by: "task",
  },
  "the end of another topic is believed however old": {
    file: `${runtime}/inputs.ts`,
    find: "first.arrivedTick",
    replace: "0",
    by: "task",
  },
  "shards do not wait for each other's time": {
    file: `${runtime}/epochs.ts`,
    find: "this.#marks?.advance(own) ?? [own.time]",
    replace: "(this.#marks?.advance(own) ?? [0]).map(() => own.time)",
    by: "task",
  },
  "a view is read in mid-epoch": {
    file: "src/views/follower.ts",
    find: "const { offsets, isWhole } = this.copy;",
    replace: "const { offsets } = this.copy, isWhole = true;",
    by: "views",
  },
};

let survivors = 0;
for (const [bug, { by, ...edit }] of Object.entries(mutants)) {
  if (!bug.includes(process.argv[2] ?? "")) continue;
  const preload = join(import.meta.dirname, "../../levels/edited-source.ts");
  const victim = join(import.meta.dirname, `${by}.test.ts`);
  const child = Bun.spawn(
    [process.execPath, "test", "--bail", "--timeout=30000", "--preload", preload, victim],
    {
      env: { ...process.env, EDIT: JSON.stringify(edit) },
      stdout: "ignore",
      stderr: "pipe",
    },
  );
  const failed = /^\(fail\) (.*)$/m.exec(await new Response(child.stderr).text())?.[1];
  console.log(failed === undefined ? `SURVIVED  ${bug}` : `killed    ${bug}: ${failed}`);
  if (failed === undefined) survivors += 1;
}
process.exit(survivors === 0 ? 0 : 1);
