// Every partition's log as one node sees it: those whose replica lies here, and all the others by calls.
//
//   log(log)       its PartitionLog, made on first use
//   host(log)      the replica here, opened (or created, as the metadata says) when one belongs here
//   wanted(log)    a peer speaks to a replica that is not open here: opened or created if the metadata names it
//   remove(log)    the replica here is out of the log for good, or the topic was deleted
//
// Promise: a replica is created only where committed metadata names it, and dropped only when a committed record says
// that it is out; whatever happens to the replica here, the partition is served through the others. A node alone is a
// cluster of one. Left to others: who leads (leader-finder.ts), asking (partition-log.ts), being asked
// (partition-server.ts).

import type { BrokerSettings } from "../cluster/broker-settings.ts";
import type { Departures } from "../cluster/departures.ts";
import { placeOf } from "../cluster/initial-members.ts";
import { hasMajority, idsOf } from "../cluster/layout.ts";
import type { TripTimes } from "../consensus/liveness/round-trips.ts";
import type { Replica } from "../consensus/replica.ts";
import { Fault, faultOf } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { majorityOf } from "../majority.ts";
import { emptyBounds, type PartitionBounds } from "../partition/append.ts";
import type { Keep, Partition } from "../partition/partition.ts";
import type { RecordMachine } from "../partition/record-machine.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { PartitionReport } from "../partition/report.ts";
import { SecondVoter } from "./second-voter.ts";
import { Shutdown } from "./shutdown.ts";
import { askLeaders, withDoubts, type PartitionReports } from "./leader-reports.ts";
import { wakeLeaderless } from "./leaderless-logs.ts";
import type { LogParts } from "./log-parts.ts";
import { PartitionLog } from "./partition-log.ts";
import { PeerCalls } from "./peer-calls.ts";
import { Regions, type RegionsParts } from "./regions/regions.ts";

/** How long appends under way to other nodes may hold up a stop, ms. */
const stopGraceMs = 2_000;
/** Logs of a new topic that hold their first elections at once. */
const electionsAtOnce = 64;
const newsMs = 50;

export interface PartitionLogsParts extends RegionsParts {
  readonly partitions: Partitions;
  readonly journal: Pick<Journal, "sync" | "healthState">;
  /** Null: this node has no peers, or no folder to keep records in. */
  readonly departures: Departures | null;
  readonly trips: TripTimes;
  readonly clock: LogParts["clock"];
  readonly settings: Pick<BrokerSettings, "secondVoter" | "topicDefaults">;
  /** What the records of a topic's partition mean to this node; undefined: nothing. */
  readonly recordMachine: (
    topic: string,
    closing: AbortSignal,
  ) => Promise<RecordMachine> | undefined;
}

export class PartitionLogs {
  readonly peers: PeerCalls;
  readonly secondVoter: SecondVoter;
  readonly regions: Regions;
  readonly #parts: PartitionLogsParts;
  readonly #logParts: LogParts;
  readonly #shutdown = new Shutdown();
  readonly #stop = new AbortController();
  readonly #budget = { bytes: 0 };
  readonly #logs = new Map<string, PartitionLog>();
  readonly #closing = new AbortController();
  /** Replicas that are being opened. */
  readonly #opening = new Map<string, Promise<Partition | null>>();

  constructor(parts: PartitionLogsParts) {
    this.#parts = parts;
    this.peers = new PeerCalls(parts.calls, this.#stop.signal);
    this.secondVoter = new SecondVoter({ ...parts, peers: this.peers });
    this.regions = new Regions(parts, this);
    this.#logParts = {
      ...parts,
      regions: this.regions,
      secondVoter: parts.settings.secondVoter ? this.secondVoter : undefined,
      shutdown: this.#shutdown,
      peers: this.peers,
      budget: this.#budget,
      hasStorageFailed: () => parts.journal.healthState === "failed",
      host: (logId) => this.host(logId),
      peek: (logId) => this.#peek(logId),
    };
  }

