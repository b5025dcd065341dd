// The mutants are what they claim to be, and only a failure that they cause counts as a kill.

import { describe, expect, test } from "bun:test";

import { mendedFaults } from "./mended-faults.ts";
import { mutants } from "./mutant-list.ts";
import { controlled, flawOf, verdictOfSeeds, verdictOfTest, type Ended } from "./mutant-verdict.ts";

const textOf = (path: string) => Bun.file(new URL(`../../${path}`, import.meta.url)).text();

test("each mutant has a name of its own, fits one place of the source, and compiles", async () => {
  for (const mutant of mutants)
    expect([mutant.id, await flawOf(mutant)]).toEqual([mutant.id, null]);
  expect(new Set(mutants.map(({ id }) => id)).size).toBe(mutants.length);
}, 60_000);

test("each mended fault has its test, its mutants and their rows in the guide", async () => {
  const guide = await textOf("docs/testing.md");
  for (const {
    fault,
    test: [file, name],
    undoneBy,
  } of mendedFaults) {
    expect([file, (await textOf(`test/${file}.test.ts`)).includes(name)]).toEqual([file, true]);
    expect(undoneBy.filter((id) => mutants.every((one) => one.id !== id))).toEqual([]);
    expect([fault, ...undoneBy].filter((cell) => !guide.includes(`| ${cell} `))).toEqual([]);
  }
});

describe("it is no kill when", () => {
  const ended: Ended = { out: "", err: "", exitCode: 1, signalCode: null };
  const edit = { file: "src/broker/producer-ids.ts", find: "world.randomBytes(7)" };

  test.each([
    ["does not compile", "world.randomBytes(7"],
    ["names generator", "generator.randomBytes(7)"],
  ])("a mutant %s", async (words, replace) => {
    expect(await flawOf({ ...edit, replace })).toContain(words);
  });

  test("a process ends before a seed or a test has failed", () => {
    for (const verdictOf of [verdictOfSeeds, verdictOfTest]) {
      expect(verdictOf({ ...ended, exitCode: null, signalCode: "SIGKILL" }).kind).toBe("timeout");
      expect(verdictOf({ ...ended, exitCode: null, signalCode: "SIGSEGV" }).kind).toBe("broken");
      expect(verdictOf({ ...ended, err: "error: Cannot find module" }).kind).toBe("broken");
    }
  });

  test("a test is out of time", () => {
    const err = "(fail) a > b [50.01ms]\n";
    expect(verdictOfTest({ ...ended, err })).toMatchObject({ kind: "killed", by: "a > b" });
    const late = `${err}  ^ this test timed out after 50ms.\n`;
    expect(verdictOfTest({ ...ended, err: late })).toEqual({ kind: "timeout", why: "a > b" });
  });

  test("the same fails without the mutant", () => {
    const kill = { kind: "killed", killer: "cluster", by: "liveness", seeds: 3 } as const;
    expect(controlled(kill, kill).kind).toBe("broken");
    expect(controlled(kill, { kind: "survives", why: "" })).toBe(kill);
  });
});
