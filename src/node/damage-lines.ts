// What the node's log says of damaged data, and of the transactions that it costs.

import type { OnAbortedAtLoss } from "../broker/create-broker.ts";
import { learnerAdvice, missingTailOf } from "../consensus/replica-faults.ts";
import type { AwaitedLearner } from "../consensus/replica.ts";
import type { Journal } from "../journal/journal.ts";
import type { OpenJournalOptions } from "../journal/open-journal.ts";
import type { Log } from "./logs.ts";

const offsetsJump =
  "The disk has lost writes. Offsets of partitions that only this node has may jump ahead, so that none means two records";

/** Damage that stops no start must not go unsaid. */
export function tellDamage(journal: Journal, log: Log): void {
  if (journal.hasLostFlushes) log.write("warn", offsetsJump);
  for (const state of journal.replicas()) {
    const { logId, damage } = state;
    for (const { index, baseOffset, detail } of [...damage, ...missingTailOf(state)]) {
      const place = { log: logId, index, offset: baseOffset };
      log.write("error", "Stored data is damaged", { ...place, detail });
    }
  }
  const { detail } = journal.health();
  if (detail !== "") log.write("warn", "The journal has something to say", { detail });
}

const segmentSetAside =
  "A segment was put back after --accept-loss had given it up. It could hide newer records, so it is renamed, and its records are not served";

/** What the journal meets while it is open. */
export function tellJournalEvents(log: Log) {
  return {
    onCatalogueFault: ({ message }) => log.write("warn", message),
    onTrouble: ({ message: detail }) =>
      log.write(
        "warn",
        "Sealing has failed and is tried again. If that lasts, writes are refused",
        { detail },
      ),
    onMergeFailed: (detail) =>
      log.write("warn", "A merge of segments has failed and is tried again", { detail }),
    onFailed: (fault) =>
      log.write("error", "Storage has failed: nothing is written until a restart", { fault }),
    onSpace: (refusal) =>
      refusal === null
        ? log.write("info", "The disk has room again")
        : log.write("error", "The disk is full: records are refused", { detail: refusal.message }),
    onOutdated: (detail) => log.write("error", "Records are missing", { detail }),
    onSetAside: (file) => log.write("error", segmentSetAside, { file }),
  } satisfies Partial<OpenJournalOptions>;
}

export function tellAwaited(log: Log): (learner: AwaitedLearner) => void {
  const message = "New replicas wait at damaged records for a node that may have them";
  return ({ logId, nodeId }) =>
    log.write("warn", message, { log: logId, nodeId, detail: learnerAdvice(nodeId) });
}

export function tellAborted(log: Log): OnAbortedAtLoss {
  const open = "A transaction that was open where records are lost";
  return (logId, { type, isInDoubt, producerId, firstOffset: fromOffset, markerOffset }) => {
    const place = { log: logId, producerId, fromOffset, nextOffset: markerOffset + 1 };
    if (type === "withdrawn") log.write("warn", `${open} has committed after all`, place);
    else if (isInDoubt) log.write("error", `${open} is in doubt`, place);
    else log.write("error", `${open} counts as aborted`, place);
  };
}
