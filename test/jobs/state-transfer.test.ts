// A state folder on its way to the next node.

import { expect, test } from "bun:test";
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { copyFolder, readPiece } from "../../src/jobs/state-transfer.ts";
import { startCluster } from "../../src/testing/index.ts";
import { eventually, scratchFolder } from "../connect/rest.ts";
import { orders, revenue, sqlAt } from "../sql/node-sql.ts";

test("a folder arrives whole or not at all, and never over one that has files", async () => {
  using scratch = scratchFolder();
  const [from, to] = ["from", "to"].map((name) => join(scratch.path, name));
  const bytes = Buffer.alloc(600_000, "abcdefg");
  mkdirSync(from);
  writeFileSync(join(from, "a.db"), bytes);
  writeFileSync(join(from, "empty"), "");
  const disturbed = copyFolder(to, (wanted) => {
    if (wanted !== null && wanted.offset > 0) appendFileSync(join(from, "empty"), "x");
    return readPiece(from, wanted);
  });
  expect(await disturbed.catch(String)).toContain("changed");
  expect(readdirSync(scratch.path)).toEqual(["from"]);
  await copyFolder(to, (wanted) => readPiece(from, wanted));
  expect(readFileSync(join(to, "a.db")).equals(bytes)).toBe(true);
  await copyFolder(to, () => Promise.reject(new Error("Nothing is to be asked")));
});

test("a read that comes back short leaves no gap in the copy, and an empty one fails it", async () => {
  using scratch = scratchFolder();
  const [from, to] = ["from", "to"].map((name) => join(scratch.path, name));
  const bytes = Buffer.alloc(600_000, "abcdefg");
  mkdirSync(from);
  writeFileSync(join(from, "a.db"), bytes);
  const copyIn = (charsMax: number) =>
    copyFolder(to, async (wanted) => {
      const { files, base64 } = await readPiece(from, wanted);
      return { files, base64: base64.slice(0, charsMax) };
    });
  expect(await copyIn(0).then(() => "copied", String)).toContain("changed");
  await copyIn(65_536);
  expect(readFileSync(join(to, "a.db")).equals(bytes)).toBe(true);
});

test("a query that leaves a node goes on from that node's file, without reading its changelog", async () => {
  await using cluster = await startCluster();
  const sql = sqlAt(cluster.node(1).url);
  const rows = Array.from({ length: 50 }, (_, at) => `('c${at}', 1)`);
  await sql.rows(`${orders} ${revenue} INSERT INTO orders VALUES ${rows.join()}`);
  await sql.until("SELECT SUM(total) FROM revenue", [[50]]);
  const [[id, , , owner]] = await sql.rows("SHOW QUERIES");
  const left = await cluster.node(1).fetch(`/v1/cluster/nodes/${String(owner)}/maintenance`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ mode: "restart" }),
  });
  expect(await left.text()).not.toContain("problems/");
  await eventually(
    () => sql.rows("SHOW QUERIES"),
    ([[, state, , node, records]]) => state === "RUNNING" && node !== owner && records !== null,
  );
  await sql.rows("INSERT INTO orders VALUES ('c0', 1)");
  await sql.until("SELECT SUM(total) FROM revenue", [[51]]);
  const jobs = await cluster.node(1).running!.jobs();
  expect(await jobs.status({ kind: "sql", name: `queries/${String(id)}` })).toMatchObject({
    tasks: [{ report: { restored: 0 } }],
  });
}, 120_000);
