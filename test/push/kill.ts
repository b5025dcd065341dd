// Push on three real processes, while the node that drives a subscription is killed again and again.
//
//   bun test/push/kill.ts [ROUNDS]
//
// Checks for `ordered: key` and `ordered: partition`, at a target that fails one request in twenty: every acknowledged write is
// handled, and none for the first time before an earlier one of its key or partition. Exits with 1 otherwise.

import { connect } from "../../edge/client/client.ts";
import { ClusterProcesses, untilThreeVoters } from "../node/cluster-processes.ts";
import { until } from "../world/real-time.ts";
import { ask, startReceiver, status, type Pushed } from "./receiver.ts";

const rounds = Number(process.argv[2] ?? 4);
const allow = ["--push-allow", "127.0.0.1"];

await using cluster = new ClusterProcesses();
for (let node = 0; node < 3; node += 1) await cluster.add(...allow);
await untilThreeVoters(cluster.members[0].url);
const client = connect(cluster.members.map(({ url }) => url));
await client.admin.createTopic("orders", { partitions: 6 });

async function subscribe(ordered: "key" | "partition") {
  const handled = new Set<string>();
  const newest = new Map<unknown, number>();
  const counts = { repeated: 0, overtaken: 0 };
  const handle = (record: Pushed): void => {
    if (handled.has(record.value!)) return void (counts.repeated += 1);
    handled.add(record.value!);
    if (record.offset < (newest.get(record[ordered]) ?? -1)) counts.overtaken += 1;
    newest.set(record[ordered], record.offset);
  };
  const receiver = startReceiver(async ({ records }) => {
    await Bun.sleep(Math.random() * 30);
    if (Math.random() < 0.05) return status(503);
    records.forEach(handle);
    return status(204);
  });
  const body = {
    group: ordered,
    topics: ["orders"],
    url: receiver.url,
    ordered,
    batch: { maxRecords: 20 },
  };
  const made = await ask(cluster.members[0], `PUT /v1/subscriptions/${ordered}`, {
    ...body,
    retry: { minMs: 20, maxMs: 200 },
  });
  if (made.http !== 201) throw new Error(made.detail);
  return { ordered, handled, counts, receiver };
}

const subscriptions = [await subscribe("key"), await subscribe("partition")];
const written: string[] = [];
const stop = new AbortController();
const writing = (async () => {
  while (!stop.signal.aborted) {
    const values = Array.from({ length: 10 }, (_, i) => written.length + i);
    await client.send(
      "orders",
      values.map((n) => ({ key: `k${n % 47}`, value: `${n}` })),
    );
    written.push(...values.map(String));
    await Bun.sleep(40);
  }
})();

for (let round = 0; round < rounds; round += 1) {
  const { ordered, handled } = subscriptions[round % 2];
  const hasAll = (count: number) => written.slice(0, count).every((value) => handled.has(value));
  await Bun.sleep(2_000);
  const { node } = (await ask(cluster.members[0], `GET /v1/subscriptions/${ordered}`)).status;
  const victim = cluster.members[node - 1];
  await victim.process.killHard();
  const [began, count] = [performance.now(), written.length + 10];
  await until(() => written.length >= count && hasAll(count), "another node to go on", 90_000);
  const seconds = ((performance.now() - began) / 1_000).toFixed(1);
  console.log(`killed node ${node}, which drove "${ordered}": caught up after ${seconds} s`);
  await cluster.restart(victim, ...allow);
}
stop.abort();
await writing;

for (const { ordered, handled, counts, receiver } of subscriptions) {
  const lost = () => written.filter((value) => !handled.has(value)).length;
  await until(() => lost() === 0, "the rest", 60_000).catch(() => undefined);
  console.log(`ordered ${ordered}:`, { written: written.length, lost: lost(), ...counts });
  if (lost() + counts.overtaken > 0) process.exitCode = 1;
  await receiver[Symbol.asyncDispose]();
}
