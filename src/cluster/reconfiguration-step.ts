// The next step of a log's configuration toward its wanted one, as its leader sees it.
//
//   replicas that make room on their   --> one after the other, so that the log never lies on fewer disks than it must
//   nodes for their successors
//   wanted replicas that are missing   --> learners
//   learners on removed nodes          --> out at once: others may wait for their answer (consensus/learner-entries.ts)
//   a copy waits at the only voter's   --> a learner that has caught up votes, so that it leads and gives the copy
//   damage
//   a wanted voter is silent           --> empty learners on lost nodes out: their removal must not wait for another lost one
//   all wanted voters caught up        --> one joint change: wanted voters in, all others out
//   the leader itself is not wanted    --> hands over to one that stays, which goes on
//
// Promise: pure. Voters change only to the wanted ones, in one step (but for stand-ins, for that learner, and for a leader
// that has nobody to hand over to: it stays for one step more, and not in the controller's log, where two or four voters would come about); a voter is
// added only when it has all records that the leader had a moment ago, and leaves only when most of those that stay are
// heard and have them; a step that was done is followed by another or by none: it ends. Safety does not depend on it: Raft's
// joint consensus has that. Left to others: doing it (reconciler.ts).

import type { ReplicaIdentity } from "../consensus/identity.ts";
import type { MemberProgress, Members, MembersTarget } from "../consensus/replica.ts";
import { majorityOf } from "../majority.ts";
import { includes, isSame, sameSet, succeeds } from "./topic-state.ts";

/** A learner that has had everything within this time may vote: it follows the live end. */
export const caughtUpMsMax = 1_000;

/** A stand-in is waited for no longer: a slow one may stay a few seconds behind for good. */
const standInMsMax = 30_000;

export interface ReconfigurationView {
  /** The leader's own replica. */
  readonly self: ReplicaIdentity;
  readonly members: Members;
  readonly progress: readonly MemberProgress[];
  readonly target: MembersTarget;
  /** Commit index of the log a moment ago: who is to vote has at least this. (How long a member has been behind is no
   *  proof: a new leader gives everybody the benefit of the doubt, also a learner that has nothing yet.) */
  readonly floor: number;
  /** A replica that makes room for another one on its own node leaves first: a node holds one replica of a partition's
   *  log. (The controller's log has an odd number of voters at all times: there it leaves when the other votes.) */
  readonly oneANode: boolean;
  /** Replicas that are to leave, and whose data is kept until then. */
  readonly retained?: Replicas | undefined;
  /** Nodes that are no members of the cluster any more. */
  readonly removedNodes?: { has(nodeId: number): boolean };
  /** Nodes that an operator is removing, and that have been silent for long. */
  readonly lostNodes?: { has(nodeId: number): boolean };
  /** How long the leader has been at this target. */
  readonly waitedMs?: number;
}

export type ReconfigurationStep =
  | { readonly kind: "done" }
  | { readonly kind: "change"; readonly target: MembersTarget }
  | { readonly kind: "handOver"; readonly toNode: number }
  /** For these replicas to catch up; none: for a change under way. `active`: they are heard of. */
  | {
      readonly kind: "wait";
      readonly behind: readonly ReplicaIdentity[];
      readonly active: boolean;
    };

type Replicas = readonly ReplicaIdentity[];

export function nextStep(given: ReconfigurationView): ReconfigurationStep {
  const interim = withStandIns(given);
  const view = { ...given, target: inTurn({ ...given, target: interim }) };
  const { members, target } = view;
  if (members.joint) return { kind: "wait", behind: [], active: true };
  const step: ReconfigurationStep =
    makeRoom(view) ??
    addLearners(view) ??
    dropUnwanted(view, ({ nodeId }) => view.removedNodes?.has(nodeId) === true) ??
    relieveSoleVoter(view) ??
    catchUp(view) ??
    handOver(view, [...given.target.voters, ...interim.voters]) ??
    (isEqual(members, target) ? { kind: "done" } : { kind: "change", target });
  if (step.kind !== "change") return step;
  return keepCopies(step.target.voters, view) ?? oneLearner(step.target, view) ?? step;
}

