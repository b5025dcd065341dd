// A Quix Streams and a Faust application, each with its exactly-once setting, while each node is killed and then the
// application itself.
//
//   bun test/estate/python-streams.ts [quix | faust] [--keep]
//
// Both regroup numbers through a topic of their own, and give each number its place in its group: a count that is kept
// in a changelog. The second instance has no local state. Each place must be given once, and each number come
// out once; but what waits for Faust at its start may come twice.

import { deepStrictEqual } from "node:assert";
import { join } from "node:path";
import { pythonWith } from "../clients/python.ts";
import { Flow, range, toTopic } from "./flow.ts";
import { needed } from "./program.ts";
import { runTrial, say, type Trial } from "./trial.ts";

interface Placed {
  readonly n: number;
  readonly place: number;
}

const libraries = [
  // From 2.10 on, librdkafka can wait for ever for a group's coordinator that is gone (its issue 5511).
  { name: "quix", requirements: ["quixstreams==3.28.1", "confluent-kafka==2.9.0"] },
  // With aiokafka 0.15, which it allows, Faust fails at its own imports.
  { name: "faust", requirements: ["faust-streaming==0.15.3", "aiokafka==0.14.0"] },
];
const named = libraries.filter(({ name }) => process.argv.includes(name));
const apps = (named.length > 0 ? named : libraries).map(({ name, requirements }) => ({
  name,
  command: [needed(pythonWith(...requirements)), join(import.meta.dir, `${name}-app.py`)],
  output: `${name}-places`,
}));

type App = (typeof apps)[number];

/** Several of Faust's commits. */
const restMs = 12_000;
const moreCount = 60;

await runTrial(async (trial) => {
  await trial.createTopics("numbers", ...apps.map(({ output }) => output));
  const start = ({ name, command }: App, instance: string) => {
    const folder = `${name}-${instance}`;
    return trial.start({ name: folder, command: [...command, trial.kafka, folder] });
  };
  const first = new Map(apps.map((app) => [app, start(app, "first")]));
  const replace = async (app: App): Promise<void> => {
    await first.get(app)!.kill();
    say(`${app.name} is killed`);
    start(app, "second");
  };
  const inlet = toTopic(trial, "numbers");
  const outlets = apps.map(({ output }) => ({
    name: output,
    read: async () => (await placed(trial, output)).map(({ n }) => n),
  }));
  const flow = new Flow(trial, [inlet], outlets);
  await flow.untilAdvanced();
  await trial.killEachNode(() => flow.untilAdvanced());
  for (const app of apps) if (app.name === "quix") await replace(app);
  await flow.untilAdvanced();
  await flow.finish();

  // Faust commits on a timer beside its work, so results may be a commit ahead of their offsets. It is killed at rest.
  for (const app of apps.filter(({ name }) => name === "faust")) {
    await Bun.sleep(restMs);
    await replace(app);
    const { length } = await trial.read("numbers");
    await inlet(range(length, moreCount));
    await trial.until(`${app.output}: ${moreCount} more are out`, async () => {
      const out = new Set((await placed(trial, app.output)).map(({ n }) => n));
      return range(0, length + moreCount).every((n) => out.has(n));
    });
    const repeated = (await placed(trial, app.output)).length - length - moreCount;
    say(`${app.output}: ${repeated} came twice after the start`);
  }
  for (const { output } of apps) await expectEachPlaceOnce(trial, output);
});

async function placed(trial: Trial, topic: string): Promise<readonly Placed[]> {
  return (await trial.read(topic)).map((record) => record.json() as Placed);
}

/** A count that lost a record gives a place twice, and one that counted a record twice leaves a place out. */
async function expectEachPlaceOnce(trial: Trial, topic: string): Promise<void> {
  for (const [digit, group] of Map.groupBy(await placed(trial, topic), ({ n }) => n % 10)) {
    const places = group.map(({ place }) => place).toSorted((a, b) => a - b);
    deepStrictEqual(places, range(1, group.length), `${topic}: ${digit} has ${places.join()}`);
  }
  say(`${topic}: every count is exact`);
}
