// The memory of a node's child processes, each and together.

import { expect, test } from "bun:test";
import { Children } from "../../src/jobs/children.ts";

const mb = 2 ** 20;

class Fake {
  memoryBytes = 0;
  runs = 0;
  why: string | null = null;
  readonly #measured: () => void;

  constructor(measured: () => void) {
    this.#measured = measured;
  }

  get isDead(): boolean {
    return this.why !== null;
  }

  kill(why: string): void {
    this.why = why;
  }

  grow(megabytes: number): this {
    this.memoryBytes = megabytes * mb;
    this.#measured();
    return this;
  }
}

const childrenOn = (machineMb: number) =>
  new Children((measured) => new Fake(measured), 500 * mb, machineMb * mb);

test("a process above its own limit is killed, and its name gets a new one", () => {
  const children = childrenOn(100);
  const first = children.get("tasks", "tasks").grow(500);
  expect(children.get("tasks", "tasks")).toBe(first);
  expect(first.grow(501).why).toBe("took more than the 500 MB of --job-memory");
  expect(children.get("tasks", "tasks").isDead).toBe(false);
});

test("above half of the machine, who takes the most loses its largest process, though another's is larger", () => {
  const children = childrenOn(2_000);
  const eves = [200, 250, 150].map((size, at) => children.get(`e${at}`, "User:eve").grow(size));
  const bobs = children.get("b", "User:bob").grow(400);
  expect([...eves, bobs].some((one) => one.isDead)).toBe(false);
  bobs.grow(450).grow(450);
  expect([...eves, bobs].map((one) => one.isDead)).toEqual([false, true, false, false]);
  expect(eves[1].why).toContain("may take 1000 MB together");
});

test("processes that start at once count before they have told, and leave a place to others", () => {
  const children = childrenOn(2_000);
  const eves = new Set(Array.from({ length: 99 }, (_, at) => children.get(`e${at}`, "User:eve")));
  expect(eves.size).toBe(14);
  expect(children.get("b", "User:bob").grow(150).isDead).toBe(false);
  expect([...eves].filter((one) => one.isDead)).toHaveLength(1);
});

/** `counts`: of tasks, by owner. Those of "tasks" are in the common process. Gives where each is after a while. */
function settled(counts: Record<string, number>): Fake[] {
  const children = childrenOn(2_000);
  const tasks = Object.entries(counts).flatMap(([owner, length]) =>
    Array.from({ length }, (_, at) => [owner === "tasks" ? owner : owner + at, owner] as const),
  );
  const places: Fake[] = [];
  for (let beat = 0; beat < 30; beat++) {
    for (const [at, task] of tasks.entries())
      if (places.at(at)?.isDead !== false) (places[at] = children.get(...task)).runs += 1;
    // Later ones are a little larger, so that a process of one task may be the largest.
    for (const place of new Set(places)) place.grow(95 + 8 * place.runs + beat / 10);
  }
  return places;
}

test.each<Record<string, number>>([
  ...[9, 10, 11, 20, 45].map((ann) => ({ ann })),
  { bob: 3, cy: 3, ann: 45 },
  { ann: 45, bob: 3, cy: 3 },
  { ann: 3, bob: 3, tasks: 45 },
  { tasks: 45, ann: 4, bob: 4, cy: 4 },
])("tasks that fit into a process for each owner all come to run: %j", (counts) => {
  expect(settled(counts).filter((place) => place.isDead)).toEqual([]);
});

test("without room a task shares, though another owner takes more", () => {
  const children = childrenOn(2_000);
  for (const name of ["tasks", "transient-0"]) children.get(name, name).grow(450);
  expect(children.get("a0", "ann")).toBe(children.get("a1", "ann"));
});

test("a task that has made room for a shared process shares, though that is gone by then", () => {
  const children = childrenOn(2_000);
  const anns = ["a0", "a1", "a2", "a3"].map((name) => children.get(name, "ann").grow(100));
  children.get("b", "bob").grow(150);
  const common = children.get("tasks", "tasks").grow(500);
  expect([common, ...anns].map((one) => one.isDead)).toEqual([false, true, false, false, false]);
  common.grow(501);
  expect(children.get("a0", "ann")).toBe(children.get("ann", "ann"));
});

test("a task that leaves before it has moved is forgotten", () => {
  const children = childrenOn(2_000);
  for (const name of ["a0", "a1", "a2", "a3"]) children.get(name, "ann").grow(100);
  children.get("b", "bob").grow(150);
  children.get("tasks", "tasks").grow(500).grow(501);
  children.forget("a0");
  expect(children.get("a0", "ann")).not.toBe(children.get("ann", "ann"));
});
