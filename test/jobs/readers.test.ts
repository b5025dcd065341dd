import { expect, test } from "bun:test";
import { readersOf } from "../../src/jobs/readers.ts";
import { groupSamples } from "../../src/monitoring/group-survey.ts";

const broker = { topics: { named: () => ({ retentionMs: 10 }) } };
const ages = { orders: 1, former: 5, dead: 9 };
const partitions = Object.entries(ages).map(([topic, lagMs]) => ({ topic, lagMs }));
const sink = (settings: object) => ({ kind: "connector", config: { type: "sink", settings } });
const byPattern = { "topics.regex": ".*r.*", "errors.deadletterqueue.topic.name": "dead" };

test.each([
  ["a sink, in the topics that it names", "connect-x", sink({ topics: "a, orders" }), [0.1, 1]],
  ["a sink, but not in its dead letters", "connect-x", sink(byPattern), [0.5, 1]],
  ["an app", "x", { kind: "app" }, [0.9, 1]],
  ["a query", "sql.out.7", { kind: "sql", config: { sink: { name: "OUT" } } }, [0.9, 1]],
  ["no other entry of the catalogue", "x", { kind: "sql", config: {}, tasks: 0 }, [0.9]],
  ["no stopped app", "x", { kind: "app", target: "stopped" }, [0.9]],
  ["no source", "connect-x", { kind: "connector", config: { type: "source" } }, [0.9]],
])("retention is watched for %s", (_, groupId, job, wanted) => {
  const spec = { name: "x", target: "running", tasks: 1, firstRevision: 7, ...job };
  const groups = [{ groupId, members: 0, lag: 3, lagMs: 9, partitions }];
  const samples = groupSamples(broker as never, { groups } as never, readersOf(spec as never));
  const told = samples.filter(({ name }) => /ratio|hosted/.test(name));
  expect(told.map(({ value }) => value)).toEqual(wanted);
});

test("retention is not watched where members have never committed: they may have begun at the end", () => {
  const own = [
    { topic: "orders", offset: 4, lagMs: 1 },
    { topic: "orders", offset: null, lagMs: 9 },
  ];
  const groups = [{ groupId: "g", members: 1, lag: 3, lagMs: 9, partitions: own }];
  const samples = groupSamples(broker as never, { groups } as never);
  expect(samples.find(({ name }) => name.endsWith("ratio"))?.value).toBe(0.1);
});
