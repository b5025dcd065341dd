// rivulet produce: lines of standard input become records.
//
//   stdin -> lines that are there together -> batches -> one request at a time, so that order is kept
//
// Promise: input is read no faster than the node takes it; each batch has an Idempotency-Key and is sent again with
// the same bytes when its answer was lost, so that a line is written once. On failure the lines without a receipt
// are named, and called "not written" only when that is certain.
// After a signal the lines that are there are still written, an unfinished one is not, and the exit code is the signal's.

import { errorOfAnswer, type RivuletError } from "../../edge/client/errors.ts";
import { headerNames } from "../../edge/contract/names.ts";
import { systemWorld } from "../world.ts";
import { isObject } from "../parsed-json.ts";
import {
  Client,
  describeProblem,
  everyRefusal,
  segment,
  Unreachable,
  type Answer,
} from "./client.ts";
import type { Invocation } from "./commands.ts";
import { ClosedPipe, Failure } from "./failure.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { Interrupted, interruptibleInput } from "./interruptible-input.ts";
import { lineGroups } from "./lines.ts";
import { recordOfLine, wrapped, type LineFormat } from "./record-line.ts";
import { lineFormatOf } from "./schema-properties.ts";
import { nextAnswering } from "./target.ts";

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
  client: Client;
  /** What the client was made of. */
  target: Invocation["options"];
  readonly path: string;
  readonly call: Invocation;
  /** Ctrl-C: what is under way is tried once more, and not waited for. */
  readonly interrupted: AbortSignal;
  /** Records that have a receipt. */
  written: number;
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
    target: options,
    path: `/v1/topics/${segment(positionals[0])}/records`,
    call,
    interrupted: interrupt.signal,
    answered: false,
    written: 0,
    tooLong: 0,
    expired: 0,
    partitions: null,
  };
  try {
    // So that a node which goes away before the first receipt is waited for too.
    const sign = await sender.client.ask("/livez", { signal: interrupt.signal }).catch(() => null);
    sender.answered = sign !== null;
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
  try {
    for await (const batch of batches(input, format)) await send(sender, batch);
  } catch (thrown) {
    if (thrown instanceof ClosedPipe)
      throw new Failure(`Stopped, because nobody reads the receipts: ${count(sender.written)}`);
    if (thrown instanceof Failure)
      throw new Failure(`${thrown.message}\n${count(sender.written)} before that`, {
        cause: thrown,
      });
    if (!(thrown instanceof Interrupted)) throw thrown;
  }
  if (!options.json) terminal.say(count(sender.written));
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
 *  ships a log does not stop at one. */
async function send(sender: Sender, given: Batch): Promise<void> {
  const { partitions } = sender;
  const batch =
    given.copied && partitions !== null
      ? { ...given, records: wrapped(given.records, partitions) }
      : given;
  const outcome = await sendUntilAnswered(sender, batch);
  const { answer, receipts } = outcome;
  sender.written += receipts.size;
  if (sender.call.options.json && receipts.size > 0) await printReceipts(sender, batch, outcome);
  if (answer instanceof Unreachable) throw unwritten(batch, outcome, answer.message);
  if (answer.status === 413) {
    if (batch.records.length === 1) return tooLong(sender, batch, answer);
    const middle = batch.records.length >> 1;
    const part = (from: number, end?: number): Batch => ({
      ...batch,
      records: batch.records.slice(from, end),
      lines: batch.lines.slice(from, end),
    });
    await send(sender, part(0, middle));
    return await send(sender, part(middle));
  }
  const refused = firstFieldError(answer.json) ?? problemsOf(answer)[0];
  const mayWrap = batch.copied && partitions === null && receipts.size === 0;
  if (mayWrap && isObject(refused) && refused.code === unknownPlace) {
    const { json } = await sender.client.ask(sender.path.replace(/\/records$/, ""));
    sender.partitions = isObject(json) ? Number(json.partitions) : 1;
    return await send(sender, batch);
  }
  if (receipts.size < batch.lines.length) {
    const line = isObject(refused) ? batch.lines[Number(refused.index)] : undefined;
    const where = line !== undefined && batch.lines.length > 1 ? `in line ${line}, ` : "";
    const { url } = sender.call.options;
    throw unwritten(batch, outcome, where + describeProblem(answer.status, refused, url));
  }
  sender.expired += Number(answer.headers.get(headerNames.recordsExpired) ?? 0);
}

const unknownPlace = "unknown_topic_or_partition";

function tooLong(sender: Sender, batch: Batch, { status, json }: Answer): void {
  const { terminal, positionals } = sender.call;
  if (sender.tooLong++ === 0)
    terminal.say(
      `Longer lines are taken after: rivulet topics alter ${positionals[0]} --set max.message.bytes=BYTES`,
    );
  terminal.say(
    `${namesOf(batch.lines)} was left out: ${describeProblem(status, json, "the node")}`,
  );
}

/** Of all attempts to write a batch. */
interface Outcome {
  /** To the last one. */
  readonly answer: Answer | Unreachable;
  /** By line. Some partitions may take their lines while others do not. */
  readonly receipts: ReadonlyMap<number, unknown>;
  /** A line without a receipt may be written all the same. */
  readonly isUnknown: boolean;
}

async function sendUntilAnswered(sender: Sender, batch: Batch): Promise<Outcome> {
  const { path, call } = sender;
  const ask = {
    method: "POST",
    headers: { "idempotency-key": systemWorld.randomBytes(16).toHex() },
    body: `{"records":[${batch.records.join(",")}]}`,
    accept: everyRefusal,
  } as const;
  const receipts = new Map<number, unknown>();
  let isUnknown = false;
  for (let failures = 0; ;) {
    const answer = await sender.client.ask(path, ask).catch((fault: unknown) => {
      if (fault instanceof Unreachable) return fault;
      throw fault;
    });
    if (answer instanceof Unreachable && !sender.answered) throw answer;
    sender.answered = true;
    if (!(answer instanceof Unreachable))
      for (const [at, place] of placesOf(answer).entries())
        if (place.error === undefined) receipts.set(batch.lines[at], place);
    const errors = errorsOf(answer);
    isUnknown ||= errors.some(({ sideEffects }) => sideEffects === "unknown");
    const again = receipts.size < batch.lines.length && errors.some(({ retryable }) => retryable);
    if (!again || failures >= retryAfterMs.length) return { answer, receipts, isUnknown };
    const debt = errors.find(({ code }) => code === "throttling_quota_exceeded");
    // A quota is no failure, and one batch may use it up for minutes.
    if (debt) call.terminal.say(`Waiting: ${debt.message}`);
    else if (failures === 0) call.terminal.say("The node does not take records now; trying again");
    if (!debt && !(answer instanceof Unreachable)) await turnToNextNode(sender);
    await pauseUnlessInterrupted(sender, debt?.retryAfterMs ?? retryAfterMs[failures++]);
    // The attempt that follows is the last one.
    if (sender.interrupted.aborted) failures = retryAfterMs.length;
  }
}

/** By itself the client leaves only a node that does not answer. One that has lost its peers does, and so does its proxy. */
async function turnToNextNode(sender: Sender): Promise<void> {
  sender.target = await nextAnswering(sender.target);
  sender.client = new Client(sender.target);
}

async function pauseUnlessInterrupted({ call, interrupted }: Sender, ms: number): Promise<void> {
  if (interrupted.aborted) return;
  const woken = Promise.withResolvers<void>();
  const wake = (): void => woken.resolve();
  interrupted.addEventListener("abort", wake);
  await Promise.race([call.terminal.pause(ms), woken.promise]);
  interrupted.removeEventListener("abort", wake);
}

/** As the client judges them: a proxy's 502 is a node that is away. */
function errorsOf(answer: Answer | Unreachable): readonly Partial<RivuletError>[] {
  if (answer instanceof Unreachable) return [{ retryable: true, sideEffects: "unknown" }];
  return problemsOf(answer).map((json) => errorOfAnswer({ ...answer, json }));
}

/** For each record its receipt, or {error}. */
function placesOf({ json }: Answer): readonly Readonly<Record<string, unknown>>[] {
  return isObject(json) && Array.isArray(json.receipts) ? json.receipts.filter(isObject) : [];
}

/** That of the whole answer, or those of the places that failed. */
function problemsOf(answer: Answer): readonly unknown[] {
  return answer.status >= 400
    ? [answer.json]
    : placesOf(answer).flatMap(({ error }) => error ?? []);
}

/** 400 answers name each bad record: {errors: [{index, code, detail}]}. */
function firstFieldError(json: unknown): unknown {
  const errors = isObject(json) && Array.isArray(json.errors) ? json.errors : [];
  return errors.find(isObject) ?? null;
}

async function printReceipts(
  { call }: Sender,
  { lines }: Batch,
  { receipts }: Outcome,
): Promise<void> {
  const inOrder = lines.flatMap((line) => receipts.get(line) ?? []);
  await call.terminal.out(inOrder.map((receipt) => `${JSON.stringify(receipt)}\n`).join(""));
}

function unwritten(batch: Batch, { receipts, isUnknown }: Outcome, why: string): Failure {
  const lines = batch.lines.filter((line) => !receipts.has(line));
  const verb = isUnknown ? "may not have been" : lines.length === 1 ? "was not" : "were not";
  const others = receipts.size === 0 ? "" : ` (the others up to line ${batch.lines.at(-1)} were)`;
  return new Failure(`${namesOf(lines)} ${verb} written${others}: ${why}`);
}

/** "Line 4", "Lines 4-9, 12" */
function namesOf(lines: readonly number[]): string {
  const firsts = lines.filter((line, at) => lines[at - 1] !== line - 1);
  const lasts = lines.filter((line, at) => lines[at + 1] !== line + 1);
  const runs = firsts.map((first, at) => (first === lasts[at] ? first : `${first}-${lasts[at]}`));
  return `Line${lines.length === 1 ? "" : "s"} ${runs.join(", ")}`;
}
