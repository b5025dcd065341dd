// Compaction of one replica's log, as far as Raft can do without the entries.
//
// Promise: what is cleaned is applied here and covered by a saved state. A leader also keeps what its followers still
// need, for a while: entries are cheaper than a copy of the whole log. Left to others: all else (journal/cleaning).

import type { CleaningPolicy, Journal } from "../journal/journal.ts";
import { decodeConfiguration } from "./configuration.ts";
import { raftIdOf } from "./identity.ts";
import type { MemberProgress, Replica } from "./replica.ts";

/** How long a follower may be behind before cleaning goes on without it. */
const followerMsMax = 3_600_000;
/** A smaller log is copied in a moment: it does not wait for a follower whose node is away. */
const smallLogBytes = 64 * 1024 * 1024;

/** One pass, if one is due. Rejects with a Fault. */
export async function cleanReplica(
  journal: Journal,
  replica: Replica,
  policy: CleaningPolicy,
): Promise<void> {
  if (replica.damaged) return;
  const bound = Math.min(policy.endIndex, firstNeeded(journal, replica, policy));
  const endIndex = await journal.cleaner.due(replica.number, { ...policy, endIndex: bound });
  if (endIndex === null) return;
  await replica.states.save(endIndex);
  await journal.cleaner.clean(replica.number, { ...policy, endIndex });
}

/** The wait begins anew with a copy: else each pass would cost a follower that is far behind another one. */
const waitedMs = ({ behindMs, snapshotAgeMs }: MemberProgress): number =>
  Math.min(behindMs, snapshotAgeMs);

function firstNeeded(journal: Journal, replica: Replica, { lagMsMax }: CleaningPolicy): number {
  const { configuration } = journal.state(replica.number);
  // A start reads the changes of members that it has yet to apply.
  const changes = configuration === null ? [] : decodeConfiguration(configuration).changes;
  const isLarge = journal.liveBytes(replica.number) > smallLogBytes;
  // A pass may find that a learner has the only whole copy of a block, which a new copy would take from it (state-sending.ts).
  const { voters, learners } = replica.members;
  const isSoleVoter = voters.length === 1 && raftIdOf(voters[0]) === raftIdOf(replica.identity);
  if (isSoleVoter && learners.length > 0 && !replica.role.leader) return 0;
  const awayMsMax = isLarge || isSoleVoter ? Math.min(followerMsMax, lagMsMax) : 0;
  const followers = replica
    .progress()
    .filter((one) => !one.damaged && waitedMs(one) < (one.active ? followerMsMax : awayMsMax))
    .map(({ matchIndex }) => matchIndex + 1);
  return Math.min(replica.commitIndex + 1, ...changes, ...followers);
}
