// What one start does about changes of metadata that nobody has any more. They may have been a DENY, a revocation, a longer retention.
//
// Promise: a replay passes over none unless a person has accepted a loss; a run that may lack one deletes nothing by configs.
// Left to others: asking the learners (consensus/lost-commands.ts), lost last changes (accept-loss.ts), the hold (broker/cleanup-hold.ts).

import { rmSync } from "node:fs";
import { cleanupHeld } from "../broker/cleanup-hold.ts";
import type { Controller } from "../cluster/controller.ts";
import { metadataIn } from "../cluster/older-metadata.ts";
import { isForMetadataAlone, type RecoveryOrder } from "../cluster/recovery-order.ts";
import { controllerLogId } from "../consensus/identity.ts";
import { Fault } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { holdFile, lossFile, readOrNull, writeWhole } from "./data-folder.ts";
import type { Log } from "./logs.ts";

const advice =
  "It may have changed topics, configs, keys or ACLs. Restore the folder from a copy, or go on without it: start once with --accept-loss";
const commandLost =
  "A damaged change of metadata is given up. Check topics, configs, keys and ACLs: what was deleted or revoked may be back. Leave --accept-loss out from now on";

interface Start {
  readonly options: { readonly acceptLoss?: boolean };
  readonly opened: { readonly dir: string | null };
  readonly order: RecoveryOrder | null;
  readonly log: Log;
}

export class MetadataLoss {
  readonly #start: Start;
  readonly #journal: Journal;
  /** An earlier start found a loss, and never served. */
  readonly #wasFound: boolean;
  hasPassedOver = false;

  constructor(start: Start, journal: Journal) {
    this.#start = start;
    this.#journal = journal;
    const { dir } = start.opened;
    this.#wasFound = dir !== null && readOrNull(holdFile(dir)) !== null;
    if (journal.hasLostFlushes) this.#remember();
  }

  /** This start has found that the disk lost writes, or an earlier one that never served. */
  get hasFoundLoss(): boolean {
    return this.#journal.hasLostFlushes || this.#wasFound;
  }

  /** See HostOptions. */
  readonly onLostCommand = (index: number): void => {
    const { options, order, log } = this.#start;
    // Every order comes of an --accept-loss.
    const isOrdered = order?.alone.some(([logId]) => logId === controllerLogId) === true;
    if (options.acceptLoss !== true && !isOrdered) {
      const found = metadataIn(this.#journal)?.damage.find((one) => one.index === index);
      const why = found === undefined ? "" : ` (${found.detail})`;
      const detail = `Cannot read the metadata: entry ${index} is damaged${why}, and no other node has it\n${advice}`;
      throw new Fault("storage_damaged", detail, { members: { isOnlyVoter: true } });
    }
    // Not only when the hold begins: a start that fails before saves a state, behind which no replay meets the damage.
    if (!this.hasPassedOver) this.#remember();
    this.hasPassedOver = true;
    log.write("error", commandLost, { index });
  };

  /** See BrokerOptions. */
  readonly holdsCleanup = ({ alone }: Controller): boolean => {
    const { opened, order, log } = this.#start;
    const isSalvaged = opened.dir !== null && readOrNull(lossFile(opened.dir)) !== null;
    const isShortened = order !== null && isForMetadataAlone(order);
    // Of a change in the disk's very last write nothing tells that it was committed.
    const mayBeShort = alone && this.hasFoundLoss;
    const isHeld = this.hasPassedOver || isSalvaged || isShortened || mayBeShort;
    if (!isHeld) return false;
    this.#remember();
    log.write("warn", "Cleanup is held", { detail: cleanupHeld });
    return true;
  };

  /** A person can see the warning now, and check the configs: the next start holds nothing. */
  onServed(): void {
    const { dir } = this.#start.opened;
    if (dir !== null) rmSync(holdFile(dir), { force: true });
  }

  /** This start wipes out the signs of the loss, and may yet fail or be killed. */
  #remember(): void {
    const { opened, log } = this.#start;
    try {
      if (opened.dir !== null) writeWhole(opened.dir, holdFile(opened.dir), "");
    } catch (fault) {
      // A node must start on a full disk.
      log.write("warn", "Cannot note the loss for the next start", { fault });
    }
  }
}
