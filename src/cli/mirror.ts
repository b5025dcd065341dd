// rivulet mirror: create, list, status, switch, promote, delete.

import { certificatesIn } from "../certificate-chain.ts";
import { plural } from "../plural.ts";
import { Client, segment, urlsOf } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { print, tell } from "./outcome.ts";
import { readSecretFile } from "./text-file.ts";

interface Mirror {
  readonly name: string;
  readonly from: readonly string[];
  readonly pattern: string;
  readonly completeAt: number | null;
  readonly problems: readonly { readonly topic: string | null; readonly detail: string }[];
}

interface WithGroups {
  /** Left out by version 0.1. */
  readonly groupsAhead?: readonly {
    groupId: string;
    topic: string;
    partition: number;
    sourceOffset: number;
  }[];
}

interface Status extends Mirror, WithGroups {
  readonly topics: readonly {
    topic: string;
    state: string;
    ownerEpoch: number;
    lag: number | null;
  }[];
}

type Takeover = Pick<Mirror, "completeAt"> & WithGroups & { readonly topics: readonly string[] };

const notMovedBack =
  "were not moved back, and may skip records. Unless they have read them here, stop their members and run\n" +
  "rivulet groups reset GROUP --topic TOPIC --partition N --to OFFSET";
const lookMs = 200;
/** Five minutes at least. */
const looksMax = 1_500;

export async function createMirror(call: Invocation): Promise<number> {
  const { options } = call;
  const [name] = call.positionals;
  const { mirrorFrom: url, mirrorTopics: pattern, fromTokenFile: tokenFile, fromCa: ca } = options;
  if (url === null || pattern === null)
    throw new WrongUsage("--from URL and --topics REGEX are needed");
  const body = { name, from: endpointOf({ url, tokenFile, ca }), pattern, acls: !options.skipAcls };
  const { json } = await new Client(options).ask("/v1/mirrors", { method: "POST", body });
  return await tell(
    call,
    json,
    `Mirroring ${pattern} from ${url}. See: rivulet mirror status ${name}`,
  );
}

export async function listMirrors({ options, terminal }: Invocation): Promise<number> {
  const { items } = (await new Client(options).ask("/v1/mirrors")).json as { items: Mirror[] };
  if (items.length === 0 && !options.json)
    terminal.say("There are no mirrors. See: rivulet mirror create --help");
  for (const one of items) {
    const cells = [one.name, one.from.join(), one.pattern, plural(one.problems.length, "problem")];
    await print({ options, terminal }, one, [cells.join("\t")]);
  }
  return 0;
}

export async function showMirror(call: Invocation): Promise<number> {
  const status = await statusOf(call);
  const lines = call.options.json ? [JSON.stringify(status)] : statusLines(status);
  await call.terminal.out(`${lines.join("\n")}\n`);
  return status.problems.length === 0 ? 0 : 1;
}

function statusLines(status: Status): readonly string[] {
  const rows = status.topics.map(({ topic, state, ownerEpoch, lag }) => [
    topic,
    state,
    `${ownerEpoch}`,
    `${lag ?? "-"}`,
  ]);
  return [
    `${status.name}: ${status.pattern} from ${status.from.join(", ")}`,
    ...(rows.length > 0
      ? tableLines([["topic", "state", "owner epoch", "lag"], ...rows])
      : ["No topic yet: it must match, and the mirror's key must be allowed to read it."]),
    ...(status.topics.some(({ state }) => state !== "owned") ? [completeText(status)] : []),
    ...aheadLines(
      aheadIn(status, ({ state }) => state !== "owned"),
      "These groups may be further here than at the source. A switch or promotion moves them back, unless they have members here:",
    ),
    ...aheadLines(
      aheadIn(status, ({ state }) => state === "owned"),
      `At the last switch these groups ${notMovedBack}`,
    ),
    ...problemLines(status),
  ];
}

export async function switchMirror(call: Invocation): Promise<number> {
  const { topics } = await takeOver(call, "switch");
  const unseen = `The switch has begun, and was not seen to end. See: rivulet mirror status ${call.positionals[0]}`;
  const said = new Set<string>();
  for (let looks = 0; looks < looksMax; looks += 1) {
    const status = await statusOf(call).catch((thrown: unknown) => {
      if (thrown instanceof Failure) thrown.message += `\n${unseen}`;
      throw thrown;
    });
    const asked = status.topics.filter(({ topic }) => topics.includes(topic));
    if (asked.length < topics.length) break;
    const left = asked.filter(({ state }) => state !== "owned");
    const slow =
      looks * lookMs < 5_000 ? [] : ["Waiting for the last records, or for open transactions."];
    for (const line of [...problemLines(status), ...slow]) {
      if (!said.has(line)) call.terminal.say(line);
      said.add(line);
    }
    if (left.length === 0) return await tellSwitched(call, status, topics);
    await call.terminal.pause(lookMs);
  }
  throw new Failure(unseen);
}

