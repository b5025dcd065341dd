// A member chooses a Kafka port that was left to chance some time before it binds it.

import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as ports from "../../src/node/free-port.ts";
import { startCluster } from "../../src/testing/index.ts";
import * as spare from "../../src/testing/spare-port.ts";

test.each([1, 3])("node %d chooses again if its port was taken meanwhile", async (nodeId) => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-overtaken-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  using other = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const free = await Promise.all([1, 2, 3].map(() => spare.sparePort()));
  // Each node asks for its HTTP port, then for Kafka's.
  const given = free.flatMap((http) => [http, 0]);
  using _given = spyOn(spare, "sparePort").mockImplementation(() =>
    Promise.resolve(given.shift()!),
  );
  let choices = 0;
  using _choice = spyOn(ports, "nextFreePort").mockImplementation(() =>
    ++choices === nodeId ? Promise.resolve(other.port) : ports.freePort("127.0.0.1"),
  );
  await using cluster = await startCluster({ storage: { dir } });
  expect((await fetch(`${cluster.node(nodeId).url}/livez`)).status).toBe(200);
  expect(cluster.nodes.map(({ id }) => id)).toEqual([1, 2, 3]);
  expect(cluster.node(nodeId).running?.kafka).not.toEndWith(`:${other.port}`);
});
