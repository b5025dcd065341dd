import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { nextStep, type ReconfigurationView } from "../../src/cluster/reconfiguration-step.ts";
import { includes, isSame } from "../../src/cluster/topic-state.ts";
import type { ReplicaIdentity } from "../../src/consensus/identity.ts";
import type { MemberProgress } from "../../src/consensus/replica.ts";
import { logIndex } from "../../src/quantities.ts";

/** "3" or "3'": node 3, in its first incarnation or in its ninth. */
function one(name: string): ReplicaIdentity {
  return { nodeId: Number.parseInt(name, 10), incarnation: name.endsWith("'") ? 9 : 1 };
}
const all = (names: string): ReplicaIdentity[] => (names === "" ? [] : names.split(" ").map(one));

function viewOf(of: {
  readonly voters: string;
  readonly learners?: string;
  readonly target: string;
  readonly targetLearners?: string;
  readonly self?: string;
  readonly behind?: string;
  readonly empty?: string;
  readonly silent?: string;
  /** Their nodes live, and they take no part. */
  readonly mute?: string;
  readonly unfit?: string;
  readonly oneANode?: boolean;
}): ReconfigurationView {
  const voters = all(of.voters);
  const learners = all(of.learners ?? "");
  const progress = [...voters, ...learners].map((identity): MemberProgress => ({
    identity,
    voter: includes(voters, identity),
    matchIndex: logIndex(includes(all(of.empty ?? ""), identity) ? 0 : 1),
    behindMs: includes(all(of.behind ?? ""), identity) ? 60_000 : 0,
    lacksInherited: false,
    snapshotAgeMs: Infinity,
    active: !includes(all(of.silent ?? ""), identity),
    follows: !includes(all(of.mute ?? ""), identity),
    damaged: false,
    atDamage: false,
    full: false,
    unfit: includes(all(of.unfit ?? ""), identity),
  }));
  return {
    self: one(of.self ?? of.voters),
    members: { voters, learners, joint: false },
    progress,
    target: { voters: all(of.target), learners: all(of.targetLearners ?? "") },
    floor: 1,
    oneANode: of.oneANode ?? true,
  };
}

const change = (voters: string, learners = "") => ({
  kind: "change" as const,
  target: { voters: all(voters), learners: all(learners) },
});

