// A whole cluster by the commands, with auth on at both ends.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { reachCluster } from "../../src/backup/cluster-client.ts";
import { backupSamples } from "../../src/backup/age.ts";
import { manifestKey } from "../../src/backup/manifest.ts";
import * as s2Streams from "../../src/backup/s2-streams.ts";
import { granted, refuse } from "../../src/errors.ts";
import { Catalog } from "../../src/s2/catalog.ts";
import { aclTable } from "../../src/security/acls.ts";
import { quotaTable } from "../../src/security/quota-table.ts";
import { startCluster } from "rivulet/test";
import { systemWorld, withWallClock } from "../../src/world.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { newFolder, patience, startSite, type Site } from "./site.ts";

setDefaultTimeout(60_000);

async function registry(site: Site, line: string, body?: unknown): Promise<unknown> {
  return await (await site.send(site.admin, line.replace(" ", " /compat/registry"), body)).json();
}

async function lease({ broker }: Site) {
  const request = {
    groupId: "workers",
    topics: ["work"],
    maxRecords: 9,
    maxBytes: 9_999,
    waitMs: 5_000,
    from: "earliest",
  } as const;
  return granted(await (await broker.shares()).lease(request)).records;
}

const s2 = (site: Site, line: string, body?: unknown) =>
  site.send(site.admin, line.replace(" ", " /compat/s2/v1"), body, { "s2-basin": "my-basin" });

async function ran(site: Site, line: string, input = ""): Promise<string> {
  const { code, out, err } = await site.run(line, { input });
  expect(code, err).toBe(0);
  return out + err;
}

test("topics, groups, schemas, ACLs, quotas and, on request, credentials come back", async () => {
  using folder = newFolder();
  await using a = await startSite({ settings: { "log.retention.ms": "-1" } });
  await using b = await startSite();
  await a.create("orders", 2, { "max.message.bytes": "5000" });
  await a.write("orders", ["a=1", "b=2"], { partition: 1 });
  await ran(a, "groups reset billing --topic orders --to latest");
  for (const type of ["int", "string"])
    await registry(a, `POST /subjects/${type}/versions`, { schema: `"${type}"` });
  const key = await a.keyOf("shop");
  await a.allow("shop", "read", "topic", "orders");
  await ran(a, "quotas set --user shop --rate producer_byte_rate=1000");
  await ran(a, "users add shop --password-stdin", "a long enough password\n");

  expect(await ran(a, `backup ${folder.path}`)).toMatch(/Backup 1 of .*: 2 topics, 1 group/);
  expect(readFileSync(join(folder.path, manifestKey(1)), "utf8")).not.toMatch(/sha256|storedKey/);
  await ran(a, `backup ${folder.path} --with-credentials`);
  expect(await ran(a, `backup list ${folder.path}`)).toMatch(/\n1 .*\n2 .* 2 +1 /);

  const restore = `restore ${folder.path} --keep-id --with-credentials`;
  const asked = await b.run(restore);
  expect(asked.err).toContain("ACL: allow User:shop read topic literal orders");
  expect(asked.err).toMatch(/API key \w+ of User:shop, made 20.*Password of shop/s);
  expect([asked.code, b.broker.status().partitions]).toEqual([
    2,
    b.broker.topics.named("__audit_log") ? 1 : 0,
  ]);
  await ran(b, `${restore} --yes`);

  expect(await b.read("orders", 1)).toEqual(["0 a=1", "1 b=2"]);
  expect(b.broker.controller.state.topic("orders")).toMatchObject({
    topicId: a.broker.topics.named("orders")!.topicId,
  });
  expect(b.broker.controller.state.topic("orders")!.configs).toEqual({
    "max.message.bytes": "5000",
    "retention.ms": "-1",
  });
  expect(await ran(b, "groups describe billing")).toBe(await ran(a, "groups describe billing"));
  expect(await registry(b, "GET /schemas/ids/2")).toMatchObject({ schema: '"string"' });
  expect(await registry(b, "POST /subjects/new/versions", { schema: '"long"' })).toMatchObject({
    id: 3,
  });
  expect(b.security.rows(aclTable)).toEqual(a.security.rows(aclTable));
  expect(b.security.rows(quotaTable)).toEqual(a.security.rows(quotaTable));
  expect((await b.send(key, "GET /v1/topics/orders/records")).status).toBe(200);
  expect(b.security.tokens!.audience).toBe(a.cluster.clusterId);

  await b.write("orders", ["mine=1"]);
  expect(await ran(b, restore)).toMatch(/Every topic was restored before.*--as/);
  expect(await b.read("orders")).toEqual(["0 mine=1"]);
  expect((await a.run(`restore ${folder.path}`)).err).toContain(
    "never overwrites, and the cluster has _schemas, orders",
  );
});

