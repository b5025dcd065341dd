// rivulet apps: deploy, list, status, logs, reset, delete.

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { namesOf } from "../app-names.ts";
import type { LogLine, TaskStatus } from "../jobs/job.ts";
import { plural } from "../plural.ts";
import { checkRunnable, isAppName, type TaskReport } from "../streams/runtime/run-options.ts";
import { keepProcessAlive, systemWorld } from "../world.ts";
import { Client, segment, urlsOf } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, reasonOf, WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { print, printEach, tell } from "./outcome.ts";

interface App {
  readonly name: string;
  readonly shards: number;
  readonly target: string;
  readonly revision: number;
  readonly principal: string;
}

interface Task extends Omit<TaskStatus, "report"> {
  readonly report: Partial<TaskReport & Pick<App, "revision">>;
}

interface Status extends App {
  readonly tasks: readonly Task[];
}

const lookMs = 100;
/** Half a minute at least. */
const looksMax = 300;
/** The lines of a trace that lie in the node's minified bundle. They would bury the app's own; --json has them. */
const ownFrames = /\n\s+at .*\btask-worker\.js:.*/g;

export async function deployApp(call: Invocation): Promise<number> {
  const { name, ...body } = await packed(call.positionals[0]);
  const { json } = await new Client(call.options).ask(pathOf(name), { method: "PUT", body });
  const isSettled = ({ state, trace, report }: Task): boolean =>
    state === "running"
      ? report.revision === (json as App).revision
      : state !== "unassigned" && trace !== null;
  const status = await statusOnce(call, name, isSettled);
  const code = await show(call, status);
  if (status.tasks.every(isSettled)) return code;
  throw new Failure(
    `The new code is stored, but does not run on every shard yet. See: rivulet apps status ${name}`,
  );
}

export async function listApps({ options, terminal }: Invocation): Promise<number> {
  const { items } = (await new Client(options).ask("/v1/apps")).json as { items: App[] };
  if (items.length === 0 && !options.json)
    terminal.say("No app is deployed. See: rivulet apps deploy --help");
  for (const one of items) {
    if (options.json) {
      await terminal.out(`${JSON.stringify(one)}\n`);
      continue;
    }
    // One that was deleted meanwhile has no tasks.
    const { json } = await new Client(options).ask(pathOf(one.name), { accept: [404] });
    const amiss = (json as Partial<Status>).tasks?.find(({ state }) => state !== one.target);
    const cells = [
      one.name,
      amiss?.state ?? one.target,
      plural(one.shards, "shard"),
      one.principal,
    ];
    await terminal.out(`${cells.join("\t")}\n`);
  }
  return 0;
}

export async function showApp(call: Invocation): Promise<number> {
  return await show(call, await statusOnce(call, call.positionals[0], () => true));
}

export async function showAppLog(call: Invocation): Promise<number> {
  const { json } = await new Client(call.options).ask(`${pathOf(call.positionals[0])}/log`);
  const { items } = json as { items: (LogLine & { shard: number })[] };
  const lines = items.map(
    ({ time, level, shard, message }) =>
      `${new Date(time).toISOString()} ${level} shard ${shard}: ${message}`,
  );
  return await printEach(call, items, lines);
}

