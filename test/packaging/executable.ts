// Builds this machine's executable, and uses every part of it that is found at run time: from an empty folder, with an
// empty PATH.
//
//   bun test/packaging/executable.ts [--file PATH] [--only PATTERN]
//
// --file tries that one instead, or a script that runs one under an emulator.

import assert from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { Kafka, logLevel } from "kafkajs";
import { connect } from "../../edge/client/client.ts";
import { buildExecutable } from "../../edge/deploy/executable.ts";
import { thisPlatform } from "../../edge/deploy/platforms.ts";
import { version } from "../../src/version.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { until, untilThreeVoters } from "../node/cluster-processes.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const { values } = parseArgs({ options: { file: { type: "string" }, only: { type: "string" } } });
const built = values.file ?? (await buildExecutable(thisPlatform())).path;
const folder = mkdtempSync(join(tmpdir(), "rivulet-executable-"));
const file = join(folder, "rivulet");
copyFileSync(built, file);
process.chdir(folder);
const env = { PATH: "", RIVULET_LOG_LEVEL: "warn" };
const waitMsMax = 120_000;

function write(path: string, text: string): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

async function run(args: readonly string[], input = "") {
  const stdin = Buffer.from(input);
  const child = Bun.spawn([file, ...args], { env, stdin, stderr: "pipe", timeout: waitMsMax });
  const [out, err] = await Promise.all(
    [child.stdout, child.stderr].map((one) => new Response(one).text()),
  );
  return { code: await child.exited, out: out.trim(), err };
}

/** Its standard output. */
async function rivulet(args: readonly string[], input = ""): Promise<string> {
  const { code, out, err } = await run(args, input);
  assert.equal(code, 0, `rivulet ${args.join(" ")}: ${out}${err}`);
  return out;
}

const start = (data: string, ...args: readonly string[]): Promise<NodeProcess> =>
  startNodeProcess({ data, args, env, command: [file] });

/** Of the folder in which a person happens to be: none of it may count. */
write(".env", "RIVULET_DURABILITY=none\n");
write("bunfig.toml", 'preload = ["./missing.ts"]\n');
write("node_modules/beside/package.json", '{ "name": "beside", "exports": "./word.js" }');
write("node_modules/beside/word.js", 'export const word = "tick";');
write(
  "plugins/ticks.ts",
  `import { word } from "beside";
   import { defineSource } from "rivulet/connect";
   export default defineSource({ name: "ticks", config: {}, async *read() {
     yield { records: [{ topic: "ticks", value: { word } }], offset: { done: true } };
   } });`,
);
write(
  "plugins/functions/twice.ts",
  `import { defineFunction } from "rivulet/sql";
   export const twice = defineFunction({ name: "TWICE", description: "Twice it.", args: ["n INT"], returns: "INT", call: (n) => 2 * n });`,
);

const kafka = `127.0.0.1:${await sparePort()}`;
const flags = [
  "--kafka",
  kafka,
  "--plugins",
  "plugins",
  "--allow-deploy",
  "--allow-private",
  "127.0.0.1",
];
const often = ["log.cleaner.backoff.ms=100", "log.retention.check.interval.ms=100"];

/** From a file that is gone once the node runs, as in the middle of an upgrade. */
async function startMain(): Promise<NodeProcess> {
  const copy = join(folder, "replaced");
  copyFileSync(file, copy);
  const args = [...flags, ...often.flatMap((one) => ["--config", one])];
  const started = await startNodeProcess({ data: "main", args, env, command: [copy] });
  rmSync(copy);
  return started;
}
let node = await startMain();

const at = (line: string, ...more: readonly string[]) => [
  ...line.split(" "),
  ...more,
  "--url",
  node.url,
];
const first = (topic: string) => rivulet(at(`consume ${topic} --from earliest --max 1`));
const settings = (of: Readonly<Record<string, unknown>>) =>
  Object.entries(of).flatMap(([name, value]) => ["--set", `${name}=${String(value)}`]);

const peerFlags = async () => ["--peer", `127.0.0.1:${await sparePort()}`];