test("--accept-loss brings the ACLs beside damaged records, but gives no schema up", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  await a.create("orders");
  await a.write("orders", ["a=1"]);
  await registry(a, "POST /subjects/int/versions", { schema: '"int"' });
  await a.allow("shop", "read", "topic", "orders");
  await ran(a, `backup ${folder.path}`);
  const schemas = folder
    .objects()
    .find((one) => one.includes(a.broker.topics.named("_schemas")!.topicId))!;
  const whole = readFileSync(schemas);
  for (const object of folder.objects()) rmSync(object);

  const restore = `restore ${folder.path} --accept-loss --yes`;
  expect((await b.run(restore)).err).toContain("--accept-loss does not hold for schemas");
  writeFileSync(schemas, whole);
  expect(await ran(b, restore)).toContain("Given up: offsets 0 to 0 of orders-0");
  expect(b.security.rows(aclTable)).toEqual(a.security.rows(aclTable));
});

test("a share group goes on behind what it has done, and streams are streams again", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  await a.create("work");
  await a.write("work", ["a=1", "b=2", "c=3"]);
  const [first] = await lease(a);
  await (
    await a.broker.shares()
  ).settle({ groupId: "workers", settlements: [{ lease: first.lease, type: "ack" }] });
  const streams = "/compat/durable-streams/v1/stream";
  await a.send(a.admin, `PUT ${streams}/chat`, ["hello"]);
  await a.send(a.admin, `PUT ${streams}/branch`, undefined, {
    "stream-forked-from": `${streams}/chat`,
  });
  await s2(a, "POST /basins", { basin: "my-basin" });
  await s2(a, "POST /streams", { stream: "log" });
  await s2(a, "POST /streams/log/records", { records: [{ body: "one" }] });
  await ran(a, `backup ${folder.path}`);
  await ran(b, `restore ${folder.path}`);
  const appended = await s2(b, "POST /streams/log/records", { records: [{ body: "two" }] });
  expect(await appended.json()).toMatchObject({ start: { seq_num: 1 } });
  expect((await lease(b)).map(({ offset }) => offset)).toEqual([1, 2]);
  await b.send(b.admin, `POST ${streams}/branch`, ["again"]);
  expect(await (await b.send(b.admin, `GET ${streams}/branch?offset=-1`)).json()).toEqual([
    "hello",
    "again",
  ]);
});

test("a backup or a restore of a fork without its source says what is missing", async () => {
  using alone = newFolder();
  using whole = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const streams = "/compat/durable-streams/v1/stream";
  await a.send(a.admin, `PUT ${streams}/chat/main`, ["hello"]);
  await a.send(a.admin, `PUT ${streams}/branch`, undefined, {
    "stream-forked-from": `${streams}/chat/main`,
  });
  const note = "branch is a fork, and a stream only with its source: add --topic chat.main";
  expect((await a.run(`backup ${alone.path} --topic branch`)).err).toContain(note);
  expect((await b.run(`restore ${alone.path} --dry-run`)).err.split(note)).toHaveLength(2);
  expect((await a.run(`backup ${whole.path}`)).err).not.toContain(note);
  expect((await b.run(`restore ${whole.path} --topic branch`)).err).toContain(note);
  await ran(b, `restore ${whole.path} --topic branch --topic chat.main`);
  expect(await (await b.send(b.admin, `GET ${streams}/branch`)).json()).toEqual(["hello"]);
});

test("a restored fork takes no stream of another backup for its source", async () => {
  using earlier = newFolder();
  using later = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const [main, branch] = ["main", "branch"].map(
    (path) => `/compat/durable-streams/v1/stream/${path}`,
  );
  await a.send(a.admin, `PUT ${main}`, ["hello"]);
  await a.send(a.admin, `PUT ${branch}`, undefined, { "stream-forked-from": main });
  await ran(a, `backup ${earlier.path}`);
  for (const path of [branch, main]) await a.send(a.admin, `DELETE ${path}`);
  await a.send(a.admin, `PUT ${main}`, ["hidden"]);
  await ran(a, `backup ${later.path}`);
  await ran(b, `restore ${later.path}`);
  await ran(b, `restore ${earlier.path} --topic branch`);
  expect(await (await b.send(b.admin, `GET ${branch}`)).text()).toContain("STREAM_NOT_FOUND");

  await b.send(b.admin, `DELETE ${main}`);
  for (const topic of ["main", "branch"]) await ran(b, `restore ${earlier.path} --topic ${topic}`);
  expect(await (await b.send(b.admin, `GET ${branch}`)).json()).toEqual(["hello"]);
});

