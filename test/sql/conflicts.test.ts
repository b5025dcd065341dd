import { expect, test } from "bun:test";
import { change } from "../../src/sql/plan/change.ts";
import { Script } from "../../src/sql/server/script.ts";
import { INTEGER } from "../../src/sql/types.ts";
import { systemWorld as world } from "../../src/world.ts";

test("of thirty changes of the catalogue at once, each is planned twice at most", async () => {
  let stored = { ok: true, specs: [], offset: 0 };
  let workers = 0;
  const jobs = {
    list: async () => stored,
    change: async (_kind: string, { basis }: { basis: unknown }) =>
      basis === stored.specs
        ? (stored = { ...stored, specs: [] })
        : { ok: false, code: "precondition_failed" },
    async *transient() {
      const plan = change("", {
        changes: [{ of: "types", name: `T${workers++}`, value: INTEGER }],
      });
      yield { type: "prepared", plan, done: { type: "done" } };
    },
  };
  const { signal } = new AbortController();
  const parts = { jobs, world, signal, confirmCaller() {}, onChanged() {} } as never;
  const runs = Array.from({ length: 30 }, () =>
    new Script(parts, { sql: "CREATE TYPE t AS INT" }).run(),
  );
  // No caller reads on, which must hold up no other.
  await Promise.all(runs.map((run) => run.next()));
  expect(workers).toBeLessThan(60);
});
