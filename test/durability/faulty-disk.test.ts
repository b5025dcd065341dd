// A real node on a disk that fills up, and on a disk whose sync fails. What was acknowledged stays readable, the
// writer's caller and /readyz are told, and a full disk is left again by making room.
//
// A full disk is a small tmpfs (needs root); a failing sync is injected by strace into the running process. Where the
// machine offers neither, the tests say that they are skipped.

import { describe, expect, test } from "bun:test";
import { spawn, spawnSync } from "node:child_process";
import { mkdtemp, rm, statfs, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNodeProcess, type NodeProcess } from "./node-process.ts";

const mebibyte = 1024 * 1024;
const topic = "faulty";
const canMount = process.platform === "linux" && process.getuid?.() === 0;
const canInject = process.platform === "linux" && spawnSync("strace", ["-V"]).status === 0;
if (!canMount) console.log("full disk: skipped, it needs root for a tmpfs");
if (!canInject) console.log("failing sync: skipped, strace is not installed");

interface Answer {
  readonly status: number;
  readonly body: {
    readonly code?: string;
    readonly sideEffects?: string;
    readonly receipts?: readonly { readonly offset: number }[];
  };
}

async function call(url: string, path: string, init: RequestInit = {}): Promise<Answer> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${url}${path}`, { ...init, headers });
  const text = await response.text();
  return { status: response.status, body: text === "" ? {} : (JSON.parse(text) as Answer["body"]) };
}

const write = (url: string, value: string) =>
  call(url, `/v1/topics/${topic}/partitions/0/records`, {
    method: "POST",
    body: JSON.stringify({ records: [{ value }] }),
  });

async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 20_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`Waited 20 s in vain until ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
}

const readyStatus = async (url: string) => (await fetch(`${url}/readyz`)).status;

/** Every acknowledged value is at its offset. */
async function expectReadable(url: string, acknowledged: ReadonlyMap<number, string>) {
  for (const [offset, value] of acknowledged) {
    const path = `/v1/topics/${topic}/partitions/0/records?offset=${offset}&maxRecords=1`;
    const response = await fetch(`${url}${path}`);
    expect(response.status).toBe(200);
    const { records } = (await response.json()) as { records: { offset: number; value: string }[] };
    expect(records[0].offset).toBe(offset);
    expect(records[0].value === value).toBe(true);
  }
}

/** Writes until a write is refused; what was acknowledged goes into the map. */
async function writeUntilRefused(
  node: NodeProcess,
  acknowledged: Map<number, string>,
): Promise<Answer> {
  for (let n = 0; n < 400; n++) {
    const value = `${acknowledged.size}:`.padEnd(mebibyte / 2, "v");
    const answer = await write(node.url, value);
    if (answer.status !== 200) return answer;
    acknowledged.set(answer.body.receipts?.[0].offset ?? -1, value);
  }
  throw new Error("400 writes went through and the disk never filled");
}

describe.skipIf(!canMount)("a disk that fills up", () => {
  test("appends are refused with 507, reads go on, room makes it writable again", async () => {
    const folder = await mkdtemp(join(tmpdir(), "rivulet-full-"));
    const filler = join(folder, "filler");
    expect(spawnSync("mount", ["-t", "tmpfs", "-o", "size=400m", "tmpfs", folder]).status).toBe(0);
    try {
      const data = join(folder, "data");
      const acknowledged = new Map<number, string>();
      await using node = await startNodeProcess({ data });
      expect((await call(node.url, "/v1/topics", newTopic())).status).toBe(201);
      // A fast writer passes the reserve by 40 MiB before the node notices: removing this must free more than that.
      await writeFile(filler, new Uint8Array(120 * mebibyte));
      const refused = await writeUntilRefused(node, acknowledged);
      expect(refused.status).toBe(507);
      expect(acknowledged.size).toBeGreaterThan(10);
      expect(await readyStatus(node.url)).toBe(503);
      await expectReadable(node.url, acknowledged);

      // Retention can still free the disk: the log start moves although others have filled it to its last byte.
      const { bavail, bsize } = await statfs(folder);
      await writeFile(`${filler}-2`, new Uint8Array(bavail * bsize)).catch(() => undefined);
      const half = Math.floor(acknowledged.size / 2);
      const path = `/v1/topics/${topic}/partitions/0/records?before=${half}`;
      // The first try may meet the full disk: it makes the room for the next.
      const isDeleted = async () =>
        (await call(node.url, path, { method: "DELETE" })).status === 200;
      await waitFor("records are deleted", isDeleted);
      for (const offset of [...acknowledged.keys()].filter((one) => one < half)) {
        acknowledged.delete(offset);
      }

      await rm(filler);
      await rm(`${filler}-2`);
      await waitFor("the node is ready again", async () => (await readyStatus(node.url)) === 200);
      const again = await write(node.url, "there is room");
      expect(again.status).toBe(200);
      acknowledged.set(again.body.receipts?.[0].offset ?? -1, "there is room");
      await node.killHard();
      await using next = await startNodeProcess({ data });
      await expectReadable(next.url, acknowledged);
    } finally {
      spawnSync("umount", ["-l", folder]);
      await rm(folder, { recursive: true, force: true });
    }
  }, 60_000);
});

describe.skipIf(!canInject)("a disk whose sync fails", () => {
  test("the writer hears sideEffects unknown, the node is not ready, a restart heals", async () => {
    const data = await mkdtemp(join(tmpdir(), "rivulet-eio-"));
    try {
      const acknowledged = new Map<number, string>();
      await using node = await startNodeProcess({ data });
      expect((await call(node.url, "/v1/topics", newTopic())).status).toBe(201);
      for (const value of ["one", "two", "three"]) {
        const { body } = await write(node.url, value);
        acknowledged.set(body.receipts?.[0].offset ?? -1, value);
      }
      const failed = await writeWithFailingSync(node);
      expect(failed.status).toBe(507);
      expect(failed.body.sideEffects).toBe("unknown");
      expect(await readyStatus(node.url)).toBe(503);
      await expectReadable(node.url, acknowledged);
      // Never retried: the disk works again, but what it holds is not known until a restart.
      expect((await write(node.url, "refused")).status).toBe(507);
      await node.killHard();

      await using next = await startNodeProcess({ data });
      await expectReadable(next.url, acknowledged);
      expect((await write(next.url, "after")).status).toBe(200);
    } finally {
      await rm(data, { recursive: true, force: true });
    }
  }, 60_000);
});

function newTopic(): RequestInit {
  return { method: "POST", body: JSON.stringify({ name: topic, partitions: 1 }) };
}

/** One write while every sync of the process answers EIO, that of a write to the journal included. */
async function writeWithFailingSync(node: NodeProcess): Promise<Answer> {
  const calls = "fsync,fdatasync,pwritev";
  const inject = ["-e", `trace=${calls}`, "-e", `inject=${calls}:error=EIO`];
  const strace = spawn("strace", ["-f", "-p", String(node.pid), ...inject], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let said = "";
  strace.stderr.setEncoding("utf8");
  strace.stderr.on("data", (chunk: string) => (said += chunk));
  try {
    await waitFor("strace is attached", async () => said.includes("attached"));
    return await write(node.url, "this write meets a failing sync");
  } finally {
    strace.kill("SIGINT");
    await new Promise((resolve) => strace.once("exit", resolve));
  }
}
