// Activity tracking: page views go into a topic, an app counts them in windows of time, and any node answers for the result.

import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "rivulet/client";
import { startBroker } from "rivulet/test";
import { site } from "./site.ts";

interface Row {
  readonly key: string;
  readonly windowStart: number;
  readonly windowEnd: number;
  readonly views: number;
}

using folder = mkdtempDisposableSync(join(tmpdir(), "rivulet-example-"));
await using broker = await startBroker();
const rivulet = connect(broker.url);

const yesterday = new Date(Date.now() - 24 * 3_600_000).toISOString().slice(0, 10);
const views = [
  ["09:01", "ada", "/home"],
  ["09:02", "bob", "/home"],
  ["09:04", "ada", "/pricing"],
  ["09:11", "ada", "/signup"],
  ["09:12", "bob", "/pricing"],
  // This phone was in a tunnel. The view comes late, and still counts where it belongs.
  ["09:08", "eve", "/home"],
  ["09:41", "ada", "/home"],
].map(([time, key, page]) => ({
  key,
  value: { page },
  timestamp: Date.parse(`${yesterday}T${time}Z`),
}));
await rivulet.send("page-views", views);
console.log(`${views.length} page views are written, one of them four minutes late.`);

// In production this is a process of its own, or runs on the nodes. Each view counts once, whatever is killed.
const stop = new AbortController();
const running = site.run({
  client: rivulet,
  stateFolder: folder.path,
  signal: stop.signal,
  log: () => {},
});
await Promise.race([running, broker.waitForLag("site", 0, { timeoutMs: 60_000 })]);
stop.abort();
await running;

await show(
  "Views of each page, in windows of ten minutes:",
  "/v1/views/pages?order=windowStart,key",
);
await show(
  "Visits, which end after 15 minutes of silence:",
  "/v1/views/visits?order=key,windowStart",
);

async function show(title: string, path: string): Promise<void> {
  const { rows } = (await (await broker.fetch(path)).json()) as { rows: Row[] };
  console.log(`\n${title}`);
  for (const row of rows) {
    const [from, to] = [row.windowStart, row.windowEnd].map((ms) =>
      new Date(ms).toISOString().slice(11, 16),
    );
    console.log(`  ${from}-${to}  ${row.key.padEnd(8)}  ${"#".repeat(row.views)} ${row.views}`);
  }
}
