// What has applied records of a changelog that a recovery then gives up.

import { expect, test } from "bun:test";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { journalFolder } from "../../../src/node/data-folder.ts";
import { writeOrder } from "../../../src/node/recovering.ts";
import { app } from "../../../src/streams/index.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { systemWorld } from "../../../src/world.ts";
import { newFolder } from "../../backup/site.ts";
import { dealtWith, Rig, until } from "./rig.ts";

const made = app("bank");
made.stream("in").groupByKey().count().view("counts");

test.each(["stopped", "idle"])("a view and its app, %s, forget the lost epochs", async (how) => {
  using folder = newFolder();
  const [dir, behind] = ["node", "behind"].map((name) => join(folder.path, name));
  await using rig = await Rig.start({ storage: { dir } });
  const { broker, client } = rig;
  const rows = async () =>
    ((await (await broker.fetch("/v1/views/counts")).json()) as { rows: object[] }).rows;
  let passedMs = 0;
  const world = { ...systemWorld, now: () => systemWorld.now() + passedMs };
  await broker.send("in", { key: "kept", value: 1 });
  const task = rig.run({ graph: made.graph, world });
  await dealtWith(task, 1);
  cpSync(journalFolder(dir), behind, { recursive: true });
  await broker.send("in", { key: "lost", value: 1 });
  await dealtWith(task, 2);
  expect(await rows()).toHaveLength(2);
  if (how === "stopped") await task.stop();

  const topics = await Promise.all(
    ["in", "bank-changelog"].map((name) => client.admin.describeTopic(name)),
  );
  const alone = topics.map(({ topicId }) => [`${topicId}/0`, 1] as const);
  await broker.stop();
  rmSync(journalFolder(dir), { recursive: true });
  cpSync(behind, journalFolder(dir), { recursive: true });
  writeOrder(dir, { recovery: 0, alone, stay: null, othersStay: true });
  await using _ = await startBroker({ storage: { dir }, port: broker.port });
  passedMs = 60_000;

  const recovered = await rows();
  if (how === "stopped") rig.run({ graph: made.graph });
  await broker.send("in", { key: "lost", value: 1 });
  await until("the new row", async () => "lost" in (await rig.rows("counts")));
  const [kept, lost] = ["kept", "lost"].map((key) => ({ key, value: 1 }));
  expect([recovered, await rows()]).toEqual([[kept], [kept, lost]]);
});
