// bun test/regions/drill.ts [--second-voter]
//
// Nine real nodes in three regions. eu, which leads, is cut off; then ap burns down, so that nobody has a majority; then eu comes
// back. Three witnesses must tell that story: `rivulet status --watch`, a user of the SDK in each region, and the history
// checker, whose clients reach both sides of the cut.
//
// Promise: prints each claim when it has come true; ends with 1 if one does not. Needs what net.sh needs.

import { parseArgs } from "node:util";
import type { WatchEvent } from "../../src/cli/watch-model.ts";
import { seededRandom } from "../durability/seeded-random.ts";
import { checkHistory } from "../nemesis/checker.ts";
import { checkTail } from "../nemesis/mixed-checker.ts";
import { readLog, Workload } from "../nemesis/workload.ts";
import { regionOfNode, regions, type Region } from "../simulation/distances.ts";
import { createTopic, enterRegions, net, run, startNodes, until, User } from "./sites.ts";

const { values: options } = parseArgs({
  options: { "second-voter": { type: "boolean", default: false } },
});
enterRegions();
const partitions = 3;
const nodes = await startNodes(9, [
  "--config",
  `replica.second.voter.enable=${options["second-voter"]}`,
]);
const urls = nodes.map(({ url }) => url);
for (const topic of ["orders", "history"]) await createTopic(urls[0], topic, partitions);
const watch = run<WatchEvent>(
  null,
  "../../src/main.ts",
  "status",
  "--watch",
  "--json",
  "--url",
  urls[0],
);
const [eu, us, ap] = regions.map(
  (name) => new User(name, { name, urls, topic: "orders", writers: 2, pauseMs: 300, reads: true }),
);
const clients = { writers: 5, readers: 4, pauseMs: 250, random: seededRandom(1) };
const workload = new Workload({ urls, topic: "history", partitions, ...clients });
workload.start();

try {
  await tellStory();
  await check();
  process.exit(0);
} catch (thrown) {
  console.error(nodes.map((node) => `--- node ${node.n}\n${node.tail(6)}`).join(""));
  console.error(thrown);
  process.exit(1);
}

async function tellStory(): Promise<void> {
  await act("Nine nodes run", Date.now(), {
    "SDK: every user writes through its own region": () =>
      [eu, us, ap].every((user, i) => isAtHome(user, regions[i])),
  });
  const cutAt = net("cut", "eu");
  await act("eu, which leads, is cut off", cutAt, {
    "status: eu is cut off": () => stateOf("eu") === "cut off",
    "SDK: eu is told region_cut_off": () => eu.toldAt(cutAt) !== undefined,
    "SDK: us and ap write on": () => us.wroteSince(cutAt) && ap.wroteSince(cutAt),
    "SDK: eu reads what it has, and is told that it is 35 s old": () => ageAt(eu) > 35_000,
  });
  // After 30 s the controller has looked for other voters.
  const moves = watch.lines.filter((event) => event.kind === "moved");
  const voters = moves.findLast(({ group }) => group === "controller")?.to.voters;
  if (voters !== undefined && !voters.map(regionOfNode).includes("eu"))
    throw new Error(`The controller's voters are ${voters.join()}: none is in eu`);
  const burntAt = net("burn", "ap");
  await act("ap burns down", burntAt, {
    "status: ap is down, eu and us are cut off": () =>
      regions.map(stateOf).join() === "cut off,cut off,down",
    "status: orders has no leader": () => leaderless("orders") === partitions,
    "SDK: us is told region_cut_off": () => us.toldAt(burntAt) !== undefined,
    "SDK: us reads what it has, and is told that it is 5 s old": () => ageAt(us) > 5_000,
  });
  if (eu.wroteSince(cutAt) || us.wroteSince(burntAt))
    throw new Error("A minority acknowledged a write");
  // After an election that a node has not heard of, an age may be short by a second.
  const tooYoung = eu.saw("read", cutAt).find(({ at, ageMs }) => ageMs < at - cutAt - 2_000);
  if (tooYoung)
    throw new Error(`${tooYoung.at - cutAt} ms after the cut eu told ${tooYoung.ageMs} ms`);
  const healedAt = net("heal", "eu");
  await act("eu is connected again", healedAt, {
    "status: eu and us are up, ap is down": () => regions.map(stateOf).join() === "up,up,down",
    "status: orders and the controller are led": () =>
      leaderless("orders") + leaderless("controller") === 0,
    "SDK: eu and us write": () => eu.wroteSince(healedAt) && us.wroteSince(healedAt),
    "SDK: their reads are fresh": () => Math.max(ageAt(eu), ageAt(us)) < 1_000,
    "SDK: each writes through its own region": () =>
      isAtHome(eu, "eu", healedAt) && isAtHome(us, "us", healedAt),
  });
}