export async function resetApp(call: Invocation): Promise<number> {
  const { options } = call;
  const [name] = call.positionals;
  if (!isAppName(name)) throw new WrongUsage(`${JSON.stringify(name)} is no name of an app`);
  const client = new Client(options);
  const owners = await client.ask(`/v1/groups/${namesOf(name).owners}`, { accept: [404] });
  if (((owners.json as { members?: unknown[] }).members?.length ?? 0) > 0)
    throw new Failure(
      `Cannot reset ${name}: a process runs it. Stop that first; one that was killed counts for 6 s more`,
    );
  // Who may not see deployed apps may still reset one of their own processes.
  const deployed = await client.ask(pathOf(name), { accept: [403, 404] });
  const wasRunning = deployed.status === 200 && (deployed.json as App).target === "running";
  if (wasRunning) await client.ask(pathOf(name), { method: "PATCH", body: { target: "stopped" } });
  if (deployed.status === 200 && !(await statusOnce(call, name, hasEnded)).tasks.every(hasEnded))
    throw new Failure(
      `Cannot reset ${name}: a shard has not stopped yet. Nothing was deleted. Reset it again, then deploy it again`,
    );
  const sdk = connect(urlsOf(options.url), { token: options.token, fetch: options.fetch });
  const deleted = await (
    await import("../streams/runtime/reset.ts")
  )
    .resetApp(sdk, name, client.items("/v1/views"))
    .catch((thrown: unknown) => {
      throw new Failure(
        `Cannot reset ${name}: ${reasonOf(thrown)}${wasRunning ? "\nIt stays stopped until it is deployed again" : ""}`,
      );
    });
  if (wasRunning) await client.ask(pathOf(name), { method: "PATCH", body: { target: "running" } });
  const words = deleted.length === 0 ? `${name} has no state.` : `Deleted ${deleted.join(", ")}.`;
  return await tell(call, { name, deleted }, `${words}${wasRunning ? " It begins anew." : ""}`);
}

export async function deleteApp(call: Invocation): Promise<number> {
  const [name] = call.positionals;
  await new Client(call.options).ask(pathOf(name), { method: "DELETE" });
  return await tell(
    call,
    { name },
    `Deleted the app ${name}. Its state and views stay until: rivulet apps reset ${name}`,
  );
}

async function packed(file: string): Promise<{ name: string; code: string; shards: number }> {
  if (!("Bun" in globalThis))
    throw new Failure("Packing an app needs Bun; the nodes that run it do not");
  if (!existsSync(file)) throw new Failure(`Cannot deploy ${file}: there is no such file`);
  const { loadApp, packApp } = await import("../streams/runtime/deployed.ts");
  const folder = mkdtempSync(join(tmpdir(), "rivulet-app-"));
  const letExit = keepProcessAlive();
  try {
    const config = await packApp(file);
    const { app, settings } = await loadApp(config, {
      path: join(folder, "app.mjs"),
      world: systemWorld,
    });
    return { ...config, name: app.name, shards: checkRunnable(app, settings) };
  } catch (thrown) {
    const reasons =
      thrown instanceof AggregateError ? thrown.errors.map(placed) : [reasonOf(thrown)];
    throw new Failure(`Cannot deploy ${file}: ${reasons.join("\n")}`);
  } finally {
    letExit();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** What the bundler has found, behind its place. */
const placed = ({ position: at, message }: BuildMessage): string =>
  at ? `${at.file}:${at.line}:${at.column}: ${message}` : message;

/** When every shard is as wanted, or after half a minute. */
async function statusOnce(
  call: Invocation,
  name: string,
  isSo: (task: Task) => boolean,
): Promise<Status> {
  for (let looks = 1; ; looks++) {
    const status = (await new Client(call.options).ask(pathOf(name))).json as Status;
    if (status.tasks.every(isSo) || looks === looksMax) return status;
    await call.terminal.pause(lookMs);
  }
}

async function show(call: Invocation, status: Status): Promise<number> {
  const counts = ["lag", "records", "late", "failed"] as const;
  const rows = status.tasks.map(({ task, state, nodeId, report }) =>
    [task, state, nodeId, ...counts.map((name) => report[name])].map((cell) => String(cell ?? "-")),
  );
  const notes = status.tasks.flatMap(({ task, trace, warnings }) =>
    [trace?.replaceAll(ownFrames, "") ?? [], warnings]
      .flat()
      .map((note) => `Shard ${task}: ${note}`),
  );
  const lines = [
    `${status.name}, as ${status.principal}`,
    ...tableLines([["shard", "state", "node", ...counts], ...rows]),
    ...notes,
  ];
  await print(call, status, lines);
  return status.tasks.some(({ trace }) => trace !== null) ? 1 : 0;
}

const hasEnded = ({ state }: Task): boolean => state === "stopped" || state === "paused";

const pathOf = (name: string): string => `/v1/apps/${segment(name)}`;
