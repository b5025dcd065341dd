// An episode in which topics get other placement rules, and a fault strikes while they move. Readers stay for the episodes
// that follow: --regions --episodes changeRules,restore,loseDisk,loseMajority
//
// Promise: beside what every episode checks, the disks of exactly the allowed regions hold each partition in the end.

import { logIdOf } from "../../../src/cluster/initial-members.ts";
import { chosenFactor } from "../../../src/cluster/layout.ts";
import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { placesAt, unmovedTopic } from "./clients.ts";
import { heal, type Scene } from "./operator.ts";

export function changeRules(scene: Scene, random: Stream, fault: () => void): void {
  const { site, ledger } = scene;
  const regions = [...new Set(site.machines.map(({ region }) => region!))];
  const only = random.some(regions, random.between(1, regions.length));
  const altered = new Set<string>();
  const alter = (allowed: string): void => {
    const [{ topics, controller }] = site.brokers;
    const rules = {
      "placement.only": allowed,
      "placement.leader": random.pick(only),
      "placement.survive": random.pick(["auto", "machine", "machine"]),
      "placement.readers": "all",
    };
    site.trace(JSON.stringify(rules));
    for (const place of placesAt(site.brokers[0])) ledger.sturdy.delete(logIdOf(place));
    const names = controller.state.names.filter((name) => name !== unmovedTopic);
    const outcomes = site.await(Promise.all(names.map((name) => topics.alterConfigs(name, rules))));
    for (const outcome of outcomes ?? []) if (!("ok" in outcome)) altered.add(outcome.name);
  };
  // `only` does not stay: the last node within it could never be removed.
  for (const [value, wanted] of [
    [only.join(), only],
    ["all", regions],
  ] as const) {
    altered.clear();
    scene.clients.pauseMs = 200;
    alter(value);
    site.run(random.below(1_500));
    fault();
    heal(scene, { mayRecover: false });
    for (let seconds = 0; misplaced(scene, altered, wanted) !== null; site.run(1_000))
      if (++seconds > 60) throw new Violation("placement", misplaced(scene, altered, wanted)!);
  }
}

function misplaced(
  { site }: Scene,
  topics: ReadonlySet<string>,
  wanted: readonly string[],
): string | null {
  const held = site.machines.flatMap((one) =>
    one.replicas().map(({ logId }) => ({ logId, region: one.region })),
  );
  for (const place of placesAt(site.brokers[0]).filter(({ topic }) => topics.has(topic))) {
    const found = new Set(
      held.filter(({ logId }) => logId === logIdOf(place)).map(({ region }) => region),
    );
    // A client has moved it to one or two nodes since: those get no readers.
    const factor = chosenFactor(
      site.brokers[0].controller.state.topic(place.topic)!,
      place.partition,
    );
    const mayLack = factor !== null && factor < 3;
    if (
      ![...found].every((region) => wanted.includes(region!)) ||
      found.size < (mayLack ? 1 : wanted.length)
    )
      return `${place.topic}-${place.partition} lies in ${[...found].join()}, wanted ${wanted.join()}`;
  }
  return null;
}