const table: readonly [string, Parameters<typeof viewOf>[0], object][] = [
  ["nothing to do", { voters: "1 2 3", target: "3 1 2" }, { kind: "done" }],
  [
    "a leader that leaves does not hand over to a replica that waits to be replaced",
    { voters: "4 2 3", learners: "1 5", target: "1 5 2'" },
    change("4 1 5 2"),
  ],
  ["what is missing learns first", { voters: "1 4", target: "1 2 3" }, change("1 4", "2 3")],
  ["a sole voter adds one learner at a time", { voters: "1", target: "1 2 3" }, change("1", "2")],
  [
    "a sole voter drops a learner before it adds one",
    { voters: "1", learners: "4", target: "1", targetLearners: "2" },
    change("1"),
  ],
  [
    "a learner that is behind is waited for",
    { voters: "1", learners: "2 3", target: "1 2 3", behind: "3" },
    { kind: "wait", behind: all("3"), active: true },
  ],
  [
    "a learner that has nothing does not vote, however young its leader is",
    { voters: "1", learners: "2 3", target: "1 2 3", empty: "3" },
    { kind: "wait", behind: all("3"), active: true },
  ],
  [
    "a learner that is silent is not caught up, whatever it had",
    { voters: "1", learners: "2 3", target: "1 2 3", silent: "3" },
    { kind: "wait", behind: all("3"), active: false },
  ],
  [
    "the controller's majority is not left to an unfit spare",
    { voters: "1 2 4", learners: "3", target: "1 2 3", silent: "2", unfit: "3", oneANode: false },
    { kind: "wait", behind: all("2 3"), active: true },
  ],
  ["all are promoted at once", { voters: "1", learners: "2 3", target: "1 2 3" }, change("1 2 3")],
  [
    "a dead voter is replaced in one change",
    { voters: "1 2 3", learners: "4", target: "1 2 4", silent: "3" },
    change("1 2 4"),
  ],
  ["a voter that nobody replaces just leaves", { voters: "1 2 3", target: "1 2" }, change("1 2")],
  [
    "a leader that leaves hands over to one that stays",
    { voters: "1 2 3", learners: "4", target: "2 3 4", silent: "2" },
    { kind: "handOver", toNode: 3 },
  ],
  [
    "a leader whose successors are all new gives them votes first",
    { voters: "1", learners: "2", target: "2" },
    change("1 2"),
  ],
  [
    "then it hands over",
    { voters: "1 2", target: "2", self: "1" },
    { kind: "handOver", toNode: 2 },
  ],
  ["and its successor lets it go", { voters: "1 2", target: "2", self: "2" }, change("2")],
  [
    "in the controller's group it makes the change itself: two voters are none that anybody wants",
    { voters: "1", learners: "2", target: "2", oneANode: false },
    change("2"),
  ],
  [
    "a damaged replica leaves before its successor comes to the same node",
    { voters: "1 2 3", target: "1 2 3'" },
    change("1 2"),
  ],
  [
    "it stays while the leader alone would have a committed record",
    { voters: "1 2 3", target: "1 2 3'", empty: "2" },
    { kind: "wait", behind: all("2"), active: true },
  ],
  [
    "so does one that nobody replaces",
    { voters: "1 2 3", target: "1 2", empty: "2", silent: "2" },
    { kind: "wait", behind: all("2"), active: false },
  ],
  [
    "a minority that is behind keeps nobody",
    { voters: "1 2 3 4", target: "1 2 3", empty: "2" },
    change("1 2 3"),
  ],
  ["then its successor learns", { voters: "1 2", target: "1 2 3'" }, change("1 2", "3'")],
  [
    "with a voter that is lost, so that the rest has a majority",
    { voters: "1 2 3", target: "1 2'", silent: "3" },
    change("1"),
  ],
  [
    "it stays while a voter that is wanted is silent and the rest would have no majority",
    { voters: "1 2 3", target: "1 2' 3", silent: "3" },
    { kind: "wait", behind: all("1 2' 3"), active: false },
  ],
  [
    "in the controller's group it leaves when its successor votes",
    { voters: "1 2 3", target: "1 2 3'", oneANode: false },
    change("1 2 3", "3'"),
  ],
  ["of two damaged replicas one leaves", { voters: "1 2 3", target: "1 2' 3'" }, change("1 3")],
  [
    "the other one stays until the first one's successor votes",
    { voters: "1 3", learners: "2'", target: "1 2' 3'", behind: "2'" },
    { kind: "wait", behind: all("2'"), active: true },
  ],
  ["and goes then", { voters: "1 2' 3", target: "1 2' 3'" }, change("1 2'")],
  [
    "two that do not follow any more leave at once: they are no help",
    { voters: "1 2 3 4 5", target: "1 2' 3' 4 5", behind: "2 3" },
    change("1 4 5"),
  ],
  [
    "of two the one that takes no part leaves first",
    { voters: "1 2 3", target: "1 2' 3'", mute: "3" },
    change("1 2"),
  ],
  ["the only replica never makes room", { voters: "1", target: "1'", self: "1" }, { kind: "done" }],
  [
    "until another one has its records",
    { voters: "1", target: "1' 2", self: "1" },
    change("1", "2"),
  ],
  ["and leads", { voters: "1 2", target: "1' 2", self: "1" }, { kind: "handOver", toNode: 2 }],
  [
    "voters that shall learn do so in the change that takes their votes",
    { voters: "1 2 3", target: "1", targetLearners: "2 3" },
    change("1", "2 3"),
  ],
  [
    "learners that nobody wants go with the next change",
    { voters: "1 3", learners: "4", target: "1 3", targetLearners: "2" },
    change("1 3", "2"),
  ],
  [
    "a learner that is down keeps nobody from voting",
    { voters: "1", learners: "2 3 4", target: "1 2 3", targetLearners: "4", silent: "4" },
    change("1 2 3", "4"),
  ],
];
describe("nextStep()", () => {
  for (const [what, view, step] of table)
    test(what, () => expect(nextStep(viewOf(view))).toEqual(step as never));

  test("nothing is begun while a change is under way", () => {
    const view = viewOf({ voters: "1", target: "1 2" });
    const members = { ...view.members, joint: true };
    expect(nextStep({ ...view, members })).toEqual({ kind: "wait", behind: [], active: true });
  });
});

type Replicas = readonly ReplicaIdentity[];

const replica: fc.Arbitrary<ReplicaIdentity> = fc.record({
  nodeId: fc.integer({ min: 1, max: 6 }),
  incarnation: fc.constantFrom(1, 9),
});
const replicas = (min: number, max: number): fc.Arbitrary<Replicas> =>
  fc.uniqueArray(replica, { minLength: min, maxLength: max, selector: ({ nodeId }) => nodeId });
