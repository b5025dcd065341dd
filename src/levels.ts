// Levels: in which formats a node writes, so that programs of two versions can work in one cluster.
//
//   a program reads      oldest ........................ newest
//   its cluster writes        the committed level ^ ---> raised when every member can do the next one (cluster/committed-level.ts)
//
// What is written for other nodes or for a later start stands in a table beside its codec, each row with `since: level`:
// commands (cluster/commands.ts), columns of snapshots (cluster/cluster-snapshot.ts), packets (consensus/wire/
// packet-kinds.ts). A row above the committed level is not written, so every member understands what it is sent, and a
// node may go back to the program before until the level is raised. Routes and Kafka's APIs have a `since` too, so that a
// half-upgraded cluster answers alike at each node; anything else asks `levels.refusal("share groups", 3)`.
//
// To add something, give it `since` the newest level here; when a release can do that one already, begin the next.
// test/tidy/formats.test.ts holds what each level writes, byte for byte, and fails when a row was forgotten.
//
// December 2026: level 3 went on growing after version 0.2.0 could do it. In one cluster the two builds applied the same
// commands differently, and the older did not start again. What came after 0.2.0 is level 4.

import { refuse, type Refusal } from "./errors.ts";

/** Levels that a program can do, both inclusive. */
export type LevelRange = readonly [oldest: number, newest: number];

/** What a build of Rivulet can read and write. */
export interface Program {
  readonly levels: LevelRange;
  /** For tests of two programs in one cluster: rows that count as of a later level than their table says, by name
   *  ("alterConfigs", "createTopic.explicitFactor"). */
  readonly dated?: Readonly<Record<string, number>>;
}

/** Level 1 was a node alone, before there was a release; nobody reads it any more. */
export const thisProgram: Program = { levels: [2, 4] };

export interface Level {
  readonly level: number;
  /** A version of Rivulet that can do it: named to whoever cannot. */
  readonly version: string;
}

/** The level of a cluster that was formatted before levels were committed. */
export const firstLevel: Level = { level: 2, version: "0.1.0" };
export const firstRange: LevelRange = [2, 2];

/** What a node tells of its levels when it meets another one. */
export interface LevelsTold {
  readonly range: LevelRange;
  /** The cluster's, as far as it has heard; null: nothing yet. */
  readonly committed: Level | null;
}

/** The levels of one node: what its program can do, and what its cluster writes. One a node, shared by all who write. */
export class Levels implements LevelsTold {
  readonly program: Program;
  readonly range: LevelRange;
  #committed: Level | null = null;

  constructor(program: Program = thisProgram) {
    this.program = program;
    this.range = program.levels;
  }

  get committed(): Level | null {
    return this.#committed;
  }

  /** In which this node writes: the cluster's, but never one that its program cannot do. */
  get written(): number {
    const [oldest, newest] = this.range;
    return Math.min(Math.max(this.#committed?.level ?? oldest, oldest), newest);
  }

  /** The cluster's metadata says that it works in that level. */
  follow(level: Level): void {
    this.#committed = level;
  }

  /** Whether what its table has since that level may be written now. */
  writes(name: string, since: number): boolean {
    return sinceOf(this.program, name, since) <= this.written;
  }

  /** Why `what` ("share groups", for a person) cannot be used yet: unsupported_version; null: it can. */
  refusal(what: string, since: number): Refusal | null {
    if (this.writes(what, since)) return null;
    const [level, wanted] = [this.written, sinceOf(this.program, what, since)];
    const detail = `Cannot use ${what}: the cluster works in level ${level}, and ${wanted} is wanted. Finish its upgrade first: rivulet cluster upgrade`;
    return refuse("unsupported_version", detail, { members: { level, wanted } });
  }

  /** Whether this program knows it at all. */
  knows(name: string, since: number): boolean {
    return sinceOf(this.program, name, since) <= this.range[1];
  }
}

export function sinceOf({ dated }: Program, name: string, since: number): number {
  return dated?.[name] ?? since;
}

/** Why a program cannot work in a cluster of that level, for a person; null: it can. */
export function misfit([oldest, newest]: LevelRange, wanted: Level): string | null {
  const { level, version } = wanted;
  if (newest < level)
    return `the cluster works in level ${level}, and a program that can do up to ${newest} is too old: Rivulet ${version} or newer is wanted`;
  if (oldest > level)
    return `the cluster works in level ${level}, and this program can do none below ${oldest}: start a version between them first, and finish its upgrade`;
  return null;
}

/** Why two nodes of one cluster cannot work together, for a person; null: they can, in what both can do. */
export function misfitBetween(own: LevelsTold, other: LevelsTold): string | null {
  const [committed, told] = [own.committed, other.committed];
  const fault =
    (committed === null ? null : misfit(other.range, committed)) ??
    (told === null ? null : misfit(own.range, told));
  if (fault !== null) return fault;
  const [a, b] = [own.range, other.range];
  if (a[0] <= b[1] && b[0] <= a[1]) return null;
  return `their programs have no level in common: one can do ${a.join(" to ")}, the other ${b.join(" to ")}`;
}
