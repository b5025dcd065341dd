// The topic __durable_streams as one node reads and changes it.
//
// Promise: a change is written only onto the very table that it was decided on, whichever node decides.

import { FoldedLog, type TextRecord } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { durableStreamsTopic } from "../cluster/topic-names.ts";
import { Fault, granted } from "../errors.ts";
import { sleep, type World } from "../world.ts";
import { CatalogTable } from "./catalog-table.ts";

const triesMax = 50;

export class Catalog extends FoldedLog<CatalogTable> {
  readonly #world: World;
  readonly #broker: LocalBroker;
  /** This node's changes go one by one, or they would only overtake each other. */
  #lastChange: Promise<unknown> = Promise.resolve();

  constructor(world: World, broker: LocalBroker) {
    super({ world, broker }, durableStreamsTopic, () => new CatalogTable());
    this.#world = world;
    this.#broker = broker;
  }

  /** With all that was committed before the call. It moves on in place. Rejects with a Fault. */
  async table(): Promise<CatalogTable> {
    return (await this.current()).state;
  }

  /** `decide` is called again when another node was faster, and may throw. False: it asked for nothing. */
  change(decide: (table: CatalogTable) => readonly TextRecord[]): Promise<boolean> {
    const change = this.#lastChange.then(() => this.#change(decide));
    this.#lastChange = change.catch(() => undefined);
    return change;
  }

  /** Whether it is this node's turn to let things expire, and to wake subscriptions. */
  get isLedHere(): boolean {
    return (
      this.#broker.cluster.leaderIdOf(durableStreamsTopic, 0) === this.#broker.internals.nodeId
    );
  }

  async #change(decide: (table: CatalogTable) => readonly TextRecord[]): Promise<boolean> {
    for (let tries = 0; tries < triesMax; tries += 1) {
      const { topicId, offset, state } = await this.current();
      const records = this.encode(decide(state));
      if (records.length === 0) return false;
      if (topicId === null)
        granted(await this.#broker.internals.admin.internal(durableStreamsTopic));
      else if (await this.append({ topicId, offset }, records)) return true;
      else await sleep(this.#world, this.#world.random() * 5 * tries);
    }
    throw new Fault("overloaded", "Too many streams and subscriptions are being changed at once");
  }
}
