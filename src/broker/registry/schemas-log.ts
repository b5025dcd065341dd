// This node's fold of `_schemas`, within the registry's limits.

import { batchBytes } from "../../records/batch-builder.ts";
import { fail } from "../../registry/errors.ts";
import { registryLimits } from "../../registry/limits.ts";
import type { RegistryRecord } from "../../registry/records.ts";
import { RegistryState } from "../../registry/state.ts";
import { schemasTopic } from "../../registry/topic.ts";
import { FoldedLog, type Fold, type FoldParts } from "../folded-log.ts";

/** With one change: they share its batch. */
const skipsMax = 100;

export class SchemasLog extends FoldedLog<RegistryState> {
  constructor(parts: FoldParts) {
    super(parts, schemasTopic, () => new RegistryState());
  }

  /** As append(). */
  async appendChanges(
    fold: Readonly<Fold<RegistryState>>,
    changes: readonly RegistryRecord[],
  ): Promise<boolean> {
    const { recordBytesMax, changeBytesMax } = registryLimits;
    const all = [...fold.state.skips().slice(0, skipsMax), ...changes];
    const records = this.encode(all.flatMap((record) => fold.state.encode(record)));
    if (records.some(({ key, value }) => key.length + (value?.length ?? 0) > recordBytesMax))
      fail("too_large", `The schema is too large: its record may have ${recordBytesMax} bytes`);
    if (batchBytes(records) > changeBytesMax)
      fail(
        "too_large",
        `Cannot change ${changes.length} versions at once: delete some of them one by one first`,
      );
    return await this.append(fold, records);
  }
}
