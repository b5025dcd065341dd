// A member whose folder lost something comes back by itself: what the others have it gets from them, and what it had is
// set aside.

import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster, type TestCluster } from "../../src/testing/index.ts";
import { untilThreeVoters } from "./cluster-processes.ts";

const waitMs = 20_000;

/** Every value that the node itself has of the topic, once it has as many. */
async function valuesAt(cluster: TestCluster, id: number, count: number): Promise<unknown[]> {
  const url = `${cluster.node(id).url}/v1/topics/t/records`;
  const headers = { "rivulet-consistency": "local" };
  const deadline = performance.now() + waitMs;
  for (;;) {
    const answer = await fetch(url, { headers });
    const { records = [] } = (await answer.json()) as { records?: { value: string }[] };
    if (records.length === count || performance.now() > deadline)
      return records.map(({ value }) => value);
    await Bun.sleep(20);
  }
}

const losses: readonly (readonly [what: string, lose: (of: string) => void])[] = [
  ["identity.json", (of) => rmSync(join(of, "identity.json"))],
  ["half of identity.json", (of) => truncateSync(join(of, "identity.json"), 40)],
  ["its whole journal", (of) => rmSync(join(of, "journal"), { recursive: true })],
  ["everything", (of) => rmSync(of, { recursive: true })],
];

test.concurrent.each(losses)(
  "a member loses %s",
  async (_, lose) => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-lost-files-"));
    using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
    const folder = join(dir, "node-3");
    await using cluster = await startCluster({ storage: { dir } });
    await cluster.createTopic("t");
    await cluster.send("t", [{ value: "1" }, { value: "2" }]);
    await cluster.kill(3);
    lose(folder);
    // As its first start was: --join is passed over where the folder knows the others.
    await cluster.node(3).start(cluster.node(1).url);
    expect(await valuesAt(cluster, 3, 2)).toEqual(["1", "2"]);
    expect(cluster.node(3).id).toBe(3);
    // It has its vote again: the cluster outlives the loss of another one.
    await untilThreeVoters(cluster.url);
    await cluster.kill(2);
    await cluster.send("t", { value: "3" });
    expect(await valuesAt(cluster, 3, 3)).toEqual(["1", "2", "3"]);
    const kept = join(folder, "set-aside");
    if (existsSync(kept))
      expect(readdirSync(join(kept, readdirSync(kept)[0]))).toContain("journal");
  },
  60_000,
);
