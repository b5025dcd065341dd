// Plants one fault at a time in src/dataflow, which the named tests must find: bun test/dataflow/mutants.ts

import { join } from "node:path";

const mutants: readonly (readonly [tests: string, file: string, find: string, replace: string])[] =
  [
    ["model", "topology", "this.#state.undoStep();", ""],
    ["model", "topology", "this.#state.undoEpoch();", ""],
    ["model", "topology", "streamTime - node.lagMs", "streamTime"],
    ["topology", "topology", "this.#outputs.length = outputs;", ""],
    ["topology", "topology", "this.#state.noteWrite(changes, key, changes.get(key));", ""],
    ["topology", "topology", "this.#deferred.has(node)", "false"],
    ["model", "state", "last !== first", "last !== undefined"],
    ["model", "state", "this.#writes.reverse()", "this.#writes"],
    ["model", "clock", "timeBytes(now + 1)", "timeBytes(now + 2)"],
    ["model", "map", "if (from !== null) send", "if (to === null && from !== null) send"],
    ["model", "repartition", 'input.placement === "hash" ||', 'input.placement !== "any" ||'],
    ["model", "join-tables", "before: result(before)", "before: undefined"],
    ["model", "join-foreign", "lefts.set(from + rowBytes(change), undefined)", "void 0"],
    ["model", "join-streams", "this.#spec.graceMs + 1", "0"],
    [
      "model",
      "join-streams",
      'side("right", afterMs, beforeMs)',
      'side("right", beforeMs, afterMs)',
    ],
    ["model", "window", "void totals.takeDue(now)", "void now"],
    ["model", "window-session", "time <= end + gapMs", "time < end + gapMs"],
    ["model", "window-sliding", "sizeMs + graceMs + 2", "sizeMs"],
    ["bank", "emit", '=== "net"', '=== "never"'],
    ["store", "store/sqlite", "this.#isComplete = false;", ""],
    [
      "store",
      "store/sqlite",
      "if (value === absent) this.#cache.delete(key);",
      "if (value === absent) continue;",
    ],
    ["store", "store/sorted-map", "if (page.length === 0) pages.splice(index, 1);", ""],
  ];

const root = join(import.meta.dir, "../..");
for (const [tests, name, find, replace] of mutants) {
  const file = `src/dataflow/${name}.ts`;
  const preload = join(root, "test/levels/edited-source.ts");
  const { stderr } = Bun.spawnSync(
    [
      process.execPath,
      "test",
      "--bail",
      "--preload",
      preload,
      join(import.meta.dir, `${tests}.test.ts`),
    ],
    { env: { ...process.env, EDIT: JSON.stringify({ file, find, replace }) } },
  );
  const isFound = stderr.includes("(fail)");
  console.log(isFound ? "found   " : "SURVIVED", name, find);
  if (!isFound) process.exitCode = 1;
}
