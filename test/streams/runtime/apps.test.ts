// Apps as people run them: by app.run() in processes, and deployed to the nodes.

import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../../edge/client/client.ts";
import { app, type RunOptions, type TaskReport } from "../../../src/streams/index.ts";
import { runLine } from "../../cli/memory-terminal.ts";
import { Rig, until } from "./rig.ts";

const main = join(import.meta.dir, "../../../src/main.ts");
const words = (...list: string[]) => list.map((word) => ({ value: { word } }));

function counting(rig: Rig, options: RunOptions = {}) {
  const counter = app("words");
  counter
    .stream<string, { word: string }>("words")
    .groupBy(({ word }) => word)
    .count()
    .view("counts");
  const [stopping, lines, reports] = [new AbortController(), [] as string[], [] as TaskReport[]];
  const done = counter.run({
    url: rig.broker.url,
    stateFolder: rig.folder,
    signal: stopping.signal,
    log: (_, line) => lines.push(line),
    report: (report) => reports.push(report),
    ...options,
  });
  const stop = (): Promise<void> => (stopping.abort(), done);
  return { lines, reports, done, stop, [Symbol.asyncDispose]: stop };
}

const comesTo = (rig: Rig, wanted: Record<string, number>): Promise<void> =>
  until(JSON.stringify(wanted), async () => {
    const rows = Object.entries(await rig.rows("counts", "words")) as [string, { value: number }][];
    return Bun.deepEquals(Object.fromEntries(rows.map(([key, { value }]) => [key, value])), wanted);
  });

