// A database server as a process of one test's own: a temporary folder, a port of 127.0.0.1, and the faults that a test does to it.

import { chmodSync, closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { $ } from "bun";
import { sparePort } from "../../../src/testing/spare-port.ts";

export interface Place {
  readonly folder: string;
  readonly port: number;
}

export interface ServerOptions extends Place {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Rejects until the server takes requests. */
  readonly probe: () => Promise<unknown>;
}

const readyMsMax = 180_000;

/** Put before a command: databases refuse to run as root. It replaces itself, so the process is the server's. */
export const unprivileged: readonly string[] =
  process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];

// Or a test that is interrupted would leave its servers running.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

/** A new folder that the unprivileged user may write, and a free port. */
export async function newPlace(name: string): Promise<Place> {
  const folder = mkdtempSync(join(tmpdir(), `rivulet-${name}-`));
  chmodSync(folder, 0o777);
  return { folder, port: await sparePort() };
}

export class ServerProcess implements AsyncDisposable {
  readonly host = "127.0.0.1";
  readonly port: number;
  readonly folder: string;
  readonly #options: ServerOptions;
  #child: Bun.Subprocess | null = null;

  constructor(options: ServerOptions) {
    this.#options = options;
    this.port = options.port;
    this.folder = options.folder;
    process.once("exit", () => {
      this.#signal("SIGKILL");
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
    });
  }

  /** Resolves when it takes requests; after kill(), with the data that it had. */
  async start(): Promise<this> {
    const { command, env, probe } = this.#options;
    const file = join(this.folder, "server.log");
    const log = openSync(file, "a");
    const child = Bun.spawn([...command], {
      cwd: this.folder,
      env: { ...process.env, ...env },
      stdio: ["ignore", log, log],
    });
    child.unref();
    closeSync(log);
    this.#child = child;
    const end = performance.now() + readyMsMax;
    while (child.exitCode === null && performance.now() < end) {
      if (
        await probe().then(
          () => true,
          () => false,
        )
      )
        return this;
      await Bun.sleep(100);
    }
    throw new Error(
      `${command.join(" ")} did not start:\n${readFileSync(file, "utf8").slice(-2_000)}`,
    );
  }

  /** kill -9 of the server and its children. */
  async kill(): Promise<void> {
    const pids = this.#signal("SIGKILL");
    await this.#child?.exited;
    this.#child = null;
    // PostgreSQL does not start while a child of the former server holds its shared memory.
    while (pids.some(isRunning)) await Bun.sleep(20);
  }

  pause(): void {
    this.#signal("SIGSTOP");
  }

  resume(): void {
    this.#signal("SIGCONT");
  }

  /** Copies its folder, as a disk's snapshot does. The result puts that back and starts it again. */
  async backUp(): Promise<() => Promise<this>> {
    const copy = `${this.folder}.copy`;
    process.once("exit", () => rmSync(copy, { recursive: true, force: true }));
    this.pause();
    await $`cp -a ${this.folder} ${copy}`;
    this.resume();
    return async () => {
      await this.stop();
      await $`mv ${copy} ${this.folder}`;
      return await this.start();
    };
  }

  /** Ends it and removes its folder. */
  async stop(): Promise<void> {
    await this.kill();
    await $`rm -rf ${this.folder}`.nothrow().quiet();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Returns to whom. */
  #signal(signal: NodeJS.Signals): number[] {
    if (this.#child === null || this.#child.exitCode !== null) return [];
    const { pid } = this.#child;
    // So that it starts no child while they are listed.
    this.#child.kill("SIGSTOP");
    const children = Bun.spawnSync(["pgrep", "-P", String(pid)]).stdout.toString();
    const pids = [...children.split("\n").filter(Boolean).map(Number), pid];
    Bun.spawnSync(["sh", "-c", `kill -s ${signal.slice(3)} ${pids.join(" ")}`]);
    return pids;
  }
}

function isRunning(pid: number): boolean {
  const state = Bun.spawnSync(["ps", "-o", "stat=", "-p", String(pid)]).stdout.toString();
  return state !== "" && !state.startsWith("Z");
}
