// The command line as typed, made into one of the table's commands with its options, or into what was wrong with it.
//
// Promise: strict. Nothing that is not in the tables is taken; a misspelt word names the nearest one that is there.
// Pure.
//
// Why our own: loading commander was measured at 17 ms of each start.

import { parseArgs } from "node:util";
import { nearestName } from "../cluster/nearest-name.ts";
import { readOptions } from "../options/values.ts";
import type { Option } from "../options/option.ts";
import {
  optionTable,
  type FileLayer,
  type GivenFlag,
  type Options,
  type Origins,
} from "../options/table.ts";
import { commands, type Command } from "./commands.ts";

export type Parsed =
  | { readonly kind: "version" }
  | { readonly kind: "help"; readonly about: Command | string | null }
  | {
      readonly kind: "run";
      readonly command: Command;
      readonly options: Options;
      readonly origins: Origins;
      readonly positionals: readonly string[];
    }
  | {
      readonly kind: "wrong";
      readonly message: string;
      /** Whose --help tells more: a command's name, or null. */
      readonly help: string | null;
    };

type Env = Readonly<Record<string, string | undefined>>;

/** Reads a command line (without the program's name). `file` is what the config file gives that it may name. */
export function parseCommandLine(args: readonly string[], env: Env, file: FileLayer = []): Parsed {
  const [first, second] = args;
  if (first === undefined || first === "--help" || first === "-h" || first === "help")
    return helpAbout(args.slice(1));
  if (first === "--version" || first === "-v" || first === "version") return { kind: "version" };
  if (first.startsWith("-"))
    return wrong(`The command comes first: rivulet COMMAND ${first} ...`, null);
  const family = commands.some((command) => command.name.startsWith(`${first} `));
  // "sql" and "backup" are commands, and the first words of others. A location has a slash, so a misspelt word is none.
  const isAlone = commands.some((one) => one.name === first) && /^[-.]|\//.test(second ?? "-");
  if (family && !isAlone && (second === undefined || second === "--help" || second === "-h"))
    return { kind: "help", about: first };
  const words = family && !isAlone ? 2 : 1;
  const name = args.slice(0, words).join(" ");
  const command = commands.find((one) => one.name === name);
  if (command === undefined) return unknownCommand(name, family ? first : null);
  return parseRest(command, args.slice(words), { env, file });
}

function helpAbout(words: readonly string[]): Parsed {
  const name = words.filter((word) => !word.startsWith("-")).join(" ");
  if (name === "") return { kind: "help", about: null };
  const command = commands.find((one) => one.name === name);
  if (command !== undefined) return { kind: "help", about: command };
  const family = commands.some((one) => one.name.startsWith(`${name} `));
  return family ? { kind: "help", about: name } : unknownCommand(name, null);
}

function unknownCommand(name: string, family: string | null): Parsed {
  const prefix = family === null ? "" : `${family} `;
  const names = commands.map((command) => command.name).filter((one) => one.startsWith(prefix));
  const words = family === null ? [...names, ...names.map((one) => one.split(" ")[0])] : names;
  const nearest = nearestName(name, words);
  const hint =
    nearest === null ? `. There are: ${names.join(", ")}` : `. Did you mean "${nearest}"?`;
  const folder =
    family === "backup"
      ? `\nA folder needs a slash: rivulet backup ./${name.slice(prefix.length)}`
      : "";
  return wrong(`There is no command "${name}"${hint}${folder}`, family);
}

