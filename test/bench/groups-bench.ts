// Consumer groups beside Apache Kafka's: commits, polls, members that join all at once, and memory.
//
//   bun run bench -- --only groups [--alone]        --alone: without Kafka
//
// The same bytes go to both, over Kafka's protocol. Rivulet writes a commit to the disk before it answers, Kafka leaves that
// to the system. Without Java and Maven Kafka is left out.

import { kafkaClasses } from "../clients/apache-kafka.ts";
import { commit, coordinated, fill, joinMany, settle } from "./groups-load.ts";
import { polling, tailing } from "./groups-polls.ts";
import { kafkaServer, makeTopic, rivuletServer, used, type Server } from "./kafka-servers.ts";
import { openReport, type BenchRow } from "./report.ts";

const report = openReport("groups");
const seconds = report.smoke ? 0.2 : 5;

async function commits(server: Server, groups: number): Promise<BenchRow> {
  const before = used(server, "cpuSeconds");
  const answered = await commit(server.address, { topic: "commits", groups, seconds });
  const cpu = used(server, "cpuSeconds") - before;
  return {
    load: `${server.name}, ${groups.toLocaleString("en")} groups`,
    "commits/s": answered / seconds,
    "commits a CPU second": answered / cpu,
  };
}

async function settling(server: Server, members: number): Promise<BenchRow> {
  const topic = `settle-${members}`;
  await makeTopic(server, topic, members);
  const took = await settle(server.address, { topic, members, groupId: topic });
  return { load: `${server.name}, ${members} members`, "s until each has its partition": took };
}

async function memory(server: Server, what: "offsets" | "members"): Promise<BenchRow> {
  const groups = report.smoke ? 10 : 10_000;
  const before = used(server, "rssMb");
  if (what === "offsets") await fill(server.address, { topic: "commits", partitions: 100, groups });
  else await joinMany(server.address, { topic: "settle-2", members: 10, groups });
  const count = groups * (what === "offsets" ? 100 : 10);
  const after = used(server, "rssMb");
  return {
    load: `${server.name}, ${count.toLocaleString("en")} ${what}`,
    "RSS MB": after,
    "MB more": after - before,
  };
}

async function table<T>(
  title: string,
  sizes: readonly T[],
  row: (server: Server, size: T) => Promise<BenchRow>,
): Promise<void> {
  const rows: BenchRow[] = [];
  for (const size of sizes) for (const server of servers) rows.push(await row(server, size));
  report.table(title, rows);
}

const groupCounts = report.smoke ? [1, 10] : [1, 100, 10_000];

/** Kafka has no such thing. On a node of its own, so that its groups do not count as the memory of others. */
async function overHttp(): Promise<void> {
  await using node = await rivuletServer();
  const door = { url: node.url, cpu: () => used(node, "cpuSeconds"), seconds };
  report.table("One record, written and read at the tail", await tailing(door));
  const rows: BenchRow[] = [];
  for (const groups of groupCounts) rows.push(await polling(door, groups));
  report.table("Polls that commit one record and bring the next, up to 64 at a time", rows);
}

await overHttp();
const classes =
  report.smoke || process.argv.includes("--alone") ? { why: "--alone or --smoke" } : kafkaClasses();
if (typeof classes !== "string") console.error(`Kafka is left out: ${classes.why}`);
// A million offsets and 100,000 members need more room than a node has by default.
const roomy = await rivuletServer(1, ["--config", "coordinator.state.max.bytes=268435456"]);
await using ours = { ...roomy, name: "Rivulet" };
await using kafka = typeof classes === "string" ? await kafkaServer(classes) : null;
const servers = kafka === null ? [ours] : [ours, kafka];
for (const server of servers) {
  await makeTopic(server, "commits", 100);
  await coordinated(server.address, "commits");
  await commit(server.address, { topic: "commits", groups: 10, seconds });
}
await table("Commits, 64 at a time", groupCounts, commits);
await table("Members that join at once", report.smoke ? [2] : [2, 50, 500], settling);
await table("Memory", ["offsets", "members"] as const, memory);
