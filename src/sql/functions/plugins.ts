// Loads an operator's own functions.
//
// Promise: a module that cannot be loaded costs only its own functions. Who calls an unknown function is told of it.

import { basename } from "node:path";
import { importPlugin } from "../../program-files.ts";
import { builtIn, type Functions } from "./catalogue.ts";
import { functionsIn } from "./define.ts";

/** Those that are built in, and those that these modules export. Never rejects. */
export async function loadFunctions(paths: readonly string[]): Promise<Functions> {
  let functions = builtIn;
  for (const path of paths) {
    try {
      const module = await importPlugin(path);
      functions = functions.with(...functionsIn(module));
    } catch (thrown) {
      const { message = thrown } = Object(thrown) as { readonly message?: string };
      const [reason] = String(message).split("\n");
      functions = functions.noting(`Cannot load the plugin ${basename(path)}: ${reason}`);
    }
  }
  return functions;
}
