// Two programs in one cluster: a rolling upgrade among all other faults.
//
//   all older --> each start takes either program --> all newer: the level rises --> each node hears of it, some late
//
// The newer program is this one; the older one is this one without the scenario's `newerPackets`. Promise: a packet that
// reaches a program which does not know it is a violation; end() finishes the upgrade. Left to others: how a level is
// committed, which takes a controller (test/levels).

import { packetKinds } from "../../../src/consensus/wire/packet-kinds.ts";
import { Levels, thisProgram } from "../../../src/levels.ts";
import type { InPacket } from "../../../src/transport/transport.ts";
import type { Stream } from "../../world/random.ts";
import type { Cluster } from "./cluster.ts";
import type { SimulatedNode } from "./node.ts";
import { Violation } from "./violation.ts";

const [, older] = thisProgram.levels;
const newer = older + 1;
const stepMsMax = 2_000;

export class Upgrade {
  readonly #cluster: Cluster;
  readonly #random: Stream;
  /** Of each node's latest process. */
  readonly #levels = new Map<number, Levels>();
  #phase: "before" | "rolling" | "risen" = "before";

  constructor(cluster: Cluster, random: Stream) {
    this.#cluster = cluster;
    this.#random = random;
  }

  start(): void {
    if (this.#cluster.scenario.newerPackets.length === 0) return;
    this.#phase = "rolling";
    this.#later(() => this.#roll());
  }

  /** Kills what still runs the older program, and raises the level. */
  end(): void {
    if (this.#phase !== "rolling") return;
    for (const node of this.#olderNodes()) this.#cluster.crash(node, "process");
    this.#phase = "risen";
    this.#cluster.trace(`the level rises to ${newer}`);
    for (const levels of this.#levels.values()) this.#tell(levels);
  }

  /** For a process that starts. Until the level has risen a node may go back to the older program. */
  levelsOf(nodeId: number): Levels {
    const isNewer =
      this.#phase === "risen" || (this.#phase === "rolling" && this.#random.chance(0.8));
    const dated = Object.fromEntries(
      this.#cluster.scenario.newerPackets.map((name) => [`packet.${name}`, newer]),
    );
    const levels = new Levels({ levels: [older, isNewer ? newer : older], dated });
    this.#levels.set(nodeId, levels);
    if (this.#phase === "risen") this.#tell(levels);
    return levels;
  }

  /** Throws where the node's program does not know the packet. */
  check(nodeId: number, { head }: InPacket): void {
    const name = this.#cluster.scenario.newerPackets.find((one) => packetKinds[one] === head[0]);
    if (name !== undefined && this.#isOlder(nodeId))
      throw new Violation("levels", `the older program on node ${nodeId} is sent a ${name}`);
  }

  #roll(): void {
    if (this.#phase !== "rolling") return;
    const left = this.#olderNodes();
    if (left.length === 0) return this.end();
    const node = this.#random.pick(left);
    if (node.up) {
      this.#cluster.crash(node, "process");
      node.start();
    }
    this.#later(() => this.#roll());
  }

  #olderNodes(): SimulatedNode[] {
    return [...this.#cluster.nodes.values()].filter(({ id }) => this.#isOlder(id));
  }

  #isOlder(nodeId: number): boolean {
    return this.#levels.get(nodeId)?.range[1] !== newer;
  }

  #tell(levels: Levels): void {
    this.#later(() => levels.follow({ level: newer, version: "next" }));
  }

  #later(fn: () => void): void {
    this.#cluster.time.after(this.#random.below(stepMsMax), fn);
  }
}
