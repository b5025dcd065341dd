import { expect, test } from "bun:test";
import { app } from "../../../src/streams/index.ts";
import { checkRunnable } from "../../../src/streams/runtime/run-options.ts";

function shardsOf(name: string): number {
  const one = app(name);
  one.stream("in").to("out");
  return checkRunnable(one, {});
}

test("no app runs under a name whose topics the reset of another would delete", () => {
  for (const name of ["x-repartition", "x-repartition-v2"])
    expect(() => shardsOf(name)).toThrow("-repartition");
  for (const name of ["x-repartitioner", "repartition-x"]) expect(shardsOf(name)).toBe(1);
});