test("a key that may not read everything gets no backup that looks whole", async () => {
  using folder = newFolder();
  await using a = await startSite();
  for (const topic of ["open", "secret"]) await a.create(topic);
  await ran(a, "groups reset billing --topic open --to latest");
  const env = { RIVULET_TOKEN: await a.keyOf("saver") };
  const said = async (more = "") => (await a.run(`backup ${folder.path}${more}`, { env })).err;
  expect(await said()).toContain("cluster_authorization_failed");
  await a.allow("saver", "describe", "cluster");
  await a.allow("saver", "read", "topic", "open");
  expect(await said()).toContain("may not read 1 of the topics");
  await a.allow("saver", "cluster_action", "cluster");
  expect(await said(" --topic open")).toContain("may not describe 1 of the groups");
  await a.allow("saver", "describe", "group", "*");
  expect(await said(" --topic open --with-credentials")).toContain("needs alter on the cluster");
  expect(await said(" --topic opne")).toContain("matches no topic");
  expect(await said(" --topic op*")).toContain("1 topic, 1 group");
  expect((await a.run(`restore ${folder.path} --topic open --as x`, { env })).err).toContain(
    "cluster_authorization_failed",
  );
});

test("a key for metrics, or for one topic, can neither hold all commits nor silence the alert", async () => {
  await using a = await startSite();
  const token = await a.keyOf("team");
  await a.allow("team", "describe", "cluster");
  await a.allow("team", "read", "topic", "own");
  for (const topic of ["own", "other"]) await a.create(topic);
  const team = await reachCluster(connect(a.url, { token }), patience);
  const last = { storedIn: null, location: "x", takenAt: 0, everyMs: null };
  for (const topics of [["none"], ["own"]])
    for (const verb of ["cut", "finish"] as const)
      expect(
        await team.ask(verb, { ...last, topics, withCredentials: false }).catch(String),
      ).toContain("cluster_action");
  await a.allow("team", "read", "topic", "*");
  await team.ask("cut", { topics: ["own"], storedIn: null, withCredentials: false });
});

test("while auth is off, nobody can plant an ACL or a key, or read verifiers", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using open = await startSite({ auth: { mode: "off" } });
  await a.allow("shop", "read", "topic", "orders");
  const { access } = await a.backUp(folder, { withCredentials: true });
  expect(await ran(open, `restore ${folder.path} --with-credentials --keep-id`)).toContain(
    "left out, because auth is off",
  );
  for (const row of access)
    expect(
      await open.cluster.ask("access", { rows: [row], isDryRun: false }).catch(String),
    ).toContain("security_disabled");
  const cut = open.cluster.ask("cut", { topics: [], storedIn: null, withCredentials: true });
  expect(await cut.catch(String)).toContain("security_disabled");
});

test("--follow goes on after a failure, prunes, and tells the cluster when the next is due", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await a.create("t");
  expect(backupSamples(a.security)).toEqual([]);
  const steps = [
    () => a.broker.topics.delete("t"),
    () => a.create("t"),
    () => Promise.reject(new Error("enough")),
  ];
  const { err } = await a.run(`backup ${folder.path} --topic t --follow --every 1m --keep 0s`, {
    onPause: async () => void (await steps.shift()!()),
  });
  expect(err).toMatch(/Backup 1 .*will be tried again.*Backup 2 .*Deleted 1 backup .*enough/s);
  expect(err).not.toContain("Deleted 0");
  const page = await (await a.send(a.admin, "GET /metrics")).text();
  expect(page).toContain(`rivulet_backup_overdue_seconds{backup="${folder.path}"} 0`);
  const { takenAt } = await folder.archive.summary(2);
  const later = {
    rows: a.security.rows.bind(a.security),
    world: withWallClock(systemWorld, () => takenAt + 150_000),
  };
  expect(backupSamples(later).map(({ value }) => value)).toEqual([150, 30]);
});

test("what a cluster cannot do of a topic's settings is left out, and said; placement.only is not", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await a.create("t");
  const manifest = await a.backUp(folder);
  const withConfigs = (number: number, configs: Record<string, string>) =>
    folder.archive.addManifest({
      ...manifest,
      number,
      topics: [{ ...manifest.topics[0], factor: 3, configs: Object.entries(configs) }],
    });
  await withConfigs(2, { "remote.storage.enable": "true", "min.insync.replicas": "2" });
  expect(await ran(a, `restore ${folder.path} --topic t --as u`)).toMatch(
    /factor of 3: the replication factor must be 1.*remote.storage.enable=true.*min.insync/s,
  );
  await a.write("u", ["k=1"]);
  await withConfigs(3, { "placement.only": "eu" });
  expect((await a.run(`restore ${folder.path} --topic t --as v`)).err).toContain("invalid_config");
});