function parseRest(
  command: Command,
  args: readonly string[],
  below: { readonly env: Env; readonly file: FileLayer },
): Parsed {
  const { flags, positionals, help } = split(command, args);
  if (help) return { kind: "help", about: command };
  const unknown = flags.find(({ flag }) => optionOf(command, flag) === null);
  if (unknown !== undefined) return unknownFlag(command, unknown.flag);
  const secret = flags.map(({ flag }) => optionOf(command, flag)).find((one) => one?.secret);
  if (secret)
    return wrong(
      `Every user of this machine can read a flag. Give it by --${secret.flag}-file FILE or ${secret.env}`,
      command.name,
    );
  const fault = positionalsFault(command, positionals);
  if (fault !== null) return wrong(fault, command.name);
  const read = readOptions(command.options, { flags, ...below });
  if (!read.ok) return wrong(read.message, command.name);
  const { options, origins } = read;
  return { kind: "run", command, options, origins, positionals };
}

/** Flags and positionals, in order. A flag that takes a value takes the next word, whatever it begins with. */
function split(command: Command, args: readonly string[]) {
  const types = command.options.map((name) => optionTable[name] as Option);
  const options = Object.fromEntries(
    types.map(({ flag, kind, short }) => [
      flag,
      { type: kind === "flag" ? "boolean" : "string", ...(short && { short }) } as const,
    ]),
  );
  const { tokens } = parseArgs({
    args: [...args],
    options: { ...options, help: { type: "boolean", short: "h" } },
    strict: false,
    tokens: true,
  });
  const flags: GivenFlag[] = [];
  const positionals: string[] = [];
  let help = false;
  for (const token of tokens) {
    if (token.kind === "positional") positionals.push(token.value);
    else if (token.kind === "option" && token.name === "help") help = true;
    else if (token.kind === "option")
      flags.push({
        flag: Object.hasOwn(options, token.name) ? token.name : flagName(token.rawName),
        value: token.value ?? true,
      });
  }
  return { flags, positionals, help };
}

/** "--x" is the flag x; "-x" stays as it is, and is unknown. */
function flagName(raw: string): string {
  return raw.startsWith("--") ? raw.slice(2) : raw;
}

function optionOf(command: Command, flag: string): Option | null {
  return command.options.map((name) => optionTable[name]).find((one) => one.flag === flag) ?? null;
}

/** Flags of Kafka's and other tools, and how they are written here. */
const kafkaFlags = new Map([
  ["bootstrap-server", "url http://HOST:7480"],
  ["from-beginning", "from earliest"],
  ["max-messages", "max"],
  ["to-earliest", "to earliest"],
  ["to-latest", "to latest"],
  ["config", "set"],
  ["add-config", "set"],
  ["delete-config", "reset"],
  ["token", "token-file"],
  ["api-key", "token-file"],
  ["cacert", "ca"],
]);

function unknownFlag(command: Command, flag: string): Parsed {
  const shown = flag.startsWith("-") ? flag : `--${flag}`;
  const flags = command.options.map((name) => optionTable[name].flag);
  const ours = kafkaFlags.get(flag) ?? "";
  const isTaken = flags.includes(ours.split(" ")[0]);
  const nearest = isTaken ? ours : nearestName(flag, flags);
  const elsewhere = Object.values<Option>(optionTable).some((option) => option.flag === flag);
  if (elsewhere && !isTaken)
    return wrong(`"rivulet ${command.name}" does not take ${shown}`, command.name);
  const hint = nearest === null ? "" : `. Did you mean --${nearest}?`;
  return wrong(`There is no option ${shown}${hint}`, command.name);
}

function positionalsFault(command: Command, positionals: readonly string[]): string | null {
  const needed = command.positionals.filter((name) => !name.startsWith("["));
  if (positionals.length < needed.length)
    return `"rivulet ${command.name}" needs ${needed[positionals.length]}`;
  if (positionals.length > command.positionals.length)
    return `"rivulet ${command.name}" does not know what to do with "${positionals[command.positionals.length]}"`;
  // An unset variable of a shell must not pass for "left out", which may mean the whole registry.
  const empty = positionals.indexOf("");
  if (empty < 0) return null;
  return `${command.positionals[empty].replaceAll(/[[\]]/g, "")} must not be empty`;
}

function wrong(message: string, help: string | null): Parsed {
  return { kind: "wrong", message, help };
}
