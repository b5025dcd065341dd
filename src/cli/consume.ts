// rivulet consume: records become lines of standard output.
//
//   follow       the client's consumer (edge/client), which comes back where it was
//   --until-end  pages of reads, up to each partition's end as the first page told it
//
// Promise: a record is printed once and in its partition's order, also over a broken connection; printing waits for
// the reader, so a slow pipe slows the tail instead of filling memory. What retention took is told, never skipped
// silently.

import { isUntrusted, reasonOf } from "../../edge/client/attempt.ts";
import {
  connect,
  RivuletError,
  type Client,
  type Gap,
  type Page,
  type Start,
} from "../../edge/client/client.ts";
import { errorOfProblem, isProblem } from "../../edge/client/errors.ts";
import type { GroupView } from "../../edge/client/group-view.ts";
import { queryOf } from "../../edge/client/query.ts";
import { decoding, type ReadOptions } from "../../edge/client/reading.ts";
import { climbingFault } from "../../edge/contract/climbing-path.ts";
import { headerNames, mediaTypes } from "../../edge/contract/names.ts";
import { parseZonedTime } from "../iso-time.ts";
import { CursorWriter, readCursor } from "../records/cursor.ts";
import { systemWorld, type Timer } from "../world.ts";
import { word } from "../shell-word.ts";
import { asCommand, describeProblem, segment, unreachable, urlsOf } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { escapeControls } from "./format.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { isOneLine, lineGroups } from "./lines.ts";
import type { RecordJson } from "../../edge/client/read-record.ts";
import { printFormatOf } from "./schema-properties.ts";
import { hasSchemaId, lineOfRecord, type PrintFormat } from "./record-line.ts";

const pageRecords = 1_000;
/** Pages double while they come quickly: on a slow link the largest would time out at every attempt. */
const pageBytes = { min: 128 * 1024, max: 4 * 1024 * 1024 };
const quickPageMs = 5_000;

interface Reading {
  readonly call: Invocation;
  readonly printer: Printer;
  readonly told: Interruptions;
}

export async function consume(call: Invocation): Promise<number> {
  const { consistency, untilEnd, group, file, from, last } = call.options;
  if (from !== null && last !== null) throw new WrongUsage("Give --from or --last, not both");
  if (consistency !== null && (!untilEnd || group !== null || file !== null))
    throw new WrongUsage(
      "--consistency says where --until-end ends: it needs that, and goes with neither --group nor --file",
    );
  if (call.options.file !== null) return await printSetAside(call, call.options.file);
  const urls = urlsOf(call.options.url);
  const base = urls.join(", ");
  const leaving = new AbortController();
  const printer = new Printer(call, (fault) => leaving.abort(fault));
  const told = new Interruptions(call, (fault) => leaving.abort(unreachable(base, fault.cause)));
  const { signal } = leaving;
  const client = connect(urls, {
    token: call.options.token,
    fetch: call.options.fetch,
    headers: asCommand,
    signal,
    // Without a wait: another node is asked.
    onRetry: (error, delayMs) => void (delayMs > 0 && told.failed(error)),
  });
  try {
    if (call.options.group !== null) return await followInGroup(client, { call, printer, told });
    if (call.options.untilEnd) return await readToEnd(client, { call, printer, told });
    await follow(client, { call, printer, told });
    await printer.flush();
    // A tail ends before --max only with its topic.
    return call.options.max === null || printer.done ? 0 : 1;
  } catch (thrown) {
    if (!(thrown instanceof RivuletError)) throw thrown;
    if (thrown.code === "connection_failed") throw unreachable(base, thrown);
    const { problem, status, message } = thrown;
    if (problem?.["parameter"] === "offset")
      throw new Failure(
        `An offset is for one partition, and ${call.positionals[0]} has several: add --partition N`,
      );
    const words = problem === null ? message : describeProblem(status, problem, base);
    throw new Failure(words, { cause: thrown });
  } finally {
    leaving.abort();
  }
}

/** What a person is told while records do not come. A node that never answered is a wrong URL, or none. */
class Interruptions {
  readonly #call: Invocation;
  readonly #giveUp: (fault: RivuletError) => void;
  #answered = false;
  readonly #told = new Set<string>();

  constructor(call: Invocation, giveUp: (fault: RivuletError) => void) {
    this.#call = call;
    this.#giveUp = giveUp;
  }

  /** Records come, or may. */
  over(): void {
    this.#answered = true;
    this.#told.clear();
  }