const checks: Readonly<Record<string, () => Promise<void>>> = {
  async "the command line"() {
    assert.equal(await rivulet(["--version"]), version);
    await rivulet(at("produce greetings"), "hello\n");
    assert.equal(await first("greetings"), "hello");
  },

  async "a TMPDIR that cannot take the addons is named"() {
    const child = Bun.spawn([file, "status"], { env: { TMPDIR: "/missing" }, stderr: "pipe" });
    assert.match(await new Response(child.stderr).text(), /^rivulet: .* \/missing.*Set TMPDIR/);
  },

  async "monitoring, and the SDK for traces"() {
    const tracing = { ...env, OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:9" };
    await using traced = await startNodeProcess({ data: "traced", env: tracing, command: [file] });
    for (const path of ["/metrics/kafka", "/v1/alerts", "/docs/alerts", "/v1/diagnostics"])
      assert.equal((await fetch(`${traced.url}${path}`)).status, 200, path);
  },

  async "the console and the API's pages"() {
    const page = await (await fetch(`${node.url}/console/`)).text();
    const script = /src="([^"]+\.js)"/.exec(page)?.[1] ?? "/no-script";
    const { pathname } = new URL(script, `${node.url}/console/`);
    for (const path of [pathname, "/docs", "/v1/openapi.json", "/metrics"])
      assert.equal((await fetch(`${node.url}${path}`)).status, 200, path);
  },

  async "every codec, with small and large batches"() {
    const client = connect(node.url);
    for (const codec of ["gzip", "snappy", "lz4", "zstd"]) {
      await client.admin.createTopic(codec, { configs: { "compression.type": codec } });
      const sent = ["small", "large ".repeat(150_000)];
      for (const value of sent) await client.send(codec, { value });
      assert.ok(
        (await rivulet(at(`consume ${codec} --until-end`))) === sent.join("\n").trim(),
        codec,
      );
    }
  },

  async "Kafka's door"() {
    const producer = new Kafka({ brokers: [kafka], logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    await producer.send({ topic: "by-kafka", messages: [{ value: "hello" }] });
    await producer.disconnect();
    assert.equal(await first("by-kafka"), "hello");
  },

  async "schemas of each format"() {
    const schemas = {
      "a.avsc": '{"type":"record","name":"A","fields":[{"name":"n","type":"int"}]}',
      "b.proto": 'syntax = "proto3"; message B { int32 n = 1; }',
      "c.json": '{"type":"object","properties":{"n":{"type":"integer"}}}',
    };
    for (const [name, text] of Object.entries(schemas)) {
      await rivulet(at(`produce ${name} --schema`, write(name, text)), '{"n":7}\n');
      assert.equal(await rivulet(at(`consume ${name} --until-end --decode`)), '{"n":7}');
    }
  },

  async "SQL, with a function of one's own"() {
    await rivulet(
      at("sql"),
      `CREATE STREAM sales (who STRING KEY, total INT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='JSON', PARTITIONS=1);
       CREATE TABLE sums AS SELECT who, SUM(TWICE(total)) AS total FROM sales GROUP BY who;
       INSERT INTO sales VALUES ('ann', 5), ('ann', 10);`,
    );
    const asked = at("sql --json -e", "SELECT TWICE(total) AS n FROM sums ORDER BY total;");
    await until("the sum", async () => (await rivulet(asked)).endsWith(":60}"), waitMsMax);
  },

  async "a connector of one's own, with a package beside it"() {
    await rivulet(at("connect create ticks", ...settings({ "connector.class": "ticks" })));
    assert.match(await first("ticks"), /tick/);
  },

  async "the drivers of databases"() {
    // Who calls has loaded its driver.
    let calls = 0;
    const open = (socket: { end(): void }): void => {
      calls += 1;
      socket.end();
    };
    using database = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open, data() {} } });
    const { hostname, port } = database;
    const sql = { "database.hostname": hostname, "database.port": port, "database.user": "u" };
    const connectors = {
      postgres: { ...sql, "database.dbname": "d" },
      mysql: { ...sql, "database.server.id": 7 },
      mongodb: { "mongodb.connection.string": `mongodb://${hostname}:${port}/` },
    };
    for (const [name, own] of Object.entries(connectors)) {
      const before = calls;
      const config = { "connector.class": name, "topic.prefix": name, ...own };
      await rivulet(at(`connect create ${name}`, ...settings(config)));
      await until(`a call of ${name}`, async () => calls > before, waitMsMax);
      await rivulet(at(`connect delete ${name}`));
    }
  },

  async "Parquet for a bucket"() {
    let stored = "";
    using bucket = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        if (request.method !== "PUT") return new Response(null, { status: 404 });
        stored = await request.text();
        return new Response();
      },
    });
    const config = {
      "connector.class": "s3",
      topics: "rows",
      "format.class": "Parquet",
      "flush.size": 1,
      "store.url": bucket.url.origin,
      "s3.bucket.name": "archive",
      "aws.access.key.id": "id",
      "aws.secret.access.key": "secret",
    };
    await rivulet(at("produce rows"), '{"n":7}\n');
    await rivulet(at("connect create archive", ...settings(config)));
    await until("a file", async () => stored.startsWith("PAR1"), waitMsMax);
  },

  async "readiness for systemd"() {
    // As systemd does: a datagram socket, which only Python has here.
    const listen = `import socket; s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind("notify"); print(s.recv(99))`;
    const [python, notify] = [Bun.which("python3"), Bun.which("systemd-notify")];
    if (python === null || notify === null)
      return console.log("skipped: no python3 or systemd-notify");
    await using systemd = Bun.spawn([python, "-c", listen], { timeout: waitMsMax });
    await until("the socket", async () => existsSync("notify"));
    const [ofFirst, ofSecond] = [await peerFlags(), await peerFlags()];
    await using founder = await start("founder", ...ofFirst);
    await (await start("unit", ...ofSecond, "--join", founder.url)).stop();
    await founder.stop();
    const told = { PATH: dirname(notify), NOTIFY_SOCKET: join(folder, "notify") };
    const unit = { data: "unit", args: ofSecond, env: told, command: [file] };
    await using alone = await startNodeProcess({ ...unit, until: "/livez" });
    const isReady = async () => (await run(["status", "--url", alone.url])).code === 0;
    assert.deepEqual([await isReady(), systemd.exitCode], [false, null]);
    await using _ = await start("founder", ...ofFirst);
    assert.match(await new Response(systemd.stdout).text(), /READY=1/);
  },

  async "a deployed app"() {
    const code = `import { app, json } from "rivulet/streams";
      const copy = app("copy");
      copy.stream("inputs", { value: json() }).to("outputs");
      await copy.run();`;
    await rivulet(at("produce inputs"), "7\n");
    await rivulet(at("apps deploy", write("copy.ts", code)));
    assert.equal(await first("outputs"), "7");
  },

  async "compaction, kill -9, sealed files, verify"() {
    const configs = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" };
    const client = connect(node.url);
    await client.admin.createTopic("table", { configs });
    for (const value of ["old", "new"]) await client.send("table", { key: "k", value });
    await until("a pass", async () => (await first("table")) === "new", waitMsMax);
    await until("the read model", async () => existsSync("main/state.db"), waitMsMax);
    await node.killHard();
    node = await startMain();
    assert.equal(await first("table"), "new");
    assert.equal(await node.stop(), 0);
    await rivulet(["verify", "main"]);
    node = await startMain();
  },

  async "three nodes"() {
    await using one = await start("one", ...(await peerFlags()));
    await using two = await start("two", ...(await peerFlags()), "--join", one.url);
    await using three = await start("three", ...(await peerFlags()), "--join", one.url);
    await untilThreeVoters(one.url);
    await rivulet(["produce", "t", "--url", two.url], "hello\n");
    await one.killHard();
    assert.equal(await rivulet(["consume", "t", "--until-end", "--url", three.url]), "hello");
  },

  async "--secure, and --nodes"() {
    await using secure = await start("secure", "--secure");
    await rivulet(["produce", "t", "--data", "secure"], "hello\n");
    const tls = { rejectUnauthorized: false };
    assert.equal((await fetch(`${secure.url}/v1/topics`, { tls })).status, 401);
    const port = await sparePort(4);
    const [peer, http] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 2}`];
    await using machine = await start(
      "machine",
      "--nodes",
      "2",
      "--peer",
      peer,
      "--http",
      http,
      "--kafka",
      "off",
    );
    await until("the second node", async () => existsSync("machine/2/identity.json"), waitMsMax);
    assert.equal(await machine.stop(), 0);
  },
};

let failed = 0;
for (const [name, check] of Object.entries(checks)) {
  if (!new RegExp(values.only ?? "").test(name)) continue;
  const began = performance.now();
  const fault = await check().then(() => null, String);
  const seconds = ((performance.now() - began) / 1_000).toFixed(1);
  console.log(fault === null ? `ok      ${name} (${seconds} s)` : `FAILED  ${name}: ${fault}`);
  if (fault !== null) failed += 1;
}
await node.stop();
if (failed > 0) console.log(node.output());
rmSync(folder, { recursive: true, force: true });
process.exit(failed === 0 ? 0 : 1);
