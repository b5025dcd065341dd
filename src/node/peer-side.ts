// This node among the others: its transport, the calls over it, and who the others are.
//
//   transport --packets--> calls (lane "call"), host (the other lanes)
//   controller's nodes --> the transport's peers, and DIR/peers.json for the next start
//
// Promise: a node that was removed is soon not talked to, and one whose metadata tells of its removal says so once, in
// words, and is not ready any more; one that was given up while it was away stops when a member proves that.
// Left to others: what packets mean (host, calls), who is a member (cluster/).

import type { NodeKey } from "../node-key.ts";
import type { CertificateRequest } from "../tls/x509.ts";
import { Dismissal } from "../transport/dismissal.ts";
import type { StrangersCall } from "../transport/peer-routes.ts";
import { MemberKeys } from "../transport/member-keys.ts";
import type { Asker } from "../transport/peer-auth.ts";
import type { RpcChannel } from "../transport/rpc-channel.ts";
import type { OutPacket, Peer, Transport } from "../transport/transport.ts";
import type { Host, HostOptions } from "../consensus/host.ts";
import { asSoleVoter } from "../consensus/configurations.ts";
import { controllerLogId } from "../consensus/identity.ts";
import { packetKinds } from "../consensus/wire/packet-kinds.ts";
import { PeerList } from "../cluster/peer-list.ts";
import { WantedIncarnation } from "../cluster/wanted-incarnation.ts";
import { codes, refuse, type Fault, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { within, type World } from "../world.ts";
import { AuthorityHandover } from "./authority-handover.ts";
import type { ClusterTls } from "./cluster-tls.ts";
import { isFounder, isMember, nameOfCluster, recoveryIn, type Identity } from "./data-folder.ts";
import { Founding, OtherCluster } from "./founding.ts";
import { writePeers } from "./known-peers.ts";
import {
  isAddressChange,
  isElsewhere,
  addressChangeFault,
  announceAddress,
  stillRuns,
  type AddressChange,
} from "./address-change.ts";
import type { Log } from "./logs.ts";
import { routeEvents } from "./peer-event-router.ts";
import { starting, type Owner } from "./peer-owner.ts";
import { searchPeers } from "./peer-search.ts";
import type { PeerNetwork, PeerSideNeeds } from "./peering.ts";
import { leftBehind } from "./recovering.ts";
import {
  dismissed,
  forgottenMember,
  readRefusal,
  removedReason,
  runsElsewhere,
  secondCluster,
  secondProcess,
  unlessKeyLost,
  writeRefusal,
} from "./refused-folder.ts";
import { SurvivingNode, type SurvivingNodeParts } from "./survivor.ts";

/** Why a node must not go on as it is, and what its process does then. */
export interface Ending {
  readonly why: Fault;
  /** renew: its replicas are out of date for good, and it begins anew (membership.ts). */
  readonly next: "stop" | "restart" | "renew";
}

/** Loaded late, for node:crypto. */
type Signing = typeof import("./replaced-machine.ts");

export class PeerSide {
  readonly transport: Transport;
  readonly calls: RpcChannel;
  readonly list: PeerList;
  /** null: without a folder it cannot be recovered. */
  readonly survivor: SurvivingNode | null;
  /** Once open; null: the cluster was there before this start. */
  founding: Founding | null = null;
  readonly otherCluster = new OtherCluster(() => this.#world.monotonic());
  readonly wantedIncarnation = new WantedIncarnation();
  /** Set once it is known that the cluster has gone on without this node. */
  leftBehind: Fault | null = null;
  /** See ControllerAccess. */
  readonly overtaken = new AbortController();
  readonly #identity: Identity;
  readonly #ended = Promise.withResolvers<Ending>();
  readonly #log: Log;
  readonly #nodeId: number;
  readonly #dir: string | null;
  readonly #world: World;
  readonly #network: PeerNetwork;
  readonly #news: AddressChange;
  readonly #key: NodeKey | null;
  readonly #signing: Signing;
  readonly #members = new MemberKeys();
  /** Peers that are being told this node's key. */
  readonly #telling = new Set<number>();
  readonly #tls: ClusterTls | undefined;
  #handover: AuthorityHandover | null = null;
  #closed = false;
  #owner: Owner | null = null;
  /** Its start may last until an unknown member has been heard. Not so a refused folder's, nor that of one that decides alone
   *  or is about to: no warning marks that one's replica, so it would vote and follow before it is refused (#onSender()). */
  #startsAmongOthers = false;
  #removed = false;
  /** Why peers refuse this node, by peer; of those that it has not reached since. */
  readonly #refusals = new Map<number, Fault>();
  /** Nodes to which the replicas here do not speak yet. */
  readonly #withheld = new Set<number>();
  #host: Host | null = null;
  #known = "";
  /** Nodes that have sent a packet. */
  readonly #senders = new Set<number>();
  /** Nodes that have called while they were unknown. */
  readonly #awaited = new Set<number>();

  static async create(needs: PeerSideNeeds): Promise<PeerSide> {
    const { createCalls } = await import("../transport/rpc-channel.ts");
    return new PeerSide(needs, createCalls, await import("./replaced-machine.ts"));
  }

  private constructor(
    { world, log, identity, levels, network, key, tls, news, dir }: PeerSideNeeds,
    createCalls: typeof import("../transport/rpc-channel.ts").createCalls,
    signing: Signing,
  ) {
    const { nodeId, clusterId } = identity;
    if (clusterId === null || !isMember(identity)) throw new Error("A member has a cluster id");
    this.#identity = identity;
    this.#world = world;
    this.#network = network;
    const bootId = world.randomBytes(16).toHex();
    this.#news = { ...news, incarnation: identity.controllerIncarnation, bootId };
    this.#key = key;
    this.#signing = signing;
    this.#tls = tls;
    this.#log = log;
    this.#nodeId = nodeId;
    this.#dir = dir;
    this.transport = network.transport({
      identity: { ...identity, clusterId: nameOfCluster(identity) },
      bootId,
      levels,
      key,
      members: this.#members,
      onJoin: (request, asker) => this.#onJoin(request, asker),
      onUnknown: (from, certificate) => this.#onUnknown(from, certificate),
      checkInvitation: (secret) =>
        this.#owner === null || tls === undefined
          ? starting
          : tls.checkInvitation(this.#owner.state(), secret),
      admit: (other) => this.#admit(other),
      onRefused: (peerId, why) => this.#onRefused(peerId, why),
      onDistrusted: isFounder(identity) ? () => this.founding?.distrusted() : undefined,
      onStranger: (call) => {
        this.#onStranger(call);
        return call.to === nodeId && this.#isGivenUp(call);
      },
    });
    this.calls = createCalls({ world, transport: this.transport, nodeId, log });
    const shared = { world, nodeId, calls: this.calls, connected: () => this.#connected() };
    this.list = new PeerList({ ...shared, set: (peers) => this.#setPeers(peers) });
    const part: Omit<SurvivingNodeParts, "dir"> = {
      ...shared,
      log,
      recovery: identity.recovery ?? 0,
      isLed: () => this.#owner?.leaderKnown() === true,
      onResume: () => this.#connected().forEach((other) => this.#host?.onUp(other)),
      restart: (why) => this.end({ why, next: "restart" }),
    };
    this.survivor = dir === null ? null : new SurvivingNode({ ...part, dir });
  }

  /** Why this node may be cut off from the others; null: nobody has refused it, and it is not halted. */
  get disconnectReason(): string | null {
    if (this.#removed) return removedReason(this.#nodeId);
    for (const [peerId, { message }] of this.#refusals)
      return `node ${peerId} refuses this node: ${message}`;
    return this.survivor?.haltReason ?? null;
  }

  /** Opens the peer port; from now on packets come in. Rejects with Fault policy_violation if an earlier start refused the
   *  folder. */
  async open(host: Host, peers: readonly Peer[]): Promise<void> {
    this.#host = host;
    const onUp = (nodeId: number): void => void this.#refusals.delete(nodeId);
    const onSender = (from: number): void => this.#onSender(from);
    await this.transport.open(routeEvents(this.calls, host, { onUp, onSender }));
    const refusal = this.#dir === null ? null : readRefusal(this.#dir);
    if (refusal !== null) {
      // Members may call to say that they were recovered since: then this node begins anew by itself.
      await this.#listen();
      throw refusal;
    }
    if (isFounder(this.#identity)) {
      const isAlone = (): boolean => (this.#owner?.state().nodes.size ?? 1) === 1;
      const listenMs = this.#network.callMsMax ?? 0;
      this.founding = new Founding({ world: this.#world, listenMs, dir: this.#dir, isAlone });
      void this.founding.refuted.then((why) => this.refuseFolder(why));
    }
    const metadata = host.stored(controllerLogId);
    this.#startsAmongOthers =
      metadata === null ? this.founding === null : asSoleVoter(metadata, this.#nodeId) === null;
    this.list.open(peers);
  }

  /** Resolves when the node must not go on; its owner stops it. */
  get ended(): Promise<Ending> {
    return this.#ended.promise;
  }

  end(ending: Ending): void {
    this.#ended.resolve(ending);
    if (ending.next !== "stop") this.overtaken.abort(ending.why);
  }

  /** Stops the node, at later starts too. */
  refuseFolder(why: Fault): void {
    try {
      if (this.#dir !== null && !this.#closed) writeRefusal(this.#dir, why);
    } catch (fault) {
      this.#log.write("error", "Cannot mark the folder as refused: do not start it again", {
        fault,
      });
    }
    this.end({ why, next: "stop" });
  }

  /** See Withhold in cluster/older-metadata.ts. Never rejects. */
  async withhold(nodeId: number, compare: () => Promise<boolean>): Promise<void> {
    this.#withheld.add(nodeId);
    this.calls.onReach(nodeId, true);
    try {
      while (!(await compare())) if (this.#closed || this.#admit(nodeId) !== null) return;
      this.#withheld.delete(nodeId);
      if (!this.#closed) this.#host!.onUp(nodeId);
    } catch (why) {
      this.end({ why: why as Fault, next: "stop" });
    }
  }

  /** The members that went on without this node call it by the cluster's new name. */
  #onStranger({ from, to, clusterId: cluster, asker }: StrangersCall): void {
    if (this.#memberOf(asker) === null && asker.unproven !== null) return;
    const recovery = recoveryIn(cluster, this.#identity);
    if (recovery === null) {
      this.otherCluster.called(from, cluster);
      if (this.founding !== null) return this.founding.called(from, cluster);
      const wasAlwaysAlone = this.#knowsNobody && this.#owner?.state().removedNodes.size === 0;
      return wasAlwaysAlone ? this.refuseFolder(secondCluster(from, cluster)) : undefined;
    }
    if (to !== this.#nodeId || recovery <= (this.#identity.recovery ?? 0)) return;
    if (this.survivor?.follow(recovery, from) === true) return;
    const why = leftBehind(recovery, `node ${from} says so`);
    this.leftBehind = why;
    this.end({ why, next: "renew" });
  }

  /** The caller is from before a recovery, and nobody will call it: it was removed or replaced since, or is not known at all. */
  #isGivenUp({ from, clusterId: cluster, asker: { key } }: StrangersCall): boolean {
    const isEarlier =
      (recoveryIn(cluster, this.#identity) ?? Infinity) < (this.#identity.recovery ?? 0);
    // Until then the metadata here may be older than a survivor.
    if (!isEarlier || this.#owner === null || this.survivor?.isRecovering === true) return false;
    const member = this.list.peers.find(({ nodeId }) => nodeId === from);
    return member === undefined || (member.key ?? key) !== key;
  }

  /** With others like it, this node may be a majority by what it knows, and would acknowledge writes that the cluster never sees. */
  #dismissedBy(peerId: number, unless = ""): void {
    // A removed node is still called for some seconds, and its word counts no more.
    if (this.#admit(this.#nodeId) !== null || this.#admit(peerId) !== null) return;
    const why = dismissed(this.#nodeId, peerId, unless);
    this.leftBehind ??= why;
    this.refuseFolder(why);
  }

  /** A node that decides alone has taken in whoever can speak to it, unless its folder is older than that node. It would
   *  lead every log beside the real leaders. */
  #onSender(from: number): void {
    if (!this.#senders.has(from)) this.#awaitMember(from);
    this.#senders.add(from);
    if (!this.#hasForgotten(from)) return;
    const isRecovered = (this.#identity.recovery ?? 0) > 0;
    this.refuseFolder(forgottenMember(from, { knowsNobody: this.#knowsNobody, isRecovered }));
  }

  /** It alone may know that this folder is old, and may be gone by the end of the start. */
  #awaitMember(from: number): void {
    if (this.#awaited.has(from) || this.#awaited.size >= limits.nodesMax) return;
    if (!this.#isUnknown(from)) return;
    this.#awaited.add(from);
    this.#host?.recollection?.onUnknown(from);
    void this.list.seek(from);
  }

  /** A replaced or removed machine keeps its certificate of --secure, perhaps ca.key too, and must not stop a member with it. */
  #onUnknown(from: number, certificate: string): void {
    if (this.#tls?.isIssuedTo(from, certificate) === false) return;
    if (this.#tls === undefined || this.#owner?.state().removedNodes.size === 0)
      this.#onSender(from);
    else this.#awaitMember(from);
  }

  #isUnknown(from: number): boolean {
    return (
      this.#admit(from) === null && !this.transport.links().some(({ nodeId }) => nodeId === from)
    );
  }

  #hasForgotten(nodeId: number): boolean {
    if (this.#owner === null) return false;
    const { nodes, removedNodes } = this.#owner.state();
    return !nodes.has(nodeId) && !removedNodes.has(nodeId) && this.#owner.decidesAlone();
  }

  get #knowsNobody(): boolean {
    return this.#owner?.state().nodes.size === 1 && this.#owner.decidesAlone();
  }

  /** Before clients are served. A node that starts again and knows no other has nobody to ask whether its folder is
   *  current, so it gives members the time to call. Rejects with Fault policy_violation when one does. */
  async listenForMembers(): Promise<void> {
    if (this.leftBehind !== null) throw this.leftBehind;
    // It called while this node waited for the members that it knows (cluster/older-metadata.ts).
    const forgotten = [...this.#senders].find((nodeId) => this.#hasForgotten(nodeId));
    if (forgotten !== undefined) {
      this.#onSender(forgotten);
      throw (await this.ended).why;
    }
    const { callMsMax } = this.#network;
    if (callMsMax === undefined || this.founding !== null || !this.#knowsNobody) return;
    const ending = await this.#listen();
    if (ending?.next === "stop") throw ending.why;
  }

  /** Waits as long as members need to call. Undefined: none has ended this node. */
  #listen(): Promise<Ending | undefined> {
    return within(this.#world, this.#network.callMsMax ?? 0, this.ended);
  }

  /** The cluster's metadata is known, and who takes in new nodes. */
  follow(owner: Owner): void {
    this.#owner = owner;
    const [world, nodeId, tls] = [this.#world, this.#nodeId, this.#tls];
    if (tls !== undefined)
      this.#handover = new AuthorityHandover({
        world,
        nodeId,
        tls,
        calls: this.calls,
        state: () => owner.state(),
      });
    owner.onChange((change) => {
      if (change.kind === "level") this.#stepAside(owner.misfit());
      if (change.kind === "controllerVoters" || change.kind === "nodeChanged")
        this.#handover?.changed();
    });
    const first = this.list.peers;
    this.list.follow({
      state: () => owner.state(),
      onChange: (listener) => owner.onChange(listener),
      // A replica that waits for a warning hears who leads, but does not follow: it would not learn of the member that it waits for.
      leaderKnown: () => owner.leaderKnown() && this.#host?.recollection?.isWaiting !== true,
      refresh: () => owner.refresh(),
    });
    void this.#announce(
      () => first,
      () => owner.leaderKnown(),
    );
    void searchPeers({
      world,
      network: this.#network,
      news: this.#news,
      key: this.#key,
      list: this.list,
      isLost: () => !owner.leaderKnown(),
      hears: (other) => this.#host!.lives(other),
      isClosed: () => this.#closed || this.#removed,
      confirm: () => owner.confirmRegistration(this.#news),
      row: () => owner.state().nodes.get(nodeId),
      refusals: this.#refusals,
      onAnswer: (question, answer) => this.#onSearchAnswer(question, answer),
    });
  }

  /** What the host is made with beside its own. */
  get forHost(): Pick<HostOptions, "onWanted" | "onReach" | "transport"> {
    const send: Transport["send"] = (to, lane, packet) => {
      if (!this.#withholds(to, packet)) return this.transport.send(to, lane, packet);
      packet.release?.();
      return false;
    };
    return {
      transport: { send, links: () => this.transport.links() },
      onWanted: (logId, incarnation) => {
        if (logId === controllerLogId) this.wantedIncarnation.note(incarnation);
        this.#owner?.wanted(logId, incarnation);
      },
      // One that is withheld gets no heartbeats, so it seems deaf; but only its answer to a call ends that.
      onReach: (id, reached) => this.calls.onReach(id, reached || this.#withheld.has(id)),
    };
  }

  /** A halted node still beats: else a second try of the recovery would take it for lost. */
  #withholds(to: number, { head }: OutPacket): boolean {
    if (this.#withheld.has(to)) return true;
    return this.survivor?.isHalted === true && head[0] === packetKinds.message;
  }

  #announce(
    peers: () => readonly Peer[],
    isHeard: () => boolean,
    news = this.#news,
  ): Promise<void> {
    return announceAddress({
      world: this.#world,
      log: this.#log,
      network: this.#network,
      news,
      key: this.#key,
      peers,
      isOver: () => this.#closed || this.#removed || isHeard(),
      onAnswer: (peerId, answer) => {
        const subject = { news: this.#news, cluster: nameOfCluster(this.#identity) };
        const peer = this.#members.peers.find(({ nodeId }) => nodeId === peerId);
        if (this.#signing.provesReplacement(answer, subject, peer?.key))
          this.#dismissedBy(peerId, unlessKeyLost);
      },
    });
  }

  #onSearchAnswer(news: AddressChange, answer: unknown): void {
    const subject = { news, cluster: nameOfCluster(this.#identity) };
    for (const { nodeId, key } of this.#members.peers)
      if (this.#signing.provesReplacement(answer, subject, key))
        this.#dismissedBy(nodeId, runsElsewhere);
  }

  #connected(): readonly number[] {
    return this.transport.links().flatMap(({ connected, nodeId }) => (connected ? [nodeId] : []));
  }

  #setPeers(all: readonly Peer[]): void {
    if (this.#owner === null) return this.transport.setPeers(all);
    const state = this.#owner.state();
    if (state.removedNodes.has(this.#nodeId)) this.#wasRemoved();
    for (const nodeId of state.removedNodes.keys()) this.#host?.recollection?.onRemoved(nodeId);
    const peers = all.filter(({ nodeId }) => nodeId !== this.#nodeId);
    const known = JSON.stringify(peers);
    // Before its own row is there the state is behind the others that this node was told of.
    if (!state.nodes.has(this.#nodeId)) return;
    this.transport.setPeers(peers);
    if (this.#dir !== null && known !== this.#known) writePeers(this.#dir, peers);
    this.#known = known;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.founding?.close();
    this.survivor?.close();
    this.#handover?.close();
    this.list.close();
    this.calls.close();
    await this.transport.close();
  }

  /** A program that is too old for its cluster takes no part: no votes, no leadership. It serves what it has. */
  #stepAside(why: string | null): void {
    if (why === null) return;
    this.#log.write("error", "This node takes no part any more, and serves what it has", { why });
    // Not now: entries are being applied.
    this.#world.defer(() => void this.transport.close());
  }

  /** By this node's own metadata only: it stops looking for the others, and a peer's unsigned word may be forged. */
  #wasRemoved(): void {
    if (this.#removed) return;
    this.#removed = true;
    this.#log.write("error", removedReason(this.#nodeId));
  }

  #onRefused(peerId: number, why: Fault): void {
    if (why instanceof Dismissal) this.#dismissedBy(peerId);
    if (why.code === "precondition_failed") this.#stopIfSecond(peerId);
    this.#refusals.set(peerId, why);
    if (why.members.key !== undefined && why.members.nodeId === this.#nodeId)
      void this.#tellKey(peerId);
  }

  /** The peer knows this node by another key (node.key was lost, or one of both folders is an older copy), or not at all. */
  async #tellKey(peerId: number): Promise<void> {
    if (this.#telling.has(peerId)) return;
    this.#telling.add(peerId);
    // It may move or be removed before it has listened.
    const peer = () => this.#members.peers.filter(({ nodeId }) => nodeId === peerId);
    const refused = () => this.#refusals.get(peerId)?.members.key;
    const why = refused();
    const introduction = { ...this.#news, searches: true, memberOf: nameOfCluster(this.#identity) };
    const news = why === "unknown" ? introduction : this.#news;
    await this.#announce(peer, () => refused() !== why, news);
    this.#telling.delete(peerId);
  }

  /** A member may ask by its key; everybody else needs what lets a node join. */
  async #onJoin(request: unknown, asker: Asker): Promise<unknown> {
    if (isAddressChange(request) && (request.searches !== true || "registeredAt" in request)) {
      const replaced = await this.#owner?.replacement(request);
      const subject = { news: request, cluster: nameOfCluster(this.#identity) };
      if (replaced) return this.#signing.signReplacement(replaced, subject, this.#key);
    }
    const member = this.#memberOf(asker);
    const { certify } = (request ?? {}) as { readonly certify?: CertificateRequest };
    if (certify !== undefined)
      return member === null || this.#tls === undefined
        ? noCertificate
        : await this.#tls.certify({ ...certify, nodeId: member });
    const isKnown = isAddressChange(request) ? member === request.moved.nodeId : member !== null;
    if (!isKnown && asker.unproven !== null) return asker.unproven;
    const owner = this.#owner;
    if (isAddressChange(request) && request.memberOf === nameOfCluster(this.#identity))
      return owner !== null || this.#startsAmongOthers ? this.#introduce(request, asker) : starting;
    if (owner === null) return starting;
    // The end of a recovery would replace the replicas that the node has just been given.
    if (!isAddressChange(request))
      return this.survivor?.isRecovering === true ? starting : await owner.join(request);
    const fault = addressChangeFault(request, owner.state());
    return (
      fault ??
      (request.searches === true ? this.#meet(request) : await this.#move(request, isKnown))
    );
  }

  /** By the key that it has proven, which never counts as newer than one of the metadata. */
  #introduce({ moved: { nodeId, peer } }: AddressChange, { key }: Asker): null {
    const { host, port } = peer;
    this.list.introduce({ nodeId, host, port, ...(key === null ? {} : { key }) });
    return null;
  }

  #meet(other: AddressChange): { readonly peers: readonly Peer[] } {
    const [its, own] = [other, this.#news].map(({ moved: { nodeId, peer } }) => ({
      ...peer,
      nodeId,
    }));
    const [list, connected] = [this.list, this.#connected()];
    list.hint([its]);
    return { peers: [own, ...list.peers.filter(({ nodeId }) => connected.includes(nodeId))] };
  }

  /** A new key that the metadata refuses must not stay good here, where nobody would see it. */
  async #move(request: AddressChange, isKnown: boolean): Promise<unknown> {
    const state = this.#owner!.state();
    const refused = isKnown ? stillRuns(request, state, this.#connected()) : this.#takeKey(request);
    if (refused !== null) return refused;
    const outcome = await this.#owner!.moved(request);
    if (!outcome.ok && !codes[outcome.code].retryable) this.#members.withdraw(request.moved.nodeId);
    return outcome;
  }

  /** A second process that waited would be let in by the next member that restarts, and shut the node out there. */
  #stopIfSecond(peerId: number): void {
    const row = this.#owner?.state().nodes.get(this.#nodeId);
    const isCalled = this.#senders.size > 0;
    if (row === undefined || (isCalled && !isElsewhere(row, this.#news.moved))) return;
    this.refuseFolder(secondProcess(this.#nodeId, peerId));
  }

  /** As after a lost disk: who may join may take the place of a member that is silent, never of one that is heard. */
  #takeKey({ moved: { nodeId, key = null } }: AddressChange): Refusal | null {
    const isSelf = nodeId === this.#nodeId;
    if (!isSelf && this.#members.judge(nodeId, null) !== "other") return null;
    if (isSelf || key === null || this.#connected().includes(nodeId))
      return refuse("peer_authentication_failed", `Node ${nodeId} has another key`);
    this.#log.write("warn", "A member has a new key", { node: nodeId, key });
    this.#members.accept(nodeId, key);
    return null;
  }

  /** The member whose key the asker holds; null: nobody's, or a removed node's. */
  #memberOf({ key }: Asker): number | null {
    const nodeId = this.#members.ownerOf(key);
    return nodeId !== null && this.#admit(nodeId) === null ? nodeId : null;
  }

  #admit(nodeId: number): Refusal | null {
    if (this.#owner?.state().removedNodes.has(nodeId) !== true) return null;
    const detail = `Node ${nodeId} was removed from the cluster`;
    return refuse("policy_violation", detail, { members: { nodeId, removed: true } });
  }
}

const noCertificate = refuse("peer_authentication_failed", "Only a member gets a certificate");
