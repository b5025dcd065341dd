// rivulet status --watch: asks every node of the cluster again and again, and shows what became of it.
//
//   each node:   /v1/cluster and its partitions, as that node knows them     every 100 ms, 1 s of patience
//   one of them: the same as the leaders know it (members, lags), and how far consumer groups are     every second
//   a terminal:  the table, redrawn in place                                 every 200 ms
//   elsewhere:   a line an event; with --json on a terminal too
//
// Promise: the death of the node that was named ends nothing once another one is known; what stands still is said to
// stand still. Ends by Ctrl-C or when nobody reads it. Left to others: what it means (watch-model.ts), its looks
// (watch-view.ts).

import { systemWorld, type World } from "../world.ts";
import type { Target } from "./client.ts";
import { ClusterClient } from "./cluster-answers.ts";
import type { Invocation } from "./commands.ts";
import { isLocalKey } from "./credential.ts";
import { losesTls } from "./node-visits.ts";
import type { Terminal } from "./terminal.ts";
import { lookMs, WatchModel, type WatchEvent } from "./watch-model.ts";
import { eventLines, tableOf, type Clocks } from "./watch-view.ts";

/** How long one node may take to answer for itself, and what the leaders know. */
const patience = { own: 1_000, leaders: 3_000 } as const;
const lagsMs = 1_000;
const drawMs = 200;

export async function watch({ options, terminal }: Invocation): Promise<number> {
  const watcher = new Watcher(options, terminal, systemWorld);
  // The first answer must come: a wrong address is a failure, as for every command.
  await watcher.begin();
  if (isLocalKey(options.token) && watcher.model.nodes.size > 1)
    terminal.say(
      "local.key works at this node only. To ask every node, set RIVULET_TOKEN to an API key.",
    );
  const isTable = terminal.screen() !== null && !options.json;
  const show = isTable ? new Table(terminal) : new Lines(terminal, options.json);
  try {
    for (;;) {
      watcher.look();
      await show.show(watcher.model, watcher.clocks());
      await terminal.pause(lookMs);
    }
  } finally {
    watcher.stop();
  }
}

class Watcher {
  readonly model = new WatchModel();
  readonly #terminal: Terminal;
  readonly #world: World;
  readonly #first: string;
  readonly #access: Omit<Target, "url">;
  /** Who is asked, by URL; and which node answered there last. */
  readonly #asked = new Map<string, number | null>();
  /** The first URL's node is not asked a second time at the address that it tells. */
  #firstOwn: string | null = null;
  #over = false;

  constructor({ url, token, fetch }: Target, terminal: Terminal, world: World) {
    this.#first = url;
    this.#access = { token, fetch };
    this.#terminal = terminal;
    this.#world = world;
  }

  async begin(): Promise<void> {
    const client = this.#client(this.#first, patience.leaders);
    // Else the first table would show partitions as leaderless that are asleep, or lie on other nodes.
    const told = await askLeaders(client);
    await this.#askOne(client);
    if (told !== null) this.model.sawLags(...told);
    this.#firstOwn = this.model.nodes.get(this.#asked.get(this.#first) ?? 0)?.row.http ?? null;
    this.#ask(this.#first);
    void this.#askLags();
  }

  stop(): void {
    this.#over = true;
  }

  look(): void {
    this.model.look(this.#world.monotonic());
    if (isLocalKey(this.#access.token)) return;
    for (const url of this.#urls())
      if (url !== this.#firstOwn && !this.#asked.has(url)) this.#ask(url);
  }

  /** Of the members now, as far as the key may go there. */
  #urls(): readonly string[] {
    return [...this.model.nodes.values()]
      .flatMap(({ row }) => row.http ?? [])
      .filter((to) => this.#access.token === undefined || !losesTls({ from: this.#first, to }));
  }

  clocks(): Clocks {
    return { at: this.#world.monotonic(), wallMs: this.#world.now() };
  }

  #client(url: string, patienceMs: number): ClusterClient {
    return new ClusterClient({ url, ...this.#access }, { world: this.#world, patienceMs });
  }

  /** Asks a node again and again. */
  #ask(url: string): void {
    if (!this.#asked.has(url)) this.#asked.set(url, null);
    void this.#askOn(this.#client(url, patience.own));
  }

  async #askOn(client: ClusterClient): Promise<void> {
    const { url } = client;
    // What answers at a member's former address is a machine that was replaced or removed.
    while (!this.#over && (url === this.#first || this.#urls().includes(url))) {
      // A node that does not answer is silent: the model sees that by itself.
      await this.#askOne(client).catch(() => undefined);
      await this.#terminal.pause(lookMs);
    }
    this.#asked.delete(url);
  }

  async #askOne(client: ClusterClient): Promise<void> {
    const [cluster, partitions] = await Promise.all([
      client.cluster("local"),
      client.partitions("local"),
    ]);
    this.#asked.set(client.url, cluster.nodeId);
    this.model.saw({ cluster, partitions, at: this.#world.monotonic() });
  }

  /** Members and lags, from whoever answers. */
  async #askLags(): Promise<void> {
    while (!this.#over) {
      const informed = [...this.#asked].filter(([, id]) => this.model.isInformed(id ?? 0));
      for (const [url] of informed.length > 0 ? informed : this.#asked) {
        const client = this.#client(url, patience.leaders);
        const told = await askLeaders(client);
        if (told === null) continue;
        this.model.sawLags(...told);
        this.model.consumers = await client.consumers().catch(() => this.model.consumers);
        break;
      }
      await this.#terminal.pause(lagsMs);
    }
  }
}

/** null: no answer in time. */
const askLeaders = (client: ClusterClient) =>
  Promise.all([client.partitions("leaders"), client.cluster("leaders")]).catch(() => null);

/** The table, drawn over the one before. */
class Table {
  readonly #terminal: Terminal;
  #drawn = 0;
  #drawnAt = -Infinity;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  async show(model: WatchModel, clocks: Clocks): Promise<void> {
    if (clocks.at - this.#drawnAt < drawMs) return;
    this.#drawnAt = clocks.at;
    model.takeEvents();
    const { columns, rows } = this.#terminal.screen() ?? { columns: 80, rows: 24 };
    const lines = tableOf(model, clocks, { columns: columns - 1, rows: rows - 1 });
    // Up to the first line of what stands there, then each line over the old one, then nothing below.
    const up = this.#drawn === 0 ? "" : `\x1b[${this.#drawn}A`;
    this.#drawn = lines.length;
    await this.#terminal.out(`\r${up}${lines.map((line) => `${line}\x1b[K\n`).join("")}\x1b[J`);
  }
}

/** A line an event, after a first line for each node. */
class Lines {
  readonly #terminal: Terminal;
  readonly #json: boolean;
  #began = false;

  constructor(terminal: Terminal, json: boolean) {
    this.#terminal = terminal;
    this.#json = json;
  }

  async show(model: WatchModel, clocks: Clocks): Promise<void> {
    if (!this.#began) {
      this.#began = true;
      if (!this.#json)
        await this.#terminal.out(
          `${tableOf(model, clocks, { columns: 1_000, rows: 100 }).join("\n")}\n`,
        );
    }
    const events = model.takeEvents();
    const lines = this.#json
      ? events.map((event) => jsonLine(event, clocks))
      : eventLines(events, clocks);
    for (const line of lines) await this.#terminal.out(`${line}\n`);
  }
}

function jsonLine(event: WatchEvent, clocks: Clocks): string {
  const time = new Date(clocks.wallMs - (clocks.at - event.at)).toISOString();
  return JSON.stringify({ time, ...event, at: undefined });
}
