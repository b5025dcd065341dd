// `rivulet start --nodes`, with real processes.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runLine } from "../cli/memory-terminal.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { until } from "./cluster-processes.ts";

const main = join(import.meta.dir, "../../src/main.ts");
const data = mkdtempSync(join(tmpdir(), "rivulet-machine-"));
afterAll(() => rmSync(data, { recursive: true, force: true, maxRetries: 5 }));

const pidOf = (n: number): number =>
  (JSON.parse(readFileSync(join(data, `${n}`, "lock.json"), "utf8")) as { pid: number }).pid;

test("two nodes are one machine, come back when both are killed, and end with their parent", async () => {
  const port = await sparePort(6);
  const urls = [port, port + 1].map((one) => `http://127.0.0.1:${one}`);
  const flags =
    `--nodes 2 --machine m --kafka off --registry :${port + 4} --http :${port} --peer :${port + 2}`.split(
      " ",
    );
  await using parent = Bun.spawn([process.execPath, main, "start", "--data", data, ...flags], {
    env: { ...process.env, FLY_REGION: "fra" },
    stdio: ["ignore", "ignore", "ignore"],
  });
  const statuses = () =>
    Promise.all(
      urls.map((url) =>
        fetch(`${url}/readyz`).then(
          ({ status }) => status,
          () => 0,
        ),
      ),
    );
  const untilAll = (status: number) =>
    until(
      `status ${status}`,
      async () => (await statuses()).every((one) => one === status),
      60_000,
    );
  await untilAll(200);

  const ask = (line: string) => runLine(`${line} --url ${urls[1]}`);
  expect((await ask("cluster placement --set placement.only=fra")).out).toMatch(
    /only +fra\n[^]*m +fra +1, 2/,
  );
  expect((await ask("topics create t --replication-factor 2")).err).toContain("has 1 machine");
  expect((await runLine(`start --data ${data}`)).err).toContain("start them with --nodes");

  const pids = [1, 2].map(pidOf);
  for (const pid of pids) process.kill(pid, "SIGKILL");
  await until("new processes", async () => [1, 2].every((n) => !pids.includes(pidOf(n))), 60_000);
  await untilAll(200);
  parent.kill("SIGKILL");
  await untilAll(0);
}, 180_000);

test.each([
  ["--nodes 11", "7480 to 7490: give --peer another one"],
  ["--nodes 2 --http :0", "must be 1 to 65534"],
  ["--peer :1 --machine a/b", "--machine must have"],
])("start %s is refused", async (flags, why) => {
  expect((await runLine(`start --data ${data}/none ${flags}`)).err).toContain(why);
});
