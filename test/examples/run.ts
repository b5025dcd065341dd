// `npm run example NAME`: runs the example in that folder, on the Bun that came with `npm install`.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

const [, , name] = process.argv;
const mainOf = (folder: string): string => join(import.meta.dir, folder, "main.ts");
const names = readdirSync(import.meta.dir).filter((folder) => existsSync(mainOf(folder)));

if (names.includes(name)) await import(mainOf(name));
else {
  const commands = names.sort().map((one) => `  npm run example ${one}\n`);
  console.log(
    `${name === undefined ? "" : `There is no example ${name}. `}Try one of these:\n\n${commands.join("")}`,
  );
  process.exitCode = name === undefined ? 0 : 1;
}
