// A node comes back with the folder that it had a moment ago, at the worst moment.
//
//   a leads      ---------------writes----------------| down ............| back: holds what the others have lost
//   b            crash, start (the copy) ---writes----| older folder, back ----- votes for c
//   c                        --------| cut off ..............| back ------------ leads without what a and b had committed
//
// Each of the two lines of dots comes about by chance; without either, nothing but b's own disk is lost. Left to others:
// which copy may be put back (losses.ts), what must hold then (group-invariants.ts, history.ts).

import type { Cluster } from "./cluster.ts";
import type { Stream } from "../../world/random.ts";

export interface OlderFolder {
  readonly cluster: Cluster;
  readonly random: Stream;
  /** Node ids: who leads, who gets the folder, who may lag. */
  readonly members: readonly [leader: number, back: number, other: number];
  readonly later: (ms: number, fn: () => void) => void;
  readonly ended: () => void;
}

const lookMs = 50;
const electionMsMax = 4_000;

export function olderFolder({ cluster, random, members, later, ended }: OlderFolder): void {
  const { nodes, network } = cluster;
  // Another fault may have replaced a node meanwhile.
  const crash = (id: number): void => {
    const node = nodes.get(id);
    if (node !== undefined) cluster.crash(node, "process");
  };
  const [leader, back, other] = members;
  const [isCut, isDown] = [random.chance(0.7), random.chance(0.7)];
  let at = 0;
  const then = (restMsMax: number, act: () => void): void => {
    later(at, act);
    at += random.between(20, restMsMax);
  };
  then(20, () => crash(back));
  then(600, () => nodes.get(back)?.start());
  then(800, () => isCut && network.isolate(other, [leader, back]));
  then(200, () => {
    const node = nodes.get(back);
    if (node === undefined || !cluster.putBack(node)) return;
    if (isDown) crash(leader);
  });
  then(20, () => {
    network.heal();
    // It has not heard that the process at the other end died.
    for (const id of [leader, back]) network.reset(other, id);
    nodes.get(back)?.start();
  });
  const goOn = (leftMs: number): void => {
    const leads = [...nodes.values()].some((node) => node.id !== leader && cluster.leads(node));
    if (leftMs > 0 && !leads) return later(lookMs, () => goOn(leftMs - lookMs));
    later(random.below(1_000), () => {
      nodes.get(leader)?.start();
      ended();
    });
  };
  later(at, () => goOn(electionMsMax));
}

/** The leader dies, the two others elect and write; then one of them dies, and the other comes back without that election.
 *  The first leader returns, and last the one that remembers. */
export function forgottenElection({ cluster, random, members, later, ended }: OlderFolder): void {
  const { nodes } = cluster;
  const [leader, back, holder] = members;
  const crash = (id: number): void => {
    const node = nodes.get(id);
    if (node !== undefined) cluster.crash(node, "process");
  };
  let at = 0;
  const after = (restMs: number, act: () => void): void => later((at += restMs), act);
  after(0, () => crash(back));
  after(20, () => nodes.get(back)?.start());
  after(random.between(500, 1_000), () => crash(leader));
  after(random.between(1_000, electionMsMax), () => {
    const node = nodes.get(back);
    if (node !== undefined && cluster.putBack(node, "forgotten")) crash(holder);
  });
  after(20, () => [leader, back].forEach((id) => nodes.get(id)?.start()));
  after(random.between(2_000, electionMsMax), () => {
    nodes.get(holder)?.start();
    ended();
  });
}

/** The course at the head of this file with nothing left to chance, and nobody who could warn: the one that lags has
 *  restarted too. The two go on without what was committed, and then the leader returns with it. */
export function partedLogs({ cluster, random, members, later, ended }: OlderFolder): void {
  const { nodes, logs } = cluster;
  const [leader, back, other] = members;
  const crash = (id: number): void => {
    const node = nodes.get(id);
    if (node !== undefined) cluster.crash(node, "process");
  };
  const start = (...ids: number[]): void => ids.forEach((id) => nodes.get(id)?.start());
  const returnOnceParted = (leftMs: number): void => {
    const isParted = [...logs.values()].some(({ invariants }) => invariants.log.isParted);
    if (leftMs > 0 && !isParted) return later(lookMs, () => returnOnceParted(leftMs - lookMs));
    // Their log is shorter than its own by then, or longer.
    later(random.below(1_500), () => {
      start(leader);
      ended();
    });
  };
  let at = 0;
  const after = (restMs: number, act: () => void): void => later((at += restMs), act);
  after(0, () => crash(back));
  after(20, () => start(back));
  after(random.between(200, 400), () => cluster.network.isolate(other, [leader, back]));
  after(random.between(300, 900), () => {
    const node = nodes.get(back);
    if (node !== undefined && cluster.putBack(node)) [leader, other].forEach(crash);
  });
  after(20, () => {
    cluster.network.heal();
    start(back, other);
    returnOnceParted(electionMsMax);
  });
}
