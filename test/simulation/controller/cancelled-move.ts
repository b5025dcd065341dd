// An episode in which a replica is moved, and moved back: at once, when the leader has taken the new one in, or about when the
// move ends. The new replica's node may be down by then.
// --episodes cancelMove,restore,drain
//
// Promise: beside what every episode checks, the partition never has fewer voters than before, unless another fault strikes;
// and a cancel that comes while the new replica cannot have its vote yet leaves the very replicas that there were.

import { logIdOf } from "../../../src/cluster/initial-members.ts";
import { idsOf } from "../../../src/cluster/layout.ts";
import { readersOf, sameSet } from "../../../src/cluster/topic-state.ts";
import { HostedReplica } from "../../../src/consensus/hosted-replica.ts";
import type { MembersTarget } from "../../../src/consensus/replica.ts";
import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { placesAt, unmovedTopic } from "./clients.ts";
import { heal, type Scene } from "./operator.ts";
import { demand } from "./upkeep.ts";

/** `fault`: strikes while the move goes back, or just before. */
export function cancelMove(scene: Scene, random: Stream, fault: (() => void) | null): void {
  const { site, ledger } = scene;
  while (site.machines.length < 4) {
    const machine = site.add();
    demand(site, "a node joins", () => machine.broker !== null);
  }
  site.await(Promise.resolve(site.brokers[0].topics.forWrite(unmovedTopic)));
  heal(scene, { mayRecover: false });
  scene.clients.pauseMs = 60;
  const [{ cluster, controller }] = site.brokers;
  const place = placesAt(site.brokers[0]).find(({ topic }) => topic === unmovedTopic)!;
  const assigned = () => controller.state.topic(unmovedTopic)!.assignments[place.partition];
  const first = assigned();
  const before = idsOf(first);
  const free = [...controller.state.nodes.keys()].filter((nodeId) => !before.includes(nodeId));
  const coming = random.some(free, random.between(1, free.length));
  const away = [...coming, ...random.some(before, before.length)].slice(0, before.length);
  const move = (nodes: readonly number[]): boolean =>
    site.await(cluster.reassign([{ ...place, nodes }]))?.[0].ok === true;
  const when = random.pick([
    "at once",
    "begun",
    "ending",
    fault === null ? "begun" : "in the fault",
  ]);
  // A reader may get its vote in the first change.
  const hasReaders = readersOf(controller.state.topic(unmovedTopic)!, place.partition).length > 0;
  const cancelled = Promise.withResolvers<void>();
  if (when === "ending") cancelled.resolve();
  let [fewest, hasBegun] = [before.length, false];
  using _ = afterChanges(logIdOf(place), async ({ voters, learners }) => {
    fewest = Math.min(fewest, voters.length);
    hasBegun ||= idsOf(learners).includes(coming[0]);
    await cancelled.promise;
  });
  ledger.sturdy.delete(logIdOf(place));
  site.trace(`${unmovedTopic} goes from ${before.join()} to ${away.join()}, and back (${when})`);
  // The rules of regions forbid some moves.
  if (!move(away)) return cancelled.resolve();
  if (when !== "at once") site.waitFor(() => hasBegun, 10_000);
  if (when === "in the fault") {
    site.time.after(random.below(4_000), () => {
      void site.brokers.at(0)?.cluster.reassign([{ ...place, nodes: before }]);
      site.time.after(random.below(300), cancelled.resolve);
    });
    fault?.();
    return site.run(4_300);
  }
  if (when === "ending") site.run(random.below(200));
  const target = site.machines.slice(1).find(({ nodeId }) => nodeId === coming[0]);
  if (when !== "ending" && fault === null && random.below(2) === 0) target?.kill();
  site.waitFor(() => move(before), 10_000);
  const isTakenBack = sameSet(assigned(), first);
  site.time.after(random.below(300), cancelled.resolve);
  site.run(random.below(500));
  if (fault !== null) return fault();
  heal(scene, { mayRecover: false });
  if (fewest < before.length)
    throw new Violation("placement", `${unmovedTopic} had ${fewest} of ${before.length} voters`);
  if (when !== "ending" && !hasReaders && !isTakenBack)
    throw new Violation("placement", `${unmovedTopic} did not get its replicas back`);
}

/** Until disposed, a leader that has changed the log's members waits for `then` before it goes on. */
export function afterChanges(
  logId: string,
  then: (target: MembersTarget) => Promise<void> | void,
): Disposable {
  const { prototype } = HostedReplica;
  const change = Reflect.get(prototype, "changeMembers");
  prototype.changeMembers = async function (target) {
    const outcome = await change.call(this, target);
    if (this.logId === logId) await then(target);
    return outcome;
  };
  return { [Symbol.dispose]: () => void (prototype.changeMembers = change) };
}