/** How many of those that get a vote are needed for a majority of the next `voters`; 0 too if nobody loses one. */
export function newVotersNeeded(voters: Replicas, view: ReconfigurationView): number {
  const staying = view.members.voters.filter((one) => includes(voters, one));
  if (staying.length === view.members.voters.length) return 0;
  const able = view.progress.filter(
    (one) => includes(staying, one.identity) && one.active && one.matchIndex >= view.floor,
  );
  return Math.max(0, majorityOf(voters.length) - able.length);
}

/** A partition's sole voter changes one learner at a time. More would take a joint configuration, in which it still commits alone,
 *  but would not go on after a lost write as a sole voter does (consensus/lost-tail.ts). */
function oneLearner(
  { voters, learners: wanted }: MembersTarget,
  { members, oneANode }: ReconfigurationView,
): ReconfigurationStep | null {
  if (!oneANode || voters.length > 1 || !sameSet(voters, members.voters)) return null;
  const leaving = members.learners.findIndex((one) => !includes(wanted, one));
  const coming = wanted.filter((one) => !includes(members.learners, one));
  const learners =
    leaving >= 0 ? members.learners.toSpliced(leaving, 1) : [...members.learners, coming[0]];
  return { kind: "change", target: { voters, learners } };
}

/** A voter leaves when a majority of the next `voters` is heard and has what is committed. Before that it may hold the only
 *  other copy of a record, even if it is damaged elsewhere, and the log would stand still until the others have caught up. */
function keepCopies(voters: Replicas, view: ReconfigurationView): ReconfigurationStep | null {
  if (view.members.voters.every((replica) => includes(voters, replica))) return null;
  const behind = voters.filter((replica) => {
    const progress = progressOf(view.progress, replica);
    if (progress?.active !== true || progress.matchIndex < view.floor) return true;
    // The controller may want an unfit spare (voters.ts), which catches up while the log rests.
    return !view.oneANode && progress.unfit && !progress.voter;
  });
  if (behind.length * 2 < voters.length) return null;
  const active = behind.some((replica) => progressOf(view.progress, replica)?.active === true);
  return { kind: "wait", behind, active };
}

/** The target, but for a move that was turned around in its last step: its finished copy votes first, in the place of a voter
 *  that must make room for its successor. Else there would be one voter less until that is whole. */
function withStandIns(view: ReconfigurationView): MembersTarget {
  const { members, target, progress, floor, retained = [], waitedMs = 0 } = view;
  if (members.voters.length === 1) return target;
  // In a log that rests, a dead one would never fall behind.
  const isAwaited = ({ behindMs }: MemberProgress): boolean =>
    behindMs > 0 && Math.max(behindMs, waitedMs) <= standInMsMax;
  const standIns = progress
    .filter(({ identity }) => includes(retained, identity))
    .filter(({ damaged, full }) => !damaged && !full)
    // What it has acknowledged before it fell mute may be gone.
    .filter(({ follows, matchIndex }) => follows || matchIndex < floor)
    .filter((one) => isCaughtUp(one) || isAwaited(one))
    .map(({ identity }) => identity);
  const voters = target.voters.map((wanted) => {
    const former = members.voters.find((one) => succeeds(wanted, one));
    // One that has forgotten what it acknowledged must not vote a moment longer.
    if (former === undefined || progressOf(progress, former)?.damaged === true) return wanted;
    return standIns.shift() ?? wanted;
  });
  return { ...target, voters };
}

/** The target, but for former replicas that keep their places until others have come: of three copies of which two are to
 *  be replaced one would be left, and its disk would be all that there is. Whoever does not follow leaves at once: counted as a
 *  voter without the others it could keep the log from ever committing again. */
