// The tables that `rivulet sql` prints.

import { expect, test } from "bun:test";
import { SqlScreen } from "../../src/cli/sql-screen.ts";
import { systemTerminal } from "../../src/cli/terminal.ts";

test("a table shows times as SQL reads them, also in a deleted row", async () => {
  let text = "";
  const out = async (part: unknown) => void (text += String(part));
  const screen = new SqlScreen({ ...systemTerminal(), out, say() {} });
  const columns = ["TIMESTAMP", "DATE", "TIME", "BIGINT"].map((type) => ({ name: type, type }));
  await screen.show({ statement: "", columns });
  await screen.show({ row: [1, 1, null, 1], deleted: true });
  await screen.show({ done: true, count: 1 });
  expect(text).toMatch(/^1970-01-01T00:00:00.001Z +1970-01-02 +null +1 +\(deleted\)$/m);
});
