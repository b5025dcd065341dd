// What a key may not see is not told as well, or as nothing.

import { afterAll, expect, test } from "bun:test";
import { runArgs, runLine } from "../cli/memory-terminal.ts";
import { startShop } from "./shop.ts";

const shop = await startShop();
afterAll(() => shop.stop());
await shop.order("c-1");
const offsets = [0, 1].map((partition) => ({ topic: "orders", partition, offset: 0 }));
await shop.ask(shop.admin, "POST /v1/groups/billing/offsets", { offsets });
for (const name of ["ops", "wide"]) {
  await shop.allow(name, "alter", "cluster", "kafka-cluster");
  await shop.allow(name, "describe", "group", "*");
}
await shop.allow("wide", "describe", "topic", "*");
const as = async (name: string) => ({
  env: { RIVULET_URL: shop.url, RIVULET_TOKEN: await shop.keyOf(name) },
});

test("cluster status does not call partitions led that it was not shown", async () => {
  const { out } = await runLine("cluster status", await as("ops"));
  expect(out).toMatch(/^partitions {2}\d+, of which you may describe none$/m);
  expect((await runLine("cluster status", await as("wide"))).out).toMatch(
    /^partitions {2}\d+, of which you may describe 2, all led$/m,
  );
});

test("a rolling restart says where it cannot see who is behind", async () => {
  const args = ["cluster", "upgrade", "--each", "true", "--wait", "1", "--allow-outage"];
  const { err } = await runArgs(args, { ...(await as("ops")), onPause: () => Bun.sleep(1) });
  expect(err).toMatch(/^You may not describe \d+ partitions/);
});

test("a group's lag is not none where its topics are not shown", async () => {
  const { out } = await runLine("groups describe billing", await as("ops"));
  expect(out).toContain("lag         none in the topics that you may see");
});

test.each([
  ["groups list", "There are no groups that you may see."],
  ["groups list --prefix b", "No group that you may see begins with b"],
  ["cluster placement", "Every topic that you may see lies as its configs want."],
  ["cluster rebalance", "No move is planned in the topics that you may see."],
])("%s speaks only of what the key may see", async (line, words) => {
  await shop.allow("blind", "describe", "cluster", "kafka-cluster");
  const { out, err } = await runLine(line, await as("blind"));
  expect(out + err).toContain(words);
});

test.each(["", " --json"])(
  "topics describe%s says that it may not see the configs",
  async (flag) => {
    const { err } = await runLine(`topics describe orders${flag}`, await as("wide"));
    expect(err).toContain("The configs of orders are left out");
  },
);

test("a caller without a key is told of a part too, and a super user of all", async () => {
  await shop.allow("ANONYMOUS", "describe", "cluster", "kafka-cluster");
  await shop.allow("ANONYMOUS", "describe", "topic", "orders");
  const env = { RIVULET_URL: shop.url };
  expect((await runLine("cluster status", { env })).out).toMatch(/you may describe 2, all led$/m);
  expect((await runLine("cluster placement", { env })).out).toContain("topic that you may see");
  const { out } = await runLine("cluster placement", {
    env: { ...env, RIVULET_TOKEN: shop.admin },
  });
  expect(out).toContain("Every topic lies as its configs want.");
});