  failed(error: RivuletError): void {
    this.#answered ||= error.status !== 0;
    if (!this.#answered) return this.#giveUp(error);
    const [topic] = this.#call.positionals;
    const text = interruptionText(error, topic);
    const reason = error.problem === null ? text : error.code;
    if (!this.#told.has(reason)) this.#call.terminal.say(text);
    this.#told.add(reason);
  }
}

function interruptionText(error: RivuletError, topic: string): string {
  const { code, problem, cause } = error;
  if (isUntrusted(error)) return `A node is not trusted (${reasonOf(cause)}); trying again`;
  if (code === "unknown_topic_or_partition" && problem?.partitions === undefined)
    return `There is no topic ${topic} yet; waiting for it`;
  if (problem === null) return "The tail broke off; going on as soon as the node answers";
  return `${problem.detail} (${code}); trying again`;
}

/** Lines gathered for one write, and the count that --max bounds. */
class Printer {
  readonly #call: Invocation;
  readonly #failed: (fault: unknown) => void;
  readonly #format: PrintFormat;
  #lines: Uint8Array[] = [];
  #bytes = 0;
  #left: number;
  /** A program may take each line for a record, and nobody was warned yet. */
  #watchesLineEnds: boolean;
  /** A person reads values as they are stored, and has seen none yet. */
  #watchesSchemaId: boolean;
  #writing: Promise<void> = Promise.resolve();

  /** `failed` hears of a write that nobody awaits. */
  constructor(call: Invocation, failed: (fault: unknown) => void) {
    const { max } = call.options;
    this.#call = call;
    this.#failed = failed;
    this.#format = printFormatOf(call);
    this.#watchesLineEnds = call.terminal.screen() === null;
    this.#watchesSchemaId =
      call.terminal.screen() !== null && !decodes(call) && call.options.file === null;
    this.#left = max ?? Number.POSITIVE_INFINITY;
  }

  /** Enough was printed. */
  get done(): boolean {
    return this.#left <= 0;
  }

  /** Takes a record. It is written with those that are there already, or with 64 KB of them, which is waited for. */
  async print(record: RecordJson): Promise<void> {
    if (this.done) return;
    if (record.valueError)
      this.#call.terminal.say(
        `Partition ${record.partition}, offset ${record.offset}: ${escapeControls(record.valueError)}`,
      );
    if (this.#watchesSchemaId && hasSchemaId(record))
      this.#call.terminal.say(
        "This value begins like one with a schema: --decode gives it as JSON",
      );
    this.#watchesSchemaId = false;
    const line = lineOfRecord(record, this.#format);
    if (this.#watchesLineEnds && !isOneLine(line)) this.#warnOfLineEnd(record);
    if (this.#lines.length === 0)
      systemWorld.setTimer(0, () => void this.flush().catch(this.#failed));
    this.#lines.push(line);
    this.#bytes += line.length;
    this.#left--;
    if (this.#bytes > 64 * 1024) await this.flush();
  }

  /** Resolves when the reader has taken everything. */
  flush(): Promise<void> {
    const bytes = Buffer.concat(this.#lines);
    this.#lines = [];
    this.#bytes = 0;
    const { terminal } = this.#call;
    const shown = terminal.screen() === null ? bytes : escapeControls(bytes.toString());
    if (bytes.length > 0) this.#writing = this.#writing.then(() => terminal.out(shown));
    return this.#writing;
  }

  #warnOfLineEnd({ partition, offset }: RecordJson): void {
    this.#watchesLineEnds = false;
    this.#call.terminal.say(
      `Partition ${partition}, offset ${offset} holds a line end, and later records may: what reads lines will split or shorten them. To keep records whole, give --format json to both consume and produce`,
    );
  }
}

async function printSetAside(call: Invocation, path: string): Promise<number> {
  const { group, last, where, partition, from } = call.options;
  if (group !== null || last !== null || where !== null || from === "latest" || decodes(call))
    throw new WrongUsage(
      "--group, --last, --from latest, --where and --decode need a node: they do not go with --file",
    );
  const start = positionOf(from ?? "earliest") as { offset?: number; timestamp?: number };
  const { setAsideRecords } = await import("../node/set-aside-records.ts");
  // The last flush() rejects for a write that has failed.
  const printer = new Printer(call, () => undefined);
  let code = 0;
  for await (const record of setAsideRecords(path, {
    topic: call.positionals[0],
    partition,
    offset: start.offset ?? 0,
    since: start.timestamp ?? -Infinity,
    acceptLoss: call.options.acceptLoss,
    onDamage(of, { offset, endOffset }) {
      call.terminal.say(`Partition ${of}, offsets ${offset} to ${endOffset - 1}: damaged`);
      code = 1;
    },
  })) {
    await printer.print(record);
    if (printer.done) break;
  }
  await printer.flush();
  return code;
}

/** The exit code: 1 if records were deleted before their turn. */
async function readToEnd(client: Client, { call, printer, told }: Reading): Promise<number> {
  const [topic] = call.positionals;
  const where = call.options.where ?? undefined;
  const wanted = {
    where,
    isolation: isolationOf(call),
    // The client refuses a level that it does not know.
    consistency: (call.options.consistency ?? undefined) as ReadOptions["consistency"],
    schema: decodes(call),
    maxRecords: pageRecords,
  };
  const read = pageReader(client, topic);
  let page = await read({ ...startOf(call, "earliest"), ...wanted });
  told.over();
  if (page.partitions.length === 0) {
    await readOwnKeys(client, page, { call, printer });
    await printer.flush();
    return 0;
  }
  // Among regions, a page that stops before the end tells the ends of the replicas there, which may lag.
  const isWhole = page.partitions.every((one) => one.nextOffset >= one.highWatermark);
  const latest = isWhole
    ? page
    : await client.read(topic, {
        ...startOf(call, "earliest"),
        from: "latest",
        isolation: wanted.isolation,
        consistency: wanted.consistency,
        maxRecords: 1,
      });
  if (wanted.consistency !== undefined) tellAge(call, latest);
  const endOf = endsOf(call, latest);
  for (let code = 0; ;) {
    for (const record of page.records)
      if (record.offset < endOf(record.partition)) await printer.print(record.toJSON());
    await printer.flush();
    const behind = page.partitions.some((one) => one.nextOffset < endOf(one.partition));
    if (!behind || printer.done) return code;
    if (where !== undefined)
      call.terminal.progress(`Searching: at ${percentOf(page)}% of ${topic}`);
    try {
      page = await read({ from: { cursor: page.cursor }, ...wanted });
    } catch (thrown) {
      const { gap, cursor } = skipDeleted(page.cursor, thrown);
      page = { ...page, records: [], cursor };
      if (gap.wanted >= endOf(gap.partition)) continue;
      tellGap(call, gap);
      code = 1;
    }
    if (where !== undefined) call.terminal.progress("");
  }
}

/** The cursor, moved on to the log start that a refusal tells. Throws any other error again. */
function skipDeleted(text: string, thrown: unknown): { gap: Gap; cursor: string } {
  if (!(thrown instanceof RivuletError) || thrown.code !== "offset_out_of_range") throw thrown;
  const cursor = readCursor(text);
  const at = cursor?.positions.find(({ partition }) => partition === thrown.problem?.["partition"]);
  const offset = Number(thrown.problem?.["logStartOffset"]);
  if (!(cursor && at && at.offset < offset)) throw thrown;
  const writer = new CursorWriter(cursor.topicId, cursor.all ? "all" : "some", cursor.filter);
  return {
    gap: { partition: at.partition, wanted: at.offset, logStartOffset: offset },
    cursor: writer.write(cursor.positions.map((one) => (one === at ? { ...at, offset } : one))),
  };
}

function pageReader(client: Client, topic: string): (options: ReadOptions) => Promise<Page> {
  let maxBytes = pageBytes.min;
  return async (options) => {
    const begun = systemWorld.monotonic();
    const page = await client.read(topic, { ...options, maxBytes });
    const isQuick = systemWorld.monotonic() - begun < quickPageMs;
    maxBytes = isQuick ? Math.min(2 * maxBytes, pageBytes.max) : pageBytes.min;
    return page;
  };
}

type EndOf = (partition: number) => number;

/** Says where an open transaction comes before the end. */
function endsOf({ terminal }: Invocation, { partitions }: Page): EndOf {
  const held = partitions.filter((one) => (one.lastStableOffset ?? Infinity) < one.highWatermark);
  if (held.length > 0)
    terminal.say(
      `Partition ${held.map((one) => one.partition).join(", ")} ends before a transaction that is still open. --uncommitted reads on`,
    );
  // At an older node the page from `latest` may be history, and begin beyond the end of a replica that lags.
  const ends = new Map(
    partitions.map((one) => [
      one.partition,
      Math.max(one.nextOffset, one.lastStableOffset ?? one.highWatermark),
    ]),
  );
  return (partition) => ends.get(partition) ?? 0;
}

function tellGap({ terminal }: Invocation, gap: Gap): void {
  terminal.say(`Records are missing, retention took them: ${JSON.stringify(gap)}`);
}

function tellAge({ terminal }: Invocation, { ageMs = 0 }: Page): void {
  if (ageMs === Infinity)
    terminal.say("The node does not know how old its records are: newer ones may be missing");
  else if (ageMs >= 1_000)
    terminal.say(`Records of the last ${Math.ceil(ageMs / 1_000)} s may be missing`);
}

/** A token for some keys is told no partition's end. The rest comes as lines, which stop there by themselves. */
async function readOwnKeys(
  client: Client,
  { records, cursor }: Page,
  { call, printer }: { call: Invocation; printer: Printer },
): Promise<void> {
  for (const record of records) await printer.print(record.toJSON());
  if (printer.done) return;
  const where = call.options.where ?? undefined;
  const query = queryOf({
    cursor,
    where,
    isolation: isolationOf(call),
    ...decoding({ schema: decodes(call) }),
  });
  const path = `/v1/topics/${segment(call.positionals[0])}/records?${query}`;
  const { consistency } = call.options;
  const headers = {
    accept: mediaTypes.lines,
    ...(consistency !== null && { [headerNames.consistency]: consistency }),
  };
  const { body } = await client.fetch(path, { headers });
  try {
    for await (const lines of lineGroups(body!, Infinity))
      for (const bytes of lines) {
        const line = JSON.parse(Buffer.from(bytes).toString()) as RecordJson;
        const problem = "error" in line ? line.error : line;
        if (isProblem(problem)) throw errorOfProblem(problem);
        if ("done" in line || printer.done) return;
        await printer.print(line);
      }
  } finally {
    await printer.flush();
  }
  throw new Failure("The answer broke off before the end of the topic");
}

/** How far into the log a page ends, by offsets. */
function percentOf({ partitions }: Page): number {
  const upTo = (end: "nextOffset" | "highWatermark"): number =>
    partitions.reduce((sum, one) => sum + one[end] - one.logStartOffset, 0);
  return Math.floor((100 * upTo("nextOffset")) / Math.max(1, upTo("highWatermark")));
}

async function follow(client: Client, { call, printer, told }: Reading): Promise<void> {
  const { terminal, positionals } = call;
  const consumer = client.consume(positionals[0], {
    ...startOf(call, "latest"),
    where: call.options.where ?? undefined,
    isolation: isolationOf(call),
    schema: decodes(call),
    onGap: (gap) => tellGap(call, gap),
  });
  await consumer.open();
  told.over();
  for await (const record of consumer) {
    told.over();
    await printer.print(record.toJSON());
    if (printer.done) return;
  }
  if (consumer.topicDeleted) terminal.say("The topic was deleted");
}

/** When nothing came for so long, a group's member has its share: until then partitions may still be on their way. */
const idleMs = 3_000;
/** While newer records come, the group is asked so often whether it has passed the end. */
const askEveryMs = 1_000;
/** A member that lives is heard within so long: several heartbeats. */
const silentMsMax = 20_000;
/** A hand-over that takes longer is explained. */
const handOverMs = 1_000;
const handOverText =
  "Waiting to commit and hand over. A second Ctrl-C or SIGTERM leaves at once: records may then come again";

/** What is printed is committed, and Ctrl-C hands over. */
async function followInGroup(client: Client, { call, printer, told }: Reading): Promise<number> {
  const { options, positionals } = call;
  const { group, from, partition, last, untilEnd } = options;
  if (partition !== null || last !== null)
    throw new WrongUsage(
      "--partition and --last do not go with --group: the group shares partitions",
    );
  if (options.where !== null)
    throw new WrongUsage(
      "--where does not go with --group: the group would commit records that nobody saw",
    );
  if (from !== null && from !== "earliest" && from !== "latest")
    throw new WrongUsage("With --group, --from is where a new group begins: earliest or latest");
  const unsafe = climbingFault("POST", `/v1/groups/${segment(group ?? "")}/poll`);
  if (unsafe !== null) throw new Failure(unsafe);
  const endOf = untilEnd
    ? endsOf(
        call,
        await client.read(positionals[0], { from: "latest", isolation: isolationOf(call) }),
      )
    : () => Infinity;
  // A poll may wait long for its answer. This shows at once whether there is a node.
  if (!untilEnd) await client.admin.listTopics({ prefix: positionals[0] }).next();
  told.over();
  let askAt = 0;
  const interrupt = listenForInterrupt(systemWorld);
  let late: Timer | undefined;
  interrupt.signal.addEventListener("abort", () => {
    late = systemWorld.setTimer(handOverMs, () => call.terminal.say(handOverText));
  });
  const consumer = client.group(group ?? "").consume(positionals[0], {
    ...(from === null ? {} : { from }),
    ...(untilEnd ? { idleMs } : {}),
    isolation: isolationOf(call),
    schema: decodes(call),
    signal: interrupt.signal,
    onGap: (gap) => tellGap(call, gap),
  });
  try {
    for await (const record of consumer) {
      told.over();
      await printer.print(record.toJSON());
      await printer.flush();
      if (printer.done) consumer.stop();
      else if (record.offset >= endOf(record.partition) && systemWorld.monotonic() >= askAt) {
        const view = await client.admin.describeGroup(group ?? "");
        if (unreadPartitions(view, positionals[0], endOf).length === 0) consumer.stop();
        askAt = systemWorld.monotonic() + askEveryMs;
      }
    }
  } finally {
    late?.cancel();
    interrupt.release();
  }
  if (!untilEnd || printer.done || interrupt.signal.aborted) return interrupt.exitCode() ?? 0;
  await checkRest(client, call, endOf);
  return 0;
}

/** After leaving. Throws Failure for unread records, unless another reader of the topic has been heard since. */
async function checkRest(client: Client, call: Invocation, endOf: EndOf): Promise<void> {
  const [group, topic] = [call.options.group ?? "", call.positionals[0]];
  let unread: number[] = [];
  for (let waitedMs = 0; ; waitedMs += askEveryMs) {
    const view = await client.admin.describeGroup(group);
    // A partition without a commit is listed only while a member wants it.
    const listed = view.partitions.filter((one) => one.topic === topic).map((one) => one.partition);
    const dropped = unread.filter((partition) => !listed.includes(partition));
    unread = [...dropped, ...unreadPartitions(view, topic, endOf)];
    if (unread.length === 0) return;
    const heard = view.members.filter(({ lastHeardMs }) => lastHeardMs < waitedMs);
    if (heard.some(({ partitions }) => partitions.some((one) => one.topic === topic)))
      return call.terminal.say(`Left to other members: partition ${unread.join(", ")}`);
    if (view.members.length === 0 || waitedMs >= silentMsMax)
      throw new Failure(
        `Not read to the end: partition ${unread.join(", ")}, and no other member reads on. Run it again, or see: rivulet groups describe ${word(group)}`,
      );
    await call.terminal.pause(askEveryMs);
  }
}

/** Those in which the group has not committed all records before the end. An offline one may show no lag. */
function unreadPartitions({ partitions }: GroupView, ofTopic: string, endOf: EndOf): number[] {
  return partitions
    .filter(({ topic, lag, lagMs }) => topic === ofTopic && (lag > 0 || lagMs === null))
    .filter(({ partition, offset }) => (offset ?? 0) < endOf(partition))
    .map(({ partition }) => partition);
}

/** Where to begin. Throws Failure for a --from that is none. */
function startOf(
  { options }: Invocation,
  fallback: "earliest" | "latest",
): { readonly from: Start; readonly partitions?: readonly number[] } {
  const { partition, last, from } = options;
  const start = last === null ? positionOf(from ?? fallback) : { last };
  return partition === null ? { from: start } : { from: start, partitions: [partition] };
}

function positionOf(from: string): Start {
  if (from === "earliest" || from === "latest") return from;
  if (/^\d{1,16}$/.test(from)) return { offset: Number(from) };
  const timestamp = parseZonedTime(from);
  if (timestamp !== null) return { timestamp };
  throw new WrongUsage(
    `--from must be earliest, latest, an offset or a time with its zone, such as 2026-01-31T12:00:00Z, got "${from}"`,
  );
}

const decodes = ({ options }: Invocation): boolean =>
  options.decode || (options.properties ?? []).length > 0;

const isolationOf = ({ options }: Invocation) =>
  options.uncommitted ? ("uncommitted" as const) : undefined;
