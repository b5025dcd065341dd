// Real nodes and real processes of an app are killed, paused and moved under load; then the books must be exact.
//
//   bun test/streams/runtime/kills.ts [--seconds 90] [--seed 1] [--shards 1] [--views-only] [--deployed]
//
// It compares each account's sum, count, minimum and maximum at every node, and that each transfer has one receipt. With one
// shard also the bank test: every total that was committed, and every state that a live tail showed, sums to 0.

import { strict as assert } from "node:assert";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connect } from "../../../edge/client/client.ts";
import { loopback } from "../../nemesis/network.ts";
import { startCluster } from "../../nemesis/processes.ts";
import { Stream } from "../../world/random.ts";
import { balancesAfter, transferOf, type Account, type Transfer } from "./bank.ts";
import { LiveView } from "./live-view.ts";
import { readAll, until } from "./rig.ts";

const { values: given } = parseArgs({
  options: {
    seconds: { type: "string", default: "90" },
    seed: { type: "string", default: "1" },
    shards: { type: "string", default: "1" },
    "views-only": { type: "boolean", default: false },
    deployed: { type: "boolean", default: false },
  },
});
const [faults, load] = ["faults", "load"].map((concern) => new Stream(Number(given.seed), concern));
const appFile = join(import.meta.dirname, "ledger-app.ts");
const folder = mkdtempSync(join(tmpdir(), "rivulet-kills-"));
// The nodes and the processes inherit them.
process.env["LEDGER_SHARDS"] = given.shards;
process.env["LEDGER_OUTPUTS"] = given["views-only"] ? "no" : "yes";

const cluster = await startCluster({ network: loopback, count: 3, args: ["--allow-deploy"] });
const urls = cluster.nodes.map(({ url }) => url);
const env = { ...process.env, RIVULET_URL: urls.join() };
const client = connect(urls, { attemptMsMax: 3_000 });
const transfers: Transfer[] = [];
const done = new Map<string, number>();
let [owner, struck] = [0, 0];
const processes = given.deployed ? [] : [0, 1, 2].map(spawn);
let isLoading = true;

try {
  await client.admin.ensureTopic("transfers", { partitions: 4 });
  if (given.deployed) await deploy();
  const sums = { seen: 0, wrong: 0 };
  await using live = new LiveView<Account>({
    url: () => `${urls[Math.floor(Math.random() * 3)]}/v1/views/balances/tail`,
    onWhole(rows) {
      sums.seen += 1;
      if (rows.reduce((all, { sum }) => all + sum, 0) !== 0) sums.wrong += 1;
    },
  });
  const loading = send();
  for (const end = Date.now() + 1_000 * Number(given.seconds); Date.now() < end;) {
    // Each fault meets an app at work.
    const [before, began] = [sums.seen, Date.now()];
    await until("the app to go on", () => sums.seen >= before + 10, 90_000);
    console.log(`   at work after ${Date.now() - began} ms more`);
    await Bun.sleep(faults.between(0, 1_500));
    await strike();
  }
  isLoading = false;
  await loading;
  console.log(
    `${transfers.length} transfers; ${[...done].map(([fault, times]) => `${times} x ${fault}`).join(", ")}`,
  );
  await check(live);
  console.log(
    `The live tail showed ${sums.seen} states, ${sums.wrong} of them with a sum other than 0`,
  );
  if (given.shards === "1") assert.equal(sums.wrong, 0);
  assert.ok(
    processes.every(({ exitCode }) => exitCode === null),
    "A process of the app has ended by itself",
  );
  console.log("Exact");
} finally {
  isLoading = false;
  for (const one of processes) one.kill("SIGKILL");
  await Promise.all(processes.map(({ exited }) => exited));
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
}

function spawn(place: number) {
  const cwd = join(folder, String(place));
  mkdirSync(cwd, { recursive: true });
  const child = Bun.spawn([process.execPath, appFile], { cwd, env, stderr: "pipe" });
  const write = (bytes: Uint8Array): void => {
    const text = Buffer.from(bytes).toString().trimEnd();
    if (text.includes("Running")) owner = place;
    console.log(text.replaceAll(/^/gm, `   ${place} `));
  };
  void child.stderr.pipeTo(new WritableStream({ write }));
  return child;
}

