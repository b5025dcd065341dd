// The command line: parses, runs one command, and turns what happened into an exit code.
//
//   0 done     1 failed     2 the command line was wrong
//
// Promise: data on standard output, words on standard error; nothing is loaded that the command does not need.

import { unreachable } from "../assert.ts";
import { Fault } from "../errors.ts";
import { version } from "../version.ts";
import { parseCommandLine, type Parsed } from "./arguments.ts";
import type { Command } from "./commands.ts";
import { ClosedPipe, Failure, WrongUsage } from "./failure.ts";
import { escapeControls } from "./format.ts";
import { family, manual, overview } from "./help.ts";
import type { Terminal } from "./terminal.ts";

/** Runs a command line (without the program's name) to its end. Never throws for the sake of a person's input. */
export async function runCli(args: readonly string[], terminal: Terminal): Promise<number> {
  try {
    return await run(await parse(args, terminal.env), terminal);
  } catch (thrown) {
    if (thrown instanceof ClosedPipe) return 0;
    // A bug keeps its stack; a failure or a disk's fault is told in one sentence.
    const known = thrown instanceof Failure || thrown instanceof Fault;
    const words = known ? `rivulet: ${thrown.message}` : String((thrown as Error)?.stack ?? thrown);
    terminal.say(escapeControls(words));
    return thrown instanceof WrongUsage ? 2 : 1;
  }
}

/** The command line, and once more above the config file that it names. */
async function parse(args: readonly string[], env: Terminal["env"]): Promise<Parsed> {
  const parsed = parseCommandLine(args, env);
  if (parsed.kind !== "run" || parsed.options.configFile === null) return parsed;
  const { readConfigFile } = await import("./config-file.ts");
  const file = readConfigFile(parsed.options.configFile);
  if (!file.ok) return { kind: "wrong", message: file.message, help: parsed.command.name };
  return parseCommandLine(args, env, file.layer);
}

async function run(parsed: Parsed, terminal: Terminal): Promise<number> {
  switch (parsed.kind) {
    case "version":
      await terminal.out(`${version}\n`);
      return 0;
    case "help":
      await terminal.out(`${helpText(parsed.about)}\n`);
      return 0;
    case "wrong":
      terminal.say(`rivulet: ${parsed.message}`);
      terminal.say(`Try: rivulet ${parsed.help === null ? "" : `${parsed.help} `}--help`);
      return 2;
    case "run": {
      const command = await parsed.command.load();
      const { options, origins, positionals } = parsed;
      const isEndless = parsed.command.isEndless === true || options.watch;
      const call = {
        options,
        origins,
        positionals,
        terminal: isEndless ? terminal : guarded(terminal),
      };
      const asksNode = parsed.command.options.includes("url") && parsed.command.name !== "config";
      if (!asksNode) return command(call);
      return command({ ...call, options: await (await import("./target.ts")).withTarget(call) });
    }
    default:
      return unreachable(parsed);
  }
}

/** Drops what nobody reads: behind `| head` too a command does all its work, and its exit code is its verdict.
 *  Escapes what a screen would obey: clients choose the names of groups and members, and errors quote records. */
function guarded(terminal: Terminal): Terminal {
  const shown = (data: string | Uint8Array) =>
    typeof data === "string" && terminal.screen() !== null ? escapeControls(data) : data;
  const say: Terminal["say"] = (line) => terminal.say(escapeControls(line));
  const out: Terminal["out"] = (data) =>
    terminal.out(shown(data)).catch((thrown: unknown) => {
      if (!(thrown instanceof ClosedPipe)) throw thrown;
    });
  // Not a copy, which would ask `typed` and so open standard input.
  return Object.assign(Object.create(terminal) as Terminal, { out, say });
}

function helpText(about: Command | string | null): string {
  if (about === null) return overview(version);
  return typeof about === "string" ? family(about) : manual(about);
}
