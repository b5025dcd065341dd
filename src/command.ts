// The command line of this process, run to its exit code. Entry of the bundle (launcher/bundle.ts).

import process from "node:process";
import { runCli } from "./cli/cli.ts";
import { systemTerminal } from "./cli/terminal.ts";
import { noProxyVariables } from "./no-proxy.ts";

export function runCommand(): Promise<number> {
  Object.assign(process.env, noProxyVariables(process.env));
  return runCli(process.argv.slice(2), systemTerminal());
}
