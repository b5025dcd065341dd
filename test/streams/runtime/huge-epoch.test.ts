import { expect, test } from "bun:test";
import { jsonRecord, tags } from "../../../src/streams/runtime/changelog-format.ts";
import { commitsOf, outputsMaxOf } from "../../../src/streams/runtime/huge-epoch.ts";

const keyed = (at: number) => ({ topic: "out", key: `k-${at}` });

test.each([
  ["many keys, 999 partitions", keyed, 999, [1_200]],
  ["many keys, 1,000 partitions", keyed, 1_000, [999, 201]],
  ["few keys, 1,000 partitions", (at: number) => keyed(at % 10), 1_000, [1_200]],
  ["100 topics", (at: number) => ({ topic: `t-${at % 100}` }), 1, [...Array(12).fill(99), 12]],
])(
  "no commit of an epoch is wider than a node takes: %s",
  async (_, placeOf, partitions, sizes) => {
    const outputs = Array.from({ length: 1_200 }, (_, at) => ({ ...placeOf(at), value: "v" }));
    const outputsMax = await outputsMaxOf(outputs, async () => partitions);
    const commits = [...commitsOf({ rows: [jsonRecord(tags.end, {})], outputs }, outputsMax)];
    expect(commits.map((one) => one.outputs.length).filter(Boolean)).toEqual(sizes);
    expect(commits.flatMap((one) => one.outputs)).toEqual(outputs);
  },
);
