// rivulet demo as a process: its groups are where their stories say, and the commands that it suggests work.

import { expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { poisonPill } from "../../src/demo/shop.ts";

const rivulet = (...args: string[]) =>
  Bun.spawn([process.execPath, join(import.meta.dirname, "../../src/main.ts"), ...args]);

test("rivulet demo runs a shop whose groups are behind, until it is interrupted", async () => {
  await using demo = rivulet("demo", "--http", "127.0.0.1:0", "--json");
  const { value } = await demo.stdout.getReader().read();
  const { urls } = JSON.parse(new TextDecoder().decode(value)) as { urls: string[] };
  const client = connect(urls[2]);

  const live = client.consume("orders", { where: "key:c-1042" });
  for (let i = 0; i < 8; i += 1) expect((await live.next()).value?.toJSON().key).toBe("c-1042");
  await live.return();

  const groups = await Array.fromAsync(client.admin.listGroups());
  expect(groups.map(({ name, members, lagMs }) => [name, members, lagMs! > 600_000])).toEqual([
    ["billing", 3, false],
    ["ledger-replay", 1, true],
    ["mailer", 1, true],
    ["search-indexer", 1, false],
    ["warehouse-sync", 0, true],
  ]);
  const { samples } = await client.admin.lagHistory("billing");
  expect(samples.length).toBeGreaterThan(50);
  expect(samples.at(-1)!.lagMs! - samples[0].lagMs!).toBeGreaterThan(100_000);
  const [{ written }] = (await client.admin.stats({ topics: ["orders"] })).items;
  expect(written.records.slice(0, 400).filter((count) => count > 4 && count < 16)).toHaveLength(
    400,
  );
  expect(Math.max(...written.records)).toBeLessThan(1_000);
  const [{ offset }] = (await client.admin.describeGroup("mailer")).partitions;
  const where = `offset:${offset}`;
  const search = rivulet(
    "consume",
    "mail.outbox",
    "--until-end",
    "--where",
    where,
    "--url",
    urls[1],
  );
  expect(await new Response(search.stdout).text()).toBe(`${poisonPill.record.value}\n`);

  const page = await Bun.file(join(import.meta.dirname, "../../edge/console/pages/sql.tsx")).text();
  const sql = /const example = `([^`]*);`/.exec(page)![1] + " LIMIT 1;";
  const headers = { "content-type": "application/json" };
  const ran = await fetch(`${urls[0]}/v1/sql`, {
    method: "POST",
    headers,
    body: JSON.stringify({ sql }),
  });
  expect(await ran.text()).toContain('{"row":["c-');

  demo.kill("SIGINT");
  expect(await demo.exited).toBe(0);
}, 240_000);
