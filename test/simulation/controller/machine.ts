// A machine that runs a node by the real startNode(), in virtual time. The folder's small files (identity, peers, recovery order)
// are real; the journal is on a simulated disk, which goes when the node sets its journal folder aside.
//
// Like `rivulet start` it starts the node again when that asks for it. Left to others: a node that stops (operator.ts).

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import type { Door } from "../../../edge/server/door.ts";
import type { LocalBroker } from "../../../src/broker/local-broker.ts";
import { createSlabPool } from "../../../src/bytes/slab-pool.ts";
import { Fault } from "../../../src/errors.ts";
import type { ReplicaState } from "../../../src/journal/journal.ts";
import { openJournal } from "../../../src/journal/open-journal.ts";
// A start would load these two in real time.
import "../../../src/node/accept-loss.ts";
import "../../../src/node/table-loss.ts";
import { journalFolder, readIdentity } from "../../../src/node/data-folder.ts";
import { writePeers } from "../../../src/node/known-peers.ts";
import { MemoryMeeting } from "../../../src/node/memory-peers.ts";
import { startNode, type NodeOptions, type RunningNode } from "../../../src/node/node.ts";
import type { PeerOptions } from "../../../src/node/peering.ts";
import { readNotices, readOrder } from "../../../src/node/recovering.ts";
import { forgetRefusal } from "../../../src/node/refused-folder.ts";
import { ReadErrors } from "../../journal/read-errors.ts";
import { SimulatedStore, type StoreVerb } from "../../journal/simulated-store.ts";
import { Stream } from "../../world/random.ts";
import { ProcessWorld } from "../../world/virtual-time.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";
import { regionOfNode } from "../distances.ts";
import { askHttp, KafkaDoor } from "./doors.ts";
import type { Site } from "./site.ts";

export interface FolderCopy {
  readonly madeAt: number;
  readonly store: SimulatedStore;
  readonly files: ReadonlyMap<string, Uint8Array>;
}

export class Machine {
  /** Its first address, and its name in traces. */
  readonly port: number;
  readonly region: string | null;
  readonly addedAt: number;
  /** From its next start on. */
  address: number;
  /** --replace */
  replaces: number | undefined;
  /** --accept-loss. Once it serves, that and --replace are left out. */
  acceptsLoss = false;
  /** --durability */
  durability: "full" | "os" = "full";
  readonly clock = { offsetMs: 0, rate: 1 };
  /** How long it goes on running when it has asked for a restart. */
  stopMs = 20;
  /** Added to all that its disk does. */
  diskDelayMs = 0;
  /** Null while it is down or starting. */
  broker: LocalBroker | null = null;
  /** For HTTP, without a socket. Null while it is down or starting. */
  door: Pick<Door, "answer"> | null = null;
  /** Likewise. Under even seeds all nodes are behind a gateway. */
  kafka: KafkaDoor | null = null;
  /** Why it has stopped by itself. */
  failure: Fault | null = null;
  /** Of its last process that had one. */
  nodeId = 0;
  /** When its folder was last replaced, ms. */
  replacedAt = 0;
  /** When the copy was made that it got last. */
  copiedAt = Infinity;
  /** Its next start has a real --join. pointAtOthers() is lost where a node rewrites peers.json before it begins anew. */
  hasJoin = false;
  readonly copies: FolderCopy[] = [];
  readonly readErrors: ReadErrors;
  readonly #site: Site;
  readonly #dir: string;
  readonly #random: Stream;
  #store: SimulatedStore;
  #world: ProcessWorld | null = null;
  #isInspected = false;

