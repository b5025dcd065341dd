// Preloaded into a victim's process: plants the mutant named by MUTANT while its file is loaded.
//
// Promise: the tree on disk is not touched; a mutant whose text is not found exactly once ends the process. Left to
// others: which (mutant-list.ts), what the victim does (mutant-victim.ts).

import { plugin } from "bun";

import { mutants, type Edit } from "./mutant-list.ts";

const root = new URL("../../", import.meta.url).pathname;
const id = process.env["MUTANT"];
const mutant = mutants.find((one) => one.id === id);
/** A test's own edit (levels/edited-source.ts). Only the first plugin that wants a file gets it, so this one makes both. */
const ofTest = JSON.parse(process.env["EDIT"] ?? "null") as Edit | null;

if (id !== undefined && mutant === undefined) throw new Error(`No mutant is called ${id}`);

for (const edit of [mutant, mutant?.also]) {
  if (edit === undefined) continue;
  const path = root + edit.file;
  plugin({
    name: "mutant",
    setup(build) {
      build.onLoad({ filter: new RegExp(`${RegExp.escape(path)}$`) }, async () => {
        const edits = ofTest?.file === edit.file ? [edit, ofTest] : [edit];
        return { contents: edits.reduce(edited, await Bun.file(path).text()), loader: "ts" };
      });
    },
  });
}

// A Worker does not inherit what was preloaded, so a mutant in the compactor would never run.
if (mutant !== undefined)
  globalThis.Worker = class extends Worker {
    constructor(url: string | URL, options?: WorkerOptions) {
      super(url, { ...options, preload: import.meta.path });
    }
  };

function edited(text: string, { file, find, replace }: Edit): string {
  const parts = text.split(find);
  if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} times ${find}`);
  return parts.join(replace);
}
