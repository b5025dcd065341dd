// Groups come in pages, and others are served while they are read.

import { expect, spyOn, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { askClients, configsOf, pageBytes } from "../../src/mirror/clients.ts";
import { checkNoneSkips, committedOf, startOffsetsOf } from "../../src/mirror/groups.ts";
import type { Answer, Question } from "../../src/mirror/protocol.ts";
import { clients } from "../../src/mirror/source.ts";
import { commit, partsOf, twoSites } from "./two-sites.ts";

type Source = (question: Question<"clients">) => Promise<Answer<"clients">>;

const idsOf = ({ groups }: Answer<"clients">) => groups.map(({ groupId }) => groupId).join("");

test("each group comes once, whichever version answers a page", async () => {
  const { world, a } = await twoSites();
  for (const groupId of "edcba") await commit(a, 0, { groupId });
  const partitions = [{ partition: 0, offset: 0, metadata: "x".repeat(pageBytes / 2) }];
  const large = { ok: true, topics: [{ topic: "t", partitions }] };
  using _ = spyOn(a.broker.groups, "ask").mockResolvedValue(large as never);
  const source: Source = (question) =>
    world.until(clients({ ...partsOf(a), caller: anonymous }, question));
  const gather = (answer: Source) =>
    askClients({ ask: (_verb, one) => answer(one as never) as never }, { topics: "t" });

  const first = await source({ topics: "t", from: "" });
  expect([idsOf(first), first.next, first.acls]).toEqual(["ab", "c", null]);
  for (const oldFrom of ["", "c", "never"]) {
    const all = await gather((one) => source(one.from === oldFrom ? { topics: "t" } : one));
    expect([idsOf(all), all.acls, all.gap]).toEqual(["abcde", [], null]);
  }
  const gapped = await gather(async (one) => (one.from ? source(one) : { ...first, gap: "why" }));
  expect(gapped.gap).toBe("why");
  expect(await gather(async () => first).catch(String)).toContain("too many offsets");
}, 120_000);

test("reading one group after the other does not hold the thread", async () => {
  const { world, a } = await twoSites();
  await commit(a, 0, { groupId: "g" });
  await a.broker.shares();
  const parts = partsOf(a);
  const members = () => checkNoneSkips(parts, [{ groupId: "g", kind: "consumer", offsets: [] }]);
  const served: boolean[] = [];
  for (const read of [committedOf, startOffsetsOf, configsOf, members]) {
    await world.until<unknown>(read(parts, "g"));
    let isServed = false;
    world.defer(() => (isServed = true));
    served.push(await world.until(read(parts, "g").then(() => isServed)));
  }
  expect(served).toEqual([true, true, true, true]);
}, 120_000);