function inTurn({
  members,
  target,
  progress,
  floor,
  self,
  oneANode,
}: ReconfigurationView): MembersTarget {
  if (!oneANode) return target;
  const isHeld = (wanted: ReplicaIdentity): boolean =>
    members.voters.some(({ nodeId }) => nodeId === wanted.nodeId);
  const former = members.voters.filter(
    (one) => !includes(target.voters, one) && target.voters.some((it) => it.nodeId === one.nodeId),
  );
  const following = former
    .filter((one) => progressOf(progress, one)?.follows === true)
    .filter((one) => isCaughtUp(progressOf(progress, one), floor))
    // The leader itself goes last.
    .sort((a, b) => Number(isSame(a, self)) - Number(isSame(b, self)));
  const isAwaited = target.voters.some((wanted) => !isHeld(wanted));
  const othersLeave = isAwaited || following.length < former.length;
  const staying = othersLeave ? following : following.slice(1);
  const voters = target.voters.map(
    (wanted) => staying.find(({ nodeId }) => nodeId === wanted.nodeId) ?? wanted,
  );
  return { voters, learners: target.learners };
}

/** Former replicas on nodes that shall hold another one. */
function makeRoom(view: ReconfigurationView): ReconfigurationStep | null {
  const { members, target, self, oneANode } = view;
  if (!oneANode) return null;
  const wanted = allOf(target);
  const former = (replica: ReplicaIdentity): boolean =>
    !includes(wanted, replica) && wanted.some(({ nodeId }) => nodeId === replica.nodeId);
  const voters = members.voters.filter((replica) => !former(replica));
  const learners = members.learners.filter((replica) => !former(replica));
  if (!allOf(members).some(former)) return null;
  // The only copy is where it is wanted: told so, the metadata takes it back (topic-state.ts).
  if (former(self) && members.voters.length === 1 && wanted.length === 1) return { kind: "done" };
  // Nobody would be left who has the records.
  if (voters.length === 0) return { kind: "wait", behind: target.voters, active: false };
  if (!former(self)) {
    const able = voters.length < members.voters.length ? withMajority(voters, view) : voters;
    if (able === null) return { kind: "wait", behind: target.voters, active: false };
    return { kind: "change", target: { voters: able, learners } };
  }
  const heir = heirOf(voters, view);
  return heir === null
    ? { kind: "wait", behind: voters, active: false }
    : { kind: "handOver", toNode: heir };
}

/** These voters, of whom most are heard of: else without those that are silent and not wanted, and if that does not
 *  help null. Beside a voter that is lost for good, one that makes room could be one too many. */
function withMajority(
  voters: Replicas,
  { progress, target }: ReconfigurationView,
): Replicas | null {
  const active = (replica: ReplicaIdentity): boolean =>
    progressOf(progress, replica)?.active === true;
  const staying = voters.filter((replica) => active(replica) || includes(target.voters, replica));
  const able = (some: Replicas): boolean => some.filter(active).length >= majorityOf(some.length);
  return able(voters) ? voters : able(staying) ? staying : null;
}

/** Whoever is wanted and not there begins as a learner. */
function addLearners(view: ReconfigurationView): ReconfigurationStep | null {
  const { members, target } = view;
  const wanted = allOf(target);
  const missing = wanted.filter((replica) => !includes(allOf(members), replica));
  if (missing.length === 0) return null;
  const copies = secondCopies(view);
  const kept = members.learners.filter((replica) => includes([...wanted, ...copies], replica));
  return { kind: "change", target: { voters: members.voters, learners: [...kept, ...missing] } };
}

/** Takes out the learners that are not wanted and may go. */
function dropUnwanted(
  { members, target }: ReconfigurationView,
  mayGo: (learner: ReplicaIdentity) => boolean,
): ReconfigurationStep | null {
  const learners = members.learners.filter((one) => includes(allOf(target), one) || !mayGo(one));
  if (learners.length === members.learners.length) return null;
  return { kind: "change", target: { voters: members.voters, learners } };
}

/** Any learner will do, also one that is not wanted as a voter: it may have the only whole copy. Beside it the damaged voter
 *  steps down, and is replaced. */
