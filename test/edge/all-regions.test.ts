import { expect, test } from "bun:test";
import { startCluster } from "../../src/testing/test-cluster.ts";

test("a write with acks=all-regions names the regions that have it", async () => {
  await using cluster = await startCluster({ regions: ["eu/a", "us", "ap"] });
  for (const [acks, reached] of [
    ["all-regions", "ap,eu,us"],
    ["all", null],
  ]) {
    const url = `${cluster.nodes[1].url}/v1/topics/t/records?acks=${acks}`;
    const answer = await fetch(url, {
      method: "POST",
      headers: { "content-type": "application/octet-stream" },
      body: "v",
    });
    expect([answer.status, answer.headers.get("rivulet-reached")]).toEqual([200, reached]);
  }
}, 60_000);
