// rivulet connect: Kafka Connect's REST API and /v1/connectors, for a terminal.

import { groupOf } from "../connector-names.ts";
import type { LogLine, TaskStatus } from "../jobs/job.ts";
import { parseExact } from "../registry/exact-json.ts";
import { word } from "../shell-word.ts";
import { isObject } from "../parsed-json.ts";
import { Client, segment, type Ask } from "./client.ts";
import type { Invocation, Run } from "./commands.ts";
import { Failure, reasonOf, WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { nameValues } from "./name-value.ts";
import { tell } from "./outcome.ts";
import { readTextFile } from "./text-file.ts";

interface Connector {
  readonly name: string;
  readonly type: string;
  readonly class: string;
  readonly target: string;
  readonly leaves: string | null;
  readonly tasks: readonly TaskStatus[];
}

interface Preview {
  readonly items: readonly object[];
  readonly warnings: readonly string[];
}

const worstFirst = ["failed", "restarting", "unassigned", "paused", "stopped", "running"] as const;

export async function createConnector(call: Invocation): Promise<number> {
  const [name, file] = call.positionals;
  const { settings, state } = await wishOf(call, file);
  if (typeof state === "string" && state.toUpperCase() !== "RUNNING")
    throw new WrongUsage(
      "Cannot heed initial_state: the connector would run at once. POST the file to /compat/connect/connectors",
    );
  const body = { ...settings, name };
  const { status, json } = await askConnect(call, "/config", { method: "PUT", body });
  const done = status === 201 ? "Created" : "Updated";
  return await tell(call, json, `${done} ${name}. See: rivulet connect status ${word(name)}`);
}

export async function previewConnector(call: Invocation): Promise<number> {
  const body = { config: (await wishOf(call, call.positionals[0])).settings };
  const ask: Ask = { method: "POST", body };
  const { json } = await new Client(call.options).ask("/v1/connectors/preview", ask);
  const { items, warnings } = json as Preview;
  if (items.length === 0) call.terminal.say("No record has come");
  for (const warning of warnings) call.terminal.say(warning);
  return await print(call, items, (record) => JSON.stringify(record));
}

export async function listConnectors(call: Invocation): Promise<number> {
  const all = await itemsOf<Connector>(call, "");
  if (all.length === 0 && !call.options.json)
    call.terminal.say("There are no connectors. See: rivulet connect create --help");
  return await print(call, all, (one) => [one.name, one.type, one.class, stateOf(one)].join("\t"));
}

export async function showConnector(call: Invocation): Promise<number> {
  const connector = await connectorOf(call);
  await print(call, [connector], (one) => statusLines(one).join("\n"));
  return Number(connector.tasks.some(({ trace }) => trace !== null));
}

export async function showLogs(call: Invocation): Promise<number> {
  const lines = await itemsOf<LogLine & { task: number }>(call, `${pathOf(call)}/logs`);
  return await print(call, lines, ({ time, task, level, message }) =>
    [new Date(time).toISOString(), `task ${task}`, level, message].join("  "),
  );
}

export async function offsets(call: Invocation): Promise<number> {
  const file = call.positionals.at(1);
  if (file !== undefined) {
    const body = await readTextFile(call.terminal, file);
    const { json } = await askConnect(call, "/offsets", { method: "PATCH", body });
    return await tell(
      call,
      json,
      `Set. Go on with: rivulet connect resume ${word(call.positionals[0])}`,
    );
  }
  const json = (await askConnect(call, "/offsets", {})).json as { offsets: object[] };
  if (call.options.json) return await tell(call, json, "");
  if (json.offsets.length === 0) call.terminal.say("It has committed nothing yet");
  return await print(call, json.offsets, (one) =>
    Object.values(one)
      .map((part) => JSON.stringify(part))
      .join("\t"),
  );
}

export async function retry(call: Invocation): Promise<number> {
  const [name] = call.positionals;
  await new Client(call.options).ask(`/v1/connectors${pathOf(call)}/retry`, { method: "POST" });
  return await tell(call, { name }, `${name} reads its dead letters again`);
}

export function change(verb: "pause" | "stop" | "resume" | "delete"): Run {
  return async (call) => {
    const [name] = call.positionals;
    // Who may change connectors need not be allowed to look at them.
    const before = verb === "resume" ? null : await connectorOf(call).catch(() => null);
    if (verb === "delete") await askConnect(call, "", { method: "DELETE" });
    else await askConnect(call, `/${verb}`, { method: "PUT" });
    // Kafka's resume leaves a failed task alone, and its next try may be minutes away.
    if (verb === "resume")
      await askConnect(call, "/restart?includeTasks=true&onlyFailed=true", { method: "POST" });
    const done = { pause: "Paused", stop: "Stopped", resume: "Resumed", delete: "Deleted" }[verb];
    await tell(call, { name }, `${done} ${name}`);
    if (before?.leaves) call.terminal.say(before.leaves);
    if (verb === "delete" && before?.type === "sink")
      call.terminal.say(
        `Its group stays, and raises ConsumerBehind as it falls behind. Unless the sink is to go on there: rivulet groups delete ${word(groupOf(name))}`,
      );
    return 0;
  };
}

function statusLines(connector: Connector): string[] {
  const { name, type, target, leaves, tasks } = connector;
  const rows = tasks.map(({ task, state, nodeId, report: { records = 0, skipped = 0 } }) =>
    [task, state, nodeId ?? "-", records, skipped].map(String),
  );
  const troubles = tasks.flatMap(({ task, trace, warnings }) => {
    const reasons = trace?.split("\n").filter((line) => !/^\s+at /.test(line)) ?? [];
    return [...reasons, ...warnings].map((line) => `task ${task}: ${line}`);
  });
  if (target !== "running" && leaves !== null) troubles.push(leaves);
  return [
    `${name}: ${type} ${connector.class}, ${stateOf(connector)}`,
    "",
    ...tableLines([["task", "state", "node", "records", "skipped"], ...rows]),
    ...(troubles.length > 0 ? ["", ...troubles] : []),
  ];
}

function stateOf({ tasks }: Connector): string {
  const worst = worstFirst.find((state) => tasks.some((task) => task.state === state)) ?? "running";
  return tasks.some(({ warnings }) => warnings.length > 0) ? `${worst}, with warnings` : worst;
}

/** JSON as Connect takes it, with or without {name, config} around it, or a properties file; then --set. */
async function wishOf({ options, terminal }: Invocation, file?: string) {
  if (file === undefined && options.set.length === 0)
    throw new WrongUsage("A file with the connector's settings is needed, or --set NAME=VALUE");
  const text = file === undefined ? "" : await readTextFile(terminal, file);
  const given = text.trimStart().startsWith("{") ? parseJson(text, file!) : parseProperties(text);
  const settings = isObject(given["config"]) ? given["config"] : given;
  const changes = nameValues(options.set, "--set");
  return { settings: { ...settings, ...changes }, state: given["initial_state"] };
}

function parseJson(text: string, file: string): Record<string, unknown> {
  try {
    return parseExact(text) as Record<string, unknown>;
  } catch (fault) {
    throw new Failure(`${file} is no JSON: ${reasonOf(fault)}`);
  }
}

/** As java.util.Properties reads them. */
function parseProperties(text: string): Record<string, unknown> {
  // A line that is no comment, with those that it goes on in.
  const joined = text.replaceAll(/^[ \t]*(?![\s#!])(?:[^\\\r\n]+|\\\r?[^])+/gm, (line) =>
    line.replaceAll(/\\\r?\n[ \t]*/g, ""),
  );
  const lines = joined.matchAll(/^[ \t]*([^\s=:#!][^\s=:]*)[ \t]*[=:]?[ \t]*(.*)$/gm);
  const escapes: Record<string, string | undefined> = { n: "\n", r: "\r", t: "\t", f: "\f" };
  const unescape = (value: string): string =>
    value.replaceAll(
      /\\(?:u([\da-fA-F]{4})|(.))/g,
      (_, code: string | undefined, letter: string) =>
        code === undefined ? (escapes[letter] ?? letter) : String.fromCodePoint(parseInt(code, 16)),
    );
  return Object.fromEntries(lines.map(([, name, value]) => [name, unescape(value)]));
}

const pathOf = ({ positionals: [name] }: Invocation): string => `/${segment(name)}`;

async function askConnect(call: Invocation, below: string, ask: Ask) {
  const path = `/compat/connect/connectors${pathOf(call)}${below}`;
  const accept = [400, 401, 403, 404, 409, 413, 500, 503, 504];
  const answer = await new Client(call.options).ask(path, { ...ask, accept });
  if (answer.status < 300) return answer;
  const { message, detail } = Object(answer.json) as Record<string, string | undefined>;
  throw new Failure(message ?? detail ?? `The node answered with status ${answer.status}`);
}

async function connectorOf(call: Invocation): Promise<Connector> {
  return (await new Client(call.options).ask(`/v1/connectors${pathOf(call)}`)).json as Connector;
}

async function itemsOf<Item>({ options }: Invocation, below: string) {
  const { json } = await new Client(options).ask(`/v1/connectors${below}`);
  return (json as { readonly items: readonly Item[] }).items;
}

async function print<Item>(call: Invocation, items: readonly Item[], line: (item: Item) => string) {
  for (const item of items)
    await call.terminal.out(`${call.options.json ? JSON.stringify(item) : line(item)}\n`);
  return 0;
}
