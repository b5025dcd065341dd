// The first node of a cluster makes sure that it is the first.
//
//   a new folder, --peer, no --join --> a cluster of its own, ready at once
//       members of an older one call this address within seconds, if there are any: its disk was lost
//   nobody has called --> it takes topics and members        somebody has --> it takes neither, and ends with words
//
// Without this a node that came back on a new disk, by the very command that the README gives for the first one, formed a
// second cluster and acknowledged writes that the old one never saw. Why by waiting: an empty folder knows nobody to ask.
// Why topics and members alone: without a topic nothing can be written, and a person needs longer than this to begin.
// Promise: nothing is acknowledged before it is sure, but for callers who need longer than listenMs; those end the node too,
// as long as no other has joined it (after a restart: peer-side.ts). Those count only with the secret or a certificate.
// Left to others: hearing hellos (transport), ending the process (cli/start.ts).

import { Fault, refusalOf, stoppingFault, type Refusal } from "../errors.ts";
import type { World } from "../world.ts";

export interface FoundingNeeds {
  readonly world: World;
  /** Within this members that look for a node at this address have called, ms. */
  readonly listenMs: number;
  /** For the words: "./rivulet-data". */
  readonly dir: string | null;
  /** Whether this node is the only member of its cluster. */
  readonly isAlone: () => boolean;
}

const ifMeant =
  "If a new cluster is meant, delete refused.txt in the folder, and give it another --peer HOST:PORT.";

export class Founding {
  readonly #needs: FoundingNeeds;
  readonly #sure = Promise.withResolvers<void>();
  readonly #called = Promise.withResolvers<Fault>();
  #fault: Fault | null = null;
  /** Monotonic ms. */
  readonly #sureAt: number;

  constructor(needs: FoundingNeeds) {
    this.#needs = needs;
    const { world, listenMs } = needs;
    this.#sureAt = world.monotonic() + listenMs;
    if (listenMs === 0) this.#sure.resolve();
    else world.setTimer(listenMs, this.#sure.resolve);
  }

  /** The node stops: what is not sure by now never will be. */
  close(): void {
    this.#fault ??= stoppingFault();
    this.#sure.resolve();
  }

  /** Resolves when another cluster's member has called: this node must not go on. */
  get refuted(): Promise<Fault> {
    return this.#called.promise;
  }

  /** Resolves when it is known: null, or why this node takes neither topics nor members. */
  async doubt(): Promise<Refusal | null> {
    await this.#sure.promise;
    return this.#fault === null ? null : refusalOf(this.#fault);
  }

  /** A node of another cluster takes this one for one of its own. */
  called(from: number, clusterId: string): void {
    if (this.#fault !== null || !this.#needs.isAlone()) return;
    const folder = this.#needs.dir === null ? "its disk" : `its folder ${this.#needs.dir}`;
    const detail =
      `This address is known to cluster ${clusterId}: its node ${from} calls this node a member, but ${folder} was new, or had lost its identity.json. ` +
      "A cluster of its own would take writes that the others never see.\n" +
      "If the disk was lost, start it with --join URL, the URL of another node of that cluster: it takes everything from them. " +
      "What was written here meanwhile is then only in set-aside/ of its folder.\n" +
      ifMeant;
    this.#refute(new Fault("policy_violation", detail, { members: { clusterId } }));
  }

  /** With --secure a new folder has a new authority, and members of an older cluster get no further than to refuse its certificate.
   *  Anybody can do that, so it counts only while nothing has been taken. */
  distrusted(): void {
    if (this.#fault !== null || this.#needs.world.monotonic() >= this.#sureAt) return;
    const detail =
      "This folder was new, and at once somebody has called the peer port and refused its certificate, as the members of an older cluster do. " +
      "A cluster of its own would take writes that they never see.\n" +
      "If the disk or its identity.json was lost, move what the folder holds elsewhere, and start it with an invitation of another node (rivulet cluster invite).\n" +
      ifMeant;
    this.#refute(new Fault("policy_violation", detail));
  }

  #refute(fault: Fault): void {
    this.#fault = fault;
    this.#sure.resolve();
    this.#called.resolve(fault);
  }
}

/** Its members call again every few seconds. */
const warnsMs = 60_000;

/** A cluster that others have joined cannot tell whether it is the second one, or has merely got an old one's address. It goes on, and warns. */
export class OtherCluster {
  readonly #now: () => number;
  #warning = "";
  #calledAt = -Infinity;

  /** `now`: monotonic ms. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** A node of another cluster takes this one for one of its own. */
  called(from: number, clusterId: string): void {
    this.#warning =
      `Node ${from} of another cluster, ${clusterId}, calls this node a member. If this node began on a new disk without --join, there are two ` +
      "clusters, each with writes that the other lacks: keep this one's folders, and join its nodes to the other with empty ones";
    this.#calledAt = this.#now();
  }

  warnings(): readonly string[] {
    return this.#now() < this.#calledAt + warnsMs ? [this.#warning] : [];
  }
}
