// The two Workers for records, with time limits that the test ends by hand.

import { afterEach, expect, setDefaultTimeout, test } from "bun:test";
import type { SchemaType } from "../../src/registry/format.ts";
import { codecLimits, RecordCodecs } from "../../src/registry/record-codecs.ts";
import { systemWorld } from "../../src/world.ts";

setDefaultTimeout(60_000);
let codecs: RecordCodecs;
afterEach(() => codecs.close());

/** Returns what resolves, when the next job with that limit begins, to a function that ends its time. */
function openCodecs(): (ms: number) => Promise<() => void> {
  const awaited = new Map<number, (expire: () => void) => void>();
  codecs = new RecordCodecs({
    ...systemWorld,
    monotonic: () => 0,
    setTimer(ms, expire) {
      awaited.get(ms)?.(expire);
      return { cancel: () => undefined };
    },
  });
  return (ms) => new Promise((resolve) => void awaited.set(ms, resolve));
}

const datumOf = (type: SchemaType, text: string, value: string) => ({
  schema: { id: 1, guid: "g", source: { type, text, references: [] } },
  bytes: Buffer.from(value),
});
const codeOf = (done: Promise<unknown>) =>
  done.then(
    () => "done",
    ({ code }: { code: string }) => code,
  );

test("while a pattern never ends, other topics are served, and what waits for it is bounded", async () => {
  const nextJob = openCodecs();
  const aside: string[] = [];
  const encode = (topic: string, value: string[]) => {
    const stepAside = () => (aside.push(topic), codecLimits.slowBytesMax);
    return codeOf(
      codecs.encode({ topic, heldBytes: 0, stepAside }, [
        datumOf("JSON", '{"contains":{"pattern":"^(a+)+$"}}', JSON.stringify(value)),
      ]),
    );
  };
  const hostile = encode(
    "a",
    // Each just short of where the engine gives up, which would end the job.
    Array.from({ length: 9_999 }, () => `${"a".repeat(20)}!`),
  );
  (await nextJob(codecLimits.fastMsMax))();
  const expire = await nextJob(codecLimits.slowMsMax);
  const behind = encode("a", ["a"]);
  expect(await encode("a", ["a"])).toBe("overloaded");
  expect(await encode("b", ["a"])).toBe("done");
  expire();
  expect([await hostile, await behind]).toEqual(["schema_too_costly", "done"]);
  expect(aside).toEqual(["a", "a"]);
});

test("a reader gets past a record that takes too long", async () => {
  const nextJob = openCodecs();
  const decoded = codecs.decode({ topic: "a", stepAside: () => 0 }, [
    datumOf("AVRO", '"int"', "2"),
  ]);
  for (const ms of [codecLimits.fastMsMax, codecLimits.slowMsMax]) (await nextJob(ms))();
  expect(await decoded).toMatchObject([{ message: expect.stringContaining("5000 ms") }]);
});

test("the writes that wait are bounded, and one topic leaves room to the others", async () => {
  openCodecs();
  const data = [datumOf("AVRO", '"int"', "2")];
  const encode = (topic: string) =>
    codeOf(codecs.encode({ topic, heldBytes: 60 * 1024, stepAside: () => 0 }, data));
  const [crowd, other] = [Array.from({ length: 500 }, () => encode("a")), encode("b")];
  expect((await Promise.all(crowd)).filter((code) => code === "done")).toHaveLength(384);
  expect([await other, await encode("a")]).toEqual(["done", "done"]);
});

test("few reads wait whose callers have left, and those who stay are not refused", async () => {
  openCodecs();
  const [data, leaving] = [[datumOf("AVRO", '"int"', "2")], new AbortController()];
  const crowd = (left: AbortSignal) =>
    Array.from({ length: 300 }, () =>
      codeOf(codecs.decode({ topic: "a", left, stepAside: () => 0 }, data)),
    );
  const all = [crowd(leaving.signal), crowd(new AbortController().signal)];
  leaving.abort();
  const outcomes = await Promise.all(all.map((one) => Promise.all(one)));
  const done = outcomes.map((codes) => codes.filter((code) => code === "done").length);
  expect(done).toEqual([186, 300]);
});
