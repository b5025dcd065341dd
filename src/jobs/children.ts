// The child processes of a node, by name, and the memory that they may take.
//
// Promise: none stays above --job-memory for more than a beat, and all together not above half of the machine. For the sum,
// whoever takes the most loses its largest process. But a shared one would come back as large, so before that the tasks of others
// move together. Tasks without room share a process by owner. Refusing them would be for good: a task takes several times as
// much alone, and never goes back to the common process. Left to others: starting anew.

import { totalmem } from "node:os";
import process from "node:process";
import type { Child } from "./child.ts";

type Measured = Pick<Child, "memoryBytes" | "runs" | "isDead" | "kill">;

/** What a process with one Worker takes at least. It counts so while it starts. */
const startBytes = 64 * 2 ** 20;
/** What must be free for one more. A smaller one that was killed for the sum leaves less, so its task does not try that again. */
const roomBytes = 3 * startBytes;

export class Children<One extends Measured = Child> {
  readonly #spawn: (measured: () => void) => One;
  readonly #eachBytesMax: number;
  readonly #allBytesMax: number;
  readonly #all = new Map<string, { readonly child: One; readonly owner: string }>();
  /** Names that were ended to make room. They share even if there is room by then, or a hoarder could end them again and again. */
  readonly #moving = new Set<string>();

  /** `measured`: to be called when the process has told its memory. */
  constructor(
    spawn: (measured: () => void) => One,
    eachBytesMax: number,
    machineBytes = machine(),
  ) {
    this.#spawn = spawn;
    this.#eachBytesMax = eachBytesMax;
    this.#allBytesMax = Math.max(eachBytesMax, machineBytes / 2);
  }

  /** Starts it unless it runs. Its memory counts against `owner`. Without room it is the one that its owner's tasks share. */
  get(name: string, owner: string): One {
    for (const [known, { child }] of this.#all) if (child.isDead) this.#all.delete(known);
    const running = this.#all.get(name);
    if (running !== undefined) return running.child;
    const shares = this.#moving.delete(name) || this.#overdrawn(owner) !== null;
    if (shares && name !== owner) return this.get(owner, owner);
    const child: One = this.#spawn(() => this.#limit(child));
    this.#all.set(name, { child, owner });
    return child;
  }

  kill(why: string): void {
    for (const { child } of this.#all.values()) child.kill(why);
  }

  #limit(measured: One): void {
    if (measured.memoryBytes > this.#eachBytesMax)
      measured.kill(`took more than the ${megabytes(this.#eachBytesMax)} MB of --job-memory`);
    for (let owner = this.#overdrawn(); owner !== null; owner = this.#overdrawn()) {
      const shared = this.#all.get(owner)?.child;
      // The shared one counts by the task, and for one more: only moving tasks into it saves memory.
      const size = (one: One): number => one.memoryBytes / (one === shared ? one.runs + 1 : 1);
      const own = this.#alive().flatMap((one) => (one.owner === owner ? [one.child] : []));
      const [largest] = own.toSorted((a, b) => size(b) - size(a));
      if (largest !== shared || !this.#moveTask(owner))
        largest.kill(`was ended: ${this.#shortage(owner)}`);
    }
  }

  /** Ends the process of one task whose owner has others, and is not `payer`. False: there is none. */
  #moveTask(payer: string): boolean {
    const byOwner = Map.groupBy(this.#alive(), ({ owner }) => owner);
    for (const [name, { child, owner }] of this.#all) {
      if (child.isDead || name === owner || owner === payer) continue;
      if (byOwner.get(owner)!.length === 1) continue;
      child.kill(`was ended, and its task will share one: ${this.#shortage(payer)}`);
      this.#moving.add(name);
      return true;
    }
    return false;
  }

  /** Who takes the most, if all together take too much. `starting`: the owner of one more process. */
  #overdrawn(starting?: string): string | null {
    const taken = new Map(starting === undefined ? [] : [[starting, roomBytes]]);
    for (const { child, owner } of this.#alive())
      taken.set(owner, (taken.get(owner) ?? 0) + Math.max(child.memoryBytes, startBytes));
    if (taken.values().reduce((sum, bytes) => sum + bytes, 0) <= this.#allBytesMax) return null;
    return [...taken].toSorted((a, b) => b[1] - a[1])[0][0];
  }

  #alive() {
    return [...this.#all.values()].filter(({ child }) => !child.isDead);
  }

  #shortage(owner: string): string {
    return `the processes of this node's jobs may take ${megabytes(this.#allBytesMax)} MB together, and those of ${owner} take the most`;
  }
}

const megabytes = (bytes: number): number => Math.round(bytes / 2 ** 20);

/** A container may have less than its host. Without a limit the runtimes tell 0, or more than there is. */
const machine = (): number => Math.min(totalmem(), process.constrainedMemory() || Infinity);
