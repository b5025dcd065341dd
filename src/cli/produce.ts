// rivulet produce: lines of standard input become records.
//
//   stdin -> lines that are there together -> batches -> one request at a time, so that order is kept
//
// Promise: input is read no faster than the node takes it; each batch has an Idempotency-Key and is sent again with
// the same bytes when its answer was lost, so that a line is written once. On failure the lines are named. After a
// signal the lines that are there are still written, an unfinished one is not, and the exit code is the signal's.

import { headerNames } from "../../edge/contract/names.ts";
import { systemWorld } from "../world.ts";
import { Client, describeProblem, isObject, segment, Unreachable } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure } from "./failure.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { Interrupted, interruptibleInput } from "./interruptible-input.ts";
import { lineGroups } from "./lines.ts";
import { recordOfLine, wrapped, type LineFormat } from "./record-line.ts";
import { lineFormatOf } from "./schema-properties.ts";

/** Half of the default max.message.bytes: a batch of short lines is never too large for a topic of default limits. */
const batchCharsMax = 512 * 1024;
const batchRecordsMax = 1_000;
const lineBytesMax = 16 * 1024 * 1024;
/** Waits before the same batch is sent again; then it is given up. Together about half a minute. */
const retryAfterMs = [100, 250, 500, 1_000, 2_000, 4_000, 8_000, 15_000];

interface Batch {
  /** JSON text of each record. */
  readonly records: readonly string[];
  /** Some were read from a topic, whose partitions they name. */
  readonly copied: boolean;
  /** Number of the line that each came from. */
  readonly lines: readonly number[];
}

interface Sender {
  readonly client: Client;
  readonly path: string;
  readonly call: Invocation;
  /** Ctrl-C: what is under way is tried once more, and not waited for. */
  readonly interrupted: AbortSignal;
  /** Lines that are longer than the topic takes. */
  tooLong: number;
  /** Records that retention takes at once. */
  expired: number;
  /** Of the topic, once it is known to have fewer than copied records name. */
  partitions: number | null;
  /** The node has answered once: from then on it is waited for. One that never did is a wrong URL, or none. */
  answered: boolean;
}

export async function produce(call: Invocation): Promise<number> {
  const { options, positionals } = call;
  const interrupt = listenForInterrupt(systemWorld);
  const sender: Sender = {
    client: new Client(options),
    path: `/v1/topics/${segment(positionals[0])}/records`,
    call,
    interrupted: interrupt.signal,
    answered: false,
    tooLong: 0,
    expired: 0,
    partitions: null,
  };
  try {
    await sendInput(sender);
    return interrupt.exitCode() ?? (sender.tooLong > 0 ? 1 : 0);
  } finally {
    interrupt.release();
  }
}

/** Writes the input to its end, or to a signal; says how much was written however it ends. */
async function sendInput(sender: Sender): Promise<void> {
  const { options, terminal } = sender.call;
  const format = await lineFormatOf(sender.call);
  if (terminal.typed) terminal.say("Type a record a line; Ctrl-D ends");
  const input = interruptibleInput(terminal.input(), sender.interrupted, systemWorld);
  let written = 0;
  try {
    for await (const batch of batches(input, format)) written += await send(sender, batch);
  } catch (thrown) {
    if (thrown instanceof Failure)
      throw new Failure(`${thrown.message}\n${count(written)} before that`, { cause: thrown });
    if (!(thrown instanceof Interrupted)) throw thrown;
  }
  if (!options.json) terminal.say(count(written));
  if (sender.expired > 0) terminal.say(expiredWords(sender));
}

function expiredWords({ expired, call }: Sender): string {
  const [topic] = call.positionals;
  return (
    `${expired} of them will soon be deleted: older than ${topic} keeps records (retention.ms). To keep them:\n` +
    `  rivulet topics alter ${topic} --set retention.ms=-1`
  );
}

const count = (records: number): string =>
  `${records} record${records === 1 ? " was" : "s were"} written`;

/** Records of the lines that came together, cut at the bounds. A bad line ends the input after the lines before it. */
async function* batches(
  input: AsyncIterable<Uint8Array>,
  format: LineFormat,
): AsyncGenerator<Batch> {
  let line = 0;
  for await (const group of lineGroups(input, lineBytesMax)) {
    let records: string[] = [];
    let chars = 0;
    let lines: number[] = [];
    let copied = false;
    let bad: unknown = null;
    for (const bytes of group) {
      line++;
      const record = attempt(() => recordOfLine(bytes, line, format));
      if (record instanceof Failure) {
        bad = record;
        break;
      }
      if (record === null) continue;
      const { text } = record;
      const full = records.length >= batchRecordsMax || chars + text.length > batchCharsMax;
      if (full && records.length > 0) {
        yield { records, copied, lines };
        [records, lines, chars] = [[], [], 0];
      }
      records.push(text);
      lines.push(line);
      copied ||= record.copied;
      chars += text.length;
    }
    if (records.length > 0) yield { records, copied, lines };
    if (bad !== null) throw bad;
  }
}

function attempt<T>(work: () => T): T | Failure {
  try {
    return work();
  } catch (thrown) {
    if (thrown instanceof Failure) return thrown;
    throw thrown;
  }
}

/** Writes a batch; in halves when the topic takes only smaller ones, and without a line that is too long alone: who
 *  ships a log does not stop at one. Resolves to the number of records. */