  constructor(site: Site, port: number) {
    this.port = port;
    this.region = site.hasRegions ? regionOfNode(port) : null;
    this.addedAt = site.time.now;
    this.address = port;
    this.#site = site;
    this.#dir = join(site.dir, String(port));
    this.#random = new Stream(site.seed, `machine ${port}`);
    this.readErrors = new ReadErrors(site.seed, port);
    this.#store = this.#emptyStore();
    mkdirSync(this.#dir);
  }

  get isOn(): boolean {
    return this.#world !== null;
  }

  /** Another one after each power cut. */
  get store(): SimulatedStore {
    return this.#store;
  }

  /** Recoveries of the cluster that its folder knows of. */
  get recovery(): number {
    return readIdentity(this.#dir)?.recovery ?? 0;
  }

  /** Of a recovery that is still to come. */
  get hasNotice(): boolean {
    return readNotices(this.#dir).some(
      ({ recovery, survivors }) => recovery > this.recovery && survivors !== undefined,
    );
  }

  get hasOrder(): boolean {
    return readOrder(this.#dir) !== null;
  }

  start(lost: Fault | null = null): void {
    if (this.isOn) return;
    const world = new ProcessWorld(this.#site.time, this.#random, this.clock);
    this.#world = world;
    this.failure = null;
    this.#say("starts");
    // A backup may catch it joining, in quarantine, or with a recovery half done.
    world.setTimer(this.#random.below(this.#random.pick([50, 500])), () => this.backUp());
    this.#live(world, lost).catch((fault: unknown) => {
      if (!(fault instanceof Fault)) return this.#site.fail(fault);
      if (!world.alive) return;
      this.#say(`stops: ${fault.message}`);
      this.kill();
      this.failure = fault;
    });
  }

  /** A power cut. */
  kill(): void {
    if (this.#world === null) return;
    this.#say("is down");
    this.#world.kill();
    this.#world = null;
    this.broker = null;
    this.door = null;
    this.kafka = null;
    this.nodeId = readIdentity(this.#dir)?.nodeId ?? this.nodeId;
    this.#site.network.kill(this.nodeId);
    this.#store = this.#store.crash("power");
  }

  /** Others leave so many bytes of its disk; Infinity: they leave it alone. */
  leaveRoom(bytes: number): void {
    this.#say(`has room for ${bytes} bytes`);
    const { disk } = this.#store;
    disk.capacityBytes = Math.min(disk.usedBytes() + bytes, Number.MAX_SAFE_INTEGER);
  }

  /** As a snapshot of its volume. */
  backUp(): void {
    const names = readdirSync(this.#dir, { withFileTypes: true }).filter((one) => one.isFile());
    const files = new Map(names.map(({ name }) => [name, readFileSync(join(this.#dir, name))]));
    this.#say(`is backed up as #${this.copies.length}`);
    this.copies.push({ store: this.#currentStore().copy(), files, madeAt: this.#site.time.now });
  }

  /** Kills it. Null: an empty folder. */
  replaceFolder(copy: FolderCopy | null): void {
    this.kill();
    this.#say(copy === null ? "gets an empty folder" : `gets #${this.copies.indexOf(copy)} back`);
    this.replacedAt = this.#site.time.now;
    this.copiedAt = copy?.madeAt ?? Infinity;
    rmSync(this.#dir, { recursive: true });
    mkdirSync(this.#dir);
    if (copy === null) return;
    for (const [name, bytes] of copy.files) writeFileSync(join(this.#dir, name), bytes);
    this.#mount(copy.store.copy());
  }

  /** While it is down. */
  loseFiles(names: readonly string[]): void {
    this.#say(`loses ${names.join()}`);
    this.replacedAt = this.#site.time.now;
    for (const name of names) rmSync(join(this.#dir, name), { recursive: true, force: true });
  }

  /** Deletes refused.txt. */
  forgetRefusal(): void {
    forgetRefusal(this.#dir);
    this.failure = null;
  }

  /** Stands for --join, which finds the same addresses over HTTP. */
  pointAtOthers(others = this.#site.machines.filter((other) => other !== this)): void {
    writePeers(
      this.#dir,
      others.map(({ nodeId, address: port }) => ({ nodeId, host: "memory", port })),
    );
  }

  /** What is on its disk now, read from a copy. Takes no time. */
  replicas(): readonly ReplicaState[] {
    if (!existsSync(journalFolder(this.#dir))) return [];
    const world = new VirtualWorld();
    const found: ReplicaState[] = [];
    world.advance(0);
    this.#isInspected = true;
    void openJournal({ world, store: this.#store.copy(), slabs: createSlabPool() }).then(
      (journal) => found.push(...journal.replicas()),
    );
    world.advance(10);
    this.#isInspected = false;
    return found;
  }

  /** Of replicas(): log and incarnation. */
  replicaNames(): readonly string[] {
    return this.replicas().map(({ logId, incarnation }) => `${logId} ${incarnation}`);
  }

  async #live(world: ProcessWorld, lost: Fault | null): Promise<void> {
    const node = (await startNode(this.#site.configure(this.#options(world)), lost)) as RunningNode;
    if (!world.alive) return;
    this.broker = node.broker;
    if (this.acceptsLoss) [this.acceptsLoss, this.replaces] = [false, undefined];
    this.kafka = new KafkaDoor(node, world, this.#site.seed % 2 === 0 ? "gateway" : "broker");
    this.nodeId = node.identity.nodeId;
    this.#say(`serves as node ${this.nodeId}`);
    const { why, next } = await node.ended;
    if (next === "stop") throw why;
    this.broker = null;
    // Answers that are under way leave first.
    world.setTimer(this.stopMs, () => {
      this.kill();
      this.start(next === "renew" ? why : null);
    });
  }

  #options(world: ProcessWorld): NodeOptions {
    const { network } = this.#site;
    const { address: port, region, replaces } = this;
    const joining = this.hasJoin && joiningOf(this.#site.machines.filter((one) => one !== this));
    this.hasJoin = false;
    // A start that is killed runs on up to its first timer, and must not get the disk of the next.
    const former = this.#store;
    const current = () => (world.alive ? this.#currentStore() : former);
    const memory = {
      get disk() {
        return current().disk;
      },
      get segments() {
        return current().segments;
      },
    };
    return {
      world,
      version: "0.1.0",
      durability: this.durability,
      acceptLoss: this.acceptsLoss,
      storage: { dir: this.#dir, journal: memory },
      http: { host: "memory", port, loopback: true },
      peer: { ...new MemoryMeeting(network).place(port), region, replaces, ...joining },
      network: network.forProcess(port, world, region),
      serve: ({ door }) => {
        if (world.alive) this.door = door;
        return Promise.resolve({ url: "", port, stop: () => Promise.resolve() });
      },
      log: {
        level: "info",
        write: (level, message) => level !== "debug" && this.#say(`logs: ${message}`),
      },
    };
  }

  #currentStore(): SimulatedStore {
    if (!existsSync(journalFolder(this.#dir))) this.#mount(this.#emptyStore());
    return this.#store;
  }

  #mount(store: SimulatedStore): void {
    mkdirSync(join(journalFolder(this.#dir), "simulated"), { recursive: true });
    this.#store = store;
  }

  #emptyStore(): SimulatedStore {
    const random = () => (this.#isInspected ? 0 : this.#random.next());
    const msMax = this.#random.pick([2, 2, 10, 40]);
    const delay = (verb: StoreVerb) => {
      if (this.#isInspected) return Promise.resolve();
      this.readErrors.meet(verb, { isStarting: this.broker === null });
      return this.#site.time.sleep(this.diskDelayMs + random() * msMax);
    };
    return new SimulatedStore({ random, delay });
  }

  #say(what: string): void {
    this.#site.trace(`m${this.port} ${what.replaceAll(this.#dir, "DIR")}`);
  }
}

/** --join with the URL of each of these. */
function joiningOf(others: readonly Machine[]): Pick<PeerOptions, "join" | "fetch"> {
  const urlOf = ({ port }: Machine) => `http://m${port}`;
  return {
    join: others.map(urlOf),
    async fetch(url) {
      const { origin, pathname } = new URL(url);
      const { door } = others.find((one) => urlOf(one) === origin)!;
      if (door === null) throw new Error("Connection refused");
      const headers = { "rivulet-consistency": "local" };
      const { status, text } = await askHttp(door, pathname, { method: "GET", headers });
      // The stream of a real Response does not run in virtual time.
      const body = [new TextEncoder().encode(text)];
      return { status, ok: status === 200, headers: new Headers(), body } as unknown as Response;
    },
  };
}
