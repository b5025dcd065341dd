import { existsSync, mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { FileDisk } from "../../src/journal/file-disk.ts";
import { MemoryDisk } from "../../src/journal/memory-disk.ts";
import { diskChecks } from "./disk-suite.ts";
import { SimulatedDisk } from "./simulated-disk.ts";

// Real files and processes on a machine that others use too.
setDefaultTimeout(20_000);

const inMemory = { memory: () => new MemoryDisk(), simulated: () => new SimulatedDisk({ random }) };
const random = (): number => 0.5;

for (const [kind, open] of Object.entries(inMemory))
  describe(`a ${kind} disk`, () => {
    for (const [name, check] of diskChecks) test(name, () => check(open(), createSlabPool()));
  });

const deno = join(import.meta.dir, "../../node_modules/.bin/deno");
const script = join(import.meta.dir, "file-disk-checks.ts");
const runtimes = {
  Bun: [process.execPath, script],
  Deno: [deno, "run", "-A", "--no-lock", script],
};

describe("a disk of real files", () => {
  for (const [runtime, command] of Object.entries(runtimes))
    test.skipIf(!existsSync(command[0]))(`does the same on ${runtime}`, async () => {
      const child = Bun.spawn(command, { stdout: "pipe", stderr: "pipe" });
      const lines = (await new Response(child.stdout).text()).trim().split("\n");
      expect(lines).toEqual(diskChecks.map(([name]) => `ok ${name}`));
    });

  test.each([
    [[0], 1],
    [[4], 1],
    [[4, 40], 10],
    [[40, 4], 10],
    [[400], 16],
  ])(
    "keeps a quarter as much ballast as it holds, and some at least: of %j MiB, %d",
    async (sizes, wanted) => {
      const dir = mkdtempSync(join(tmpdir(), "rivulet-ballast-"));
      const disk = new FileDisk({ dir, slabs: createSlabPool() });
      try {
        writeFileSync(join(dir, "data"), "");
        for (const size of sizes) {
          truncateSync(join(dir, "data"), size * 2 ** 20);
          await disk.space();
        }
        const kept = () => statSync(join(dir, "ballast"), { throwIfNoEntry: false })?.size ?? 0;
        // It is written behind the answer.
        for (const end = Date.now() + 10_000; kept() < wanted * 2 ** 20 && Date.now() < end;)
          await disk.list();
        await disk.close();
        expect(kept() / 2 ** 20).toBe(wanted);
      } finally {
        await disk.close();
        rmSync(dir, { recursive: true });
      }
    },
  );

  test("does not compare each piece of a flush with all before it", async () => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-pieces-"));
    const disk = new FileDisk({ dir, slabs: createSlabPool() });
    try {
      await disk.create("x");
      const pieces = Array.from({ length: 1_000 }, (_, i) => Uint8Array.of(i));
      pieces.push(pieces[7]);
      const searches = (["indexOf", "lastIndexOf", "includes", "findIndex"] as const).map((verb) =>
        spyOn(Array.prototype, verb),
      );
      // The message is made before this returns.
      const appended = disk.append({ file: "x", position: 0, pieces, sync: false });
      const searched = searches.map(({ mock }) => mock.calls.length);
      for (const search of searches) search.mockRestore();
      await appended;
      expect(Math.max(...searched)).toBeLessThan(10);
      expect([...(await disk.read("x", 0, 2_000))]).toEqual(pieces.map(([byte]) => byte));
    } finally {
      await disk.close();
      rmSync(dir, { recursive: true });
    }
  });

  test.each([1_200, 1_201])("counts a flat file once beside %d copies of states", async (count) => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-space-"));
    const disk = new FileDisk({ dir, slabs: createSlabPool() });
    try {
      for (let i = 0; i < count; i++) writeFileSync(join(dir, `state-copy-${i}-5`), "x");
      writeFileSync(join(dir, "wal-0000000001"), new Uint8Array(1_000_000));
      expect((await disk.space()).usedBytes).toBeWithin(1_001_000, 1_001_400);
    } finally {
      await disk.close();
      rmSync(dir, { recursive: true });
    }
  });
});

describe("a simulated disk at a crash", () => {
  const bytes = new Uint8Array(4_096).fill(7);

  async function crashed(sync: boolean, kind: "process" | "power"): Promise<Uint8Array> {
    let seed = 1;
    const disk = new SimulatedDisk({
      random: () => (seed = (seed * 16_807) % 2_147_483_647) / 2 ** 31,
    });
    await disk.create("x");
    await disk.append({ file: "x", position: 0, pieces: [bytes], sync });
    return disk.crash(kind).read("x", 0, 5_000);
  }

  test("keeps what was synced, and what the operating system had when the process alone died", async () => {
    expect(Buffer.compare(await crashed(true, "power"), bytes)).toBe(0);
    expect(Buffer.compare(await crashed(false, "process"), bytes)).toBe(0);
  });

  test("tears what was not synced when the power goes", async () => {
    const found = await crashed(false, "power");
    expect(Buffer.compare(found, bytes)).not.toBe(0);
    expect(found.every((byte) => byte === 0 || byte === 7)).toBe(true);
  });
});
