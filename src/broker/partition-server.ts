// Answering other nodes about the partitions that this node leads.
//
// Promise: what this node does not lead is refused with who does (members {leader}), after a bounded wait for an
// election where nobody is known; only a relay forwards a second time. Appends are decided in the order of their
// arrival; a batch is copied once, into a slab. Left to others: finding the leader (leader-finder.ts), the bytes
// (partition-verbs.ts).

import { assert } from "../assert.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { controllerLogId, type Controller } from "../cluster/controller.ts";
import { refuse, refusalOf, type Refusal } from "../errors.ts";
import { majorityOf } from "../majority.ts";
import type { AppendOutcome } from "../partition/append.ts";
import { isLoaded } from "../partition/committed-reader.ts";
import type { Partition } from "../partition/partition.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { FetchedBatches } from "../partition/reader.ts";
import type { PartitionReport } from "../partition/report.ts";
import { inspectBatch } from "../records/batch-layout.ts";
import { TimeSlices } from "../time-slices.ts";
import type { CallHandler, CallResult, Calls, IncomingCall } from "../transport/calls.ts";
import { within, type World } from "../world.ts";
import { appendInAllRegions } from "./all-regions.ts";
import type { Assignments } from "./assignments.ts";
import { fieldsOf, text } from "./call-fields.ts";
import type { ClusterView } from "./cluster-view.ts";
import { headerText } from "./held-batches.ts";
import { hasAdvanced } from "./log-bounds.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import {
  appendCall,
  confirmCall,
  describeCall,
  describeControllerCall,
  leaderCall,
  reachedCall,
  reads,
  verbs,
  waitAdvanceCall,
  type AppendQuestion,
  type Verb,
} from "./partition-verbs.ts";
import { unknownLog } from "./unknown-names.ts";

/** How long a question waits for an election here before its asker looks elsewhere, ms. */
const electionMs = 1_000;

/** How long the news of an advance waits for the replica's state, ms: uncommitted reads need none. */
const loadMs = 1_000;

/** Calls of other nodes that may wait here for an advance at once, of limits.callsUnderWayMax. */
const waitsMax = 4_000;

export interface PartitionServerParts {
  readonly world: World;
  readonly nodeId: number;
  readonly slabs: SlabPool;
  readonly partitions: Partitions;
  readonly logs: PartitionLogs;
  readonly assignments: Assignments;
  readonly controller: Controller;
  readonly cluster: ClusterView;
}

interface OpenParts extends PartitionServerParts {
  /** For questions to coordinators. */
  readonly slices: TimeSlices;
}

const givenUp = refuse("overloaded", "A question was given up while it waited behind others");
const uncommitted = refuse("request_timed_out", "No majority has stored the batch in time", {
  sideEffects: "unknown",
});
/** So long after an append's timeout its asker has given up. */
const graceMs = 10_000;

export class PartitionServer {
  #open: OpenParts | null = null;
  readonly #counters = { served: 0, moved: 0 };
  /** Calls that wait here for an advance. */
  #waits = 0;

