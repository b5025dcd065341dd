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

test.each([9, 10, 11, 20, 45])("%d tasks that fit into one process all come to run", (count) => {
  const children = childrenOn(2_000);
  const places: (Fake | undefined)[] = Array.from({ length: count });
  for (let beat = 0; beat < 30; beat++) {
    for (const [at, place] of places.entries())
      if (place?.isDead !== false) (places[at] = children.get(`a${at}`, "User:ann")).runs += 1;
    // Later ones are a little larger, so that a process of one task may be the largest.
    for (const place of new Set(places)) place!.grow(95 + 8 * place!.runs + beat / 10);
  }
  expect(places.filter((place) => place!.isDead)).toEqual([]);
});
