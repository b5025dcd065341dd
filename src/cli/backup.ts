// rivulet backup, and its list, verify and prune.

import { existsSync } from "node:fs";
import { dirname, isAbsolute } from "node:path";
import { connect, RivuletError } from "../../edge/client/client.ts";
import { defaultEnvironment } from "../../edge/client/environment.ts";
import { Archive, damageOf, storeAt } from "../backup/archive.ts";
import { backUp } from "../backup/back-up.ts";
import { reachCluster, type Cluster } from "../backup/cluster-client.ts";
import { notesOnForks, summaryOf, type SavedDefinition } from "../backup/manifest.ts";
import { inLanes, type Patience } from "../backup/tries.ts";
import { findBackup, numbersIn, prune, verify } from "../backup/upkeep.ts";
import { Fault } from "../errors.ts";
import { parseIsoTime } from "../iso-time.ts";
import { lockFile } from "../journal/lock-file.ts";
import { identityFile } from "../node/data-folder.ts";
import { tildeFault } from "../options/values.ts";
import { plural } from "../plural.ts";
import { systemWorld as world } from "../world.ts";
import { unlessLeaving, unreachable, urlsOf } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { byteText, tableLines, timeText } from "./format.ts";
import { printEach } from "./outcome.ts";

const followMs = 600_000;
/** With --follow, after a backup that has failed. */
const againMsMax = 60_000;
const unitsMs: Readonly<Record<string, number>> = {
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

export async function takeBackups(call: Invocation): Promise<number> {
  const { options, terminal } = call;
  const everyMs = options.every ?? (options.follow ? followMs : null);
  const archive = archiveOf(call);
  if (isAbsolute(archive.name)) refuseDataFolder(archive.name);
  let said: readonly string[] = [];
  // The first run's failure ends --follow too: it is most likely a mistake of setup.
  for (let runs = 0; ; runs += 1) {
    let dueAt = world.monotonic() + (everyMs ?? 0);
    let step: "This backup" | "Pruning" = "This backup";
    try {
      const isFull = options.full && runs === 0;
      said = await withCluster(call, (cluster) =>
        takeBackup(call, { cluster, archive, said }, { isFull, everyMs }),
      );
      step = "Pruning";
      if (options.keep !== null) await pruneAndTell(call, archive);
    } catch (thrown) {
      if (runs === 0 || !(thrown instanceof Failure || thrown instanceof Fault)) throw thrown;
      say(call, `${step} has failed, and will be tried again. ${thrown.message}`);
      if (step !== "Pruning") dueAt = Math.min(dueAt, world.monotonic() + againMsMax);
    }
    if (!options.follow) return 0;
    await terminal.pause(Math.max(0, dueAt - world.monotonic()));
  }
}

/** Also for a folder inside one. */
function refuseDataFolder(dir: string): void {
  if (existsSync(identityFile(dir)) && existsSync(lockFile(dir)))
    throw new Failure(`${dir} is a node's data folder: a backup in it would be lost with it`);
  if (dirname(dir) !== dir) refuseDataFolder(dirname(dir));
}

/** Returns its notes. It says them unless they are `said`, those of the run before. */
async function takeBackup(
  call: Invocation,
  { said, ...parts }: { cluster: Cluster; archive: Archive; said: readonly string[] },
  how: { readonly isFull: boolean; readonly everyMs: number | null },
): Promise<string[]> {
  const { backupTopics: topics, storedIn, withCredentials } = call.options;
  const meter = meterOf(call, "Copied");
  const wish = { topics, storedIn, withCredentials, ...how };
  const manifest = await backUp({ ...parts, world, onBytes: meter.add }, wish).catch((thrown) => {
    throw new Failure(
      `${damageOf(thrown).message}. If that is in the backup, --full does without it; if in the only replica of an internal table or of _schemas, one start of the node with --accept-loss gives it up. Beside an internal table, --topic '*' to another location works too`,
    );
  });
  const summary = summaryOf(manifest);
  const lead = "A restore will not start these, but can tell how to make them again:";
  const notes = [
    ...manifest.notes,
    ...notesOnForks(manifest.streams),
    ...definitionLines(lead, manifest.definitions ?? []),
  ];
  const { words, ...added } = meter.end();
  if (notes.join("\n") !== said.join("\n")) for (const note of notes) say(call, note);
  await tell(
    call,
    { ...summary, addedBytes: added.bytes, ms: added.ms, notes },
    `Backup ${summary.number} of ${dateOf(summary.takenAt)}: ${plural(summary.topics, "topic")}, ${plural(summary.groups, "group")}, ${byteText(summary.bytes)}. ${words}`,
  );
  return notes;
}

const titles = {
  connector: "Connectors",
  sql: "SQL",
  app: "Apps, without their code",
  subscription: "Subscriptions",
  webhook: "Webhooks",
} as const;

/** `lead`, and a line for each kind that names all of it; nothing for none. */
export function definitionLines(lead: string, definitions: readonly SavedDefinition[]): string[] {
  const lines = Object.entries(titles).flatMap(([kind, title]) => {
    const names = definitions
      .filter((one) => one.kind === kind)
      .map(({ name, settings }) => (settings === null ? `${name} (only its name)` : name));
    return names.length === 0 ? [] : `  ${title}: ${names.join(", ")}`;
  });
  const lacking = definitions.some(({ settings }) => settings === null)
    ? [
        "  For more than a name, the backup's key needs describe_configs on the cluster, and describe on groups and sql.*",
      ]
    : [];
  return lines.length === 0 ? [] : [lead, ...lines, ...lacking];
}

export async function listBackups(call: Invocation): Promise<number> {
  const archive = archiveOf(call);
  const found = await inLanes(await numbersIn(archive), (one) =>
    archive.summary(one).catch(damageOf),
  );
  const whole = found.flatMap((one) => (one instanceof Fault ? [] : one));
  const rows = whole.map(({ number, takenAt, topics, selection, groups, bytes }) => [
    `${number}`,
    dateOf(takenAt),
    selection === "all" ? `${topics}` : `${topics} by --topic`,
    `${groups}`,
    byteText(bytes),
  ]);
  const head = ["backup", "taken", "topics", "groups", "size"];
  await printEach(call, whole, tableLines([head, ...rows]));
  for (const one of found) if (one instanceof Fault) say(call, one.message);
  return whole.length === found.length ? 0 : 1;
}

export async function verifyBackups(call: Invocation): Promise<number> {
  const [archive, until] = [archiveOf(call), untilOf(call)];
  const numbers =
    until === null ? await numbersIn(archive) : [(await findBackup(archive, until)).number];
  const meter = meterOf(call, "Read");
  const said = new Set<string>();
  const damaged: number[] = [];
  let backups = 0;
  for await (const { number, damage } of verify(archive, numbers, meter.add)) {
    backups += 1;
    if (damage.length > 0) damaged.push(number);
    for (const words of damage) if (!said.has(words)) say(call, words);
    for (const words of damage) said.add(words);
  }
  const { words, bytes } = meter.end();
  if (backups === 0) throw new Failure("What was to be verified has been pruned meanwhile");
  const verdict =
    damaged.length === 0
      ? `${plural(backups, "backup")}, nothing is damaged. ${words}`
      : `Of ${plural(backups, "backup")}, damaged: number ${damaged.join(", ")}. The next one is whole with: rivulet backup --full`;
  await tell(call, { backups, bytes, damaged, damage: [...said] }, verdict);
  return damaged.length === 0 ? 0 : 1;
}

export async function pruneBackups(call: Invocation): Promise<number> {
  if (call.options.keep === null) throw new WrongUsage("--keep TIME is needed, like --keep 30d");
  await pruneAndTell(call, archiveOf(call));
  return 0;
}

async function pruneAndTell(call: Invocation, archive: Archive): Promise<void> {
  const { keep, follow, json, dryRun: isDryRun } = call.options;
  const { takenAt } = await archive.summary((await numbersIn(archive)).at(-1)!);
  // By the earlier clock, the cluster's or this one: one that is ahead would delete all older backups.
  const before = Math.min(takenAt, world.now()) - keep!;
  const gone = await prune(archive, { before, isDryRun });
  if (follow && !json && gone.backups + gone.objects === 0) return;
  const what = `${plural(gone.backups, "backup")} and ${plural(gone.objects, "object")}`;
  await tell(call, { pruned: gone }, `${isDryRun ? "Would delete" : "Deleted"} ${what}.`);
}

export function archiveOf({ positionals: [location], terminal }: Invocation): Archive {
  const fault = tildeFault(location);
  if (fault !== null) throw new WrongUsage(`The location ${fault.wrong}`);
  return new Archive(storeAt(location, terminal.env), patienceOf(terminal));
}

const patienceOf = (terminal: Invocation["terminal"]): Patience => ({
  world,
  pause: (ms) => terminal.pause(ms),
  say: (words) => terminal.say(printable(words)),
});

export async function withCluster<T>(
  { options, terminal }: Invocation,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const { url, token, fetch = defaultEnvironment.fetch } = options;
  const urls = urlsOf(url);
  try {
    const nodes = connect(urls, { token, fetch: unlessLeaving(fetch, urls) });
    return await work(await reachCluster(nodes, patienceOf(terminal)));
  } catch (thrown) {
    if (thrown instanceof RivuletError) throw unreachable(urls.join(", "), thrown);
    throw thrown instanceof Fault ? new Failure(printable(thrown.message)) : thrown;
  }
}

/** --until, ms since the epoch. A time without a zone is refused: it would mean another moment on each machine. */
export function untilOf({ options: { backupUntil: until } }: Invocation): number | null {
  if (until === null) return null;
  const ago = /^(\d{1,6})([smhd])$/.exec(until);
  if (ago !== null) return world.now() - Number(ago[1]) * unitsMs[ago[2]];
  const at = /^\d{4}-\d\d-\d\dT.*(?:Z|[+-]\d\d:\d\d)$/.test(until) ? parseIsoTime(until) : null;
  if (at !== null) return at;
  throw new WrongUsage(
    `--until must be like 2026-03-01T14:00:00Z, or 1d for a day ago, got "${until}"`,
  );
}

/** Shows the bytes so far. `verb`: "Copied". */
export function meterOf({ terminal }: Invocation, verb: string) {
  const began = world.monotonic();
  let bytes = 0;
  return {
    add: (more: number): void => terminal.progress(`${verb} ${byteText((bytes += more))}`),
    end() {
      terminal.progress("");
      const ms = Math.ceil(world.monotonic() - began);
      const rate = bytes < 1e6 ? "" : `, ${byteText((bytes / ms) * 1_000)}/s`;
      return { bytes, ms, words: `${verb} ${byteText(bytes)} in ${timeText(ms)}${rate}.` };
    },
  };
}

export async function tell(call: Invocation, json: unknown, words: string): Promise<void> {
  if (call.options.json) await call.terminal.out(`${JSON.stringify(json)}\n`);
  else say(call, words);
}

export const say = ({ terminal }: Invocation, words: string): void =>
  terminal.say(printable(words));

/** Words from a bucket must not move the cursor, and so hide an ACL. */
export const printable = (words: string): string =>
  words.replaceAll(/[\p{C}\p{Zl}\p{Zp}]/gu, (char) => `\\u{${char.codePointAt(0)!.toString(16)}}`);

export const dateOf = (ms: number): string => new Date(ms).toISOString();
