// What else happens while a switch is under way.

import { expect, setDefaultTimeout, test } from "bun:test";
import { beginTransaction } from "./sites.ts";
import { mirrored, switchTo, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

test("a switch back goes on when the old owner's topic is replaced by a fresh copy", async () => {
  const { world, a, b } = await mirrored();
  const open = await world.until(beginTransaction(a.broker, "lost"));
  await world.until(b.mirrors.promote("m", b.endpoint));
  await a.cluster.eventually("the mirror back", () => a.owner && a.mirrors.list().length > 0);
  expect((await world.until(a.mirrors.switchOver("m", a.endpoint))).topics).toEqual(["t"]);
  await world.until(open.end("commit"));
  await write(b, "c");
  await world.run(15_000);
  expect(await a.read(0, "t.diverged-1")).toEqual(["2 lost"]);
  expect(await write(a, "d")).toBe(3);
});

test.each([
  ["retention.ms", { code: "topic_is_mirrored" }],
  ["local.retention.ms", { name: "t" }],
])("a change of %s that a switch overtakes is judged as a mirror's", async (config, outcome) => {
  const { world, a, b } = await mirrored();
  const { controller, topics } = a.broker;
  const submit = controller.submit.bind(controller);
  const way = Promise.withResolvers<void>();
  controller.submit = async (command, ...rest) => {
    if (command.kind === "alterConfigs") await way.promise;
    return await submit(command, ...rest);
  };
  const altered = topics.alterConfigs("t", { [config]: "-1" });
  await switchTo(b);
  way.resolve();
  expect(await world.until(altered)).toMatchObject(outcome);
});
