// A real Prometheus, promtool and Alertmanager: from the PATH, else Debian's packages unpacked into a temporary folder.

import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../node/cluster-processes.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

type Program = "prometheus" | "promtool" | "prometheus-alertmanager";

/** null: it cannot be had here. */
export function programPath(name: Program): string | null {
  const folder = join(tmpdir(), "rivulet-prometheus");
  const unpacked = join(folder, "usr/bin", name);
  if (Bun.which(name) === null && !existsSync(unpacked)) {
    mkdirSync(folder, { recursive: true });
    spawnSync("apt-get", ["download", "prometheus", "prometheus-alertmanager"], { cwd: folder });
    for (const file of readdirSync(folder).filter((one) => one.endsWith(".deb")))
      spawnSync("dpkg", ["-x", file, "."], { cwd: folder });
  }
  return Bun.which(name) ?? (existsSync(unpacked) ? unpacked : null);
}

/** What it prints, with its exit code where that is not 0. */
export function promtool(args: readonly string[], input = ""): string {
  const ran = spawnSync(programPath("promtool")!, args, { input, encoding: "utf8" });
  return `${ran.stdout}${ran.stderr}${ran.status === 0 ? "" : `exit code ${ran.status}`}`.trim();
}

export interface Server extends Disposable {
  readonly url: string;
}

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [at: number, value: string];
}

/** `jobs`: scrape_configs. `rules`: a rule file. */
export function startPrometheus(jobs: readonly object[], rules = "groups: []"): Promise<Server> {
  const global = { scrape_interval: "5s", evaluation_interval: "5s" };
  const config = JSON.stringify({ global, scrape_configs: jobs, rule_files: ["rules.yml"] });
  return startServer("prometheus", { "prometheus.yml": config, "rules.yml": rules }, []);
}

/** One that passes everything on to a webhook at once. */
export function startAlertmanager(url: string): Promise<Server> {
  const route = { receiver: "hook", group_wait: "0s", group_interval: "1s" };
  const config = { route, receivers: [{ name: "hook", webhook_configs: [{ url }] }] };
  const files = { "alertmanager.yml": JSON.stringify(config) };
  const args = ["--cluster.listen-address=", "--storage.path=data"];
  return startServer("prometheus-alertmanager", files, args);
}

export async function query({ url }: Server, promql: string): Promise<readonly Series[]> {
  const response = await fetch(`${url}/api/v1/query?query=${encodeURIComponent(promql)}`);
  const told = (await response.json()) as { error?: string; data: { result: Series[] } };
  if (told.error !== undefined) throw new Error(`${promql}: ${told.error}`);
  return told.data.result;
}

/** The first of `files` is its config. */
async function startServer(
  name: Program,
  files: Readonly<Record<string, string>>,
  args: readonly string[],
): Promise<Server> {
  const cwd = mkdtempSync(join(tmpdir(), "rivulet-prometheus-"));
  for (const [file, text] of Object.entries(files)) writeFileSync(join(cwd, file), text);
  const address = `127.0.0.1:${await sparePort()}`;
  const own = [`--config.file=${Object.keys(files)[0]}`, `--web.listen-address=${address}`];
  const data = name === "prometheus" ? ["--storage.tsdb.path=data"] : [];
  const child = spawn(programPath(name)!, [...own, ...data, ...args], { cwd, stdio: "ignore" });
  const end = (): void => {
    child.kill("SIGKILL");
    rmSync(cwd, { recursive: true, force: true });
  };
  process.on("exit", end);
  await until(name, async () => (await fetch(`http://${address}/-/ready`)).ok, 60_000);
  return { url: `http://${address}`, [Symbol.dispose]: end };
}
