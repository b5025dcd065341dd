// What one node has of a partition, for the oracle and the trace of broken-moves.ts.

import { copyOf } from "../../src/cluster/peer-copies.ts";
import { nodeOf, replicaOf } from "../../src/consensus/identity.ts";
import { hasLostVote } from "../../src/consensus/recollection.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isLossAt } from "../../src/records/loss-batch.ts";
import { valuesIn } from "./batches.ts";
import type { BrokerCluster, BrokerNode } from "./broker-cluster.ts";

/** The values of the node's own replica, by offset. Throws if they cannot be read. */
export async function recordsOn(
  { broker, host, nodeId }: BrokerNode,
  { partition, logId }: { readonly partition: number; readonly logId: string },
) {
  const values = new Map<number, string>();
  for (let offset: number = host.replica(logId)?.logStart.offset ?? 0; ;) {
    const positions = [{ topic: "t", partition, offset, maxBytes: 1 << 20 }];
    const request = { positions, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0 };
    const fetched = await broker.records.fetch({ ...request, consistency: "local" });
    if ("ok" in fetched) throw new Error(`${partition}: node ${nodeId}: ${fetched.code}`);
    const [part] = fetched.partitions;
    const behindHole = part.ok ? 0 : Number(part.members?.["nextOffset"]);
    if (behindHole > offset) {
      offset = behindHole;
      continue;
    }
    if (!part.ok) throw new Error(`${partition}: node ${nodeId}: ${part.code}`);
    const isEnd = part.batches.length === 0;
    for (const batch of part.batches) {
      offset = nextOffsetAt(batch, 0);
      if (!isLossAt(batch, 0)) for (const value of valuesIn(batch)) values.set(offset - 1, value);
    }
    fetched.release();
    if (isEnd) return values;
  }
}

/** The offset behind what the node's disk has and knows to be committed. */
export function committedEndOf({ host, journal }: BrokerNode, logId: string) {
  const open = host.replica(logId);
  const end = open ? Math.min(open.highWatermark, journal.state(open.number).nextOffset) : 0;
  return { incarnation: host.incarnationOf(logId), end };
}

export function traceReplica({ host, nodeId }: BrokerNode, logId: string): void {
  const stored = host.stored(logId);
  if (!stored?.configuration) return;
  const { raftId, lastTerm, lastIndex, configuration } = copyOf(stored, nodeId);
  const { state, index, changes } = configuration;
  const members = [state.voters, state.votersOutgoing, state.learners].map(namesOf).join("");
  const open = host.replica(logId);
  const words = [
    `  ${namesOf([raftId])} term ${stored.hardState.term} ends ${lastTerm}/${lastIndex}`,
    `${members} at ${[index, ...changes].join(", ")}`,
    open === null ? "closed" : open.role.leader && "leads",
    hasLostVote(stored) && "marked",
    stored.voteFloor && `floor ${stored.voteFloor.lastTerm}/${stored.voteFloor.lastIndex}`,
  ];
  console.log(words.filter(Boolean).join(" "));
}

export const namesOf = (raftIds: readonly number[]): string =>
  `[${raftIds.map((id) => `${nodeOf(id)}.${replicaOf(id).incarnation}`).join(" ")}]`;

/** The voters whose disks have a record that was just acknowledged, and reach beyond the change that made them voters. */
export function holdersOf(
  cluster: BrokerCluster,
  logId: string,
  written: { readonly baseOffset: number; readonly leaderEpoch: number },
) {
  const leader = cluster.leading(logId);
  if (leader === null) return [];
  const { index, changes } = copyOf(leader.host.stored(logId)!, leader.nodeId).configuration;
  return leader.host.replica(logId)!.members.voters.filter(({ nodeId }) => {
    const node = cluster.node(nodeId);
    const stored = node.alive ? node.host.stored(logId) : null;
    if (stored === null || stored.lastIndex <= Math.max(index, ...changes)) return false;
    return stored.lastTerm === written.leaderEpoch && stored.nextOffset > written.baseOffset;
  });
}
