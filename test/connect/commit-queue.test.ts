import { expect, test } from "bun:test";
import { RivuletError } from "../../edge/client/client.ts";
import { CommitQueue } from "../../src/connect/runtime/commit-queue.ts";

/** Five batches of one record and its offset, at a node that refuses commits of more than two. */
async function commitsAt(refusal: RivuletError): Promise<unknown[]> {
  const seen: unknown[] = [];
  const queue = new CommitQueue(
    async (records) => {
      if (records.length > 3) throw refusal;
      seen.push(records.map(({ value }) => value).join(" "));
    },
    () => seen.push("failed"),
  );
  const adding = ["a", "b", "c", "d", "e"].map((value) =>
    queue.add({
      records: [{ topic: "t", value }],
      position: { topic: "offsets", key: "part", value: `@${value}` },
      committed: undefined,
    }),
  );
  await Promise.allSettled([...adding, queue.drain()]);
  return seen;
}

test.each([
  ["invalid_request", 400],
  ["body_too_large", 413],
] as const)(
  "batches that are refused together with %s are committed in halves",
  async (code, status) => {
    const refusal = new RivuletError("Too much", { code, status, sideEffects: "none" });
    expect(await commitsAt(refusal)).toEqual(["a @a", "b c @c", "d e @e"]);
  },
);

test("nothing follows a commit that may have been written", async () => {
  const doubt = { code: "invalid_request", status: 400, sideEffects: "unknown" } as const;
  expect(await commitsAt(new RivuletError("Unknown", doubt))).toEqual(["a @a", "failed"]);
});

test("headers fill a commit too, so a source waits while the one before stalls", async () => {
  const stalled = Promise.withResolvers<void>();
  const sizes: number[] = [];
  const queue = new CommitQueue(
    (records) => stalled.promise.then(() => sizes.push(records.length)),
    () => undefined,
  );
  const headers = [["body", "x".repeat(1024 * 1024)]] as const;
  const batch = { records: [{ topic: "t", value: null, headers }], position: null };
  setImmediate(stalled.resolve);
  for (let count = 0; count < 7; count += 1) await queue.add({ ...batch, committed: undefined });
  await queue.drain();
  expect(Math.max(...sizes)).toBe(3);
});