const others = (of: Replicas, than: Replicas): Replicas =>
  of.filter((a) => than.every((b) => a.nodeId !== b.nodeId));
const sorted = (of: Replicas): Replicas => of.toSorted((a, b) => a.nodeId - b.nodeId);

/** A group whose members all live and are caught up. */
class Group {
  voters: Replicas;
  learners: Replicas;
  leader: ReplicaIdentity;
  usesStandIns = false;
  constructor(voters: Replicas, learners: Replicas, leader: number) {
    this.voters = voters;
    this.learners = learners;
    this.leader = voters[leader % voters.length];
  }
  view(target: ReconfigurationView["target"], oneANode: boolean): ReconfigurationView {
    const { voters, learners, leader: self } = this;
    const progress = [...voters, ...learners].map((identity) => ({
      identity,
      voter: includes(voters, identity),
      matchIndex: logIndex(1),
      behindMs: 0,
      lacksInherited: false,
      snapshotAgeMs: Infinity,
      active: true,
      follows: true,
      damaged: false,
      atDamage: false,
      full: false,
      unfit: false,
    }));
    const members = { voters, learners, joint: false };
    return { self, members, progress, target, oneANode, floor: 1, retained: this.retained(target) };
  }
  retained({ voters, learners }: ReconfigurationView["target"]): Replicas {
    const members = [...this.voters, ...this.learners];
    return this.usesStandIns ? others(members, [...voters, ...learners]) : [];
  }
  /** A voter must have been a member, and is a former or a wanted one, or a stand-in. */
  change(next: ReconfigurationView["target"], target: ReconfigurationView["target"]): void {
    expect(next.voters.length).toBeGreaterThan(0);
    const members = [...this.voters, ...this.learners];
    for (const voter of next.voters) expect(includes(members, voter)).toBe(true);
    const known = [...this.voters, ...target.voters, ...this.retained(target)];
    for (const voter of next.voters) expect(includes(known, voter)).toBe(true);
    ({ voters: this.voters, learners: this.learners } = next);
    if (!includes(this.voters, this.leader)) [this.leader] = this.voters;
  }
  expectOneANode(): void {
    const nodes = [...this.voters, ...this.learners].map(({ nodeId }) => nodeId);
    expect(new Set(nodes).size).toBe(nodes.length);
  }
}

test("from any members every step leads on, to exactly what is wanted", () => {
  const property = fc.property(
    fc.record({ voters: replicas(1, 5), extra: replicas(0, 2), leader: fc.nat(5) }),
    fc.record({ wanted: replicas(1, 5), extra: replicas(0, 3) }),
    fc.boolean(),
    fc.boolean(),
    (from, { wanted, extra }, oneANode, usesStandIns) => {
      const target = { voters: wanted, learners: others(extra, wanted) };
      const all = [...target.voters, ...target.learners];
      const group = new Group(from.voters, others(from.extra, from.voters), from.leader);
      group.usesStandIns = oneANode && usesStandIns;
      for (let steps = 0; ; steps += 1) {
        expect(steps).toBeLessThan(20);
        const step = nextStep(group.view(target, oneANode));
        // The only copy lies on the only node that is wanted: the metadata takes it back.
        const [only, ...more] = group.voters;
        const isHome = more.length === 0 && all.length === 1 && only.nodeId === all[0].nodeId;
        if (step.kind === "done" && isHome && !isSame(only, all[0])) return;
        if (step.kind === "done") break;
        if (step.kind === "wait") {
          // Nobody would be left: each voter makes room for another replica on its node.
          const makesRoom = (a: ReplicaIdentity): boolean =>
            all.some((b) => a.nodeId === b.nodeId && !isSame(a, b));
          expect(group.voters.every(makesRoom)).toBe(true);
          return;
        }
        if (step.kind === "handOver")
          group.leader = group.voters.find(({ nodeId }) => nodeId === step.toNode)!;
        else group.change(step.target, target);
        if (oneANode) group.expectOneANode();
      }
      expect(sorted(group.voters)).toEqual(sorted(target.voters));
      expect(sorted(group.learners)).toEqual(sorted(target.learners));
    },
  );
  fc.assert(property, { numRuns: 500 });
});

