// The commands against a real node in memory.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { startBroker, startCluster, type TestBroker } from "../../src/testing/index.ts";
import { runArgs, runLine, type RunOptions } from "./memory-terminal.ts";

let broker: TestBroker;
let count = 0;
const fresh = (): string => `topic-${count++}`;
const run = (line: string, options: RunOptions = {}) =>
  runLine(line, { env: { RIVULET_URL: broker.url }, ...options });

beforeAll(async () => {
  broker = await startBroker();
});
afterAll(() => broker[Symbol.asyncDispose]());

describe("topics", () => {
  test("are created, described, altered and deleted", async () => {
    const topic = fresh();
    const created = await run(`topics create ${topic} --partitions 2 --set retention.ms=60000`);
    expect(created).toEqual({ code: 0, out: "", err: `Created ${topic} with 2 partitions` });
    const described = await run(`topics describe ${topic}`);
    expect(described.out).toContain("retention.ms = 60000");
    await run(`topics alter ${topic} --partitions 3 --reset retention.ms`);
    const after = await run(`topics describe ${topic} --json`);
    const json = JSON.parse(after.out) as { partitions: number; configList: { source: string }[] };
    expect(json.partitions).toBe(3);
    expect(json.configList.filter(({ source }) => source === "topic")).toEqual([]);
    expect((await run(`topics delete ${topic}`)).code).toBe(0);
    expect((await run(`topics describe ${topic}`)).err).toContain(
      "rivulet topics create NAME (unknown_topic_or_partition)",
    );
  });

  test("are described with all their partitions, however many", async () => {
    const topic = fresh();
    await broker.createTopic(topic, { partitions: 1_001 });
    expect((await run(`topics describe ${topic}`)).out).toMatch(/\n {2}1000 +1 +1 +0 +0$/m);
  });

  test("are described while a partition has no leader", async () => {
    await using cluster = await startCluster();
    await cluster.formed();
    await cluster.createTopic("orders", { partitions: 3, replicationFactor: 1 });
    await cluster.send("orders", { value: "paid", partition: 0 });
    const lost = await cluster.leaderOf("orders", 2);
    await cluster.kill(lost);
    const { out } = await runLine(`topics describe orders --url ${cluster.url}`);
    expect(out).toMatch(/ 0 +\d +\d +0 +1\n/);
    expect(out).toMatch(new RegExp(` 2 +NONE +${lost} +- +-`));
    // Nor has the metadata.
    await cluster.kill(await cluster.leaderOf("orders", 1));
    expect((await runLine(`topics describe orders --url ${cluster.url}`)).out).toMatch(/ 1 +NONE/);
  }, 30_000);

  test("that are altered by half say so", async () => {
    const topic = fresh();
    await broker.createTopic(topic, { partitions: 2 });
    const { err } = await run(`topics alter ${topic} --partitions 1 --set retention.ms=60000`);
    expect(err).toMatch(/^Changed the configs.*\n.*invalid_partitions/);
  });

  test("that are there already are refused", async () => {
    const topic = fresh();
    await run(`topics create ${topic}`);
    const { code, err } = await run(`topics create ${topic}`);
    expect(err).toContain("topic_already_exists");
    expect(code).toBe(1);
  });

  test("are listed, as JSON an object a line", async () => {
    const topic = fresh();
    await run(`topics create ${topic}`);
    const { out } = await run(`topics list --prefix ${topic} --json`);
    expect(JSON.parse(out)).toMatchObject({ name: topic, partitions: 1 });
  });
});

test("of several nodes, one that does not answer is passed over, for writes as well", async () => {
  const topic = fresh();
  const env = { RIVULET_URL: `http://127.0.0.1:1,${broker.url}` };
  expect((await run(`topics create ${topic}`, { env })).err).toContain(`Created ${topic}`);
  expect((await run(`produce ${topic}`, { env, input: "one" })).code).toBe(0);
  expect((await run(`consume ${topic} --until-end`, { env })).out).toBe("one\n");
});

