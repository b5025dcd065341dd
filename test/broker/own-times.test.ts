// message.timestamp.before.max.ms is for the timestamps that clients choose.

import { expect, test } from "bun:test";
import { startCluster } from "../../src/testing/index.ts";

test("what the node has stamped itself is not too old a moment later", async () => {
  let last = 0;
  await using cluster = await startCluster({
    nodes: 1,
    settings: { "log.message.timestamp.before.max.ms": "0" },
    now: () => (last = Math.max(Date.now(), last + 1)),
  });
  const post = (path: string, body: object) =>
    fetch(cluster.url + path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  const schema = await post("/compat/registry/subjects/a/versions", { schema: '"string"' });
  expect(await schema.json()).toMatchObject({ id: 1 });
  const old = await post("/v1/topics/orders/records", {
    records: [{ value: "a", timestamp: last - 1 }],
  });
  expect(await old.text()).toContain("invalid_timestamp");
}, 60_000);
