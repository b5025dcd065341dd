// `rivulet start --nodes N`: this process starts the nodes of one machine, and starts again what dies.
//
// Promise: members start together, for they wait for each other; new ones one after the other. The nodes stop with this
// process, even at kill -9: each watches its standard input. Left to others: their flags and folders (machine-nodes.ts).

import { spawn, type ChildProcess } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";
import { MessageChannel } from "node:worker_threads";
import type { Log } from "../node/logs.ts";
import { stopWish } from "../node/process.ts";
import { ownCommand } from "../program-files.ts";
import { systemWorld as world, type Timer } from "../world.ts";
import type { Invocation } from "./commands.ts";
import { MachineNodes } from "./machine-nodes.ts";

/** Before a restart, ms: doubled each time, until a node has lived for the longest of them. */
const pauseMs = { first: 250, max: 30_000 } as const;

interface Parts extends Invocation {
  readonly log: Log;
  readonly format: "pretty" | "json";
}

/** The exit code: 0 after a stop; a node's own where no member comes up, or a new one does not. */
export async function startMachine(parts: Parts): Promise<number> {
  const machine = new MachineNodes(parts);
  const nodes = machine.numbers.map((n) => new SupervisedNode(parts, machine, n));
  const { tlsCert, peerTlsCert, clientCa } = parts.options;
  const reload = (): void => nodes.forEach((node) => node.reload());
  const wish = stopWish(
    world,
    parts.log,
    (tlsCert ?? peerTlsCert ?? clientCa) === null ? undefined : reload,
  );
  // The world's timers do not keep a process alive, and all nodes may be waiting for their restart.
  const { port1 } = new MessageChannel();
  port1.on("message", () => undefined);
  const code = await Promise.race([startAll(nodes), wish.then(() => 0)]);
  if (code === 0) await wish;
  await Promise.all(nodes.map((node) => node.stop()));
  port1.close();
  return code;
}

async function startAll(nodes: readonly SupervisedNode[]): Promise<number> {
  const members = nodes.filter(({ wasMember }) => wasMember);
  const codes = await Promise.all(members.map((node) => node.start()));
  if (codes.length > 0 && !codes.includes(0)) return codes[0];
  for (const node of nodes) {
    const code = node.wasMember ? 0 : await node.start();
    if (code !== 0) return code;
  }
  return 0;
}

class SupervisedNode {
  readonly wasMember: boolean;
  readonly #parts: Parts;
  readonly #machine: MachineNodes;
  readonly #n: number;
  #child: ChildProcess | null = null;
  #ended: Promise<unknown> = Promise.resolve();
  #restart: Timer | null = null;
  #pauseMs: number = pauseMs.first;
  #isStopped = false;

  constructor(parts: Parts, machine: MachineNodes, n: number) {
    this.#parts = parts;
    this.#machine = machine;
    this.#n = n;
    this.wasMember = machine.isMember(n);
  }

  /** 0 when it is ready, else the code with which it ended. */
  start(): Promise<number> {
    if (this.#isStopped) return Promise.resolve(0);
    const { options, terminal, format } = this.#parts;
    const flags = [...this.#machine.flags(this.#n), `--log-format=${format}`];
    const env = { ...process.env, RIVULET_LAUNCHER_PIPE: "0" };
    const child = spawn(...ownCommand([...process.argv.slice(2), ...flags]), { env });
    this.#child = child;
    const began = world.monotonic();
    createInterface(child.stderr).on("line", (line) => terminal.say(this.#labelled(line)));
    // A person needs the first steps once; the log says where the others are.
    const isShown = options.json || (this.#n === 1 && this.#restart === null);
    child.stdout.on(
      "data",
      (bytes) => isShown && void terminal.out(String(bytes)).catch(() => undefined),
    );
    const ready = new Promise<number>(
      (resolve) => void child.stdout.once("data", () => resolve(0)),
    );
    const ended = new Promise<number>((resolve) => {
      child.once("error", () => resolve(1));
      child.once("close", (code) => resolve(code || 1));
    });
    this.#ended = ended.then(() => this.#startLater(world.monotonic() - began));
    return Promise.race([ready, ended]);
  }

  reload(): void {
    this.#child?.kill("SIGHUP");
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#restart?.cancel();
    this.#child?.kill("SIGTERM");
    await this.#ended;
  }

  #startLater(livedMs: number): void {
    if (this.#isStopped) return;
    if (livedMs > pauseMs.max) this.#pauseMs = pauseMs.first;
    this.#restart = world.setTimer(this.#pauseMs, () => {
      const by = this.#child?.signalCode ?? this.#child?.exitCode;
      this.#parts.log.write("warn", "A node has ended, and is started again", {
        folder: this.#n,
        by,
      });
      void this.start();
    });
    this.#pauseMs = Math.min(2 * this.#pauseMs, pauseMs.max);
  }

  #labelled(line: string): string {
    return line.startsWith('{"') ? `{"folder":${this.#n},${line.slice(1)}` : `[${this.#n}] ${line}`;
  }
}
