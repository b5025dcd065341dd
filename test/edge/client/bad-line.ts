// Clients and whole nodes in virtual time, with a line between them that loses, delays and refuses, and nodes that restart.
//
// Promise: one seed, one course of events. A request that is held up may arrive after its sender has given up, as behind a proxy.

import { Client } from "../../../edge/client/client.ts";
import { pause, type Environment } from "../../../edge/client/environment.ts";
import { createDoor, type Door } from "../web-door.ts";
// Loading them takes real time, in which virtual time would run on.
import "../../../src/groups/machine.ts";
import "../../../src/transactions/machine.ts";
import "../../../src/shares/state-machine.ts";
import "../../../src/broker/shares/share-service.ts";
import type { BrokerCluster } from "../../broker/broker-cluster.ts";

const faults = ["refused", "overloaded", "lost", "gateway", "late", "slow", "overtaken"] as const;

export class BadLine {
  isStormy = false;
  /** A storm is only time that passes. */
  isGood = false;
  /** Of requests, and of pieces of a tail. */
  #faultShare = 0;
  readonly environment: Environment;
  readonly #cluster: BrokerCluster;
  readonly #doors = new WeakMap<object, Door>();

  constructor(cluster: BrokerCluster) {
    const { world } = cluster;
    this.#cluster = cluster;
    this.environment = {
      fetch: (url, init) => unlessAborted(this.#carry(url, init), init.signal),
      monotonic: () => world.monotonic(),
      random: () => world.random(),
      randomBytes: (length) => world.randomBytes(length),
      setTimer(delayMs, fn) {
        const timer = world.setTimer(delayMs, fn);
        return () => timer.cancel();
      },
      defer: (fn) => queueMicrotask(fn),
    };
  }

  pick<T>(...choices: readonly T[]): T {
    return choices[this.#cluster.world.below(choices.length)];
  }

  /** Up to one of these times. */
  wait(...msMax: readonly number[]): Promise<void> {
    return pause(this.environment, this.environment.random() * this.pick(...msMax), undefined);
  }

  client(retryMsMax = this.pick(1_000, 120_000)): Client {
    const urls = this.pick([1], [2, 3], [3, 1, 2]).map((port) => `http://localhost:${port}`);
    return new Client(urls, { retryMsMax }, this.environment);
  }

  /** Resolves when all is well again. */
  async storm(): Promise<void> {
    this.isStormy = true;
    this.#faultShare = this.isGood ? 0 : this.pick(0.05, 0.2, 0.4);
    for (let round = 0; round < 3; round++) {
      await this.wait(20_000);
      if (this.isGood) continue;
      const node = this.pick(...this.#cluster.nodes);
      node.crash();
      await this.wait(100, 10_000);
      await node.start();
    }
    this.isStormy = false;
  }

  get #isUnlucky(): boolean {
    return this.isStormy && this.environment.random() < this.#faultShare;
  }

  async #carry(url: string, init: RequestInit): Promise<Response> {
    const fault = this.#isUnlucky ? this.pick(...faults) : null;
    await this.wait(20);
    if (fault === "refused") throw Object.assign(new Error(fault), { code: "ECONNREFUSED" });
    if (fault === "overloaded") return new Response("", { status: 429 });
    const isHeld = fault === "late" || fault === "overtaken";
    const answering = isHeld
      ? this.wait(2_000, 40_000).then(() => this.#ask(url, { ...init, signal: null }))
      : this.#ask(url, init);
    const answer = fault === "overtaken" ? null : await answering;
    await this.wait(fault === "slow" ? 20_000 : 20);
    if (answer === null || fault === "lost") throw new Error("connection reset");
    return fault === "gateway" ? new Response("", { status: 504 }) : answer;
  }

  /** null: the node is down. */
  async #ask(url: string, init: RequestInit): Promise<Response | null> {
    const { nodes } = this.#cluster;
    const node = nodes[Number(new URL(url).port) % nodes.length];
    if (!node.alive) return null;
    const { broker, slabs } = node;
    const door =
      this.#doors.get(broker) ?? createDoor({ broker, slabs, world: this.#cluster.world });
    this.#doors.set(broker, door);
    const answer = await node.whileAlive(Promise.resolve(door.fetch(new Request(url, init))));
    if (answer === null || !answer.ok || !url.includes("/tail")) return answer;
    const reader = answer.body!.getReader();
    const body = new ReadableStream<Uint8Array>({
      pull: async (stream) => {
        const piece = (await unlessAborted(node.whileAlive(reader.read()), init.signal))?.value;
        const isCut = piece === undefined || this.#isUnlucky;
        if (piece) stream.enqueue(isCut ? piece.slice(0, piece.length / 2) : piece);
        if (isCut) stream.close();
      },
    });
    return new Response(body, answer);
  }
}

function unlessAborted<T>(work: Promise<T>, signal: RequestInit["signal"]): Promise<T> {
  return new Promise((resolve, reject) => {
    work.then(resolve, reject);
    signal?.throwIfAborted();
    signal?.addEventListener("abort", () => reject(signal.reason));
  });
}
