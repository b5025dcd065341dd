// Episodes in which a region vanishes, in the middle of whatever the clients do.
//
// Promise: beside what every episode checks, the other regions go on by themselves, and the vanished one acknowledges nothing.
// That is asked of a topic that the cluster has placed itself, and of the metadata.

import type { LocalBroker } from "../../../src/broker/local-broker.ts";
import { least } from "../../../src/cluster/layout.ts";
import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { regions } from "../distances.ts";
import { placesAt, unmovedTopic } from "./clients.ts";
import type { Place } from "./ledger.ts";
import type { Scene } from "./operator.ts";

const goesOnMsMax = 15_000;

export function cutRegion(scene: Scene, random: Stream): void {
  const { site, clients } = scene;
  const cut = cutOne(scene, random);
  if (cut === null) return;
  const inside = cut.machines.map(({ broker }) => clients.write(broker!, cut.place));
  checkOthers(scene, cut);
  if (site.await(Promise.all(inside))?.every((outcome) => "ok" in outcome) !== true)
    throw new Violation("cut off", `${cut.region} does not refuse a write`);
}

/** The cut lasts until the controller has looked for other voters. At its end the region with most of them vanishes. */
export function cutInTurn(scene: Scene, random: Stream): void {
  const { site, clients } = scene;
  const cut = cutOne(scene, random);
  if (cut === null) return;
  clients.pauseMs = 2_000;
  site.run(random.between(31_000, 40_000));
  const others = site.machines.filter(({ region }) => region !== cut.region);
  const { controllerVoters } = others[0].broker!.controller.state;
  const voting = others.filter(({ nodeId }) => controllerVoters.includes(nodeId));
  const byRegion = Map.groupBy(voting, ({ region }) => region!);
  const [region] = least([...byRegion], ([, machines]) => [-machines.length]);
  site.trace(`${cut.region} is back, ${region} vanishes`);
  site.network.heal();
  site.network.cutOff(region);
  checkOthers(scene, { ...cut, region });
}

/** Its machines come back empty. */
export function burnRegion(scene: Scene, random: Stream): void {
  const cut = cutOne(scene, random);
  if (cut === null) return;
  scene.ledger.lose(cut.machines, () => cut.machines.forEach((one) => one.replaceFolder(null)));
  for (const machine of cut.machines) machine.pointAtOthers();
  checkOthers(scene, cut);
}

/** Null: earlier episodes have left fewer than three regions. */
function cutOne({ site }: Scene, random: Stream) {
  const byRegion = Map.groupBy(site.machines, ({ region }) => region);
  if (byRegion.size < regions.length) return null;
  const [broker] = site.brokers;
  site.await(Promise.resolve(broker.topics.forWrite(unmovedTopic)));
  const place = placesAt(broker).find(({ topic }) => topic === unmovedTopic)!;
  site.run(random.below(1_000));
  const region = random.pick(regions);
  site.trace(`${region} vanishes`);
  site.network.cutOff(region);
  return { region, place, machines: byRegion.get(region)! };
}

function checkOthers({ site, clients }: Scene, cut: { region: string; place: Place }): void {
  const end = site.time.now + goesOnMsMax;
  const works = (broker: LocalBroker): boolean => {
    const outcome = site.await(clients.write(broker, cut.place));
    return outcome !== null && !("ok" in outcome) && broker.controller.reachesLeader;
  };
  for (const { broker, port } of site.machines.filter(({ region }) => region !== cut.region))
    for (; !works(broker!); site.run(100))
      if (site.time.now > end)
        throw new Violation("survives a region", `m${port} does not go on without ${cut.region}`);
}
