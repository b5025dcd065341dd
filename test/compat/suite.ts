// What a file in suites/ exports as `suite`, and what suites have in common: packages outside the repository, and vitest.

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { SuiteRow } from "../clients/suite-table.ts";

export interface Suite {
  /** Whose tests these are, with their version. */
  readonly title: string;
  /** Flags of `rivulet start` that its nodes need. */
  readonly flags?: readonly string[];
  /** More flags, asked for each node: a port of its own. */
  ownFlags?(): Promise<readonly string[]>;
  /** Tests that are known to fail, each with the reason. Any other failure fails the command. */
  readonly known?: Readonly<Record<string, string>>;
  run(target: Target): Promise<readonly SuiteRow[]>;
}

export interface Target {
  /** The HTTP door of a fresh node; of three, one that joined. */
  readonly url: string;
  /** Of all nodes. */
  readonly urls: readonly string[];
  /** kill -9 of the node at that URL; resolves when it has been started again. */
  readonly killAndRestart: (url: string) => Promise<void>;
  /** The suite's own, outside the repository. It stays for the next run. */
  readonly folder: string;
  /** Only tests whose names match are wanted; undefined: all. */
  readonly only: string | undefined;
}

export function folderOf(suite: string): string {
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const folder = join(cache, "rivulet", "compat", suite);
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** Installs packages (name@version) into the folder, once. Their scripts are not run. */
export function npmInstall(folder: string, packages: readonly string[]): void {
  const done = join(folder, "installed");
  if (existsSync(done) && readFileSync(done, "utf8") === packages.join()) return;
  const install = ["npm", "install", "--prefix", folder, "--ignore-scripts", "--no-audit"];
  const { exitCode, stderr } = Bun.spawnSync([...install, ...packages], { stdout: "ignore" });
  if (exitCode !== 0) throw new Error(`Cannot install ${packages.join(", ")}: ${String(stderr)}`);
  writeFileSync(done, packages.join());
}

interface VitestReport {
  readonly testResults: readonly {
    readonly name: string;
    readonly message: string;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

/** Runs the vitest that is installed in the folder, on Node. */
export async function vitest(
  { folder, only }: Pick<Target, "folder" | "only">,
  { args, env }: { readonly args: readonly string[]; readonly env: Record<string, string> },
): Promise<SuiteRow[]> {
  const report = join(folder, `report-${process.pid}.json`);
  const command = ["node", "node_modules/vitest/vitest.mjs", "run", ...args];
  const chosen = only === undefined ? [] : ["--testNamePattern", only];
  await Bun.spawn([...command, ...chosen, "--reporter=json", `--outputFile=${report}`], {
    cwd: folder,
    env: { ...process.env, ...env },
    stdout: "ignore",
    stderr: "inherit",
  }).exited;
  const { testResults } = JSON.parse(readFileSync(report, "utf8")) as VitestReport;
  rmSync(report);
  return testResults.flatMap(({ name, message, assertionResults }): SuiteRow[] => {
    if (assertionResults.length === 0) return [{ test: name, outcome: "failed", why: message }];
    return assertionResults.map(({ fullName, status, failureMessages }) => ({
      test: fullName,
      outcome: status === "passed" || status === "failed" ? status : "not run",
      why: failureMessages.join("\n").split("\n").slice(0, 2).join(" "),
    }));
  });
}
