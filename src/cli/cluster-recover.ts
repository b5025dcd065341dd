// rivulet cluster recover: going on when a majority is lost for good, of the nodes or of some partitions' replicas.
//
// Promise: shows what is left before anything happens; nothing happens without --accept-loss and the cluster's id,
// typed or given, nor with other survivors than were shown. Left to others: which copies are the best,
// and making them count (cluster/recovery.ts).

import { isInternalTopic } from "../cluster/topic-names.ts";
import { systemWorld } from "../world.ts";
import { isObject } from "../parsed-json.ts";
import { byteText, tableLines, timeText } from "./format.ts";
import { Client, describeProblem } from "./client.ts";
import { addingCommand, internalLast, partitionName } from "./cluster-answers.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { lineGroups } from "./lines.ts";
import type { Terminal } from "./terminal.ts";

const path = "/v1/cluster/recovery";
/** The nodes that are left start anew within this. */
const readyMsMax = 60_000;
const lookMs = 200;
/** Of intact partitions. */
const namesMax = 20;
const afterwards =
  "Each partition named here, intact or not, goes on with one copy until the others are made anew, and its offsets jump by two billion.";
const offsetsAgain =
  "Where the best copy is NONE or empty, nothing may be left that tells how far the offsets had come. Those beyond the jump, as after an earlier recovery, are then given out a second time. Groups that had passed them skip records: reset those before you write again.";
const mayBeLost =
  "These offsets are damaged in the best copy. They are lost unless it can take them from another one:";
const stayLost =
  "The records at these offsets stay lost. What another copy had of them is in the set-aside/ of its node, unless that runs an older version:";
const unchecked =
  "This node is too old to check that the survivors are those shown. They are compared from here instead: one that stops at this very moment counts as lost.";
const diskFull =
  "The recovery was accepted and goes on, but this node's disk is full: it takes no records until you make room. Do not run the command again";

interface BestCopy {
  readonly node: number | null;
  readonly nextOffset: number;
  readonly lastTimestamp: number | null;
}

interface Plan {
  readonly clusterId: string;
  readonly nodes: readonly number[];
  /** null: the cluster works, and some partitions are lost. */
  readonly controller: BestCopy | null;
  readonly partitions: readonly (BestCopy & {
    readonly topic: string;
    readonly partition: number;
    /** Left out by a node of version 0.1. */
    readonly intact?: boolean;
    /** Left out by a node of version 0.2 or older. */
    readonly lostOffsets?: readonly { readonly offset: number; readonly endOffset: number }[];
  })[];
}

export async function clusterRecover({ options, terminal }: Invocation): Promise<number> {
  const { json, acceptLoss, clusterId } = options;
  if (clusterId !== null && !acceptLoss)
    throw new WrongUsage("--cluster-id confirms --accept-loss; without it nothing is changed");
  const client = new Client(options);
  const plan = (await client.ask(path)).json as Plan;
  if (!json) for (const line of planLines(plan)) terminal.say(line);
  if (!acceptLoss) {
    if (json) await terminal.out(`${JSON.stringify(plan)}\n`);
    else terminal.say("\nNothing was changed. To go on with this: the same with --accept-loss");
    return 0;
  }
  const confirmed = clusterId ?? (await typedId(terminal, plan));
  if (confirmed !== plan.clusterId)
    throw new Failure(`Nothing was changed: the cluster is ${plan.clusterId}, got "${confirmed}"`);
  // The node compares only the survivors: more may have been lost while the person typed.
  if (clusterId === null) await refuseChanged(client, plan);
  const done = { ...plan, ...(await carryOut(client, plan, { options, terminal })) };
  // Before the wait, which may fail: no later command tells them.
  for (const line of lostLines(done, stayLost)) terminal.say(line);
  // Without the credential: local.key is another after the restart.
  await untilRecovered(new Client({ ...options, token: undefined }), terminal);
  if (json) await terminal.out(`${JSON.stringify({ recovered: done })}\n`);
  else if (plan.controller === null) terminal.say("These partitions go on with their best copies.");
  else
    terminal.say(
      "The cluster goes on. Nodes that come back join anew and keep what they had in set-aside/ (rivulet consume --file);\n" +
        `add others: ${addingCommand(options.url)}; give up those that are gone: rivulet cluster remove NODE`,
    );
  terminal.say("Connectors and mirrors may not notice the loss, or stop at it: docs/cluster.md");
  if (plan.controller !== null) terminal.say(holdAdvice(plan.controller));
  if (plan.controller !== null && options.url.startsWith("https:"))
    terminal.say(
      "With --secure, check that a node that is left has tls/ca.key. Without it none can join or renew its certificate: docs/tls.md",
    );
  return 0;
}

/** The holder of the metadata holds cleanup (broker/cleanup-hold.ts). */
const holdAdvice = ({ node }: BestCopy): string =>
  `Changes of topics, configs, keys and ACLs may be lost: check them. Then restart node ${node}, before the disks fill up:\n` +
  "until then retention, compaction and tiering delete nothing.";

