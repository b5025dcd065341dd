// rivulet sql test: scripts that run in this process, without a node.

import { dirname, resolve } from "node:path";
import { runScript } from "../sql/script.ts";
import type { Invocation } from "./commands.ts";
import { readTextFile } from "./text-file.ts";

export async function testSql({ positionals: [file], terminal }: Invocation): Promise<number> {
  const outcomes = await runScript(await readTextFile(terminal, file), {
    readScript: (path) => readTextFile(terminal, resolve(dirname(file), path)),
  });
  const failed = outcomes.filter(({ failure }) => failure !== undefined);
  for (const { name, line, failure } of failed)
    await terminal.out(`${file}:${line}: ${name}\n  ${failure}\n`);
  await terminal.out(`${outcomes.length - failed.length} passed, ${failed.length} failed\n`);
  return failed.length === 0 ? 0 : 1;
}