test("a topic with placement.only goes only where it may", async () => {
  using folder = newFolder();
  await using cluster = await startCluster({ regions: ["eu", "eu", "eu"] });
  const said = async (line: string) => (await runLine(`${line} --url ${cluster.node(1).url}`)).err;
  await said("topics create people --set placement.only=eu");
  expect(await said(`backup ${folder.path}`)).toContain("--stored-in REGION");
  expect(await said(`backup ${folder.path} --stored-in us`)).toMatch(
    /people is left out.*0 topics/s,
  );
  expect(await said(`backup ${folder.path} --stored-in eu`)).toContain("1 topic,");
});

test.each([
  ["backup lsit", 'Did you mean "backup list"'],
  ["backup gs://bucket", "s3://BUCKET"],
  ["backup s3://bucket", "AWS_ACCESS_KEY_ID is not set"],
  ["backup ~/backups", "~ is not expanded"],
  ["backup prune ./x", "--keep TIME is needed"],
  ["restore ./x --until 2026-02-31T14:00Z", "--until must be like"],
  ["restore ./x --until 2026-03-01T14:00", "--until must be like"],
  ["restore ./x --as y", "exactly one --topic"],
])("rivulet %s says what is wrong", async (line, words) => {
  expect((await runLine(line)).err).toContain(words);
});

test("no backup is taken into a node's data folder, but one that lies there is looked for", async () => {
  using folder = newFolder();
  for (const file of ["identity.json", "lock.db"]) writeFileSync(join(folder.path, file), "");
  for (const location of [folder.path, join(folder.path, "backups", "shop")]) {
    expect((await runLine(`backup ${location}`)).err).toContain(`${folder.path} is a node's data`);
    expect((await runLine(`backup list ${location}`)).err).not.toContain("a node's data");
  }
});

test("a topic whose compaction lags would be refused is restored, and takes other configs", async () => {
  using folder = newFolder();
  await using a = await startSite({
    settings: {
      "log.cleaner.min.compaction.lag.ms": "2",
      "log.cleaner.max.compaction.lag.ms": "1",
    },
  });
  await using b = await startSite();
  await a.create("orders");
  await ran(a, `backup ${folder.path}`);
  await ran(b, `restore ${folder.path}`);
  await ran(b, "topics alter orders --set retention.ms=-1");
});

test.each(["__durable_streams", "__s2"])(
  "--topic saves records beside a damaged %s",
  async (table) => {
    using folder = newFolder();
    await using a = await startSite();
    await using b = await startSite();
    await a.create("orders");
    await a.write("orders", ["a=1"]);
    await a.send(a.admin, "PUT /compat/durable-streams/v1/stream/chat", ["hello"]);
    await s2(a, "POST /basins", { basin: "my-basin" });
    const log = granted(a.broker.internals.topics.byName(table)!.log(0)!);
    using _damage = spyOn(log, "atLeader").mockResolvedValue(refuse("storage_damaged", "flipped"));
    expect(await ran(a, `backup ${folder.path} --topic *`)).toContain(`${table} is damaged`);
    await ran(b, `restore ${folder.path}`);
    expect(await b.read("orders")).toEqual(["0 a=1"]);
    expect(await a.run(`backup ${folder.path}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining("--topic"),
    });
  },
);

test("a proxy's 413 is told as its limit, and not tried again", async () => {
  const proxy = { fetch: () => Promise.resolve(new Response("<html>", { status: 413 })) };
  expect(await reachCluster(proxy, patience).catch((error: unknown) => error)).toMatchObject({
    code: "body_too_large",
    retryable: false,
  });
});

test("an S2 fence from behind the cut does not outlast one that is set after the restore", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const append = "POST /streams/log/records";
  const [early, late, anew] = ["early", "late", "anew"].map((body) => ({
    headers: [["", "fence"]],
    body,
  }));
  await s2(a, "POST /basins", { basin: "my-basin" });
  await s2(a, "POST /streams", { stream: "log" });
  await s2(a, append, { records: [early] });
  const saving = spyOn(s2Streams, "savedS2Streams").mockImplementation(async (...all) => {
    saving.mockRestore();
    await s2(a, append, { records: [late, late, late] });
    return await s2Streams.savedS2Streams(...all);
  });
  await ran(a, `backup ${folder.path}`);
  await ran(b, `restore ${folder.path}`);
  await s2(b, append, { records: [anew] });
  const { streams } = await new Catalog(systemWorld, b.broker).table();
  expect(streams.get("my-basin")!.get("log")!.fence).toEqual({ token: "anew", at: 2 });
});