  /** Until open() it answers that it leads nothing: others may ask while this node starts. */
  constructor(calls: Calls) {
    const serve = ({ name }: { readonly name: string }, handle: CallHandler): void =>
      calls.serve(name, (call) => (this.#open === null ? Promise.resolve(starting) : handle(call)));
    const { transfer, ...others } = verbs;
    for (const verb of Object.values(others)) serve(verb, (call) => this.#run(verb, call));
    serve(transfer, (call) => this.#transfer(call));
    serve(appendCall, (call) => this.#append(call));
    serve(waitAdvanceCall, (call) => this.#waitAdvance(call));
    serve(confirmCall, (call) => this.#confirm(call));
    serve(leaderCall, (call) => this.#leader(call));
    serve(reachedCall, () => Promise.resolve(this.#reached()));
    serve(describeCall, (call) => this.#describe(call));
    serve(describeControllerCall, () => Promise.resolve(this.#describeController()));
  }

  /** From now on other nodes are answered. */
  open(parts: PartitionServerParts): void {
    this.#open = { ...parts, slices: new TimeSlices(parts.world) };
  }

  /** Counters by name. */
  metrics(): Readonly<Record<string, number>> {
    const { served, moved } = this.#counters;
    return {
      served_requests_total: served,
      served_elsewhere_total: moved,
      served_waits: this.#waits,
    };
  }

  get #parts(): OpenParts {
    assert(this.#open !== null, "A question is answered before the server is open");
    return this.#open;
  }

  /** Asked of the partition's leader. */
  async #run(verb: AnyVerb, { from, head, signal }: IncomingCall): Promise<CallResult> {
    this.#counters.served += 1;
    let question = verb.question(head, verb.name);
    const partition = await this.#addressed(head);
    if ("ok" in partition) return { head: partition };
    // After a pause it may have been deposed long ago, and a node without a replica tells its answer's age as 0.
    const { regions } = this.#parts.logs;
    if (reads.has(verb) && !isForAnyReplica(head) && !regions.marks.isSurelyLed(partition.replica))
      question = { ...question, consistency: "linearizable" };
    // The door that let it in has seen nothing of its work.
    const waiting =
      verb === verbs.coordinate ? this.#parts.slices.take({ address: String(from), signal }) : null;
    if (waiting !== null && (!(await waiting) || signal.aborted)) return { head: givenUp };
    const answer = await verb.run(partition, question, from);
    if (!answer.ok || answer.batches === undefined) return { head: answer };
    const { batches: all, release, ...rest } = answer;
    const { held } = fieldsOf(head);
    const isHeld = held !== undefined && all.length > 0 && held === headerText(all[0]);
    const batches = isHeld ? all.slice(1) : all;
    return {
      head: { ...rest, ...(isHeld && { isHeld }), lengths: batches.map(({ length }) => length) },
      body: batches,
      release,
    };
  }

  /** A log's leader, after a wait for its election. The replica here is opened: so begins a new log's first one. */
  async #leader({ head }: IncomingCall): Promise<CallResult> {
    const { waitMs, isFirstRound } = leaderCall.question(head, leaderCall.name);
    const partition = await this.#hosted(logIdOf(head));
    if ("ok" in partition) return { head: partition };
    if (partition.isConfirmedLeader) return { head: { ok: true, leader: this.#parts.nodeId } };
    // Later rounds wait all the same: else a node would ask thirty times a second for each partition that is offline.
    const isVain = isFirstRound === true && this.#isStranded(partition);
    return { head: { ok: true, leader: await partition.replica.leader(isVain ? 0 : waitMs) } };
  }

  #reached(): CallResult {
    const { controller, cluster } = this.#parts;
    const nodeIds = [...controller.state.nodes.keys()].filter((one) => cluster.reaches(one));
    return { head: { ok: true, nodeIds } };
  }

  async #confirm({ head }: IncomingCall): Promise<CallResult> {
    const partition = await this.#hosted(logIdOf(head));
    if ("ok" in partition) return { head: partition };
    const confirmed = await this.#parts.logs
      .log(partition.logId)
      .currentBounds({ consistency: "linearizable" });
    return { head: "ok" in confirmed ? confirmed : { ok: true, confirmed } };
  }

  async #describe({ head }: IncomingCall): Promise<CallResult> {
    const { partitions, logs } = this.#parts;
    const { logIds } = describeCall.question(head, describeCall.name);
    await Promise.all(logIds.map((logId) => this.#untilReady(logId)));
    const reports: [string, PartitionReport][] = [];
    const elsewhere: [string, number][] = [];
    for (const logId of logIds) {
      const partition = partitions.opened(logId);
      const leader = logs.leaderOf(logId);
      if (partition?.isConfirmedLeader === true) reports.push([logId, partition.report()]);
      else if (leader !== null) elsewhere.push([logId, leader]);
    }
    return { head: { ok: true, reports, elsewhere } };
  }

  /** A leader that was just elected knows in a moment how far its log is committed. */
  async #untilReady(logId: string): Promise<void> {
    const partition = this.#parts.partitions.opened(logId);
    if (partition === null || partition.isConfirmedLeader || !partition.leads) return;
    await partition.replica.leader(electionMs).catch(() => undefined);
  }

  #describeController(): CallResult {
    const status = this.#parts.cluster.controllerHere();
    if (status !== null) return { head: { ok: true, status } };
    return { head: refuse("not_leader_or_follower", "This node does not lead the controller") };
  }

  async #transfer(call: IncomingCall): Promise<CallResult> {
    if (logIdOf(call.head) !== controllerLogId) return await this.#run(verbs.transfer, call);
    const { toNode } = verbs.transfer.question(call.head, verbs.transfer.name);
    return { head: await this.#parts.controller.replica.transferLeadership(toNode) };
  }

  /** Without an await between arrival and decision while this node leads: the order of arrival is the log's. */
  #append({ from, head, body }: IncomingCall): Promise<CallResult> {
    this.#counters.served += 1;
    const question = appendCall.question(head, appendCall.name);
    const sent = { origin: from, body };
    const logId = logIdOf(head);
    const partition = this.#parts.partitions.opened(logId);
    if (partition?.isConfirmedLeader === true) return this.#appendTo(partition, question, sent);
    const { relayTo: to, timeoutMs } = question;
    if (to !== undefined && to !== this.#parts.nodeId)
      return this.#parts.logs.secondVoter
        .appendAsVoter(
          { ...question, relayTo: undefined },
          { to, logId, timeoutMs },
          { body: [body], flow: logId },
        )
        .then((outcome) => ({ head: outcome }));
    return this.#led(logId).then((led) =>
      "ok" in led ? { head: led } : this.#appendTo(led, question, sent),
    );
  }

  #appendTo(
    partition: Partition,
    question: AppendQuestion,
    { origin, body }: { readonly origin: number; readonly body: Uint8Array },
  ): Promise<CallResult> {
    // Its sender has walked the records; what this node's own log relies on is looked at again.
    const header = inspectBatch(body);
    if (!header.ok) return Promise.resolve({ head: header });
    // The body is this call's own.
    const batch = partition.stalls ? privateSlice(body) : this.#parts.slabs.allocate(body.length);
    if (batch.slab >= 0) batch.bytes.set(body);
    return new Promise((resolve) => {
      const request = { ...question, batch, origin };
      // Followers whose disks hang neither commit nor depose: the call would keep a place that others need.
      const timer = this.#parts.world.setTimer(question.timeoutMs + graceMs, () =>
        resolve({ head: uncommitted }),
      );
      const answer = (head: AppendOutcome): void => {
        timer.cancel();
        batch.release();
        resolve({ head });
      };
      if (request.acks !== "all-regions") partition.submit(request, answer);
      else void appendInAllRegions(this.#parts, partition, request).then(answer);
    });
  }

  /** Answers at the first advance beyond what the asker knows, when this node leads no more, or when its time is over.
   *  */
  async #waitAdvance({ head, signal }: IncomingCall): Promise<CallResult> {
    const known = waitAdvanceCall.question(head, waitAdvanceCall.name);
    const partition = await this.#addressed(head);
    if ("ok" in partition) return { head: partition };
    const answers = (): boolean =>
      isForAnyReplica(head)
        ? this.#parts.partitions.opened(partition.logId) === partition
        : partition.isConfirmedLeader;
    // Each holds a place among the calls under way: others need some too.
    const waitMs = this.#waits < waitsMax ? known.waitMs : 0;
    this.#waits += 1;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        stopHearing();
        timer.cancel();
        signal.removeEventListener("abort", end);
        resolve();
      };
      const look = (): void => {
        if (hasAdvanced(partition.bounds(), known) || !answers()) end();
      };
      const stopHearing = partition.onAdvance(look);
      const timer = this.#parts.world.setTimer(waitMs, end);
      signal.addEventListener("abort", end, { once: true });
      look();
    });
    // Without the state the last stable offset is too low, and its rise would be no news to the asker.
    if (!isLoaded(partition.replica) && hasAdvanced(partition.bounds(), known))
      await within(this.#parts.world, loadMs, partition.replica.load());
    this.#waits -= 1;
    if (answers()) return { head: { ok: true, bounds: partition.bounds() } };
    return { head: this.#notLed(partition.logId, partition.replica.role.leaderId) };
  }

  #addressed(head: unknown): Promise<Partition | Refusal> {
    const logId = logIdOf(head);
    if (!isForAnyReplica(head)) return this.#led(logId);
    return this.#hosted(logId).then((here) =>
      "ok" in here || !here.lacksLogStart ? here : this.#notLed(logId, 0),
    );
  }

  /** The partition, if this node leads it; else who does. */
  async #led(logId: string): Promise<Partition | Refusal> {
    const partition = await this.#hosted(logId);
    if ("ok" in partition || partition.isConfirmedLeader) return partition;
    const { leaderId } = partition.replica.role;
    const isElsewhere = leaderId !== 0 && leaderId !== this.#parts.nodeId;
    const waitMs = this.#isStranded(partition) ? 0 : electionMs;
    const leader = isElsewhere ? leaderId : await partition.replica.leader(waitMs).catch(() => 0);
    return partition.isConfirmedLeader ? partition : this.#notLed(logId, leader);
  }

  /** Without a majority in reach it would hear of no election, and the asker may reach the successor. During a move only the log
   *  knows who votes; a new replica knows nobody yet. */
  #isStranded({ replica }: Partition): boolean {
    const { voters } = replica.members;
    const reached = voters.filter(({ nodeId }) => this.#parts.cluster.reaches(nodeId));
    return voters.length > 0 && reached.length < majorityOf(voters.length);
  }

  #notLed(logId: string, leader: number): Refusal {
    this.#counters.moved += 1;
    const who = leader === 0 ? "nobody does as far as it knows" : `node ${leader} does`;
    const detail = `Node ${this.#parts.nodeId} does not lead ${logId}, ${who}`;
    return refuse("not_leader_or_follower", detail, { members: { leader } });
  }

  async #hosted(logId: string): Promise<Partition | Refusal> {
    const { assignments, controller, world } = this.#parts;
    // The asker's metadata may be ahead of what this node has applied: a new topic is a moment away.
    await controller.until(() => assignments.knows(logId), world, electionMs);
    try {
      return (await this.#parts.logs.host(logId)) ?? unknownLog(logId);
    } catch (thrown) {
      // A replica that cannot be opened here leads nothing; others may.
      const { detail } = refusalOf(thrown);
      return refuse("not_leader_or_follower", `Cannot open the replica of ${logId}: ${detail}`);
    }
  }
}

const starting: CallResult = {
  head: refuse("not_leader_or_follower", "The node is starting"),
};

type AnyVerb = Verb<object, { readonly ok: true } & Partial<FetchedBatches>>;

/** A read by a node of this region (regions/neighbour.ts). */
const isForAnyReplica = (head: unknown): boolean => fieldsOf(head)["anyReplica"] === true;

function logIdOf(head: unknown): string {
  return text(fieldsOf(head)["logId"], "logId");
}
