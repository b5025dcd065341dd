// Who is woken by what: real processes under a light load, the rules as they are shipped, each fault in a cluster of its own.
//
//   bun test/monitoring/wakes.ts [STORY ...]        about five minutes; all stories run side by side
//
// Each fault must be one call of the webhook, and its end one more; a real Prometheus with the printed rules must raise the same
// alert and no other. The full disk needs root on Linux, for a small tmpfs.

import { deepStrictEqual } from "node:assert";
import { prometheusRules } from "../../src/monitoring/alerts/prometheus-rules.ts";
import { rules } from "../../src/monitoring/alerts/rules.ts";
import { mountSmallDisk, type SmallDisk } from "../nemesis/small-disk.ts";
import { ClusterProcesses, json, until, untilThreeVoters } from "../node/cluster-processes.ts";
import { programPath, query, startPrometheus } from "./prometheus.ts";
import { Receiver } from "./receiver.ts";

interface Scene {
  readonly cluster: ClusterProcesses;
  readonly disk: SmallDisk | null;
  readonly restart: (at: number) => Promise<void>;
}

interface Story {
  /** null: nobody is woken. */
  readonly wakes: string | null;
  /** Answers what mends it. */
  readonly breaks: (scene: Scene) => Promise<() => Promise<unknown>>;
}

const secondsSince = (at: number): number => Math.round((performance.now() - at) / 1_000);

const post = (url: string, body: object, method = "POST") =>
  fetch(url, {
    method,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(15_000),
  });

const stories: Readonly<Record<string, Story>> = {
  // The first node is the one that would call, and it leads the controller.
  "killed-controller": {
    wakes: "NodeDown",
    async breaks({ cluster, restart }) {
      const [first] = cluster.members;
      deepStrictEqual((await json(`${first.url}/v1/cluster`)).controller.leader, 1);
      await first.process.killHard();
      return () => restart(0);
    },
  },
  "lost-majority": {
    wakes: "MajorityLost",
    async breaks({ cluster, restart }) {
      await Promise.all(cluster.members.slice(0, 2).map(({ process }) => process.killHard()));
      return () => Promise.all([restart(0), restart(1)]);
    },
  },
  "full-disk": {
    wakes: "DiskFull",
    breaks({ disk }) {
      disk!.fill();
      return Promise.resolve(() => Promise.resolve(disk!.free()));
    },
  },
  "stuck-consumer": {
    wakes: "ConsumerBehind",
    async breaks({ cluster: { members } }) {
      const [{ url }] = members;
      // Five minutes are not waited for: the record is that old.
      const records = [{ value: "stuck", timestamp: Date.now() - 300_000 }];
      await post(`${url}/v1/topics/invoices/records`, { records });
      const commit = (offset: number) =>
        post(`${url}/v1/groups/billing/offsets`, {
          offsets: [{ topic: "invoices", partition: 0, offset }],
        });
      const committed = await commit(0);
      deepStrictEqual(committed.status, 200, await committed.text());
      return () => commit(1);
    },
  },
  "rolling-restart": {
    wakes: null,
    async breaks({ cluster, restart }) {
      for (const [at, member] of cluster.members.entries()) {
        const began = performance.now();
        await member.process.stop();
        await Bun.sleep(10_000);
        await restart(at);
        await until("ready", async () => (await fetch(`${member.url}/readyz`)).ok, 60_000);
        console.log(`      node ${at + 1} was away for ${secondsSince(began)} s`);
      }
      return () => Promise.resolve();
    },
  },
};

/** Longer than any page takes to fire: what has not come by then does not come. */
const quietMs = 75_000;
const patienceMs = 240_000;
const hasPrometheus = programPath("prometheus") !== null;

async function tell(name: string, { wakes, breaks }: Story): Promise<string> {
  using receiver = new Receiver();
  using mounts = new DisposableStack();
  await using cluster = new ClusterProcesses();
  const disk = name === "full-disk" ? mountSmallDisk(cluster.folder("data-2")) : null;
  const flags = ["--alert-webhook", receiver.url, "--kafka", "off", "--registry", "off"];
  try {
    for (let n = 0; n < 3; n += 1) await cluster.add(...flags);
    await untilThreeVoters(cluster.members[0].url);
    const urls = cluster.members.map(({ url }) => url);
    await post(`${urls[0]}/v1/topics/orders`, { partitions: 6 }, "PUT");
    mounts.adopt(writeTo(urls), clearInterval);
    const static_configs = [{ targets: urls.map((url) => new URL(url).host) }];
    const jobs = [{ job_name: "rivulet", static_configs }];
    using prometheus = hasPrometheus
      ? await startPrometheus(jobs, prometheusRules(rules, urls[0]))
      : null;
    await Bun.sleep(15_000);
    const restart = (at: number) => cluster.restart(cluster.members[at], ...flags);
    const mend = await breaks({ cluster, disk, restart });
    const brokenAt = performance.now();
    const heard = (calls: number) => () => Promise.resolve(receiver.calls.length >= calls);
    if (wakes !== null) await until("the alert", heard(1), patienceMs);
    const seconds = secondsSince(brokenAt);
    await Bun.sleep(quietMs);
    await mend();
    if (wakes !== null) await until("its end", heard(2), patienceMs);
    await Bun.sleep(15_000);
    const names = wakes === null ? [] : [`Rivulet${wakes}`];
    deepStrictEqual(
      receiver.heard,
      names.flatMap((one) => [`firing ${one}`, `resolved ${one}`]),
    );
    if (prometheus !== null) {
      const raised = await query(prometheus, 'max_over_time(ALERTS{alertstate="firing"}[1h])');
      deepStrictEqual(
        raised.map(({ metric }) => metric["alertname"]),
        names,
      );
    }
    return wakes === null ? "nobody" : `after ${seconds} s: ${receiver.calls[0].text}`;
  } catch (thrown) {
    for (const [at, member] of cluster.members.entries())
      for (const line of member.process.output().match(/^.*(?:alert|lane|peer").*$/gm) ?? [])
        console.log(`      ${name}, node ${at + 1}: ${line}`);
    throw thrown;
  } finally {
    disk?.close();
  }
}

/** Two writes a second, through each node in turn, whatever comes of them. */
function writeTo(urls: readonly string[]) {
  let sent = 0;
  return setInterval(() => {
    const records = [{ key: String(++sent), value: "paid" }];
    post(`${urls[sent % urls.length]}/v1/topics/orders/records`, { records }).catch(() => null);
  }, 500);
}

const asked = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(stories);
if (asked.length > 1) {
  // A process each: filling a disk holds up the others' webhooks, whose calls would be repeated.
  const codes = asked.map(async (name, at) => {
    await Bun.sleep(at * 15_000);
    return await Bun.spawn([process.execPath, import.meta.path, name], { stdout: "inherit" })
      .exited;
  });
  process.exitCode = Math.max(...(await Promise.all(codes)));
} else if (asked[0] === "full-disk" && (process.platform !== "linux" || process.getuid?.() !== 0))
  console.log("SKIPPED full-disk: it needs root on Linux");
else {
  const [name] = asked;
  if (!hasPrometheus) console.log(`SKIPPED of ${name}: Prometheus is not to be had here`);
  try {
    console.log(`ok    ${name}: ${(await tell(name, stories[name])).split("\n")[0]}`);
  } catch (thrown) {
    console.log(`FAIL  ${name}: ${(thrown as Error).message}`);
    process.exitCode = 1;
  }
}
