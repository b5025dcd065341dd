// Connectors, SQL, apps, subscriptions and webhooks: named by backup and restore, and made again by the printed script.

import { expect, setDefaultTimeout, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { manifestKey } from "../../src/backup/manifest.ts";
import { runArgs } from "../cli/memory-terminal.ts";
import { connectAt, eventually } from "../connect/rest.ts";
import { newFolder, startSite, type Site } from "./site.ts";

setDefaultTimeout(60_000);

const subscriptionSecret = `whsec_${"abcd".repeat(8)}`;
const secrets = {
  WEBHOOK_PAYMENTS_SECRETS: "whsec_of_stripe",
  CONNECTOR_DEMO_MY_PASSWORD: "hunter2 $HOME",
  SUBSCRIPTION_BILLING_URL: "http://127.0.0.1:9/hidden-path",
  SUBSCRIPTION_BILLING_SECRET: subscriptionSecret,
};

async function ran(site: Site, args: readonly string[], token = site.admin): Promise<string> {
  const env = { RIVULET_URL: site.url, RIVULET_TOKEN: token };
  const { code, out, err } = await runArgs(args, { env });
  expect(code, err).toBe(0);
  return out + err;
}

/** The words with which the script calls rivulet and curl, a list for each call. */
function callsOf(script: string, env: Record<string, string>) {
  const stubs = ["rivulet", "curl"].map((name) => `${name}() { printf '%s\\0' ${name} "$@" END; }`);
  const done = Bun.spawnSync(["sh", "-c", [...stubs, script].join("\n")], { env });
  const calls = done.stdout.toString().split("\0END\0").slice(0, -1);
  return { calls: calls.map((call) => call.split("\0")), err: done.stderr.toString() };
}

test("what a restore does not start is named, and its script makes the same again", async () => {
  using folder = newFolder();
  const jobs = { pushAllow: ["127.0.0.1"] };
  await using a = await startSite({ jobs });
  await using b = await startSite({ jobs });
  const put = (path: string, body: object) => a.send(a.admin, `PUT /v1/${path}`, body);
  await a.create("orders");
  const [url, secret] = [secrets.SUBSCRIPTION_BILLING_URL, subscriptionSecret];
  const settings = { topics: ["orders"], url, secret, filter: { key: "it's" }, timeoutMs: 500 };
  await put("subscriptions/billing", { ...settings, group: "billing" });
  await put("subscriptions/resting", { ...settings, group: "resting" });
  await ran(a, ["subscriptions", "pause", "resting"]);
  const signed = { topic: "orders", scheme: "stripe", secrets: [secrets.WEBHOOK_PAYMENTS_SECRETS] };
  await put("webhooks/payments", signed);
  const password = `my.password=${secrets.CONNECTOR_DEMO_MY_PASSWORD}`;
  const sets = ["connector.class=datagen", "topic=fake", "iterations=1", password];
  await ran(a, ["connect", "create", "demo", ...sets.flatMap((one) => ["--set", one])]);
  const sql = `DEFINE topic = 'orders'; CREATE TYPE place AS STRUCT<zip INT>;
    CREATE STREAM orders (total INT) WITH (KAFKA_TOPIC='\${topic}', VALUE_FORMAT='JSON');
    ALTER STREAM orders ADD COLUMN home place;
    CREATE VIEW homes AS SELECT COUNT(home) AS known FROM orders;`;
  await ran(a, ["sql", "-e", sql]);

  const names =
    "  Connectors: demo\n  SQL: PLACE, ORDERS, HOMES\n  Subscriptions: billing, resting\n  Webhooks: payments\n";
  expect(await ran(a, ["backup", folder.path])).toContain(names);
  const manifest = readFileSync(join(folder.path, manifestKey(1)), "utf8");
  expect(manifest).not.toMatch(/whsec_|hunter2|hidden-path/);
  const key = await a.keyOf("keeper");
  await a.allow("keeper", "all", "topic", "*");
  await a.allow("keeper", "describe", "group", "*");
  for (const right of ["describe", "cluster_action"] as const)
    await a.allow("keeper", right, "cluster", "kafka-cluster");
  using narrow = newFolder();
  expect(await ran(a, ["backup", narrow.path], key)).toContain("demo (only its name)");
  expect(readFileSync(join(narrow.path, manifestKey(1)), "utf8")).not.toContain("datagen");
  let pauses = 0;
  const followed = await a.run(`backup ${narrow.path} --follow`, {
    onPause: () => (++pauses < 2 ? Promise.resolve() : Promise.reject(new Error("enough"))),
  });
  expect(followed.err.match(/Connectors: demo|Backup \d/g)).toEqual([
    "Connectors: demo",
    "Backup 2",
    "Backup 3",
  ]);
  const restored = await ran(b, ["restore", folder.path, "--yes"]);
  expect(restored).toContain(`Not restored:\n${names}`);
  const script = await ran(b, /again: rivulet (.*)$/.exec(restored)![1].split(" "));

  const without = callsOf(script, { ...secrets, RIVULET_URL: b.url, SUBSCRIPTION_BILLING_URL: "" });
  expect(without).toEqual({ calls: [], err: expect.stringContaining("SUBSCRIPTION_BILLING_URL") });
  const env = { ...secrets, RIVULET_URL: b.url };
  expect(callsOf(script, env)).toEqual({ calls: [], err: expect.stringContaining("begins anew") });
  for (const [program, ...args] of callsOf(script, { ...env, SQL_BEGINS_ANEW: "yes" }).calls) {
    const after = (flag: string) => args[args.indexOf(flag) + 1];
    if (program === "rivulet") await ran(b, args);
    else await b.send(b.admin, `PUT ${after("PUT").slice(b.url.length)}`, JSON.parse(after("-d")));
  }
  using other = newFolder();
  const again = await b.backUp(other);
  const before = await folder.archive.manifest(1);
  expect(again.definitions).toEqual(before.definitions!.filter(({ name }) => name !== "resting"));
});

test("a sink that ran on behind the backup skips nothing of a topic that is restored under its id", async () => {
  using folder = newFolder();
  using files = newFolder();
  await using a = await startSite({ jobs: { files: files.path } });
  await using b = await startSite({ jobs: { files: files.path } });
  using target = new DatabaseSync(join(files.path, "shop.db"));
  target.exec(
    "PRAGMA busy_timeout = 10000; PRAGMA journal_mode = WAL; CREATE TABLE orders (n INT)",
  );
  const sink = {
    "connector.class": "sql-sink",
    topics: "orders",
    "connection.url": "jdbc:sqlite:shop.db",
  };
  const stored = () =>
    target
      .prepare("SELECT n FROM orders")
      .all()
      .map(({ n }) => n);
  async function deliver(site: Site, numbers: readonly number[]) {
    await site.write(
      "orders",
      numbers.map((n) => `k={"n":${n}}`),
    );
    await connectAt(site.url, site.admin).put("out", sink);
    return await eventually(stored, (all) => all.includes(numbers.at(-1)!));
  }
  await a.create("orders");
  await a.backUp(folder);
  await deliver(a, [1]);
  await ran(b, ["restore", folder.path, "--yes", "--keep-id"]);
  expect(await deliver(b, [2, 3])).toEqual([1, 2, 3]);
});

test("mirrors and the subscriptions of Durable Streams are named as left out", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const streams = "/compat/durable-streams/v1/stream";
  await a.send(a.admin, `PUT ${streams}/wakes`, []);
  const config = { type: "pull-wake", pattern: "jobs/*", wake_stream: "wakes" };
  await a.send(a.admin, `PUT ${streams}/__ds/subscriptions/work`, config);
  const from = { urls: [b.url], token: b.admin };
  await a.send(a.admin, "POST /v1/mirrors", { name: "east", from, pattern: "none" });
  for (const told of [
    await ran(a, ["backup", folder.path]),
    await ran(b, ["restore", folder.path, "--yes"]),
  ]) {
    expect(told).toContain("Mirrors are left out, and must be made again: east");
    expect(told).toContain("Durable Streams are left out, and must be made again: work");
  }
});