describe("produce and consume", () => {
  test("show escape sequences to a terminal, and pass them to a pipe", async () => {
    const topic = fresh();
    await run(`produce ${topic}`, { input: "\u001b[2J\té\u202e" });
    const line = `consume ${topic} --until-end`;
    expect((await run(line)).out).toBe("\u001b[2J\té\u202e\n");
    expect((await run(line, { screen: { columns: 80, rows: 24 } })).out).toBe(
      "\\u001b[2J\té\\u202e\n",
    );
  });

  test("carry lines, the last one without its line feed too", async () => {
    const topic = fresh();
    const wrote = await run(`produce ${topic}`, { input: "one\n\nthree" });
    expect(wrote).toEqual({ code: 0, out: "", err: "3 records were written" });
    expect((await run(`consume ${topic} --until-end`)).out).toBe("one\n\nthree\n");
  });

  test("carry bytes that are no text", async () => {
    const topic = fresh();
    await run(`produce ${topic}`, { input: new Uint8Array([0xff, 0x00, 0x0a, 0x41]) });
    const records = await broker.read(topic);
    expect(records.map(({ valueBase64, value }) => valueBase64 ?? value)).toEqual(["/wA=", "A"]);
  });

  test.each(["--until-end", "--max 1"])("ask for the partition of an offset: %s", async (flag) => {
    const topic = fresh();
    await broker.createTopic(topic, { partitions: 2 });
    expect((await run(`consume ${topic} --from 2 ${flag}`)).err).toContain("add --partition N");
  });

  test("advise the command that makes an unknown topic", async () => {
    expect((await run(`consume ${fresh()} --until-end`)).err).toContain("rivulet topics create");
  });

  test("name the line that the node refuses", async () => {
    const input = '{"value":"a"}\n{"vale":"b"}\n';
    const { err } = await run(`produce ${fresh()} --format json`, { input });
    expect(err).toContain('Lines 1-2 were not written: in line 2, field "vale"');
  });

  test("fail when the reader of receipts leaves before all is written", async () => {
    const ran = await run(`produce ${fresh()} --json`, {
      input: "a\n".repeat(1_001),
      writesMax: 0,
    });
    expect(ran.code).toBe(1);
    expect(ran.err).toContain("1000 records were written");
  });

  test("part keys from values", async () => {
    const topic = fresh();
    await run(`produce ${topic} --key-separator :`, { input: "a:1:x\nb:2\n" });
    const { out } = await run(`consume ${topic} --until-end --format kv --key-separator =`);
    expect(out).toBe("a=1:x\nb=2\n");
  });

  test("stop at a line without a key, after the lines before it", async () => {
    const topic = fresh();
    const { code, err } = await run(`produce ${topic} --key-separator :`, { input: "a:1\nb\nc:3" });
    expect(err).toContain('Line 2 has no key: it does not hold ":"');
    expect(err).toContain("1 record was written before that");
    expect(code).toBe(1);
    expect(await broker.read(topic)).toHaveLength(1);
  });

  test.each([
    ["produce t --format json --key-separator :", "--key-separator does not go with --format json"],
    ["consume t --until-end --key-separator :", "--key-separator goes with --format kv"],
    [
      "consume t --until-end --format kv --json --key-separator :",
      "--key-separator goes with --format kv",
    ],
    ["schema mode --force", "--force goes with --to"],
  ])("refuse an option that would do nothing: %s", async (line, words) => {
    expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(words) });
  });

  test.each(["a\nb", "a\r"])("say once that %j is no line, and how to copy it", async (value) => {
    const [from, to] = [fresh(), fresh()];
    const records = [{ value: "plain" }, { value }, { value }];
    await broker.send(from, records);
    const consume = `consume ${from} --until-end`;
    const { code, out, err } = await run(consume);
    expect([code, out]).toEqual([0, `plain\n${value}\n${value}\n`]);
    expect(err).toMatch(/^Partition 0, offset 1 .*--format json.*$/);
    expect((await run(consume, { screen: { columns: 80, rows: 24 } })).err).toBe("");
    const whole = await run(`${consume} --format json`);
    expect(whole.err).toBe("");
    await run(`produce ${to} --format json`, { input: whole.out });
    expect(await broker.read(to)).toMatchObject(records);
  });

  test("copy whole records: consume's JSON is what produce reads", async () => {
    const [from, to] = [fresh(), fresh()];
    await broker.send(from, [
      { key: "k", value: { n: 1 }, headers: { h: "v" }, timestamp: 5 },
      { value: null },
    ]);
    const { out } = await run(`consume ${from} --until-end --format json`);
    await run(`produce ${to} --format json`, { input: out });
    const [first, second] = await broker.read(to);
    expect(first).toMatchObject({
      key: "k",
      value: '{"n":1}',
      headers: [["h", "v"]],
      timestamp: 5,
    });
    expect(second.value).toBeNull();
  });

  test.each([1, 2, 4])("copy a topic of four partitions whole to one of %i", async (partitions) => {
    const [from, to] = [fresh(), fresh()];
    await broker.createTopic(from, { partitions: 4 });
    await broker.createTopic(to, { partitions, configs: { "retention.ms": -1 } });
    const keyless = [3, 2, 3, 3].map((partition, i) => ({ value: `${i}`, partition }));
    const keyed = Array.from({ length: 12 }, (_, i) => ({ key: `k${i % 6}`, value: `${i}` }));
    await broker.send(from, [
      ...keyless,
      ...keyed,
      { key: "k1", value: null },
      { key: Uint8Array.of(255), value: Uint8Array.of(0, 200), timestamp: 5 },
      {
        value: "",
        headers: [
          ["h", Uint8Array.of(255)],
          ["h", null],
        ] as const,
      },
    ]);
    const { out } = await run(`consume ${from} --until-end --format json`);
    expect((await run(`produce ${to} --format json`, { input: out })).code).toBe(0);
    const told = async (topic: string): Promise<readonly string[]> =>
      (await broker.read(topic))
        .map(({ partition, key, value, valueBase64, headers, timestamp }) =>
          JSON.stringify([
            partitions === 4 && partition,
            key,
            value,
            valueBase64,
            headers,
            timestamp,
          ]),
        )
        .sort();
    expect(await told(to)).toEqual(await told(from));
    const inOrder = (await broker.read(to))
      .filter(({ key, value }) => key === null && ["0", "2", "3"].includes(value ?? ""))
      .map(({ value }) => value);
    expect(inOrder).toEqual(["0", "2", "3"]);
  });

  test("leave out a line that is too long, name it and go on", async () => {
    const topic = fresh();
    await run(`topics create ${topic} --set max.message.bytes=1000`);
    const { code, err } = await run(`produce ${topic}`, { input: `a\n${"x".repeat(2_000)}\nc` });
    expect(code).toBe(1);
    expect(err).toContain("Line 2 was left out");
    expect(err).toContain("2 records were written");
    expect((await broker.read(topic)).map(({ value }) => value)).toEqual(["a", "c"]);
  });

  test("tell of records that are older than the topic keeps any", async () => {
    const topic = fresh();
    const input = '{"value":"a","timestamp":5}\n{"value":"b"}';
    const { code, err } = await run(`produce ${topic} --format json`, { input });
    expect(code).toBe(0);
    expect(err).toContain("1 of them will soon be deleted");
    await run(`topics alter ${topic} --set retention.ms=-1`);
    expect((await run(`produce ${topic} --format json`, { input })).err).toBe(
      "2 records were written",
    );
  });

  test("keep the digits of numbers in JSON lines", async () => {
    const topic = fresh();
    await run(`produce ${topic} --format json`, {
      input: '{"valueJson":12345678901234567890.10}\n',
    });
    expect((await broker.read(topic))[0].value).toBe("12345678901234567890.10");
  });

  test("refuse a line that is no JSON object", async () => {
    const { code, err } = await run(`produce ${fresh()} --format json`, {
      input: '{"value":"a"}\n[1]\n',
    });
    expect(err).toContain("Line 2 is not a JSON object");
    expect(code).toBe(1);
  });

  test("print receipts with --json", async () => {
    const { out } = await run(`produce ${fresh()} --json`, { input: "a\nb\n" });
    const receipts = out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as { offset: number });
    expect(receipts.map(({ offset }) => offset)).toEqual([0, 1]);
  });

  test("cut a batch that the topic finds too large", async () => {
    const topic = fresh();
    await run(`topics create ${topic} --set max.message.bytes=2000`);
    const input = Array.from({ length: 100 }, (_, i) => `${i}-${"x".repeat(100)}`).join("\n");
    expect((await run(`produce ${topic}`, { input })).err).toBe("100 records were written");
    const values = (await broker.read(topic)).map(({ value }) => Number(value?.split("-")[0]));
    expect(values).toEqual(Array.from({ length: 100 }, (_, i) => i));
  });

  test("begin where they are told", async () => {
    const topic = fresh();
    await run(`produce ${topic}`, { input: "a\nb\nc\nd" });
    expect((await run(`consume ${topic} --until-end --last 2`)).out).toBe("c\nd\n");
    expect((await run(`consume ${topic} --until-end --from 1 --partition 0 --max 2`)).out).toBe(
      "b\nc\n",
    );
    expect((await run(`consume ${topic} --until-end --from 2001-01-01T00:00:00Z`)).out).toBe(
      "a\nb\nc\nd\n",
    );
    expect((await run(`consume ${topic} --until-end --from yesterday`)).err).toContain(
      "--from must be",
    );
  });

  test("follow what is written later", async () => {
    const topic = fresh();
    await broker.send(topic, { value: "before" });
    const following = run(`consume ${topic} --from earliest --max 2`, {
      onOut: (out) => out === "before\n" && void broker.send(topic, { value: "after" }),
    });
    expect(await following).toMatchObject({ code: 0, out: "before\nafter\n" });
  });

  test("wait for a topic that is not there yet, and say so", async () => {
    const topic = fresh();
    const following = run(`consume ${topic} --max 2`, {
      onSay: (words) => words.includes("yet") && void run(`produce ${topic}`, { input: "a\nb" }),
    });
    const err = `There is no topic ${topic} yet; waiting for it`;
    expect(await following).toEqual({ code: 0, out: "a\nb\n", err });
  });

  test("follow a topic of more partitions than one tail takes", async () => {
    const topic = fresh();
    await broker.createTopic(topic, { partitions: 201 });
    await broker.send(topic, [
      { value: "first", partition: 0 },
      { value: "last", partition: 200 },
    ]);
    const { out } = await run(`consume ${topic} --from earliest --max 2`);
    expect(out.trim().split("\n").sort()).toEqual(["first", "last"]);
  });

  test("go on after the last record when the node was away", async () => {
    await using own = await startBroker();
    await own.send("t", { value: "1" });
    let restarts = 0;
    const following = runArgs(
      ["consume", "t", "--from", "earliest", "--max", "2", "--url", own.url],
      {
        onOut: () => {
          if (restarts++ === 0) void own.restart().then(() => own.send("t", { value: "2" }));
        },
        onPause: () => Bun.sleep(5),
      },
    );
    expect(await following).toMatchObject({ code: 0, out: "1\n2\n" });
  });

  test("a reader that leaves is no failure", async () => {
    const topic = fresh();
    await run(`produce ${topic}`, { input: "a\nb" });
    expect(await run(`consume ${topic} --until-end`, { writesMax: 0 })).toMatchObject({
      code: 0,
      err: "",
    });
  });

  test("produce goes on when the node was away, and writes nothing twice", async () => {
    await using own = await startBroker({ storage: "disk" });
    async function* input() {
      yield Buffer.from("1\n2\n");
      await own.restart();
      yield Buffer.from("3\n");
    }
    const wrote = await runArgs(["produce", "t", "--url", own.url], { input: input() });
    expect(wrote.code).toBe(0);
    expect((await own.read("t")).map(({ value }) => value)).toEqual(["1", "2", "3"]);
  });
});