test("a move that goes back while its learners are there never has fewer voters", () => {
  const nodes = fc.shuffledSubarray([1, 2, 3, 4, 5, 6, 7, 8, 9, 10], { minLength: 10 });
  const count = fc.integer({ min: 2, max: 5 });
  const property = fc.property(nodes, count, fc.nat(4), fc.nat(4), (ids, size, more, leader) => {
    const moved = 1 + (more % size);
    const first = ids.map((nodeId) => ({ nodeId, incarnation: 1 }));
    const group = new Group(first.slice(0, size), first.slice(size, size + moved), leader);
    group.usesStandIns = true;
    const voters = group.voters.map((it, at) => (at < moved ? { ...it, incarnation: 9 } : it));
    const target = { voters, learners: [] };
    for (let steps = 0; ; steps += 1) {
      expect(steps).toBeLessThan(20);
      const step = nextStep(group.view(target, true));
      if (step.kind === "done") break;
      if (step.kind === "change") group.change(step.target, target);
      if (step.kind === "handOver")
        group.leader = group.voters.find(({ nodeId }) => nodeId === step.toNode)!;
      expect(group.voters.length).toBeGreaterThanOrEqual(size);
    }
    expect(sorted(group.voters)).toEqual(sorted(voters));
  });
  fc.assert(property, { numRuns: 200 });
});

const stepOf = (view: ReconfigurationView) => nextStep({ ...view, retained: all("4") });

describe("a move that was turned around in its last step", () => {
  const late = { voters: "1 2 3", learners: "4", target: "1 2 3'" };

  test("lets its finished copy vote in the place of the replica that makes room", () => {
    expect(stepOf(viewOf(late))).toEqual(change("1 2 4", ""));
  });

  test("waits for a copy that has only just fallen behind", () => {
    const view = viewOf({ ...late, silent: "4", empty: "4" });
    const progress = view.progress.map((it) => (it.voter ? it : { ...it, behindMs: 5_000 }));
    expect(stepOf({ ...view, progress })).toMatchObject({ kind: "wait", behind: all("4") });
  });

  test("after half a minute takes only a copy that has caught up", () => {
    const view = { ...viewOf(late), waitedMs: 31_000 };
    const progress = view.progress.map((it) => (it.voter ? it : { ...it, behindMs: 5_000 }));
    expect(stepOf({ ...view, progress })).toEqual(change("1 2", "4"));
    expect(stepOf(view)).toEqual(change("1 2 4", ""));
  });

  test("goes on without one that stays behind, is dead in a log that rests, or is not retained", () => {
    expect(stepOf(viewOf({ ...late, behind: "4" }))).toEqual(change("1 2", "4"));
    expect(stepOf(viewOf({ ...late, silent: "4" }))).toEqual(change("1 2", "4"));
    expect(nextStep(viewOf(late))).toEqual(change("1 2", "4"));
  });

  test.each([
    ["whose copy has forgotten records", 4, { damaged: true }],
    ["whose copy's disk is full", 4, { full: true }],
    ["whose copy has fallen mute", 4, { follows: false }],
    ["whose former voter has forgotten records", 3, { damaged: true }],
  ])("%s takes no stand-in", (_, nodeId, fault) => {
    const view = viewOf(late);
    const progress = view.progress.map((it) =>
      it.identity.nodeId === nodeId ? { ...it, ...fault } : it,
    );
    expect(stepOf({ ...view, progress })).toEqual(change("1 2", "4"));
  });

  test("leaves a sole voter where it is", () => {
    expect(stepOf(viewOf({ voters: "1", learners: "4", target: "1'" }))).toEqual({ kind: "done" });
  });
});

describe("a replica on a lost node that is being removed", () => {
  const lostNodes = new Set([3]);
  const move = { voters: "1 2 3", learners: "4", target: "1 2 4", silent: "3 4" };
  const recovered = { voters: "1", learners: "3 4", target: "1 4", silent: "3 4" };

  test("waits for no silent newcomer", () => {
    const view = viewOf({ ...recovered, empty: "3" });
    expect(nextStep({ ...view, lostNodes })).toEqual(change("1", "4"));
  });

  test.each([
    [
      "its successor is being filled",
      viewOf({ ...recovered, empty: "3", silent: "3", behind: "4" }),
    ],
    ["it votes", viewOf({ ...move, empty: "3" })],
    ["it has records: it may only be cut off", viewOf(recovered)],
    ["it is still wanted", viewOf({ ...recovered, empty: "3", target: "1 3 4" })],
  ])("stays while %s", (_, view) => {
    expect(nextStep({ ...view, lostNodes }).kind).toBe("wait");
  });
});
