// rivulet groups: list, describe, reset, delete.

import type { GroupView } from "../../edge/client/group-view.ts";
import { parseZonedTime } from "../iso-time.ts";
import { isObject } from "../parsed-json.ts";
import { plural } from "../plural.ts";
import type { Invocation } from "./commands.ts";
import { Client, segment } from "./client.ts";
import { partitionName } from "./cluster-answers.ts";
import { WrongUsage } from "./failure.ts";
import { escapeCell, tableLines, timeText, waitingText } from "./format.ts";
import { print, seenPart } from "./outcome.ts";

/** The members of answers that these commands print; there may be more. */
interface ListedGroup {
  readonly name: string;
  readonly type: string;
  readonly state: string;
}

type Group = ListedGroup & GroupView & { readonly assignor: string };

export async function listGroups({ options, terminal }: Invocation): Promise<number> {
  const client = new Client(options);
  let count = 0;
  const filter = options.prefix === null ? {} : { prefix: options.prefix };
  for await (const group of client.items<ListedGroup>("/v1/groups", filter)) {
    const { name, type, state } = group;
    await print({ options, terminal }, group, [[escapeCell(name), type, state].join("\t")]);
    count++;
  }
  const which = count === 0 ? await seenPart(options) : "";
  if (count === 0 && !options.json)
    terminal.say(
      options.prefix === null
        ? `There are no groups${which}. Join one: rivulet consume TOPIC --group NAME`
        : `No group${which} begins with ${options.prefix}`,
    );
  return 0;
}

export async function describeGroup(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  const { json } = await new Client(options).ask(`/v1/groups/${segment(positionals[0])}`);
  const scope = await seenPart(options, " in the topics");
  const text = options.json ? JSON.stringify(json) : describe(json as Group, scope);
  await terminal.out(`${text}\n`);
  // A script that waits for no lag would go on. Not where records wait: in a large group there may be no time to find their age.
  const untold = (json as Group).partitions.filter(({ lag, lagMs }) => lag === 0 && lagMs === null);
  if (untold.length === 0) return 0;
  terminal.say(
    `The lag may be larger: ${plural(untold.length, "partition")} cannot be read, such as ${partitionName(untold[0])}`,
  );
  return 1;
}

function describe(group: Group, scope: string): string {
  const { name, type, state, assignor, members, partitions, rebalance } = group;
  const how = assignor === "" ? "" : `, shared by ${assignor}`;
  const time = rebalance === null ? "" : new Date(rebalance.time).toISOString();
  return [
    name,
    `  state       ${state}, ${type}${how}`,
    `  lag         ${waitingText(group)}${group.lag === 0 ? scope : ""}`,
    ...(rebalance === null ? [] : [`  rebalanced  ${time}: ${rebalance.reason}`]),
    ...(members.length === 0 ? [] : ["", ...indented(memberRows(members))]),
    ...(partitions.length === 0 ? [] : ["", ...indented(partitionRows(partitions))]),
  ].join("\n");
}

const indented = (rows: readonly (readonly string[])[]): readonly string[] =>
  tableLines(rows).map((line) => `  ${line}`);

function memberRows(members: Group["members"]): readonly (readonly string[])[] {
  const rows = members.map((one) => [
    one.id,
    one.client,
    one.host,
    one.region ?? "-",
    String(one.lag),
    `${timeText(one.lastHeardMs)} ago`,
    one.partitions.map(({ topic, partitions }) => `${topic} ${partitions.join(",")}`).join("; "),
  ]);
  return [["member", "client", "host", "region", "lag", "heard", "reads"], ...rows];
}

function partitionRows(partitions: Group["partitions"]): readonly (readonly string[])[] {
  const rows = partitions.map((one) => [
    `${one.topic}-${one.partition}`,
    one.offset === null ? "-" : String(one.offset),
    String(one.highWatermark),
    String(one.lag),
    one.lagMs === null ? "unknown: cannot be read" : one.lag === 0 ? "-" : timeText(one.lagMs),
  ]);
  return [["partition", "offset", "end", "lag", "waits"], ...rows];
}

export async function resetGroup({ options, positionals, terminal }: Invocation): Promise<number> {
  const [name] = positionals;
  const { ofTopic: topic, to, partition, dryRun } = options;
  if (topic === null || to === null) throw new WrongUsage("Give --topic TOPIC and --to WHERE");
  const partitions = partition === null ? {} : { partitions: [partition] };
  const { json } = await new Client(options).ask(`/v1/groups/${segment(name)}/offsets`, {
    method: "PATCH",
    body: { topic, to: targetOf(to), dryRun, ...partitions },
  });
  const { items } = json as {
    readonly items: readonly { partition: number; old: number | null; new: number }[];
  };
  const rows = items.map((one) => [
    `${topic}-${one.partition}`,
    one.old === null ? "-" : String(one.old),
    String(one.new),
  ]);
  await print({ options, terminal }, json, tableLines([["partition", "old", "new"], ...rows]));
  const done = `Consumers of ${name} resume at the new offsets; an app or SQL query keeps its own, and a connector is moved by: rivulet connect offsets`;
  if (options.json) return 0;
  terminal.say(dryRun ? "Nothing was changed" : done);
  if (items.every(({ old }) => old === null))
    terminal.say(`${name} had no offsets there: is that its name? See: rivulet groups list`);
  return 0;
}

/** As the door takes it. Throws WrongUsage for what is no place. */
function targetOf(to: string): unknown {
  if (to === "earliest" || to === "latest") return to;
  if (/^[+-]\d{1,15}$/.test(to)) return { shiftBy: Number(to) };
  if (/^\d{1,15}$/.test(to)) return { offset: Number(to) };
  if (parseZonedTime(to) !== null) return { timestamp: new Date(to).toISOString() };
  throw new WrongUsage(
    `--to must be earliest, latest, an offset, +N, -N or a time with its zone, such as 2026-01-31T12:00:00Z, got "${to}"`,
  );
}

export async function deleteGroup({ options, positionals, terminal }: Invocation): Promise<number> {
  const [name] = positionals;
  const { ofTopic: topic } = options;
  const path = `/v1/groups/${segment(name)}`;
  const query = topic === null ? "" : `/offsets?topic=${segment(topic)}`;
  const { json } = await new Client(options).ask(path + query, { method: "DELETE" });
  if (options.json) await terminal.out(`${JSON.stringify(json)}\n`);
  else if (topic !== null && isObject(json) && json.deleted === 0)
    terminal.say(`${name} has no offsets in ${topic}: nothing was deleted`);
  else
    terminal.say(topic === null ? `Deleted ${name}` : `Deleted the offsets of ${name} in ${topic}`);
  return 0;
}
