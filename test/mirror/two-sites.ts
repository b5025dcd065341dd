// Two clusters of one node, a and b, and the topic "t" of a, as the tests of mirrors use them.

import { verbs } from "../../src/broker/partition-verbs.ts";
import { committedOf } from "../../src/mirror/groups.ts";
import { granted, refuse } from "../../src/errors.ts";
import { produce } from "../broker/requests.ts";
import { keyedBatch, Sites, type Site } from "./sites.ts";

export async function twoSites(configs = {}) {
  const sites = new Sites();
  const { world } = sites;
  const [a, b] = [await sites.add("a", 1, ["eu"]), await sites.add("b", 1, ["us"])];
  granted(await world.until(a.broker.topics.create({ name: "t", partitions: 2, configs })));
  return { sites, world, a, b };
}

export async function mirrored() {
  const all = await twoSites();
  await write(all.a, "a", "b");
  await all.b.mirror(all.a);
  await all.world.run(3_000);
  return all;
}

export async function write({ cluster, broker }: Site, ...values: string[]) {
  const [outcome] = await cluster.until(broker.records.produce(produce("t", keyedBatch(values))));
  return outcome.ok ? outcome.baseOffset : outcome.code;
}

export async function switchTo(site: Site): Promise<void> {
  await site.cluster.until(site.mirrors.switchOver("m", site.endpoint));
  await site.cluster.eventually("the takeover", () => site.owner!.other === null);
}

export const partsOf = ({ cluster: { world }, broker, security }: Site) => ({
  world,
  broker,
  security,
  warn: () => undefined,
});
export const stateOf = ({ broker }: Site) => broker.controller.state.topic("t")!;
export const committed = async (site: Site) =>
  (await site.cluster.until(committedOf(partsOf(site), "g")))[0]?.offset;

/** For the group "g"; as nobody, unless `member` says who. */
export async function commit(site: Site, offset: number, member = {}): Promise<void> {
  const topics = [
    {
      topic: "t",
      topicId: stateOf(site).topicId,
      partitions: [{ partition: 0, offset, leaderEpoch: 9, metadata: "" }],
    },
  ];
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  granted(
    await site.cluster.until(
      site.broker.groups.ask<"commitOffsets">(
        { kind: "commitOffsets", groupId: "g", topics, ...nobody, ...member },
        { where: "anywhere" },
      ),
    ),
  );
}

/** Until the result is disposed. */
export function loseMarkers({ broker }: Pick<Site, "broker">, name: string): DisposableStack {
  const topic = broker.internals.topics.byName(name)!;
  const loss = new DisposableStack();
  for (let partition = 0; partition < topic.partitions; partition += 1) {
    const log = topic.log(partition)!;
    const atLeader = log.atLeader.bind(log);
    log.atLeader = async (verb, ...rest) =>
      Object.is(verb, verbs.endTransaction) && !loss.disposed
        ? refuse("request_timed_out", "lost")
        : await atLeader(verb, ...rest);
  }
  return loss;
}