/** Exit code 1 if a topic is still read-only here or has no copy, or a group may skip records. */
async function tellSwitched(
  call: Invocation,
  status: Status,
  taken: readonly string[],
): Promise<number> {
  const count = taken.length;
  const ahead = aheadIn(status, ({ topic }) => taken.includes(topic));
  const left = status.topics.filter(({ state }) => state !== "owned").map(({ topic }) => topic);
  const uncopied = status.problems
    .flatMap(({ topic }) => topic ?? [])
    .filter((name) => !status.topics.some(({ topic }) => topic === name));
  const lines = [
    `Took over ${plural(count, "topic")}. ${status.from[0]} mirrors this cluster now.`,
    ...(count === 0
      ? [`A switch runs at the new owner. To hand topics back: --url ${status.from[0]}`]
      : []),
    ...(left.length > 0 ? [`Not taken over, and read-only here: ${left.join(", ")}`] : []),
    ...(uncopied.length > 0 ? [`Not taken over, and not copied: ${uncopied.join(", ")}`] : []),
    ...aheadLines(ahead, `These groups ${notMovedBack}`),
  ];
  await tell(call, status, lines.join("\n"));
  return left.length + uncopied.length + ahead.length === 0 ? 0 : 1;
}

/** Exit code 1 if a group may skip records. */
export async function promoteMirror(call: Invocation): Promise<number> {
  if (!call.options.acceptLoss) {
    const status = await statusOf(call);
    throw new Failure(
      `${statusLines(status).join("\n")}\nTo go on without the rest, add --accept-loss. If the source runs, rivulet mirror switch loses nothing.`,
    );
  }
  const taken = await takeOver(call, "promote");
  const ahead = aheadLines(taken.groupsAhead ?? [], `These groups ${notMovedBack}`);
  const took = `Took over ${plural(taken.topics.length, "topic")}. ${completeText(taken)}`;
  await tell(call, taken, [took, ...ahead].join("\n"));
  return ahead.length === 0 ? 0 : 1;
}

export async function deleteMirror(call: Invocation): Promise<number> {
  const [name] = call.positionals;
  await new Client(call.options).ask(pathOf(call), { method: "DELETE" });
  return await tell(
    call,
    { name },
    `Deleted the mirror ${name}. Its topics stay, and keep their owner.`,
  );
}

async function takeOver(call: Invocation, how: "switch" | "promote"): Promise<Takeover> {
  const { url, ca, backUrl, backCa, backTokenFile: tokenFile } = call.options;
  const back = endpointOf({ url: backUrl ?? url, tokenFile, ca: backCa ?? ca });
  const body = { back, ...(how === "promote" && { acceptLoss: true }) };
  return (await new Client(call.options).ask(`${pathOf(call)}/${how}`, { method: "POST", body }))
    .json as Takeover;
}

function endpointOf({
  url,
  tokenFile,
  ca,
}: {
  url: string;
  tokenFile: string | null;
  ca: string | null;
}) {
  return {
    urls: urlsOf(url),
    ...(tokenFile !== null && { token: readSecretFile(tokenFile, "the file of the token") }),
    ...(ca !== null && { ca: ca.startsWith("sha256:") ? ca : certificatesOf(ca) }),
  };
}

/** Without the private key that may stand beside them. */
function certificatesOf(file: string): string {
  const found = certificatesIn(readSecretFile(file, "the file of the authority"));
  if (found.length === 0) throw new Failure(`${file} holds no certificate`);
  return found.join("");
}

const pathOf = ({ positionals }: Invocation): string => `/v1/mirrors/${segment(positionals[0])}`;

const statusOf = async (call: Invocation) =>
  (await new Client(call.options).ask(pathOf(call))).json as Status;

const problemLines = ({ problems }: Mirror): string[] =>
  problems.map(
    ({ topic, detail }) => `Problem${topic === null ? "" : ` with ${topic}`}: ${detail}`,
  );

function aheadIn(
  { topics, groupsAhead = [] }: Status,
  isMeant: (topic: Status["topics"][number]) => boolean,
) {
  const names = new Set(topics.filter(isMeant).map(({ topic }) => topic));
  return groupsAhead.filter(({ topic }) => names.has(topic));
}

function aheadLines(
  groupsAhead: NonNullable<WithGroups["groupsAhead"]>,
  heading: string,
): readonly string[] {
  const rows = groupsAhead.map(({ groupId, topic, partition, sourceOffset }) => [
    groupId,
    topic,
    `${partition}`,
    `${sourceOffset}`,
  ]);
  if (rows.length === 0) return [];
  return [
    heading,
    ...tableLines([["group", "topic", "partition", "offset at the source"], ...rows]),
  ];
}

const completeText = ({ completeAt }: Pick<Mirror, "completeAt">): string =>
  completeAt === null
    ? "The mirror is not known to have caught up."
    : `These topics have everything up to ${new Date(completeAt).toISOString()}, and maybe more.`;