  /** Begins to wake the logs that nobody leads. */
  start(): void {
    const { assignments, world } = this.#parts;
    if (!assignments.isAlone) void wakeLeaderless(this, world, this.#closing.signal);
  }

  /** Cost when it was used before: a map look-up. */
  log(logId: string): PartitionLog {
    const known = this.#logs.get(logId);
    if (known !== undefined) return known;
    const log = new PartitionLog(this.#logParts, logId);
    const here = this.#parts.partitions.opened(logId);
    if (here !== null) log.host(here);
    this.#logs.set(logId, log);
    return log;
  }

  /** The replica here, opened or created if the metadata wants one; null: it does not, or the replica is in quarantine.
   *  Rejects as opening does. */
  host(logId: string): Partition | null | Promise<Partition | null> {
    const { partitions, assignments } = this.#parts;
    const open = partitions.opened(logId);
    if (open !== null) return open;
    const opening = this.#opening.get(logId);
    if (opening !== undefined) return opening;
    if (assignments.initialMembersHere(logId) === null && partitions.incarnationOf(logId) === null)
      return null;
    if (assignments.isQuarantined(logId)) return null;
    const begun = this.#host(logId).finally(() => this.#opening.delete(logId));
    this.#opening.set(logId, begun);
    return begun;
  }

  /** A peer speaks to that replica. */
  wanted(logId: string, incarnation: number): void {
    const { assignments, world } = this.#parts;
    if (assignments.knows(logId)) this.#openWanted(logId, incarnation);
    // The first request for a vote may pass the news of its topic, which takes another lane.
    else world.setTimer(newsMs, () => this.#openWanted(logId, incarnation));
  }

  #openWanted(logId: string, incarnation: number): void {
    if (this.#shutdown.isOver) return;
    const initialMembers = this.#parts.assignments.initialMembersHere(logId);
    const held = this.incarnationOf(logId);
    if (initialMembers?.incarnation !== incarnation && held !== incarnation) return;
    // One that cannot be opened is tried again a second later, when the host tells again.
    Promise.resolve(this.host(logId)).catch(() => undefined);
  }

  /** Node id of a partition's leader as far as this node knows, else null. Cost: a few map look-ups. */
  leaderOf(logId: string): number | null {
    const { assignments, nodeId, partitions } = this.#parts;
    const known = this.#logs.get(logId)?.finder.known() ?? null;
    if (known !== null) return known;
    const leaderId = partitions.opened(logId)?.replica.role.leaderId ?? 0;
    if (leaderId !== 0) return leaderId;
    return assignments.leadsAlone(logId) ? nodeId : null;
  }

  /** A node without a replica remembers the last leader until it hears of another, which it never does if none is elected. */
  reachedLeaderOf(logId: string): number | null {
    const leader = this.leaderOf(logId);
    return leader !== null && this.reaches(leader) ? leader : null;
  }

  reaches(nodeId: number): boolean {
    return nodeId === this.#parts.nodeId || this.#parts.reachable(nodeId);
  }

  /** The epoch of leaderOf(); -1: unknown. */
  leaderEpochOf(logId: string): number {
    if (this.isFollowed(logId)) return this.bounds(logId).leaderEpoch;
    return this.#logs.get(logId)?.finder.confirmedEpoch ?? -1;
  }

  /** Of the replica here; null: none is open. Ahead of the leader epoch until a new leader has committed. */
  termOf(logId: string): number | null {
    return this.#parts.partitions.opened(logId)?.replica.role.term ?? null;
  }

  /** This node hears by itself who leads the log. */
  isFollowed(logId: string): boolean {
    const { assignments, partitions } = this.#parts;
    return assignments.leadsAlone(logId) || partitions.opened(logId) !== null;
  }

  /** Corrects leaderOf() by what the leaders tell, and returns the logs of which none did. Wakes no idle log. */
  async learnLeaders(logIds: readonly string[]): Promise<readonly string[]> {
    if (this.#shutdown.isOver) return [];
    const reports = await this.reports(logIds);
    this.noteLeaders(reports);
    return logIds.filter((logId) => !reports.has(logId));
  }

  /** Of logs without a leader, wakes those that lack a node and have a majority. Waits as untilLed() does. */
  async wakeDegraded(logIds: readonly string[], timeoutMs: number): Promise<void> {
    const { assignments, nodeId, reachable } = this.#parts;
    const degraded: string[] = [];
    for (const logId of logIds) {
      const nodes = assignments.nodesToAsk(logId);
      const away = nodes.filter((one) => one !== nodeId && !reachable(one));
      if (away.length === 0) continue;
      if (nodes.length - away.length >= majorityOf(nodes.length)) degraded.push(logId);
      // A leader that is only remembered would end the search, or hide that the log is offline.
      const leader = this.isFollowed(logId) ? null : this.leaderOf(logId);
      if (leader !== null) this.log(logId).finder.moved(leader, null);
    }
    await this.untilLed(degraded, timeoutMs);
  }

  /** Remembers those of which this node does not hear by itself. */
  noteLeaders(reports: PartitionReports): void {
    for (const [logId, { leader, term }] of reports)
      if (!this.isFollowed(logId) && this.#parts.assignments.of(logId).length > 0)
        this.log(logId).finder.confirmed(leader, term);
  }

  /** The leader that is remembered has not told of the log. If it runs, it may have lost its majority, or have restarted:
   *  it is passed over. False: it does not run, and there is no use in looking for one now. */
  doubtLeader(logId: string): boolean {
    const leader = this.leaderOf(logId);
    if (leader === null) return true;
    if (leader !== this.#parts.nodeId && !this.#parts.reachable(leader)) return false;
    this.log(logId).finder.moved(leader, null);
    return true;
  }

  /** Of those that the journal holds. */
  logIds(): readonly string[] {
    return [...this.#parts.partitions.logIds()];
  }

  /** Of the replica that lies here; null: none does. */
  incarnationOf(logId: string): number | null {
    return this.#parts.partitions.incarnationOf(logId);
  }

  /** The replica here, opened or created as the metadata says; null: none belongs here, or it cannot be opened. */
  async wake(logId: string): Promise<Replica | null> {
    try {
      return (await this.host(logId))?.replica ?? null;
    } catch {
      return null;
    }
  }

  /** What this node knows, without opening anything. */
  bounds(logId: string): PartitionBounds {
    const known = this.#logs.get(logId)?.bounds();
    return known ?? this.#peek(logId)?.bounds ?? emptyBounds;
  }

  /** Those that somebody wanted to use here, and that have no leader. Cost: every log that was used. */
  leaderless(): readonly PartitionLog[] {
    return [...this.#logs.values()].filter(({ finder }) => finder.leaderless);
  }

  /** For a person. */
  nameOf(logId: string): string {
    return this.#parts.assignments.nameOf(logId);
  }

  /** Live batch bytes of the replica here. */
  bytes(logId: string): number {
    return this.#parts.partitions.peek(logId)?.bytes ?? 0;
  }

  /** Drops whole entries from the front by age and size. Throws Fault. The leader alone cuts: an idle log
   *  that nobody leads since a restart is woken by any voter that has something to drop. The preferred leader may be down,
   *  or lack those records. */
  async cut(logId: string, keep: Keep): Promise<void> {
    if (!(await this.isCutDue(logId, keep))) return;
    const done = await (await this.host(logId))?.applyRetention(keep);
    if (done?.ok === false && done.code !== "not_leader_or_follower") throw faultOf(done);
  }

  /** Whether cut() would drop something. Opens no partition. */
  async isCutDue(logId: string, keep: Keep): Promise<boolean> {
    return this.#mayCut(logId) && (await this.#parts.partitions.retentionDue(logId, keep));
  }

  /** Not where no leader can be elected: a round would wait seconds for each such partition. */
  #mayCut(logId: string): boolean {
    const { nodeId, partitions } = this.#parts;
    const leaderId = partitions.opened(logId)?.replica.role.leaderId ?? 0;
    return leaderId === 0 ? this.canElect(logId) : leaderId === nodeId;
  }

  isReplicated(logId: string): boolean {
    return this.#parts.assignments.of(logId).length > 1;
  }

  /** This node is a voter of the log, and reaches a majority of them. */
  canElect(logId: string): boolean {
    const { assignments, nodeId } = this.#parts;
    return idsOf(assignments.of(logId)).includes(nodeId) && this.reachesMajority(logId);
  }

  /** Of the log's voters, whether or not this node is one. */
  reachesMajority(logId: string): boolean {
    const { assignments, nodeId, reachable } = this.#parts;
    const voters = idsOf(assignments.of(logId));
    const down = new Set(voters.filter((voter) => voter !== nodeId && !reachable(voter)));
    return hasMajority(voters, down);
  }

  /** The log itself goes on, by calls, as long as the metadata knows the log. Bytes die only where a committed record
   *  says so: a topic that is merely unknown may be one that the metadata has lost. Settles when they are dead, or must
   *  stay until the other replicas answer. */
  async remove(logId: string): Promise<void> {
    const { assignments } = this.#parts;
    if (assignments.of(logId).length === 0) {
      this.#logs.get(logId)?.end();
      this.#logs.delete(logId);
    }
    // Judged afterwards: an opening may put a successor in the place of the replica that is gone.
    await this.#opening.get(logId)?.catch(() => undefined);
    const held = this.incarnationOf(logId);
    if (held === null || assignments.isGone(logId, held)) await this.#drop(logId);
  }

  /** What the leaders tell now, within seconds, by log id; the value itself when this node leads all of them. Logs
   *  whose leader did not tell are left out. Wakes no idle log. */
  reports(logIds: readonly string[]): PartitionReports | Promise<PartitionReports> {
    const told = this.reportsHere(logIds);
    return told.size === logIds.length
      ? told
      : askLeaders({ ...this.#parts, logs: this }, logIds, told);
  }

  /** Of those that are led here; no wait. */
  reportsHere(logIds: readonly string[]): PartitionReports {
    const { partitions, assignments } = this.#parts;
    const told = new Map<string, PartitionReport>();
    for (const logId of logIds) {
      const here = partitions.opened(logId);
      if (here?.isConfirmedLeader === true)
        told.set(logId, withDoubts(assignments, logId, here.report()));
      else if (here === null && assignments.leadsAlone(logId))
        told.set(logId, this.#reportAlone(logId));
    }
    return told;
  }

  /** Waits until each partition can be written, or the time is over. Never rejects. */
  async untilLed(
    logIds: readonly string[],
    timeoutMs: number,
    { atOnce = electionsAtOnce } = {},
  ): Promise<void> {
    const { assignments, world } = this.#parts;
    const left = logIds.filter((logId) => !assignments.leadsAlone(logId));
    if (left.length === 0) return;
    const until = world.monotonic() + timeoutMs;
    const wait = async (): Promise<void> => {
      for (let next = left.shift(); next !== undefined; next = left.shift()) {
        const ms = until - world.monotonic();
        if (ms <= 0 || this.#shutdown.isOver) return;
        // Nothing would remove the log of a topic that was deleted meanwhile.
        if (assignments.of(next).length > 0) await this.log(next).finder.find(ms);
      }
    };
    await Promise.all(Array.from({ length: atOnce }, wait));
    // Who was elected a moment ago is not ready yet: asked what it leads, it answers when it is.
    await this.reports(logIds);
  }

  /** Ends every wait for a leader, behind the replicas that are being opened: whoever waits for one is answered by it.
   *  What is under way to other nodes is given up soon. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled(this.#opening.values());
    this.#shutdown.close();
    this.regions.marks.close();
    this.#parts.world.setTimer(stopGraceMs, () => this.#stop.abort());
    for (const log of this.#logs.values()) log.stop();
  }

  /** Gauges and counters by name. */
  metrics(): Readonly<Record<string, number>> {
    let searches = 0;
    let watches = 0;
    let led = 0;
    let leaderless = 0;
    for (const { finder, watching } of this.#logs.values()) {
      searches += finder.searches;
      if (watching) watches += 1;
    }
    for (const partition of this.#parts.partitions.all()) {
      if (partition.isConfirmedLeader) led += 1;
      else if (partition.replica.role.leaderId === 0) leaderless += 1;
    }
    const { forwarded, appendBytes, fetchBytes, failed } = this.peers.counters;
    return {
      forwarded_requests_total: forwarded,
      forwarded_failures_total: failed,
      forwarded_append_bytes_total: appendBytes,
      forwarded_fetch_bytes_total: fetchBytes,
      forward_waiting_bytes: this.#budget.bytes,
      second_voter_writes_total: this.secondVoter.counters.writes,
      second_voter_reads_total: this.secondVoter.counters.reads,
      second_voter_fallbacks_total: this.secondVoter.counters.fallbacks,
      leader_searches_total: searches,
      partitions_watched: watches,
      partitions_led: led,
      partitions_leaderless: leaderless,
    };
  }

  /** Of a tiered replica that cannot be opened yet, the local start would call tiered records deleted. */
  #peek(logId: string): ReturnType<Partitions["peek"]> {
    const { partitions, assignments } = this.#parts;
    const found = partitions.peek(logId);
    if (found === null || found.bounds.logStartOffset === 0) return found;
    if (partitions.opened(logId) !== null || !assignments.isTiered(logId)) return found;
    return { ...found, bounds: { ...found.bounds, logStartOffset: 0, lastStableOffset: 0 } };
  }

  async #host(logId: string): Promise<Partition | null> {
    const { partitions, assignments, recordMachine } = this.#parts;
    const coming = recordMachine(assignments.topicOf(logId), this.#closing.signal);
    // An ordinary partition opens without a wait.
    const records = coming === undefined ? undefined : await coming;
    if (coming !== undefined && assignments.isQuarantined(logId)) return null;
    const held = partitions.incarnationOf(logId);
    if (held !== null && held !== assignments.initialMembersHere(logId)?.incarnation) {
      // Out of the log for good: the one that is wanted now begins empty. Else it stays until a record says so.
      if (assignments.isGone(logId, held) && !(await this.#drop(logId))) return null;
    }
    // Behind the last wait: the replica may have been moved away meanwhile.
    const initialMembers = assignments.initialMembersHere(logId);
    if (initialMembers === null || assignments.isQuarantined(logId)) return null;
    const partition = await partitions.open(logId, {
      initialMembers,
      records,
      provenance: assignments.provenanceOf(logId),
      place: { topic: assignments.topicOf(logId), partition: placeOf(logId)?.partition ?? 0 },
      isCompacted: () => assignments.isCompacted(logId, this.#parts.settings.topicDefaults),
    });
    // The start has not loaded one that was in quarantine then (tiering.ts).
    if (assignments.isTiered(logId) && partition.replica.logStart.offset > 0)
      void partition.replica.load();
    // A deletion may have come meanwhile: it waits for this and drops the replica.
    this.#logs.get(logId)?.host(partition);
    return partition;
  }

  /** False: the replica stays for now. */
  async #drop(logId: string): Promise<boolean> {
    const { partitions, assignments, departures, nodeId } = this.#parts;
    this.#logs.get(logId)?.host(null);
    const [held, voters] = [this.incarnationOf(logId), assignments.settled(logId)];
    // The only replica was filled in this one's place, so this is an older folder.
    if (voters.length === 1 && voters[0].nodeId === nodeId) await partitions.setAside(logId);
    else if (departures !== null && held !== null && assignments.of(logId).length > 0) {
      const isCompared = await departures.compare(logId);
      if (this.incarnationOf(logId) !== held) return true;
      if (!isCompared || !assignments.isGone(logId, held)) return false;
    }
    // Only the deletion of their topic gives such records up. The host tells when they are kept, and it is asked again then.
    if (assignments.of(logId).length > 0 && partitions.isUnkept(logId)) {
      const detail = `Cannot replace the replica of ${this.nameOf(logId)} on node ${nodeId}: its records are not set aside yet`;
      throw new Fault("storage_full", detail);
    }
    if (this.incarnationOf(logId) !== held) return true;
    // A log that was first used meanwhile has found the replica open.
    const log = this.#logs.get(logId);
    if (log !== undefined && log.here !== null) log.host(null);
    await partitions.remove(logId);
    return true;
  }

  /** A partition that was never touched is as new as its first append will find it. */
  #reportAlone(logId: string): PartitionReport {
    const { nodeId } = this.#parts;
    const bounds = this.bounds(logId);
    const incarnation = this.incarnationOf(logId) ?? 1;
    const me = { nodeId, incarnation, voter: true, inSync: true, lagEntries: 0, lagMs: 0 };
    const bytes = this.bytes(logId);
    return { leader: nodeId, term: bounds.leaderEpoch, joint: false, members: [me], bounds, bytes };
  }
}
