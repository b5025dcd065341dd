// The topic __durable_streams as one node reads and changes it.

import { FoldedLog } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { durableStreamsTopic } from "../cluster/topic-names.ts";
import type { World } from "../world.ts";
import { CatalogTable } from "./catalog-table.ts";

export class Catalog extends FoldedLog<CatalogTable> {
  constructor(world: World, broker: LocalBroker) {
    super({ world, broker }, durableStreamsTopic, () => new CatalogTable());
  }
}
