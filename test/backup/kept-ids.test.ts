// After `restore --keep-id`, offsets behind the backup's end mean other records than what outlived the old cluster remembers.

import { expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { planRestore, restore } from "../../src/backup/restore.ts";
import { app, sum } from "../../src/streams/index.ts";
import { runTask } from "../../src/streams/runtime/task.ts";
import { claimOf } from "../../src/streams/runtime/view-row.ts";
import { systemWorld } from "../../src/world.ts";
import { LiveView } from "../streams/runtime/live-view.ts";
import { until } from "../streams/runtime/rig.ts";
import { newFolder, startSite, watched, type Site } from "./site.ts";

setDefaultTimeout(60_000);

const made = app("shop");
const totals = made
  .stream<string, number>("in")
  .groupByKey()
  .aggregate(sum((n: number) => n));
totals.to("out");
totals.view("totals");

async function add(site: Site, stateFolder: string, record: string) {
  await site.write("in", [record]);
  const done = new AbortController();
  await runTask({
    app: "shop",
    graph: made.graph,
    client: connect(site.url, { token: site.admin }),
    world: systemWorld,
    stateFolder,
    signal: done.signal,
    owns: () => Promise.resolve(true),
    log: () => undefined,
    warn: () => undefined,
    report: ({ records }) => records > 0 && done.abort(),
  });
}

test("neither an app's state file nor a view's cursor of the lost cluster goes on", async () => {
  using folder = newFolder();
  using states = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const [one, two] = ["one", "two"].map((machine) => join(states.path, machine));
  await a.create("in");
  await add(a, one, "x=1");
  await a.backUp(folder);
  await add(a, one, "x=100");
  let { url } = a;
  const headers = { authorization: `Bearer ${a.admin}` };
  await using live = new LiveView({ url: () => `${url}/v1/views/totals/tail`, headers });
  await until("the row", () => live.rows.length === 1);
  await live.disconnect();
  await b.run(`restore ${folder.path} --yes --keep-id`);
  await add(b, two, "x=2");
  await add(b, two, "y=1");
  [url, headers.authorization] = [b.url, `Bearer ${b.admin}`];
  live.connect();
  await until("both rows", () => live.rows.length === 2);
  expect(live.rows).toContainEqual({ key: "x", value: 3 });
  await add(b, one, "x=4");
  expect((await b.read("out")).at(-1)).toEndWith(" x=7");
});

test("a block that a cache has of the lost cluster is not confirmed", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const { topicId } = await a.create("in");
  async function filled(site: Site, record: string, etag: string) {
    await site.write("in", Array<string>(1_000).fill(record));
    const headers = { authorization: `Bearer ${site.admin}`, "if-none-match": etag };
    return await fetch(`${site.url}/v1/topic-ids/${topicId}/partitions/0/blocks/0.ndjson`, {
      headers,
    });
  }
  await a.backUp(folder);
  const { headers } = await filled(a, "k=lost", '""');
  await b.run(`restore ${folder.path} --yes --keep-id`);
  expect((await filled(b, "k=new", headers.get("etag")!)).status).toBe(200);
});

test("nor is a page of a Durable Stream", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const chat = "/compat/durable-streams/v1/stream/chat";
  async function filled({ send, admin }: Site, message: string, etag: string) {
    await send(admin, `POST ${chat}`, [message]);
    return await send(admin, `GET ${chat}`, undefined, { "if-none-match": etag });
  }
  await a.send(a.admin, `PUT ${chat}`, ["first"]);
  await a.backUp(folder);
  const { headers } = await filled(a, "lost", '""');
  await b.run(`restore ${folder.path} --yes --keep-id`);
  expect((await filled(b, "new", headers.get("etag")!)).status).toBe(200);
});

