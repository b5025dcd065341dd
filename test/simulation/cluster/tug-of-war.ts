// Two members of a group lead in turn while a third stays behind, so that what the first began to read for the third under its
// old leadership could be sent under its new one, over a log that the second has written anew.
//
//   links   a-b        none        a-c        b-c                a-b            a-b, a-c
//           c falls    a writes    a reads    b leads;           b writes       b hands over: a leads
//           behind     on alone    for c      a's read may end   over a's end   and its read ends
//
// No swarm of single faults gets there in a thousand seeds. Promise: each step takes a random time, so that most courses
// differ from the drawing. Left to others: when (nemesis.ts).

import type { Replica } from "../../../src/consensus/replica.ts";
import type { MemoryNetwork } from "../../../src/transport/memory-network.ts";
import type { NodeDisk } from "./node-disk.ts";
import type { Stream } from "../../world/random.ts";

export interface Tug {
  readonly network: MemoryNetwork;
  readonly random: Stream;
  /** Node ids: who leads, who is to lead, who lags. */
  readonly members: readonly [first: number, second: number, third: number];
  readonly replica: (nodeId: number) => Replica | null;
  readonly later: (ms: number, fn: () => void) => void;
  /** Of the members, in the same order. */
  readonly disks: readonly NodeDisk[];
  readonly ended: () => void;
}

interface Step {
  readonly act: () => void;
  /** It is over so long after this holds, or stepMsMax is. */
  readonly until: () => boolean;
  readonly restMsMax: number;
}

const stepMsMax = 4_000;
const lookMs = 25;
const always = (): boolean => true;

export function tugOfWar(tug: Tug): void {
  const { network, random, members, replica, later, disks, ended } = tug;
  const [a, b, c] = members;
  const leads = (nodeId: number): boolean => replica(nodeId)?.role.leader === true;
  const steps: readonly Step[] = [
    // What c has acknowledged still reaches a.
    { act: () => network.cutOneWay(a, c), until: always, restMsMax: 200 },
    { act: () => link(tug, [a, b]), until: always, restMsMax: 600 },
    { act: () => link(tug), until: () => hasTail(replica(a)), restMsMax: 300 },
    { act: () => disks.forEach((disk) => disk.holdReads()), until: always, restMsMax: 0 },
    { act: () => link(tug, [a, c]), until: always, restMsMax: 400 },
    { act: () => link(tug, [b, c]), until: () => leads(b) && !leads(a), restMsMax: 50 },
    // The page comes between the two leaderships, or in the second.
    { act: () => random.chance(0.5) && disks[0].releaseReads(), until: always, restMsMax: 50 },
    { act: () => link(tug, [a, b]), until: () => replica(b)?.ready === true, restMsMax: 500 },
    { act: () => link(tug, [a, b], [a, c]), until: always, restMsMax: 100 },
    { act: () => void replica(b)?.transferLeadership(a), until: () => leads(a), restMsMax: 200 },
    { act: () => disks.forEach((disk) => disk.releaseReads()), until: always, restMsMax: 0 },
  ];
  const run = (at: number): void => {
    if (at === steps.length) {
      network.heal();
      return ended();
    }
    const { act, until, restMsMax } = steps[at];
    act();
    const look = (leftMs: number): void => {
      if (leftMs <= 0 || until()) later(random.below(restMsMax), () => run(at + 1));
      else later(lookMs, () => look(leftMs - lookMs));
    };
    look(stepMsMax);
  };
  run(0);
}

function hasTail(replica: Replica | null): boolean {
  return replica !== null && replica.lastIndex > replica.commitIndex + 1;
}

/** Of the three links these alone are whole. What was on its way elsewhere is lost. */
function link({ network, members }: Tug, ...whole: readonly (readonly [number, number])[]): void {
  const [a, b, c] = members;
  const links = [
    [a, b],
    [a, c],
    [b, c],
  ] as const;
  for (const [x, y] of links) {
    if (whole.some(([one, other]) => one === x && other === y)) {
      network.heal(x, y);
      continue;
    }
    network.cut(x, y);
    network.reset(x, y);
    network.reset(y, x);
  }
}
