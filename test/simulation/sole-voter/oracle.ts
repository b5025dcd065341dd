// What was written to a partition and what was destroyed, and whether a replica serves the rest.
//
// Promise: a record may be missing only if its entry was destroyed, and in doubt only if its transaction's marker was. A reader
// goes on where a refusal tells it to. Left to others: ending all transactions before a committed read is judged.

import { visibleBatches } from "../../../src/broker/visible-batches.ts";
import { baseOffsetAt, nextOffsetAt } from "../../../src/records/batch-layout.ts";
import { valuesIn } from "../../broker/batches.ts";
import type { BrokerNode } from "../../broker/broker-cluster.ts";
import { topic } from "../../transactions/writer.ts";

type Isolation = "committed" | "uncommitted";

export interface Transaction {
  outcome?: "commit" | "abort";
  markerIndex?: number;
}

export class Oracle {
  /** By offset. */
  readonly records = new Map<number, { value: string; index: number; transaction?: Transaction }>();
  /** Indexes. */
  readonly destroyed = new Set<number>();
  startOffset = 0;

  hasLost(of: Transaction | undefined): boolean {
    return (
      of !== undefined &&
      this.records
        .values()
        .some(({ transaction, index }) => transaction === of && this.destroyed.has(index))
    );
  }

  /** Throws at the first difference. */
  async check(node: BrokerNode, isolation: Isolation): Promise<void> {
    const { shown, doubted } = await this.#read(node, isolation);
    const wrong = (offset: number, what: string) =>
      new Error(`Node ${node.nodeId}, ${isolation}: offset ${offset} ${what}`);
    for (const [offset, value] of shown)
      if (this.records.get(offset)?.value !== value) throw wrong(offset, `never held ${value}`);
    for (const [offset, { index, transaction }] of this.records) {
      if (offset < this.startOffset) continue;
      const isHidden = isolation === "committed" && transaction?.outcome === "abort";
      if (isHidden && shown.has(offset)) throw wrong(offset, "was aborted, and is shown");
      if (shown.has(offset) || this.destroyed.has(index)) continue;
      if (doubted.has(offset)) {
        if (!this.destroyed.has(transaction?.markerIndex ?? -1))
          throw wrong(offset, `is refused: ${doubted.get(offset)}`);
      } else if (!isHidden) throw wrong(offset, `is missing, though entry ${index} is whole`);
    }
  }

  async #read({ broker, nodeId }: BrokerNode, isolation: Isolation) {
    const [shown, doubted] = [new Map<number, string>(), new Map<number, string>()];
    const how = { maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0, consistency: "local" } as const;
    for (let offset = this.startOffset; ;) {
      const positions = [{ topic, partition: 0, offset, maxBytes: how.maxBytes }];
      const got = await broker.records.fetch({ ...how, positions, isolation });
      const page = "ok" in got ? got : got.partitions[0];
      if (page.ok) {
        if (page.batches.length === 0) return { shown, doubted };
        for (const batch of visibleBatches(page))
          for (const [i, value] of valuesIn(batch).entries())
            shown.set(baseOffsetAt(batch, 0) + i, value);
        offset = nextOffsetAt(page.batches.at(-1)!, 0);
        continue;
      }
      const { nextOffset, producerId } = page.members ?? {};
      if (page.code !== "storage_damaged" || !(Number(nextOffset) > offset))
        throw new Error(`Node ${nodeId}, ${isolation}: no way on from ${offset}: ${page.detail}`);
      if (producerId === undefined) offset = Number(nextOffset);
      else doubted.set(offset++, page.detail);
    }
  }
}