test("with --jump-offsets a cursor beyond the backup skips no new record", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const [lost, restored] = [a, b].map(({ url, admin }) => connect(url, { token: admin }));
  await a.create("in");
  await a.write("in", ["k=first", "k=second"]);
  for (const [group, offset] of Object.entries({ behind: 1, done: 2 }))
    await lost.atomically([], {
      offsets: { group, offsets: [{ topic: "in", partition: 0, offset }] },
    });
  await a.backUp(folder);
  await a.write("in", ["k=lost"]);
  const { cursor } = await lost.read("in");
  const line = `restore ${folder.path} --yes --keep-id`;
  expect((await b.run(`${line} --dry-run --json`)).out).toContain("Without --jump-offsets");
  await b.run(`${line} --jump-offsets`);
  await b.write("in", ["k=new", "k=newer"]);
  const { records } = await restored.read("in", { from: { cursor } });
  expect(records.map((one) => one.toJSON().value)).toEqual(["new", "newer"]);
  expect(await b.read("in")).toEqual([
    "0 k=first",
    "1 k=second",
    "2000000002 k=new",
    "2000000003 k=newer",
  ]);
  const blocks = `GET /v1/topic-ids/${b.broker.topics.named("in")!.topicId}/partitions/0/blocks`;
  for (const block of [0, 1_999_990])
    expect(await (await b.send(b.admin, `${blocks}/${block}.ndjson`)).text()).toEndWith(
      '"nextOffset":2000000000,"next":"2000000.ndjson"}\n',
    );
  using again = newFolder();
  const { groups } = await b.backUp(again);
  expect(Object.fromEntries(groups.map((one) => [one.groupId, one.offsets[0].offset]))).toEqual({
    behind: 1,
    done: 2_000_000_002,
  });
});

test("with --jump-offsets a context that began after the backup gives no schema id again", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const ask = async (site: typeof a, line: string, body?: object): Promise<unknown> =>
    await (await site.send(site.admin, line, body)).json();
  const register = (site: typeof a, subject: string, type: string) =>
    ask(site, `POST /compat/registry/subjects/${subject}/versions`, { schema: `"${type}"` });
  await register(a, "kept", "int");
  await a.backUp(folder);
  expect(await register(a, ":.eu:lost", "int")).toMatchObject({ id: 1 });
  await b.run(`restore ${folder.path} --yes --keep-id --jump-offsets`);
  expect(await register(b, "new", "long")).toMatchObject({ id: 1_000_002 });
  expect(await register(b, ":.eu:new", "long")).toMatchObject({ id: 1_000_001 });
  expect(await ask(b, "GET /compat/registry/contexts")).toEqual([".", ".eu"]);
});

test("a restore that is run again says where --jump-offsets is missing, or comes too late", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  for (const topic of ["half", "done"]) await a.create(topic);
  const manifest = await a.backUp(folder);
  const line = `restore ${folder.path}`;
  await b.run(`${line} --topic done`);
  expect((await b.run(`${line} --topic done --jump-offsets`)).err).toContain("adds no jump");

  const how = {
    as: null,
    keepsIds: false,
    jumps: true,
    keepsRetention: false,
    acceptsLoss: false,
    withGroups: true,
  };
  const wish = { ...how, topics: [], withAccess: false, withCredentials: false };
  const cluster = watched(b.cluster, (verb) => verb === "open" && Promise.reject(new Error()));
  const parts = { cluster, archive: folder.archive, onBytes() {}, onLoss() {} };
  await restore(parts, await planRestore(b.cluster, manifest, wish)).catch(String);
  expect((await b.run(line)).err).toContain("half without --jump-offsets");
  expect((await b.run(`${line} --jump-offsets`)).code).toBe(0);
});

test("a view's name leads to its app behind a jump", async () => {
  using folder = newFolder();
  using state = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  await a.create("in");
  await add(a, state.path, "x=1");
  await a.backUp(folder);
  await b.run(`restore ${folder.path} --yes --keep-id --jump-offsets`);
  expect([
    await (await b.send(b.admin, "GET /v1/views/totals")).json(),
    await claimOf(connect(b.url, { token: b.admin }), "view.totals"),
  ]).toMatchObject([{ rows: [{ key: "x", value: 1 }] }, { app: "shop" }]);
});

test("a topic that is deleted and restored again under its id is copied anew, once", async () => {
  using lost = newFolder();
  using backups = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  const { topicId } = await a.create("in");
  await a.write("in", ["k=first"]);
  const { takenAt } = await a.backUp(lost);
  await a.write("in", ["k=second"]);
  await a.backUp(lost);
  const line = `restore ${lost.path} --topic in --keep-id --jump-offsets`;
  await b.run(`${line} --until ${new Date(takenAt).toISOString()}`);
  await b.backUp(backups, { topics: ["in"] });
  await b.broker.topics.delete("in");
  while (b.broker.controller.state.deleted.has(topicId))
    await Promise.all([b.broker.runRetention(), Bun.sleep(10)]);
  await b.run(line);
  expect(await b.read("in")).toEqual(["0 k=first", "1 k=second"]);
  await b.backUp(backups, { topics: ["in"] });
  await b.run(`restore ${backups.path} --topic in --as copy`);
  expect(await b.read("copy")).toEqual(await b.read("in"));
  const saved = backups.objects();
  await b.backUp(backups, { topics: ["in"] });
  expect(backups.objects()).toEqual(saved);
});
