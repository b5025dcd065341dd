import { expect, test } from "bun:test";
import { count, sideBySide } from "../../../src/streams/aggregates.ts";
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

test("no app runs under a name whose changelog a DROP in SQL would delete", () => {
  expect(() => shardsOf("sql.foo.1")).toThrow("sql.NAME.NUMBER");
  for (const name of ["sql.foo", "sql.foo.v1", "mysql.foo.1"]) expect(shardsOf(name)).toBe(1);
});

test("an aggregate may be named __proto__", () => {
  const whole = sideBySide({ ["__proto__"]: count() });
  expect(JSON.stringify(whole.add(whole.init(), 1))).toBe('{"__proto__":1}');
});