test("no word of a forged definition is read by the shell, or reaches a terminal raw", async () => {
  using folder = newFolder();
  await using site = await startSite();
  const evil = "-'\"$(rivulet a)`rivulet b`\nrivulet c\u001b[2K\r\u202e\\";
  const definitions = (["connector", "sql", "app", "subscription", "webhook"] as const).flatMap(
    (kind) =>
      (["running", "paused"] as const).map((state) => ({
        kind,
        state,
        name: evil,
        owner: evil,
        remark: evil,
        settings: { sql: evil, [evil]: evil },
        secrets: [evil],
      })),
  );
  await folder.archive.addManifest({ ...(await site.backUp(folder)), number: 2, definitions });
  const script = await ran(site, ["backup", "definitions", folder.path]);
  expect(script).not.toMatch(/[^\P{C}\n]/u);
  const needs = Array.from(script.matchAll(/\{(\w+):\?/g), ([, name]) => [name, "given"]);
  const { calls, err } = callsOf(script, Object.fromEntries(needs));
  expect(err).toBe("");
  expect(calls.map((call) => call[1])).toEqual(["connect", "sql", "apps", "-sS", "-sS"]);
  expect(calls[0].at(-1)).toBe(evil);
  expect(calls[1][2]).toBe(`--execute=${evil}`);
});

test("no name of a connector's setting fails a backup", async () => {
  using folder = newFolder();
  await using site = await startSite({ jobs: {} });
  const sets = ["connector.class=datagen", "topic=a", "iterations=1", "constructor=b", "toJSON=c"];
  await ran(site, ["connect", "create", "demo", ...sets.flatMap((one) => ["--set", one])]);
  const [{ settings }] = (await site.backUp(folder)).definitions!;
  expect(settings).toMatchObject({ constructor: "b", toJSON: "c" });
});

test("a stream is made again with the types and the default formats that it was made with", async () => {
  using folder = newFolder();
  await using site = await startSite({ jobs: {} });
  const sql = (text: string) => ran(site, ["sql", "-e", text]);
  await sql(`SET 'ksql.persistence.default.format.key' = 'JSON'; CREATE TYPE money AS DOUBLE;
    CREATE STREAM s (k STRING KEY, v money) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
    DROP TYPE money; CREATE TYPE money AS INT;`);
  const before = await sql("SHOW STREAMS; DESCRIBE s;");
  const [{ settings }] = (await site.backUp(folder)).definitions!;
  await sql(`DROP STREAM s; ${String(settings!["sql"])}`);
  expect(await sql("SHOW STREAMS; DESCRIBE s;")).toBe(before);
});

test("the script says what a query loses by beginning anew", async () => {
  using folder = newFolder();
  await using site = await startSite({ jobs: {} });
  const sql = `CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE STREAM copied AS SELECT * FROM s; CREATE VIEW total AS SELECT SUM(v) AS v FROM s;
    SET 'auto.offset.reset' = 'latest'; CREATE STREAM late AS SELECT * FROM s;`;
  await ran(site, ["sql", "-e", sql]);
  const [, copied, total, late] = (await site.backUp(folder)).definitions!;
  expect(copied.remark).toContain("its readers' positions");
  expect(total.remark).toContain("what its inputs still hold");
  expect(late.remark).toContain("Keep the restored topic LATE");
});

test("a query that was terminated does not start again", async () => {
  using folder = newFolder();
  await using site = await startSite({ jobs: {} });
  const sql = `CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE STREAM copied AS SELECT * FROM s; TERMINATE ALL;`;
  await ran(site, ["sql", "-e", sql]);
  await site.backUp(folder);
  const script = await ran(site, ["backup", "definitions", folder.path]);
  expect(callsOf(script, { RIVULET_URL: site.url }).calls).toEqual([
    ["rivulet", "sql", expect.stringContaining("KAFKA_TOPIC")],
  ]);
});
