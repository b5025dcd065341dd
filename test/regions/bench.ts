// bun test/regions/bench.ts [--lossy] [--second-voter]
//
// Three real nodes in three regions, one partition led in eu. At 80 ms: what writes and reads wait, and what writers wait when eu
// goes. With --lossy, at 200 ms and 1% loss: what the partition carries. Plain TCP is measured beside each. Needs what net.sh needs.

import { randomBytes } from "node:crypto";
import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import { readLog } from "../nemesis/workload.ts";
import {
  createTopic,
  enterRegions,
  net,
  run,
  startNodes,
  until,
  untilLedInEu,
  User,
} from "./sites.ts";

const { values: options } = parseArgs({
  options: { lossy: { type: "boolean" }, "second-voter": { type: "boolean", default: false } },
});
enterRegions(options.lossy ? { TRIP_MS: "200", LOSS_PERCENT: "1" } : {});
const topic = "bench";
const nodes = await startNodes(3, [
  "--config",
  `replica.second.voter.enable=${options["second-voter"]}`,
]);
const urls = nodes.map(({ url }) => url);
const [eu, us] = urls.map((url) => `${url}/v1/topics/${topic}/partitions/0/records`);
await createTopic(urls[0], topic, 1);
const sink = run<number>("us", "plain-tcp.ts", "listen");
await until("the sink listens", () => sink.lines.length > 0);
const trips = run<number>("eu", "plain-tcp.ts", "trips", new URL(us).hostname);
await until("the trip is measured", () => trips.lines.length > 20);
const tripMs = quantile(trips.lines, 0.5);
row("a trip by plain TCP", `${tripMs.toFixed(1)} ms; load ${loadavg()[0].toFixed(1)}`);
if (options.lossy) await throughput();
else {
  await latencies();
  await failovers();
}
process.exit(0);

async function latencies(): Promise<void> {
  const body = "x".repeat(200);
  await time("write in the leader's region", 60, () => write(eu, body));
  await time("write elsewhere", 60, () => write(us, body));
  await time("write elsewhere, acks=all-regions", 20, () => write(`${us}?acks=all-regions`, body));
  const session = (await write(us, body)).get("rivulet-session")!;
  const end = (level: string) =>
    ask(`${us}?offset=140`, {
      headers: { "rivulet-consistency": level, "rivulet-session": session },
    });
  await time("elsewhere: history", 500, () => ask(`${us}?offset=0&maxRecords=10`, {}));
  for (const [level, times] of [
    ["local", 500],
    ["bounded=5s", 500],
    ["leader", 30],
    ["linearizable", 30],
  ] as const)
    await time(`elsewhere: the end with a session, ${level}`, times, () => end(level));
}

async function failovers(): Promise<void> {
  const [inside, outside] = await Promise.all([writers("eu", "a"), writers("us", "b")]);
  const cutAt = net("cut", "eu");
  await until(
    "eu is told, and us writes",
    () => !!inside.toldAt(cutAt) && outside.wroteSince(cutAt),
  );
  await outside.stopWriting();
  row("eu is cut off: longest wait of 50 writers elsewhere", longestWait(outside, cutAt));
  row("  in it, until the first is told why", `${inside.toldAt(cutAt)! - cutAt} ms`);
  net("heal", "eu");
  await inside.stopWriting();
  await untilLedInEu(urls[1], topic);
  const orphans = await writers("eu", "c");
  nodes[0].pause();
  const pausedAt = Date.now();
  await until("eu's writers go elsewhere", () => orphans.wroteSince(pausedAt));
  await orphans.stopWriting();
  row("eu's node falls silent: longest wait of its 50 writers", longestWait(orphans, pausedAt));
  const { values } = await readLog(urls[1], { topic, partition: 0, consistency: "linearizable" });
  const writes = [inside, outside, orphans].flatMap((user) => user.saw("write"));
  const wrong = writes.filter(
    ({ record: { offset, value } }) =>
      values.indexOf(value) !== offset || values.lastIndexOf(value) !== offset,
  );
  row("lost or doubled", `${wrong.length} of ${writes.length}`);
  if (wrong.length > 0) process.exit(1);
}

async function writers(region: "eu" | "us", name: string): Promise<User> {
  const user = new User(region, { name, urls, topic, writers: 50, pauseMs: 400 });
  await until("the writers are warm", () => user.saw("write").length > 400);
  return user;
}

function longestWait(user: User, since: number): string {
  return `${Math.max(...user.saw("write", since).map(({ at, sentAt }) => at - sentAt))} ms`;
}

async function throughput(): Promise<void> {
  // First, because the floods starve the heartbeats.
  const own = await partitionThroughput();
  row("one partition, to two regions", `${own.toFixed(1)} MB/s`);
  const sinks = [sink, run<number>("ap", "plain-tcp.ts", "listen")];
  // A leader sends everything twice, over its region's one link.
  for (const [name, count] of [
    ["eight plain connections", 1],
    ["eight to each of two regions at once, each", 2],
  ] as const) {
    const hosts = urls.slice(1, 1 + count).map((url) => new URL(url).hostname);
    const floods = hosts.map((host) => run("eu", "plain-tcp.ts", "flood", host));
    const total = () => sinks.reduce((sum, { lines }) => sum + (lines.at(-1) ?? 0), 0);
    const plain = (await megabytesPerSecond(total)) / count;
    for (const flood of floods) flood.endInput();
    row(name, `${plain.toFixed(1)} MB/s; the partition has ${Math.round((100 * own) / plain)}%`);
  }
}

async function partitionThroughput(): Promise<number> {
  const body = randomBytes(250_000);
  const stop = new AbortController();
  let bytes = 0;
  const keepWriting = async (): Promise<void> => {
    for (; !stop.signal.aborted; bytes += body.length) await write(eu, body);
  };
  const writing = Promise.all(Array.from({ length: 48 }, keepWriting));
  const rate = await megabytesPerSecond(() => bytes);
  stop.abort();
  await writing;
  return rate;
}

/** Over 12 s, once the windows have opened. */
async function megabytesPerSecond(total: () => number): Promise<number> {
  await Bun.sleep(6_000);
  const before = total();
  await Bun.sleep(12_000);
  return (total() - before) / 12e6;
}

function write(url: string, body: string | Uint8Array<ArrayBuffer>): Promise<Headers> {
  return ask(url, {
    method: "POST",
    headers: { "content-type": "application/octet-stream" },
    body,
  });
}

async function ask(url: string, init: RequestInit): Promise<Headers> {
  const answer = await fetch(url, init);
  const text = await answer.text();
  if (answer.status !== 200) throw new Error(`${url} answered ${text}`);
  return answer.headers;
}

async function time(name: string, times: number, request: () => Promise<unknown>): Promise<void> {
  const waits: number[] = [];
  while (waits.length < times) {
    const began = performance.now();
    await request();
    waits.push(performance.now() - began);
  }
  const p50 = quantile(waits, 0.5);
  const more =
    times < 100
      ? `${(p50 / tripMs).toFixed(2)} trips`
      : `p99 ${quantile(waits, 0.99).toFixed(1)} ms`;
  row(name, `p50 ${p50.toFixed(1)} ms, ${more}`);
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * values.length)];
}

function row(name: string, value: string): void {
  console.log(name.padEnd(58) + value);
}