async function deploy(): Promise<void> {
  const main = join(import.meta.dirname, "../../../src/main.ts");
  assert.equal(
    await Bun.spawn([process.execPath, main, "apps", "deploy", appFile], { env, stdout: "inherit" })
      .exited,
    0,
  );
}

async function send(): Promise<void> {
  for (;;) {
    const fresh = Array.from({ length: 100 }, (_, at) =>
      transferOf(transfers.length + at, () => load.next(), 2_000),
    );
    await client.send(
      "transfers",
      fresh.map((value) => ({ key: String(value.id), value })),
    );
    transfers.push(...fresh);
    if (!isLoading) return;
    await Bun.sleep(50);
  }
}

/** The faults take turns. Those of the app strike the process that has last begun to own a shard. */
async function strike(): Promise<void> {
  const [node, place] = [faults.pick(cluster.nodes), owner];
  const replace = async (signal: NodeJS.Signals, isWiped: boolean): Promise<void> => {
    assert.equal(processes[place].exitCode, null, "A process of the app has ended by itself");
    processes[place].kill(signal);
    await processes[place].exited;
    if (isWiped) rmSync(join(folder, String(place)), { recursive: true });
    processes[place] = spawn(place);
  };
  const ofNodes = {
    "node killed": () =>
      node
        .kill()
        .then(() => Bun.sleep(2_000))
        .then(() => (node.start(), cluster.untilReady())),
    "node paused": () => (
      node.pause(),
      Bun.sleep(given.deployed ? 12_000 : 4_000).then(() => node.resume())
    ),
  };
  const ofProcesses = {
    "app killed": () => replace("SIGKILL", false),
    "app killed, its disk lost": () => replace("SIGKILL", true),
    "app stopped in order": () => replace("SIGTERM", false),
    "app paused beyond its session": async () => {
      processes[place].kill("SIGSTOP");
      await Bun.sleep(9_000);
      processes[place].kill("SIGCONT");
    },
  };
  const all = Object.entries({
    ...ofNodes,
    ...(given.deployed ? { "deployed again": deploy } : ofProcesses),
  });
  const [name, fault] = all[(Number(given.seed) + struck++) % all.length];
  console.log(`-- ${name}`);
  done.set(name, (done.get(name) ?? 0) + 1);
  await fault();
}

async function check(live: LiveView<Account>): Promise<void> {
  const wanted = balancesAfter(transfers);
  const entries = (): number => live.rows.reduce((all, { count }) => all + count, 0);
  await until("the app to catch up", () => entries() >= 2 * transfers.length, 90_000);
  assert.deepEqual(byKey(live.rows), wanted);
  for (const url of urls) {
    const { rows } = (await (await fetch(`${url}/v1/views/balances?limit=10000`)).json()) as {
      rows: Account[];
    };
    assert.deepEqual(byKey(rows), wanted);
  }
  console.log(
    `${Object.keys(wanted).length} accounts are right at all three nodes, and in the live tail`,
  );
  if (given["views-only"]) return;
  await until("the last total", async () => (await numbersIn("totals")).at(-1) === 0);
  assert.deepEqual(
    (await numbersIn("receipts")).sort((a, b) => a - b),
    transfers.map(({ id }) => id),
  );
  const totals = await numbersIn("totals");
  const wrong = totals.filter((total) => total !== 0).length;
  console.log(
    `One receipt a transfer; ${totals.length} totals were committed, ${wrong} of them other than 0`,
  );
  if (given.shards === "1") assert.equal(wrong, 0);
}

function byKey(rows: readonly Account[]): Record<string, Account> {
  return Object.fromEntries(
    (rows as (Account & { key: string })[]).map(({ key, ...account }) => [key, account]),
  );
}

async function numbersIn(topic: string): Promise<number[]> {
  return (await readAll(client, topic)).map((record) => record.json<number>());
}
