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

test("a live table keeps the screen's last column, and marks a row that is cut", async () => {
  let text = "";
  const out = async (part: unknown) => void (text += String(part));
  const size = { columns: 5, rows: 24 };
  const screen = new SqlScreen({ ...systemTerminal(), out, say() {}, screen: () => size });
  await screen.show({ statement: "", columns: [{ name: "N", type: "BIGINT" }], live: "stream" });
  await screen.show({ row: [12_345] });
  await screen.show({ row: [1_234_567] });
  await screen.show({ done: true, count: 2 });
  // Behind a full line the cursor stays on its last character, which an erasure would take.
  expect(text).toContain("\x1b[K12345\n\x1b[K1234…\n");
});
