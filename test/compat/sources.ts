// For suites that are in no package: their repository at one commit, and their reports in JUnit's XML.

import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { SuiteRow } from "../clients/suite-table.ts";

/** Throws with what the command wrote to stderr. */
export function mustRun(command: readonly string[], cwd?: string): void {
  const { exitCode, stderr } = Bun.spawnSync([...command], { cwd, stdout: "ignore" });
  if (exitCode !== 0) throw new Error(`Cannot run ${command.join(" ")}: ${String(stderr)}`);
}

/** `repository`: "owner/name" at GitHub. Fetched once; without a network, put a copy into the folder that is returned. */
export function checkOut(folder: string, repository: string, commit: string): string {
  const source = join(folder, commit);
  if (existsSync(source)) return source;
  const partial = `${source}.partial`;
  rmSync(partial, { recursive: true, force: true });
  mustRun(["git", "init", "-q", partial]);
  mustRun(["git", "fetch", "-q", "--depth=1", `https://github.com/${repository}`, commit], partial);
  mustRun(["git", "checkout", "-q", "FETCH_HEAD"], partial);
  renameSync(partial, source);
  return source;
}

/** Reads the report, and removes it. */
export function junitRows(report: string): SuiteRow[] {
  const xml = readFileSync(report, "utf8");
  rmSync(report);
  const cases = xml.matchAll(/<testcase ([^>]*?)(?:\/>|>([^]*?)<\/testcase>)/g);
  return Array.from(cases, ([, attributes, inner = ""]): SuiteRow => {
    const test = unescaped(/\bname="([^"]*)"/.exec(attributes)![1]);
    const [, kind, told = ""] = /<(failure|error|skipped)\b([^>]*)/.exec(inner) ?? [];
    if (kind === undefined) return { test, outcome: "passed", why: "" };
    const why = unescaped(/message="([^"]*)"/.exec(told)?.[1] ?? told).slice(0, 300);
    return { test, outcome: kind === "skipped" ? "not run" : "failed", why };
  });
}

const entities: Readonly<Record<string, string>> = { lt: "<", gt: ">", quot: '"', amp: "&" };

const unescaped = (text: string): string =>
  text.replaceAll(/&(#?\w+);/g, (_, name: string) => entities[name] ?? " ");