/** Resolves with the plan as it was carried out. */
async function carryOut(
  client: Client,
  plan: Plan,
  { options, terminal }: Pick<Invocation, "options" | "terminal">,
): Promise<Plan> {
  const { clusterId, nodes } = plan;
  const body = { clusterId, nodes };
  const post = () => client.ask(path, { method: "POST", body, accept: [400, 409] });
  let { status, json } = await post();
  while (status === 409 && isObject(json) && typeof json.unreadBytes === "number") {
    terminal.say(`Searching the copies for damage first: about ${byteText(json.unreadBytes)} left`);
    await refuseChanged(client, plan);
    ({ status, json } = await post());
  }
  if (status < 400) return json as Plan;
  // Only a body that does not fit the schema is refused with `errors`: up to 0.2.0 that has no `nodes`.
  if (!isObject(json) || !Array.isArray(json.errors))
    throw new Failure(describeProblem(status, json, options.url));
  terminal.say(unchecked);
  await refuseChanged(client, plan);
  return (await client.ask(path, { method: "POST", body: { clusterId } })).json as Plan;
}

async function refuseChanged(client: Client, shown: Plan): Promise<void> {
  if (scopeOf(shown) !== scopeOf((await client.ask(path)).json as Plan))
    throw new Failure("Nothing was changed: what is left is not what was shown. Run it again");
}

/** Who takes part and what is recovered, as text to compare. */
function scopeOf({ nodes, controller, partitions }: Plan): string {
  const names = partitions.map(partitionName);
  return JSON.stringify([nodes, controller === null, names]);
}

function planLines({ clusterId, nodes, controller, partitions }: Plan): readonly string[] {
  const head = ["", "best copy", "offsets below", "last entry", "answered writes may be missing"];
  const metadata = controller === null ? [] : [rowOf("nodes and topics", controller).with(2, "-")];
  const { whole = [], damaged = [] } = Object.groupBy(
    partitions.toSorted(internalLast),
    ({ intact }) => (intact === true ? "whole" : "damaged"),
  );
  // There are well over a hundred, which would scroll the user's own away.
  const { empty = [], listed = [] } = Object.groupBy(damaged, ({ topic, node, nextOffset }) =>
    isInternalTopic(topic) && node !== null && nextOffset === 0 ? "empty" : "listed",
  );
  const rows = listed.map((one) => rowOf(partitionName(one), one));
  const unlisted = `and ${empty.length} internal partitions whose best copies are empty (--json)`;
  const names = whole.slice(0, namesMax).map(partitionName).join(", ");
  const more = whole.length > namesMax ? ` and ${whole.length - namesMax} more (--json)` : "";
  return [
    `Cluster ${clusterId}, as far as it is left: node ${nodes.toSorted((a, b) => a - b).join(" and ")}`,
    "",
    ...tableLines([head, ...metadata, ...rows]),
    ...(empty.length === 0 ? [] : [unlisted]),
    ...(whole.length === 0
      ? []
      : ["", `Intact, with their majority and every committed record: ${names}${more}`]),
    ...lostLines({ partitions }, mayBeLost),
    "",
    afterwards,
    ...(damaged.some(({ lastTimestamp }) => lastTimestamp === null) ? [offsetsAgain] : []),
  ];
}

function lostLines({ partitions }: Pick<Plan, "partitions">, head: string): readonly string[] {
  const lines = partitions.toSorted(internalLast).flatMap(({ lostOffsets = [], ...one }) => {
    const ranges = lostOffsets.map(({ offset, endOffset }) =>
      endOffset === offset + 1 ? `${offset}` : `${offset} to ${endOffset - 1}`,
    );
    return ranges.length === 0 ? [] : `  ${partitionName(one)}: ${ranges.join(", ")}`;
  });
  return lines.length === 0 ? [] : ["", head, ...lines];
}

function rowOf(name: string, { node, nextOffset, lastTimestamp }: BestCopy): readonly string[] {
  if (node === null) return [name, "NONE", "-", "-", "all: it goes on empty"];
  const age = lastTimestamp === null ? null : systemWorld.now() - lastTimestamp;
  const last = age === null ? "this copy is empty" : `${timeText(Math.max(0, age))} ago`;
  const since = lastTimestamp === null ? "all" : `after ${new Date(lastTimestamp).toISOString()}`;
  return [name, `node ${node}`, String(nextOffset), last, since];
}

async function typedId(terminal: Terminal, { clusterId }: Plan): Promise<string> {
  if (!terminal.typed)
    throw new WrongUsage(`Nobody is here to confirm it: add --cluster-id ${clusterId}`);
  terminal.say("\nWhat is missing is lost for good. To go on, type the cluster's id:");
  for await (const [line] of lineGroups(terminal.input(), 1_000))
    return new TextDecoder().decode(line).trim();
  return "";
}

async function untilRecovered(client: Client, terminal: Terminal): Promise<void> {
  const end = systemWorld.monotonic() + readyMsMax;
  for (;;) {
    await terminal.pause(lookMs);
    const ready = await client.ask("/readyz", { accept: [503] }).catch(() => null);
    const told = isObject(ready?.json) ? ready.json : {};
    if (told.ready === true) return;
    if (told.storageFull === true) throw new Failure(diskFull);
    if (systemWorld.monotonic() <= end) continue;
    const why = typeof told.reason === "string" ? told.reason : "its log tells why";
    throw new Failure(`The recovery was accepted, but the node is not ready yet: ${why}`);
  }
}