function relieveSoleVoter(view: ReconfigurationView): ReconfigurationStep | null {
  const { members, progress, floor } = view;
  if (members.voters.length > 1 || !progress.some(({ atDamage }) => atDamage)) return null;
  const heir = progress.find((one) => !one.voter && one.follows && canTakeOver(one, floor));
  if (heir === undefined) return null;
  const learners = members.learners.filter((replica) => !isSame(replica, heir.identity));
  return { kind: "change", target: { voters: [...members.voters, heir.identity], learners } };
}

function catchUp(view: ReconfigurationView): ReconfigurationStep | null {
  const { members, target, progress, floor } = view;
  const coming = target.voters.filter((replica) => !includes(members.voters, replica));
  const behind = coming.filter((replica) => !isCaughtUp(progressOf(progress, replica), floor));
  if (behind.length === 0) return null;
  const active = behind.every((replica) => progressOf(progress, replica)?.active === true);
  return (active ? null : dropLearners(view, behind)) ?? { kind: "wait", behind, active };
}

/** Unwanted learners that need not wait for a silent newcomer: those on lost nodes that have acknowledged nothing, and a sole
 *  voter's once most wanted voters have the records. Not while a copy waits at the leader's damage: they may have the only whole one. */
function dropLearners(view: ReconfigurationView, behind: Replicas): ReconfigurationStep | null {
  const { target, progress, lostNodes } = view;
  if (progress.some(({ atDamage }) => atDamage)) return null;
  const areReplaced = votesAlone(view) && behind.length * 2 < target.voters.length;
  const isLost = (one: ReplicaIdentity): boolean =>
    lostNodes?.has(one.nodeId) === true && progressOf(progress, one)?.matchIndex === 0;
  return dropUnwanted(view, (one) => areReplaced || isLost(one));
}

/** Before a leader leaves: one that goes on voting leads on, so that nobody waits for an election. Where all wanted
 *  voters are new, they get their votes beside the leader first. A replica that only waits for its turn to be replaced is
 *  not among the `wanted`: it may be too damaged to lead. */
function handOver(view: ReconfigurationView, wanted: Replicas): ReconfigurationStep | null {
  const { self, members, target, oneANode } = view;
  if (includes(target.voters, self)) return null;
  const staying = wanted.filter((replica) => includes(members.voters, replica));
  const heir = heirOf(staying, view);
  if (heir !== null) return { kind: "handOver", toNode: heir };
  // The controller's voters are odd at all times: its new ones elect one of them.
  if (!oneANode || staying.length > 0) return null;
  const learners = target.learners.filter((replica) => !isSame(replica, self));
  return { kind: "change", target: { voters: [self, ...target.voters], learners } };
}

/** Node id of the first one that can take over; null: none can. */
function heirOf(replicas: Replicas, { progress, floor }: ReconfigurationView): number | null {
  const heir = replicas.find((replica) => canTakeOver(progressOf(progress, replica), floor));
  return heir?.nodeId ?? null;
}

export function canTakeOver(progress: MemberProgress | null, floor = 0): boolean {
  return progress?.full === false && !progress.unfit && isCaughtUp(progress, floor);
}

export function isCaughtUp(progress: MemberProgress | null, floor = 0): boolean {
  if (progress === null || !progress.active || progress.matchIndex < floor) return false;
  return progress.behindMs <= caughtUpMsMax;
}

export function progressOf(
  progress: readonly MemberProgress[],
  replica: ReplicaIdentity,
): MemberProgress | null {
  return progress.find(({ identity }) => isSame(identity, replica)) ?? null;
}

export const allOf = ({ voters, learners }: MembersTarget): Replicas => [...voters, ...learners];

/** Learners that are to leave and have caught up, beside a sole voter. */
function secondCopies(view: ReconfigurationView): Replicas {
  const { members, progress, retained = [] } = view;
  const learners = votesAlone(view) ? members.learners : [];
  return learners.filter((one) => includes(retained, one) && isCaughtUp(progressOf(progress, one)));
}

/** Of a partition. */
function votesAlone({ members, oneANode }: ReconfigurationView): boolean {
  return oneANode && members.voters.length === 1;
}

function isEqual(members: Members, target: MembersTarget): boolean {
  return sameSet(members.voters, target.voters) && sameSet(members.learners, target.learners);
}
