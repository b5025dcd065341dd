// What has applied records of a changelog that a recovery then gives up.

import { expect, mock, test } from "bun:test";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { journalFolder } from "../../../src/node/data-folder.ts";
import { writeOrder } from "../../../src/node/recovering.ts";
import { app } from "../../../src/streams/index.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { newFolder } from "../../backup/site.ts";
import { dealtWith, Rig, until } from "./rig.ts";

const cases = ["stopped", "idle", "held", "writing"];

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
  const task = rig.run({ graph: made.graph, mayGoOn });
  await dealtWith(task, 1);
  cpSync(journalFolder(dir), behind, { recursive: true });
  await broker.send("in", { key: "lost", value: 1 });
  await dealtWith(task, 2);
  expect(await rows()).toHaveLength(2);
  if (how === "stopped") await task.stop();
  const hold = Promise.withResolvers<boolean>();
  if (how === "held") {
    mayGoOn.mockClear().mockReturnValue(hold.promise);
    await broker.send("in", { key: "lost", value: 1 });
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
  await broker.send("in", { key: "lost", value: 1 });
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
