// The child processes of a node, by name, and the memory that they may take.
//
// A process has one task, or is shared: its name is then its owner's. Promise: none stays above --job-memory for more than a
// beat, and all together not above half of the machine. For the sum:
//
//   get()        a task without room goes into its owner's shared process. Refusing it would be for good: a task takes several
//                times as much alone, and never goes back to the common process
//   #relieve()   whoever takes the most loses its largest process. A shared one would come back as large, so before that the
//                tasks of others move into theirs
//
// Left to others: starting anew.

import { totalmem } from "node:os";
import process from "node:process";
import type { Child } from "./child.ts";

type Measured = Pick<Child, "memoryBytes" | "runs" | "isDead" | "kill">;

interface Entry<One = Measured> {
  readonly name: string;
  readonly owner: string;
  readonly child: One;
}

/** What a process with one Worker takes at least. It counts so while it starts. */
const startBytes = 64 * 2 ** 20;
/** What must be free for one more. A smaller one that was killed for the sum leaves less, so its task does not try that again. */
const roomBytes = 3 * startBytes;

export class Children<One extends Measured = Child> {
  readonly #spawn: (measured: () => void) => One;
  readonly #eachBytesMax: number;
  readonly #allBytesMax: number;
  readonly #all = new Map<string, Entry<One>>();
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
    this.#all.set(name, { name, owner, child });
    return child;
  }

  /** The task of this name has left the node. */
  forget(name: string): void {
    this.#moving.delete(name);
  }

  kill(why: string): void {
    for (const { child } of this.#all.values()) child.kill(why);
  }

  #limit(measured: One): void {
    if (measured.memoryBytes > this.#eachBytesMax)
      measured.kill(`took more than the ${megabytes(this.#eachBytesMax)} MB of --job-memory`);
    for (let owner = this.#overdrawn(); owner !== null; owner = this.#overdrawn())
      this.#relieve(owner);
  }

  /** Ends one process. */
  #relieve(payer: string): void {
    const byOwner = Map.groupBy(this.#alive(), ({ owner }) => owner);
    const [largest] = byOwner.get(payer)!.toSorted((a, b) => weightOf(b) - weightOf(a));
    const movable = this.#alive().find(
      (one) => !isShared(one) && one.owner !== payer && byOwner.get(one.owner)!.length > 1,
    );
    const shortage = `the processes of this node's jobs may take ${megabytes(this.#allBytesMax)} MB together, and those of ${payer} take the most`;
    if (isShared(largest) && movable !== undefined) {
      movable.child.kill(`was ended, and its task will share one: ${shortage}`);
      this.#moving.add(movable.name);
    } else largest.child.kill(`was ended: ${shortage}`);
  }

  /** Who takes the most, if all together take too much. `starting`: the owner of one more process. */
  #overdrawn(starting?: string): string | null {
    const taken = new Map(starting === undefined ? [] : [[starting, roomBytes]]);
    for (const { child, owner } of this.#alive())
      taken.set(owner, (taken.get(owner) ?? 0) + Math.max(child.memoryBytes, startBytes));
    if (taken.values().reduce((sum, bytes) => sum + bytes, 0) <= this.#allBytesMax) return null;
    return [...taken].toSorted((a, b) => b[1] - a[1])[0][0];
  }

  #alive(): Entry[] {
    return [...this.#all.values()].filter(({ child }) => !child.isDead);
  }
}

const isShared = ({ name, owner }: Entry): boolean => name === owner;

/** A shared one counts by the task, and for one more: only moving tasks into it saves memory. */
const weightOf = (one: Entry): number =>
  one.child.memoryBytes / (isShared(one) ? one.child.runs + 1 : 1);

const megabytes = (bytes: number): number => Math.round(bytes / 2 ** 20);

/** A container may have less than its host. Without a limit the runtimes tell 0, or more than there is. */
const machine = (): number => Math.min(totalmem(), process.constrainedMemory() || Infinity);