test("a second process stands by, and takes over when the first stops; no reset while one runs", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("words", words("a", "b", "a"));
  await using first = counting(rig);
  await comesTo(rig, { a: 2, b: 1 });
  await using second = counting(rig);
  await until("it to stand by", () =>
    second.lines.includes("Standing by: another process runs it"),
  );
  expect(await runLine(`apps reset words --url ${rig.broker.url}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining("a process runs it"),
  });
  await first.stop();
  await rig.broker.send("words", words("b"));
  await comesTo(rig, { a: 2, b: 2 });
}, 30_000);

test("the group of an app's processes is not behind in the changelog, which it only shares out", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("words", words("a"));
  await using _running = counting(rig);
  await comesTo(rig, { a: 1 });
  const group = await fetch(`${rig.broker.url}/v1/groups/words-owners`);
  expect(await group.json()).toMatchObject({
    members: [{ partitions: [{ topic: "words-changelog", partitions: [0] }], lag: 0 }],
    lag: 0,
    lagMs: 0,
  });
}, 30_000);

test("an app's lag counts what an open transaction holds up, until that is aborted", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("words", words("a"));
  const kafka = new Kafka({ brokers: [rig.broker.kafka], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: "open" });
  await producer.connect();
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() };
  const transaction = await producer.transaction();
  await transaction.send({ topic: "words", messages: [{ value: "{}" }, { value: "{}" }] });
  // An abort does not end a long poll.
  const client = connect(rig.broker.url, {
    fetch: (url, init) => fetch(url.replace(/waitMs=[1-9]\d*/, "waitMs=50"), init),
  });
  await using running = counting(rig, { client });
  await until("its commit", () => running.reports.at(-1)?.records === 1);
  expect(running.reports.at(-1)?.lag).toBe(2);
  await transaction.abort();
  await until("no lag", () => running.reports.at(-1)?.lag === 0);
}, 30_000);

test("shards are spread over the processes", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("words", { partitions: 3 });
  const send = () =>
    Promise.all(
      words("a", "b", "c", "d").map((one, at) =>
        rig.broker.send("words", { ...one, partition: at % 3 }),
      ),
    );
  await using first = counting(rig, { shards: 2 });
  await send();
  await comesTo(rig, { a: 1, b: 1, c: 1, d: 1 });
  await using second = counting(rig, { shards: 2 });
  await until("it to get a shard", () => second.reports.length > 0);
  await send();
  await comesTo(rig, { a: 2, b: 2, c: 2, d: 2 });
  expect(new Set(second.reports.map(({ shard }) => shard)).size).toBe(1);
  expect(first.lines.filter((line) => !line.startsWith("Running"))).toEqual([]);
}, 30_000);

const refusalOf = (options: object) => counting({ broker: {} } as Rig, options).done.catch(String);

test("run() refuses wrong options before it asks anybody", async () => {
  expect(await refusalOf({ shards: 0 })).toBe(
    "TypeError: Cannot run words: shards must be 1 to 256, got 0",
  );
  expect(await refusalOf({ onError: "ignore" })).toContain(
    "onError must be one of stop, skip, dead-letter, got ignore",
  );
});

async function deploy(rig: Rig, steps: string): Promise<{ code: number; said: string }> {
  await Bun.write(
    join(rig.folder, "word.ts"),
    "export const wordOf = (value: { word: string }) => value.word;",
  );
  const file = join(rig.folder, "words.ts");
  await Bun.write(
    file,
    `import { app } from "rivulet/streams";
    import { wordOf } from "./word.ts";
    const words = app("words");
    words.stream("words").peek((value) => console.log("saw", wordOf(value))).groupBy(wordOf)${steps}.view("counts");
    await words.run();`,
  );
  const child = Bun.spawn(
    [process.execPath, main, "apps", "deploy", file, "--url", rig.broker.url],
    { stderr: "pipe" },
  );
  return {
    said: (await new Response(child.stdout).text()) + (await new Response(child.stderr).text()),
    code: await child.exited,
  };
}

test("an app says at once which address does not answer", async () => {
  const stateFolder = mkdtempSync(join(tmpdir(), "rivulet-app-"));
  using _ = { [Symbol.dispose]: () => rmSync(stateFolder, { recursive: true }) };
  const [copy, said] = [app("copy"), new AbortController()];
  copy.stream("a").to("b");
  const { signal } = said;
  await copy.run({
    url: "http://127.0.0.1:1",
    stateFolder,
    signal,
    log: (_level, line) => said.abort(line),
  });
  expect(signal.reason).toMatch(/^Cannot reach the cluster.*127\.0\.0\.1:1\b/);
});

test("a deployed app runs on the node, says when its state does not fit, and is reset and deleted", async () => {
  await using rig = await Rig.start({ jobs: { allowDeploy: true } });
  const apps = (line: string) => runLine(`apps ${line} --url ${rig.broker.url}`);
  await rig.broker.send("words", words("a", "b", "a"));
  expect(await deploy(rig, ".count()")).toEqual({
    code: 0,
    said: expect.stringMatching(/\n0 +running/),
  });
  await comesTo(rig, { a: 2, b: 1 });
  expect((await apps("list")).out).toBe("words\trunning\t1 shard\tUser:ANONYMOUS\n");
  await until("its log", async () =>
    (await apps("logs words")).out.includes("info shard 0: saw b"),
  );
  expect((await apps("logs words")).out).toMatch(/^\d{4}-\d\d-\d\dT/);

  const other = await deploy(rig, '.count({ name: "other" }).mapValues((count) => 10 * count)');
  expect(other).toEqual({ code: 1, said: expect.stringContaining("rivulet apps reset words") });
  expect((await apps("list")).out).toMatch(/^words\t(restarting|failed)\t/);
  expect(other.said).not.toMatch(/^ +at /m);
  expect((await apps("status words --json")).out).not.toContain('"lag"');
  expect((await apps("reset words")).err).toContain(
    "Deleted view.counts, words-changelog. It begins anew.",
  );
  await comesTo(rig, { a: 20, b: 10 });
  expect((await apps("delete words")).code).toBe(0);
  expect((await apps("status words")).code).toBe(1);
}, 60_000);

test("a node without --allow-deploy takes no code", async () => {
  await using rig = await Rig.start();
  expect(await deploy(rig, ".count()")).toEqual({
    code: 1,
    said: expect.stringContaining("without --allow-deploy"),
  });
}, 30_000);

test("a deployed app that does not stop is not reset", async () => {
  const changes: string[] = [];
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ method }) {
      if (method !== "GET") changes.push(method);
      const tasks = [{ state: "stopped" }, { state: "running" }];
      return Response.json({
        name: "words",
        target: changes.length === 0 ? "running" : "stopped",
        tasks,
        items: [],
        next: null,
      });
    },
  });
  for (let tries = 0; tries < 2; tries++) {
    const ran = await runLine(`apps reset words --url ${node.url.origin}`);
    expect(changes).toEqual(["PATCH"]);
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining("Nothing was deleted") });
  }
});
