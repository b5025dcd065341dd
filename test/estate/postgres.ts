// A PostgreSQL server of one trial's own, with logical replication, from the programs that are installed.

import { chmodSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { $, SQL } from "bun";
import { sparePort } from "../../src/testing/spare-port.ts";
import type { Trial } from "./trial.ts";

/** The folder of its programs, or why there is none. */
export async function postgresPrograms(): Promise<string | { readonly why: string }> {
  const folder = (await $`pg_config --bindir`.nothrow().text()).trim();
  return existsSync(join(folder, "pg_ctl")) ? folder : { why: "PostgreSQL is not installed" };
}

/** User and database are "postgres", without a password. It ends with the trial. */
export async function startPostgres(
  { resources }: Trial,
  programs: string,
): Promise<{ readonly port: number; readonly sql: SQL }> {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-postgres-"));
  resources.defer(() => rmSync(folder, { recursive: true, force: true }));
  // It refuses to run as root.
  const asUser = process.getuid?.() === 0 ? ["runuser", "-u", "nobody", "--"] : [];
  if (asUser.length > 0) chmodSync(folder, 0o777);
  const control = async (...args: readonly string[]): Promise<void> => {
    await $`${[...asUser, join(programs, "pg_ctl"), "-D", "data", ...args]}`.cwd(folder).quiet();
  };
  const port = await sparePort();
  await control("init", "-o", "--username postgres --auth trust --encoding UTF8 --no-sync");
  const options = `-h 127.0.0.1 -p ${port} -k ${folder} -c wal_level=logical`;
  await control("start", "-l", "log", "-o", options);
  resources.defer(() => control("stop", "-m", "immediate"));
  return { port, sql: resources.use(new SQL(`postgres://postgres@127.0.0.1:${port}`, { max: 1 })) };
}
