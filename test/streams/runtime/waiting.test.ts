import { expect, test } from "bun:test";
import { connect } from "../../../edge/client/client.ts";
import { withDeadline } from "../../../src/streams/runtime/waiting.ts";
import { StillWorld } from "../../world/virtual-world.ts";

test("a deadline that ends the client's retries tells what the node had answered", async () => {
  const world = new StillWorld();
  const detail = "Cannot read s3://bucket/key: no answer within 4000 ms";
  const problem = { status: 503, code: "tier_unavailable", detail, retryable: true };
  const headers = { "content-type": "application/problem+json" };
  const client = connect("http://node.test", {
    fetch: () => Promise.resolve(Response.json(problem, { status: 503, headers })),
    onRetry: () => queueMicrotask(() => void world.run(5_000)),
  });
  const limit = { ms: 5_000, signal: new AbortController().signal };
  const reading = withDeadline(world, limit, (signal) => client.read("t", { signal }));
  expect(await reading.catch((thrown: unknown) => thrown)).toMatchObject({
    code: "attempt_timed_out",
    message: expect.stringContaining(detail),
  });
});
