// A node as src/main.ts starts it, but whose journal files are full at 1 MB: so a few MB already leave sealed files.

import { limits } from "../../src/limits.ts";

Object.assign(limits, { fileBytesMax: 1_048_576 });
// Not through src/main.ts: that runs the bundle, which has limits of its own.
const { runCommand } = await import("../../src/command.ts");
process.exit(await runCommand());
