// What one start does about changes of metadata that nobody has any more. They may have been a DENY, a revocation, a longer retention.
//
// Promise: a replay passes over none unless a person has accepted a loss; a run that may lack one deletes nothing by configs.
// Left to others: asking the learners (consensus/lost-commands.ts), lost last changes (accept-loss.ts), the hold (broker/cleanup-hold.ts).

import { rmSync } from "node:fs";
import { cleanupHeld } from "../broker/cleanup-hold.ts";
import type { Outcome } from "../broker/outcomes-after-loss.ts";
import type { Controller } from "../cluster/controller.ts";
import { metadataIn } from "../cluster/older-metadata.ts";
import type { RecoveryOrder } from "../cluster/recovery-order.ts";
import { controllerLogId } from "../consensus/identity.ts";
import { Fault } from "../errors.ts";
import { storageFault } from "../journal/disk.ts";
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
  /** An earlier start found a loss, and never served. */
  readonly #wasFound: boolean;
  /** A person has given up a flat file, the last changes, or the nodes that may have had later ones. */
  readonly #isGivenUp: boolean;
  #hasLostFlushes = false;
  hasPassedOver = false;
  /** See BrokerOptions; null: no loss has left transactions to end. */
  readonly markerHold: PromiseWithResolvers<readonly Outcome[]> | null;

  /** Before the journal is opened. Throws as #remember(). */
  constructor(start: Start) {
    this.#start = start;
    const { opened, order } = start;
    const has = (file: typeof holdFile) =>
      opened.dir !== null && readOrNull(file(opened.dir)) !== null;
    this.#wasFound = has(holdFile);
    const hasLossFile = has(lossFile);
    this.markerHold = hasLossFile ? Promise.withResolvers() : null;
    this.#isGivenUp = hasLossFile || keepsMetadata(order);
    if (this.#isGivenUp) this.#remember();
  }

  /** This start has found that the disk lost writes, or an earlier one that never served. */
  get hasFoundLoss(): boolean {
    return this.#hasLostFlushes || this.#wasFound;
  }

  /** See OpenJournalOptions. */
  readonly onLostFlushes = (): void => {
    this.#hasLostFlushes = true;
    this.#remember();
  };

  /** Whether the replay may go on without commands of this journal. It may be the first to meet their damage. */
  mayLackCommands(journal: Journal): boolean {
    const logs = [...journal.replicas()];
    return logs.some((log) => log.damage.length > 0 || (this.#isAccepted && log.lastIndex > 0));
  }

  /** Every order comes of an --accept-loss. */
  get #isAccepted(): boolean {
    const { options, order } = this.#start;
    return options.acceptLoss === true || keepsMetadata(order);
  }

  /** See HostOptions. */
  onLostCommand(index: number, journal: Journal): void {
    if (!this.#isAccepted) {
      const found = metadataIn(journal)?.damage.find((one) => one.index === index);
      const why = found === undefined ? "" : ` (${found.detail})`;
      const detail = `Cannot read the metadata: entry ${index} is damaged${why}, and no other node has it\n${advice}`;
      throw new Fault("storage_damaged", detail, { members: { isOnlyVoter: true } });
    }
    // Not only when the hold begins: a start that fails before saves a state, behind which no replay meets the damage.
    if (!this.hasPassedOver) this.#remember();
    this.hasPassedOver = true;
    this.#start.log.write("error", commandLost, { index });
  }

  /** See BrokerOptions. */
  readonly holdsCleanup = ({ alone }: Controller): boolean => {
    // Of a change in the disk's very last write nothing tells that it was committed.
    const mayBeShort = alone && this.hasFoundLoss;
    const isHeld = this.hasPassedOver || this.#isGivenUp || mayBeShort;
    if (isHeld) this.#start.log.write("warn", "Cleanup is held", { detail: cleanupHeld });
    return isHeld;
  };

  /** A person can see the warning now, and check the configs: the next start holds nothing. */
  onServed(): void {
    const { dir } = this.#start.opened;
    if (dir !== null) rmSync(holdFile(dir), { force: true });
  }

  /** This start is about to wipe out the signs of the loss, and may yet fail or be killed. Throws storage_full, storage_failed:
   *  the signs stay then. A disk without room for an empty file would refuse the journal's next one too. */
  #remember(): void {
    const { dir } = this.#start.opened;
    try {
      if (dir !== null && !this.#wasFound) writeWhole(dir, holdFile(dir), "");
    } catch (cause) {
      throw storageFault("note a loss for the next start", cause);
    }
  }
}

/** The cluster goes on with the copy here. */
const keepsMetadata = (order: RecoveryOrder | null): boolean =>
  order?.alone.some(([logId]) => logId === controllerLogId) === true;