async function act(
  title: string,
  at: number,
  claims: Record<string, () => boolean>,
): Promise<void> {
  console.log(title);
  await Promise.all(
    Object.entries(claims).map(async ([claim, holds]) => {
      await until(claim, holds);
      console.log(`${((Date.now() - at) / 1_000).toFixed(1).padStart(7)} s  ${claim}`);
    }),
  );
}

async function check(): Promise<void> {
  await Promise.all([workload.stop(), eu.stopWriting(), us.stopWriting()]);
  const verdict = checkHistory(workload.history.ops, await logsOf("history"));
  const logs = await logsOf("orders");
  const orders = [...logs].flatMap(([partition, { values }]) =>
    values.map((value, offset) => ({ partition, offset, value })),
  );
  await until("the tails reach the end", () =>
    [eu, us].every((user) => user.saw("tail").length >= orders.length),
  );
  const writes = [eu, us, ap].flatMap((user) => user.saw("write"));
  const violations = [
    ...verdict.violations,
    ...workload.outOfRange.map((read) => `out of range: ${read}`),
    ...[...writes, ...ap.saw("tail")].flatMap(({ record: { partition, offset, value } }) =>
      logs.get(partition)?.values[offset] === value ? [] : `${value} is lost`,
    ),
    ...(new Set(orders.map(({ value }) => value)).size < orders.length
      ? ["an order stands twice"]
      : []),
    ...[eu, us].flatMap((user) =>
      checkTail(
        user.saw("tail").map(({ record }) => record),
        orders,
      ),
    ),
  ];
  if (violations.length > 0) throw new Error(violations.slice(0, 20).join("\n"));
  const { acknowledged, refused, unknown, reads } = verdict;
  console.log(
    `checker: no violation in ${acknowledged} acknowledged, ${refused} refused and ${unknown} unknown writes, ${reads} reads`,
  );
  console.log(
    `SDK: all ${writes.length} acknowledged writes stand once, ap's too; both tails saw each, in order`,
  );
}

async function logsOf(topic: string) {
  const logs = Array.from({ length: partitions }, (_, partition) =>
    readLog(urls[0], { topic, partition, consistency: "linearizable" }),
  );
  return new Map((await Promise.all(logs)).entries());
}

function stateOf(region: Region): string {
  const events = watch.lines.filter((event) => event.kind === "region");
  return events.findLast((event) => event.region === region)?.state ?? "up";
}

/** Logs whose names begin so. */
function leaderless(name: string): number {
  const events = watch.lines.filter((event) => "group" in event);
  const newest = [...new Map(events.map(({ group, kind }) => [group, kind]))];
  return newest.filter(([group, kind]) => group.startsWith(name) && kind === "leaderLost").length;
}

function ageAt(user: User): number {
  return user.saw("read").at(-1)?.ageMs ?? 0;
}

/** Its last 20 writes were answered there. */
function isAtHome(user: User, home: Region, since = 0): boolean {
  return (
    user
      .saw("answer", since)
      .slice(-20)
      .filter(({ region }) => region === home).length === 20
  );
}
