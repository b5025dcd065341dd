// What has applied records of a changelog that a recovery then gives up.

import { expect, mock, test } from "bun:test";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { journalFolder } from "../../../src/node/data-folder.ts";
import { writeOrder } from "../../../src/node/recovering.ts";
import { app } from "../../../src/streams/index.ts";
import { Changelog } from "../../../src/streams/runtime/changelog.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { systemWorld } from "../../../src/world.ts";
import { newFolder } from "../../backup/site.ts";
import { dealtWith, Rig, until } from "./rig.ts";

const cases = ["stopped", "idle", "held", "writing", "caught-up"];

test.each(cases)("a view and its %s app forget lost epochs", async (how) => {
  const made = app("bank");
  const input = made.stream("in");
  input.groupByKey().count().view("counts");
  if (how === "writing") input.to("out");
  using folder = newFolder();
  const [dir, behind] = ["node", "behind"].map((name) => join(folder.path, name));
  await using rig = await Rig.start({ storage: { dir } });
  const { broker, client } = rig;
  const rows = async () =>
    ((await (await broker.fetch("/v1/views/counts")).json()) as { rows: object[] }).rows;
  await broker.send("in", { key: "kept", value: 1 });
  const mayGoOn = mock(() => Promise.resolve(true));
  let passedMs = 0;
  const world = { ...systemWorld, monotonic: () => systemWorld.monotonic() + passedMs };
  const task = rig.run({ graph: made.graph, mayGoOn, world });
  await dealtWith(task, 1);
  const copied = Promise.withResolvers<boolean>();
  mayGoOn.mockReturnValue(copied.promise);
  const send = () => broker.send("in", { key: "lost", value: 1 });
  // Its input keeps the record whose epoch is lost, and gets no other.
  if (how === "caught-up") await send();
  cpSync(journalFolder(dir), behind, { recursive: true });
  if (how !== "caught-up") await send();
  copied.resolve(true);
  await dealtWith(task, 2);
  expect(await rows()).toHaveLength(2);
  if (how === "stopped") await task.stop();
  const hold = Promise.withResolvers<boolean>();
  if (how === "held") {
    mayGoOn.mockClear().mockReturnValue(hold.promise);
    await send();
    await until("its commit waits", () => mayGoOn.mock.calls.length > 0);
  }

  const topics = await Promise.all(
    ["in", "bank-changelog"].map((name) => client.admin.describeTopic(name)),
  );
  const alone = topics.map(({ topicId }) => [`${topicId}/0`, 1] as const);
  await broker.stop();
  rmSync(journalFolder(dir), { recursive: true });
  cpSync(behind, journalFolder(dir), { recursive: true });
  writeOrder(dir, { recovery: 0, alone, stay: null, othersStay: true });
  await using _ = await startBroker({ storage: { dir }, port: broker.port });

  const recovered = await rows();
  hold.resolve(true);
  if (how === "stopped") rig.run({ graph: made.graph });
  if (how === "caught-up") passedMs = 30_000;
  else await send();
  await until("the new row", async () => "lost" in (await rig.rows("counts")));
  const [kept, lost] = ["kept", "lost"].map((key) => ({ key, value: 1 }));
  expect([recovered, await rows()]).toEqual([[kept], [kept, lost]]);
});

test.each(["first", "last"])(
  "they outlive a jump that takes nothing, and a bad %s epoch",
  async (bad) => {
    using folder = newFolder();
    const storage = { dir: folder.path };
    await using rig = await Rig.start({ storage });
    const { broker, client } = rig;
    const bank = app("bank");
    bank
      .stream("in")
      .groupBy((value) => `${value as string} row`)
      .count()
      .view("counts");
    const { graph } = bank;
    const view = async () => (await broker.fetch("/v1/views/counts")).json();
    await broker.send("in", { value: '"first"' });
    const task = rig.run({ graph });
    await dealtWith(task, 1);
    await broker.send("in", { value: '"last"' });
    await dealtWith(task, 2);
    await view();
    await task.stop();

    const { topicId } = await client.admin.describeTopic("bank-changelog");
    await broker.stop();
    const wal = join(journalFolder(folder.path), "wal-0000000001");
    const bytes = readFileSync(wal);
    writeFileSync(wal, bytes.with(bytes.indexOf(`${bad} row`), 0));
    const alone = [[`${topicId}/0`, 1] as const];
    writeOrder(folder.path, { recovery: 0, alone, stay: null, othersStay: true });
    await using _ = await startBroker({ storage, port: broker.port });

    await broker.send("in", { value: '"first"' });
    await dealtWith(rig.run({ graph }), 1);
    expect(await view()).toMatchObject({ rows: [{ value: 2 }, { value: 1 }] });
  },
);

test("an owner looks for a jump only when it has not committed for a while", async () => {
  let now = 30_000;
  const read = mock(() => Promise.reject(new Error("unreachable")));
  const client = { read, atomically: () => Promise.resolve([{ offset: 0 }]) } as never;
  const world = { ...systemWorld, monotonic: () => now };
  const topic = { name: "bank-changelog", topicId: crypto.randomUUID(), configs: {} } as never;
  const changelog = new Changelog({ client, world, app: "bank", shard: 0, shards: 1 }, topic);
  const { signal } = new AbortController();
  await changelog.commit({ rows: [], outputs: [{ topic: "out", value: "1" }] }, signal);
  await changelog.hasJumped(signal);
  expect(read).not.toHaveBeenCalled();
  now += 30_000;
  await changelog.hasJumped(signal);
  expect(read).toHaveBeenCalledTimes(1);
});

test("damage is told with what the user of an app can do", async () => {
  using folder = newFolder();
  const storage = { dir: folder.path };
  await using rig = await Rig.start({ storage });
  const { broker } = rig;
  const bank = app("bank");
  bank
    .stream("in")
    .groupBy(() => "bad row")
    .count()
    .view("counts");
  const { graph } = bank;
  await broker.send("in", { value: 1 });
  const first = rig.run({ graph });
  await dealtWith(first, 1);
  await first.stop();
  for (const value of ['"bad input"', "2"]) await broker.send("in", { value });
  await broker.stop();
  const wal = join(journalFolder(folder.path), "wal-0000000001");
  const bytes = readFileSync(wal);
  for (const text of ["bad row", "bad input"]) bytes[bytes.indexOf(text)] = 0;
  writeFileSync(wal, bytes);
  await using _ = await startBroker({ storage, port: broker.port });

  const failure = await rig.run({ graph, folder: "empty" }).done.catch((error: unknown) => error);
  expect(String(failure)).toMatch(/offset 2 of bank-changelog.*rivulet apps reset/);
  expect(failure).toMatchObject({ code: "storage_damaged" });
  const task = rig.run({ graph });
  await until("the warning", () => task.lines.join().includes("damaged"));
  const [, path] = /DELETE (\S+)/.exec(task.lines.join(" "))!;
  expect((await broker.fetch(path, { method: "DELETE" })).ok).toBe(true);
  await dealtWith(task, 1);
});