async function send(sender: Sender, given: Batch): Promise<number> {
  const { partitions } = sender;
  const batch =
    given.copied && partitions !== null
      ? { ...given, records: wrapped(given.records, partitions) }
      : given;
  const answer = await sendUntilAnswered(sender, batch);
  if (answer.status === 413) {
    if (batch.records.length === 1) return tooLong(sender, batch, answer);
    const middle = batch.records.length >> 1;
    const part = (from: number, end?: number): Batch => ({
      ...batch,
      records: batch.records.slice(from, end),
      lines: batch.lines.slice(from, end),
    });
    return (await send(sender, part(0, middle))) + (await send(sender, part(middle)));
  }
  const refused = firstRefusal(answer);
  if (batch.copied && partitions === null && isObject(refused) && refused.code === unknownPlace) {
    const { json } = await sender.client.ask(sender.path.replace(/\/records$/, ""));
    sender.partitions = isObject(json) ? Number(json.partitions) : 1;
    return await send(sender, batch);
  }
  if (isObject(refused) && refused.code === "schema_violation" && batch.lines.length > 1)
    throw new Failure(
      `${linesOf(batch)} not written: in line ${batch.lines[Number(refused.index ?? 0)]}, ${String(refused.detail)}`,
    );
  if (refused !== null)
    throw new Failure(
      `${linesOf(batch)} not written: ${describeProblem(answer.status, refused, "the node")}`,
    );
  sender.expired += Number(answer.headers.get(headerNames.recordsExpired) ?? 0);
  if (sender.call.options.json) await printReceipts(sender, answer.json);
  return batch.records.length;
}

const unknownPlace = "unknown_topic_or_partition";

function tooLong(sender: Sender, batch: Batch, { status, json }: Reply): number {
  const { terminal, positionals } = sender.call;
  if (sender.tooLong++ === 0)
    terminal.say(
      `Longer lines are taken after: rivulet topics alter ${positionals[0]} --set max.message.bytes=BYTES`,
    );
  terminal.say(`${linesOf(batch)} left out: ${describeProblem(status, json, "the node")}`);
  return 0;
}

interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly json: unknown;
}

async function sendUntilAnswered(sender: Sender, batch: Batch): Promise<Reply> {
  const { client, path, call } = sender;
  const ask = {
    method: "POST",
    headers: { "idempotency-key": Buffer.from(systemWorld.randomBytes(16)).toString("hex") },
    body: `{"records":[${batch.records.join(",")}]}`,
    accept: everyRefusal,
  } as const;
  for (let attempts = 0; ; attempts++) {
    const answer = await client.ask(path, ask).catch((fault: unknown) => {
      if (fault instanceof Unreachable) return fault;
      throw fault;
    });
    if (answer instanceof Unreachable && !sender.answered) throw answer;
    sender.answered = true;
    const again = answer instanceof Unreachable || mayRetry(answer);
    if (!again) return answer;
    if (attempts >= retryAfterMs.length) return giveUp(batch, answer);
    if (attempts === 0) call.terminal.say("The node does not take records now; trying again");
    await pauseUnlessInterrupted(sender, retryAfterMs[attempts]);
    // The attempt that follows is the last one.
    if (sender.interrupted.aborted) attempts = retryAfterMs.length - 1;
  }
}

async function pauseUnlessInterrupted({ call, interrupted }: Sender, ms: number): Promise<void> {
  if (interrupted.aborted) return;
  const woken = Promise.withResolvers<void>();
  const wake = (): void => woken.resolve();
  interrupted.addEventListener("abort", wake);
  await Promise.race([call.terminal.pause(ms), woken.promise]);
  interrupted.removeEventListener("abort", wake);
}

/** Every status that holds a problem: the answer is judged here, not by the client. */
const everyRefusal = Array.from({ length: 200 }, (_, i) => 400 + i);

function giveUp(batch: Batch, answer: Reply | Unreachable): Reply {
  if (!(answer instanceof Unreachable)) return answer;
  throw new Failure(`${namesOf(batch)} may not have been written. ${answer.message}`, {
    cause: answer,
  });
}

function mayRetry({ status, json }: Pick<Reply, "status" | "json">): boolean {
  const problem = status === 207 ? firstRefusal({ status, json }) : json;
  return status >= 207 && isObject(problem) && problem.retryable === true;
}

/** The problem of the whole answer, or of the first place of it that failed; null when everything was written. */
function firstRefusal({ status, json }: Pick<Reply, "status" | "json">): unknown {
  if (status >= 400) return firstFieldError(json) ?? json ?? {};
  const receipts = isObject(json) && Array.isArray(json.receipts) ? json.receipts : [];
  return receipts.find((receipt) => isObject(receipt) && isObject(receipt.error))?.error ?? null;
}

/** 400 answers name each bad record: {errors: [{index, code, detail}]}. */
function firstFieldError(json: unknown): unknown {
  const errors = isObject(json) && Array.isArray(json.errors) ? json.errors : [];
  return errors.find(isObject) ?? null;
}

async function printReceipts(sender: Sender, json: unknown): Promise<void> {
  const receipts = isObject(json) && Array.isArray(json.receipts) ? json.receipts : [];
  const lines = receipts.map((receipt) => `${JSON.stringify(receipt)}\n`).join("");
  await sender.call.terminal.out(lines);
}

function linesOf(batch: Batch): string {
  return `${namesOf(batch)} ${batch.lines.length === 1 ? "was" : "were"}`;
}

/** "Line 4", "Lines 4-9" */
function namesOf({ lines }: Batch): string {
  const [first, last] = [lines[0], lines[lines.length - 1]];
  return first === last ? `Line ${first}` : `Lines ${first}-${last}`;
}