test("produce to a node that is not there fails at once", async () => {
  const { code, err } = await runLine("produce t --url http://127.0.0.1:1", { input: "a" });
  expect(err).toStartWith("rivulet: No answer from http://127.0.0.1:1");
  expect(code).toBe(1);
});

describe("status", () => {
  test("tells a person and a program", async () => {
    expect((await run("status")).out).toContain("is ready");
    const json = JSON.parse((await run("status --json")).out) as Record<string, unknown>;
    expect(json).toMatchObject({ ready: true, node: "1" });
    expect(json.topics).toBeGreaterThan(0);
  });

  test("names the node that has answered", async () => {
    const { out } = await runLine(`status --url http://127.0.0.1:1,${broker.url}`);
    expect(out).toStartWith(`Node 1 at ${broker.url} is ready`);
  });
});

describe("groups", () => {
  test("print their share, commit it, and are seen, moved and deleted", async () => {
    const topic = fresh();
    const group = `group-of-${topic}`;
    await run(`produce ${topic}`, { input: "one\ntwo\nthree\n" });
    expect((await run(`consume ${topic} --group ${group} --max 2`)).out).toBe("one\ntwo\n");
    expect((await run(`groups list --prefix ${group}`)).out).toBe(`${group}\tconsumer\tEmpty\n`);
    const described = await run(`groups describe ${group}`);
    expect(described.out).toMatch(/lag +1 record, the first for/);
    expect(described.out).toMatch(new RegExp(`${topic}-0 +2 +3 +1`));
    const reset = `groups reset ${group} --topic ${topic} --to`;
    expect((await run(`${reset} -1 --dry-run`)).out).toMatch(new RegExp(`${topic}-0 +2 +1\n`));
    const moved = await run(`${reset} latest`);
    expect([moved.code, moved.err.includes("had no offsets")]).toEqual([0, false]);
    expect((await run(`groups reset mistyped --topic ${topic} --to 0`)).err).toContain(
      "mistyped had no offsets there: is that its name?",
    );
    const { out } = await run(`groups describe ${group} --json`);
    expect(JSON.parse(out)).toMatchObject({ lag: 0, members: [] });
    expect((await run(`${reset} 2026-02-31`)).err).toContain("--to must be earliest");
    expect((await run(`${reset} 2026-01-31T12:00:00`)).err).toContain("a time with its zone");
    expect((await run(`${reset} newest`)).err).toContain("--to must be earliest");
    expect((await run(`${reset} 4 --dry-run`)).err).toContain("its log ends at 3");
    expect((await run(`groups delete ${group} --topic typo`)).err).toContain("nothing was deleted");
    expect((await run("groups list --prefix typo")).err).toBe("No group begins with typo");
    expect((await run(`groups delete ${group}`)).err).toBe(`Deleted ${group}`);
    expect((await run(`groups describe ${group}`)).err).toContain("group_id_not_found");
  });
});
