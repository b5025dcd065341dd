// Changing topics: checks a wish against names, numbers and configs, then submits one command to the controller.
//
// Promise: what is refused changed nothing, unless it says so; what is answered is committed and, for a deletion, its bytes are dead.
// Several writers to one unknown topic create it once. The check before the command gives good messages; the state
// checks again, because two wishes may race. That a name is taken, or unknown, is said from current metadata only.
// Left to others: the state (cluster-state.ts), the replicas (topics.ts).

import { refuseDeletion, type BrokerSettings } from "../cluster/broker-settings.ts";
import type { Assignment, ByMirror, Command, NewCopy } from "../cluster/commands.ts";
import type { Controller } from "../cluster/controller.ts";
import { inTime, submitMsMax } from "../cluster/controller-route.ts";
import { chosenFactor, defaultFactorMax, hasMajority, idsOf, Layout } from "../cluster/layout.ts";
import { rulesFault, rulesRefusal } from "../cluster/placement-faults.ts";
import { place } from "../cluster/placement.ts";
import { ProposedLoads } from "../cluster/proposed-loads.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { collisionKey, topicNameFault } from "../legal-topic-name.ts";
import {
  changeConfigs,
  checkCompactionLags,
  checkConfigNames,
  checkTopicConfigs,
  partitionsFault,
  settingsOf,
  type ConfigValues,
} from "../cluster/topic-settings.ts";
import { isTiered, tierFault } from "../cluster/tier-settings.ts";
import { uuidV4 } from "../cluster/uuid.ts";
import { doubted, refusalOf, refuse, type Done, type Refusal } from "../errors.ts";
import { forNobody } from "../leaving.ts";
import type { Journal } from "../journal/journal.ts";
import { plural } from "../plural.ts";
import { within, type World } from "../world.ts";
import type {
  ChangesFrom,
  CheckOnly,
  ConfigChanges,
  MeantTopic,
  NewTopic,
  ReplicaPlaces,
  TopicDescription,
  TopicView,
} from "./broker.ts";
import { avoidedNodes } from "./full-nodes.ts";
import {
  factorOf,
  refuseUncompacted,
  shapeForWrite,
  shapeOf,
  type Configured,
} from "./internal-shapes.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import { unknownTopic } from "./unknown-names.ts";
import type { Sessions } from "./sessions.ts";
import type { Topic, Topics } from "./topics.ts";
import { isMirroredConfig, refuseMirrored } from "../cluster/topic-owner.ts";

/** How often a write creates its topic while others delete it. */
const createTriesMax = 5;

/** How long a new topic waits for its partitions' first elections, ms. */
const electionsMs = 10_000;

/** How long a new topic waits for the deletion of a former one of its name to be confirmed, ms. */
const confirmationMs = 3_000;

/** How long a change waits for a full disk, ms. Longer than a search for the controller's leader, which has its own refusal. */
const roomMs = submitMsMax + 1_000;

export interface TopicAdminParts {
  readonly world: World;
  readonly controller: Controller;
  readonly topics: Topics;
  readonly sessions: Sessions;
  readonly settings: BrokerSettings;
  readonly journal: Journal;
  readonly host: Pick<ReplicaHost, "isUnfit" | "tripBetween" | "peers">;
  readonly nodeId: number;
  readonly logs: PartitionLogs;
  readonly hasTier: boolean;
  /** Whether packets reach a node now, or it is this one: new replicas go to those first. */
  readonly reachable: (nodeId: number) => boolean;
  /** A recovery has not ended here: the metadata may not say yet which nodes it gave up. */
  readonly isRecovering: () => boolean;
}

type Written = TopicView | Refusal;

export class TopicAdmin {
  readonly #parts: TopicAdminParts;
  /** Automatic creations under way, by name. */
  readonly #creating = new Map<string, Promise<Written>>();
  /** Internal topics that are being made, by name. */
  readonly #making = new Map<string, Promise<Topic | Refusal>>();
  readonly #proposed = new ProposedLoads();

  constructor(parts: TopicAdminParts) {
    this.#parts = parts;
  }

  async create(
    wish: NewTopic,
    { validateOnly = false }: CheckOnly = {},
  ): Promise<TopicDescription | Refusal> {
    const { controller, sessions } = this.#parts;
    if (controller.state.nameTaken(wish.name) !== null) {
      const caughtUp = await sessions.catchUp();
      if (!caughtUp.ok) return caughtUp;
    }
    if (validateOnly) return this.preview(wish);
    const created = await this.#create(wish);
    return "ok" in created ? created : this.#parts.topics.describe(created);
  }

  /** For a mirror or a restore: the topic is another cluster's from its first moment. */
  async createCopy(wish: NewTopic, copy: CopyWithId): Promise<Topic | Refusal> {
    const checked = this.#check(wish, copy);
    return "ok" in checked ? checked : await this.#submitNew(checked, copy);
  }

  /** A change of the topic that has the name. If it was judged by one that has a successor already, it is made to that. */
  async onMeant<Done extends object>(
    name: string,
    meant: MeantTopic | undefined,
    change: () => Promise<Done | Refusal>,
  ): Promise<Done | Refusal> {
    const { topics, sessions } = this.#parts;
    const known = topics.meant({ topic: name, ...meant });
    if (meant?.topicId !== undefined) return known === null ? unknownTopic(name) : await change();
    const outcome = await change();
    if (known === null || !("code" in outcome) || outcome.sideEffects !== "none") return outcome;
    if (outcome.code === "invalid_partitions") await sessions.catchUp();
    return known.deleted && topics.byName(name) !== null ? await change() : outcome;
  }

  async delete(name: string, { isLeftover = false } = {}): Promise<Done> {
    const { topics, settings } = this.#parts;
    // Not unknownTopic(): nobody who deletes a topic wants to hear how to create it.
    const detail = `Cannot delete topic ${JSON.stringify(name.slice(0, 300))}: there is none`;
    const topic = await this.#lookFor(name, () => refuse("unknown_topic_or_partition", detail));
    if ("ok" in topic) return topic;
    if (isInternalTopic(name)) return ownShape(name);
    const refusal = isLeftover ? null : refuseDeletion(settings, name);
    if (refusal !== null) return refusal;
    const { topicId } = topic.state;
    const applied = await this.#command({ kind: "deleteTopic", topicId });
    if (!applied.ok) return applied;
    try {
      return await this.#unlessFull(topics.dropped(topicId).then(() => ({ ok: true }) as const));
    } catch (thrown) {
      return doubted(refusalOf(thrown));
    }
  }

  async alterConfigs(
    name: string,
    changes: ConfigChanges | ChangesFrom,
    { topicId, ...how }: CheckOnly & ByMirror & MeantTopic = {},
  ): Promise<TopicDescription | Refusal> {
    const { sessions, topics, world } = this.#parts;
    const end = world.monotonic() + submitMsMax;
    for (let isRetry = false; world.monotonic() < end; isRetry = true) {
      // The changes must fit the configs that others have set, and the state does not check that.
      const caughtUp = await sessions.catchUp();
      if (!caughtUp.ok) return caughtUp;
      const topic = topics.meant({ topic: name, topicId });
      if (topic === null) return unknownTopic(name);
      topicId = topic.state.topicId;
      const wanted = typeof changes === "function" ? changes(topics.describe(topic)) : { changes };
      if ("ok" in wanted) return wanted;
      const outcome = await this.#alter(topic, wanted.changes, { ...how, isRetry });
      if (!("ok" in outcome) || outcome.members?.overtaken !== true) return outcome;
    }
    return refuse("request_timed_out", `Cannot set configs of ${name}: other changes were faster`);
  }

  async #alter(
    topic: Topic,
    changes: ConfigChanges,
    { validateOnly = false, isRetry, ...by }: CheckOnly & ByMirror & { isRetry: boolean },
  ): Promise<TopicDescription | Refusal> {
    const { name, topicId, configs } = topic.state;
    const checked = checkChanges(name, changes);
    if (!checked.ok) return checked;
    const after = changeConfigs(configs, checked.changes);
    const names = Object.keys(changes).filter((config) => after[config] !== configs[config]);
    const copied = by.ownerRevision === undefined ? names.find(isMirroredConfig) : undefined;
    const unfit =
      (copied === undefined ? null : refuseMirrored(topic.state, `set ${copied} of`)) ??
      (by.ownerRevision === undefined ? this.#checkCleanup(topic.state, after, names) : null) ??
      this.#checkTier(name, after) ??
      rulesRefusal(this.#layout(after), { target: name, factor: chosenFactor(topic.state), names });
    if (unfit !== null) return unfit;
    const { topics } = this.#parts;
    // Many instances of one app may ask for the same at once. A first try must line up behind what is proposed.
    const isSoAlready = isRetry && names.length === 0 && by.ownerRevision === undefined;
    if (validateOnly || isSoAlready) return topic.describe(topics.describeConfigs(after));
    return await this.#change(topic, {
      kind: "alterConfigs",
      topicId,
      changes: checked.changes,
      expected: configs,
      ...by,
    });
  }

  async addPartitions(
    name: string,
    total: number,
    {
      validateOnly = false,
      replicas,
      ...by
    }: CheckOnly & ByMirror & { readonly replicas?: ReplicaPlaces } = {},
  ): Promise<TopicDescription | Refusal> {
    const topic = await this.#lookFor(name);
    if ("ok" in topic) return topic;
    const first = topic.partitions;
    if (isInternalTopic(name)) return ownShape(name);
    const refusal = partitionsFault(name, total) ?? this.#checkRoom();
    if (refusal !== null) return refusal;
    if (total <= first) {
      const detail = `Cannot add partitions to ${name}: the count must be more than its ${first}, got ${total}`;
      return refuse("invalid_partitions", detail);
    }
    const unfit =
      this.#parts.controller.state.tooManyPartitions(name, total - first) ??
      this.#checkPlaces(topic.state, total - first, replicas);
    if (unfit !== null) return unfit;
    if (validateOnly) {
      const mirrored = refuseMirrored(topic.state, "add partitions to");
      return mirrored ?? { ...this.#parts.topics.describe(topic), partitions: total };
    }
    const { topicId, configs } = topic.state;
    const assignments =
      replicas?.map(assignmentOn) ??
      this.#place(total - first, { factor: chosenFactor(topic.state), configs }, this.#lost());
    const leaderless = this.#checkMajorities(name, assignments);
    if (leaderless !== null) return leaderless;
    const command = { kind: "addPartitions", topicId, first, assignments, ...by } as const;
    const changed = await this.#change(topic, command);
    if (!("ok" in changed)) await this.#untilWritable(topic, first);
    if (!("ok" in changed)) return changed;
    // Somebody else's were faster: what is still wanted comes on top of them. Named replicas fit no more then.
    const isBehind = changed.code === "invalid_partitions" && topic.partitions > first;
    return isBehind || isMisplaced(changed)
      ? await this.addPartitions(name, total, { ...by, replicas })
      : changed;
  }

  /** The value itself when the topic is there. `configs`: of one that is made. */
  forWrite(name: string, mayCreate = true, configs?: ConfigValues): Written | Promise<Written> {
    const topic = this.#parts.topics.byName(name);
    if (topic !== null) return topic.view;
    // Nobody else's wait says that this very call created the topic.
    const underWay = this.#creating.get(name);
    if (underWay !== undefined)
      return underWay.then((view) => ("ok" in view ? view : { ...view, created: false }));
    if (!mayCreate || !this.#parts.settings.autoCreateTopics || isInternalTopic(name))
      return this.#lookFor(name).then((found) => ("ok" in found ? found : found.view));
    const creating = this.#createForWrite(name, configs).finally(() => this.#creating.delete(name));
    this.#creating.set(name, creating);
    return creating;
  }

  /** An internal topic, made at its first use. */
  async internal(name: string): Promise<Topic | Refusal> {
    const underWay = this.#making.get(name);
    if (underWay !== undefined) return await underWay;
    const making = forNobody(() => this.#makeInternal(name)).finally(() =>
      this.#making.delete(name),
    );
    this.#making.set(name, making);
    return await making;
  }

  #command(command: Command) {
    const { controller, logs, world } = this.#parts;
    const submit = () => this.#unlessFull(inTime(world, controller.submit(command)));
    const applied = logs.regions.withController(submit, "unknown");
    if ("assignments" in command) this.#proposed.hold(command.assignments, applied);
    return applied;
  }

  /** Where not a byte is left, votes, commands and drops wait for room without end (journal/writer.ts). The work goes on. */
  async #unlessFull<T extends object>(work: Promise<T>): Promise<T | Refusal> {
    for (;;) {
      const done = await within(this.#parts.world, roomMs, work);
      if (done !== undefined) return done;
      const full = this.#checkStorage();
      if (full !== null) return doubted(full);
    }
  }

  async #makeInternal(name: string): Promise<Topic | Refusal> {
    const created = await this.#submitNew({ name, factor: null, ...shapeOf(name) });
    if (!("ok" in created) || !isOvertaken(created)) return created;
    return this.#parts.topics.byName(name) ?? unknownTopic(name);
  }

  /** It may have been made through another node a moment ago. */
  async #lookFor(name: string, none = () => unknownTopic(name)): Promise<Topic | Refusal> {
    const { sessions, topics } = this.#parts;
    const known = topics.byName(name);
    if (known !== null) return known;
    const caughtUp = await sessions.catchUp();
    return caughtUp.ok ? (topics.byName(name) ?? none()) : caughtUp;
  }

  /** Another creation may be faster, and a deletion faster still. */
  async #createForWrite(name: string, configs?: ConfigValues): Promise<Written> {
    for (let tries = 0; tries < createTriesMax; tries += 1) {
      const created = await this.#create({ name, configs, ...shapeForWrite(name) });
      if (!("ok" in created)) return { ...created.view, created: true };
      const topic = this.#parts.topics.byName(name);
      if (topic !== null) return topic.view;
      if (!isOvertaken(created)) return created;
    }
    const detail = `Cannot create topic ${name} for a write: ${createTriesMax} times it was deleted at once`;
    return refuse("request_timed_out", detail);
  }

  async #create(wish: NewTopic): Promise<Topic | Refusal> {
    const checked = this.#check(wish);
    if ("ok" in checked) return checked;
    const created = await this.#submitNew(checked);
    return "ok" in created && isMisplaced(created) ? await this.#create(wish) : created;
  }

  /** The topic as it would be. */
  preview(wish: NewTopic, copy?: NewCopy): TopicDescription | Refusal {
    const checked = this.#check(wish, copy);
    if ("ok" in checked) return checked;
    const { name, partitions, factor, configs } = checked;
    return {
      name,
      topicId: "00000000-0000-0000-0000-000000000000",
      partitions,
      replicationFactor: this.#layout(configs).factor(factor),
      internal: isInternalTopic(name),
      configs: this.#parts.topics.describeConfigs(configs),
    };
  }

  #check(wish: NewTopic, copy?: NewCopy): CheckedTopic | Refusal {
    const { name, replicas } = wish;
    const refusal = (copy?.replaces ? null : this.#checkName(name)) ?? this.#checkRoom();
    if (refusal !== null) return refusal;
    const { numPartitions, replicationFactor } = this.#parts.settings;
    const partitions = replicas?.length ?? asked(wish.partitions) ?? numPartitions;
    const tooMany =
      partitionsFault(name, partitions) ??
      this.#parts.controller.state.tooManyPartitions(name, partitions);
    if (tooMany !== null) return tooMany;
    const checked = checkTopicConfigs(name, wish.configs ?? {});
    if (!checked.ok) return checked;
    const layout = this.#layout(checked.values);
    const usual = factorOf(name, replicationFactor);
    // The default gives way to the regions: nobody can name a factor for a query's changelog.
    const holds = !("placement.only" in checked.values) || (usual ?? 0) <= layout.machines;
    const factor = replicas?.[0]?.length ?? asked(wish.replicationFactor) ?? (holds ? usual : null);
    const topic = { name, partitions, factor, configs: checked.values, replicas };
    return (
      this.#checkPlaces(topic, partitions, replicas) ??
      (copy === undefined ? this.#checkCleanup(topic, topic.configs) : null) ??
      this.#checkTier(name, topic.configs) ??
      factorFault(topic, layout) ??
      rulesRefusal(layout, { target: name, factor, names: Object.keys(topic.configs) }) ??
      topic
    );
  }

  async #submitNew(topic: CheckedTopic, copy?: CopyWithId): Promise<Topic | Refusal> {
    const { world, topics } = this.#parts;
    const { name, configs, factor } = topic;
    const homeless = this.#checkPlaces(topic, topic.partitions);
    if (homeless !== null) return homeless;
    const topicId = copy?.topicId ?? uuidV4(world);
    const explicitFactor = factor !== null;
    // A chosen factor is read from the first assignment: a topic that began smaller would stay so.
    const lost = explicitFactor ? new Set<number>() : this.#lost();
    const assignments =
      topic.replicas?.map(assignmentOn) ?? this.#place(topic.partitions, topic, lost);
    const leaderless = this.#checkMajorities(name, assignments);
    if (leaderless !== null) return leaderless;
    const applied = await this.#createWhenFree({
      kind: "createTopic",
      name,
      topicId,
      assignments,
      configs,
      explicitFactor,
      ...copy,
    });
    if (!applied.ok) return applied;
    const created = topics.byId(topicId);
    // Who asks for a coordinator needs one partition of fifty, and has that one elected by itself. The others follow one by one.
    if (created !== null && topic.partitions > 1 && isInternalTopic(name))
      void this.#untilWritable(created, 0, { atOnce: 1 });
    else if (created !== null) await this.#untilWritable(created, 0);
    // It may have been deleted again while this call slept.
    return topics.byId(topicId) ?? unknownTopic(name);
  }

  /** Right behind a deletion the name is still held, for a round trip or two (cluster/deleted-topics.ts). */
  async #createWhenFree(command: Command & { kind: "createTopic" }) {
    const { controller, world } = this.#parts;
    const applied = await this.#command(command);
    if (applied.ok || applied.code !== "topic_being_deleted") return applied;
    const held = (): Refusal | null => controller.state.nameHeld(command.name);
    await controller.until(() => held() === null, world, confirmationMs);
    return held() ?? (await this.#command(command));
  }

  /** A partition of one replica leads itself when it is first used; the others hold their elections now. */
  async #untilWritable(
    topic: Topic,
    first: number,
    how?: { readonly atOnce: number },
  ): Promise<void> {
    const { assignments } = topic.state;
    const logIds = topic.logIds().filter((_, at) => at >= first && assignments[at].length > 1);
    await this.#parts.logs.untilLed(logIds, electionsMs, how);
  }

  async #change(topic: Topic, command: Command): Promise<TopicDescription | Refusal> {
    const { topics } = this.#parts;
    const applied = await this.#command(command);
    if (!applied.ok) return applied;
    return topic.deleted ? unknownTopic(topic.name) : topics.describe(topic);
  }

  /** Not for a mirror or a restore, which copy what there is. */
  #checkCleanup(of: Configured, after: ConfigValues, names = Object.keys(after)): Refusal | null {
    const all = { ...this.#parts.settings.topicDefaults, ...after };
    return refuseUncompacted(of, after) ?? checkCompactionLags(of.name, names, all);
  }

  /** `configs`: all overrides that the topic would have. */
  #checkTier(name: string, configs: ConfigValues): Refusal | null {
    const { topics, settings, hasTier } = this.#parts;
    const after = settingsOf(configs, settings.topicDefaults);
    const fault =
      isTiered(after) && !hasTier
        ? "remote.storage.enable needs nodes that were started with --tier"
        : tierFault(topics.byName(name)?.settings ?? null, after);
    return fault === null
      ? null
      : refuse("invalid_config", `Cannot set configs of ${name}: ${fault}`);
  }

  #checkName(name: string): Refusal | null {
    const fault = topicNameFault(name);
    if (fault !== null)
      return refuse(
        "invalid_topic_exception",
        `Cannot create topic: its name must be legal, ${fault}`,
      );
    // A name that collides with one would keep the node from making it.
    if (isInternalTopic(collisionKey(name)))
      return refuse(
        "invalid_topic_exception",
        `Cannot create topic ${name}: the node makes ${collisionKey(name)} itself`,
      );
    return this.#parts.controller.state.nameTaken(name);
  }

  #layout(configs: ConfigValues): Layout {
    return Layout.of(this.#parts.controller.state, configs);
  }

  /** undefined: the cluster places them. */
  #checkPlaces(
    { name, configs }: Pick<CheckedTopic, "name" | "configs">,
    partitions: number,
    replicas?: ReplicaPlaces,
  ): Refusal | null {
    const layout = this.#layout(configs);
    if (layout.machines === 0)
      return refuse("invalid_config", `Cannot place ${name}: ${rulesFault(layout, null)}`);
    if (replicas === undefined) return null;
    const isWhole = replicas.length === partitions && partitions > 0;
    const isEven = replicas.every((nodes) => nodes.length === replicas[0].length);
    const faultOf = (nodes: readonly number[]) =>
      nodes.length > 0 ? layout.fault(nodes) : "each partition needs a node, and they count from 0";
    const fault = isWhole
      ? replicas.map(faultOf).find((one) => one !== null)
      : `the assignment must name nodes of ${plural(partitions, "partition")}, got ${replicas.length}`;
    if (fault === undefined && isEven) return null;
    const why = fault ?? "each partition needs as many replicas";
    return refuse("invalid_replica_assignment", `Cannot place replicas of topic ${name}: ${why}`);
  }

  /** A full node refuses new partitions only where it would miss them, or no majority takes records: Kafka's clients would ask no other one. */
  #checkRoom(): Refusal | null {
    const { controller, journal } = this.#parts;
    const full = this.#checkStorage();
    if (full === null || journal.health().isStopped === true) return full;
    return hasMajority([...controller.state.nodes.keys()], avoidedNodes(this.#parts)) ? null : full;
  }

  #checkStorage(): Refusal | null {
    const { state, detail } = this.#parts.journal.health();
    return state === "full" ? refuse("storage_full", detail, { retryAfterMs: 5_000 }) : null;
  }

  /** Nodes that are away, and whose replicas are replaced when they return, even those that were assigned meanwhile. */
  #lost(): ReadonlySet<number> {
    const { controller, reachable, isRecovering } = this.#parts;
    const away = [...controller.state.nodes.values()].filter(({ nodeId }) => !reachable(nodeId));
    return new Set(idsOf(away.filter(({ quarantined }) => quarantined || isRecovering())));
  }

  /** A partition that needs the vote of a lost node would never get a leader. */
  #checkMajorities(name: string, assignments: readonly Assignment[]): Refusal | null {
    const lost = this.#lost();
    const voters = assignments.map(idsOf).find((nodeIds) => !hasMajority(nodeIds, lost));
    if (voters === undefined) return null;
    const named = voters.filter((nodeId) => lost.has(nodeId)).join(" and ");
    const detail = `Cannot place ${name} on node ${voters.join(", ")}: no majority is left without node ${named}, whose data is lost. Bring nodes back or add some, or leave the number and places of its replicas to the cluster`;
    return refuse("policy_violation", detail);
  }

  #place(
    partitions: number,
    { factor, configs }: Pick<CheckedTopic, "factor" | "configs">,
    lost: ReadonlySet<number>,
  ): readonly Assignment[] {
    const { controller, host } = this.#parts;
    const avoid = avoidedNodes(this.#parts);
    const wish = { partitions, factor: factor ?? defaultFactorMax, configs, avoid };
    const tripMs = (from: number, to: number) => host.tripBetween(from, to);
    return place(controller.state, { ...wish, lost, tripMs, proposed: this.#proposed });
  }
}

/** `topicId` left out: a new one. */
type CopyWithId = NewCopy & { readonly topicId?: string };

/** What a new topic will be. */
interface CheckedTopic {
  readonly name: string;
  readonly partitions: number;
  /** null: as many as nodes allow. */
  readonly factor: number | null;
  readonly configs: ConfigValues;
  readonly replicas?: ReplicaPlaces | undefined;
}

const assignmentOn = (nodes: readonly number[]): Assignment =>
  nodes.map((nodeId) => ({ nodeId, incarnation: 1 }));

function ownShape(name: string): Refusal {
  return refuse("invalid_topic_exception", `Cannot change topic ${name}: the node itself needs it`);
}

/** The topic was there when the log came to this creation, or was deleted right behind it. */
function isOvertaken({ code }: Refusal): boolean {
  return code === "topic_already_exists" || code === "unknown_topic_or_partition";
}

/** A node was removed after it had been chosen; by now that is known here. */
function isMisplaced({ code, members }: Refusal): boolean {
  return code === "policy_violation" && members?.nodeId !== undefined;
}

/** Kafka's -1 asks for the default, as leaving it out does. */
function asked(n: number | undefined): number | null {
  return n === undefined || n === -1 ? null : n;
}

function factorFault(
  { name, factor }: CheckedTopic,
  { machines, nodes, rules }: Layout,
): Refusal | null {
  if (factor === null || (Number.isInteger(factor) && factor >= 1 && factor <= machines))
    return null;
  const found = plural(machines, machines === nodes.length ? "node" : "machine");
  const within = rules.only === null ? "" : " within placement.only";
  const detail = `Cannot create topic ${name}: the replication factor must be ${machines === 1 ? 1 : `1 to ${machines}`} (the cluster has ${found}${within}), got ${factor}`;
  return refuse("invalid_replication_factor", detail, { members: { nodes: machines } });
}

/** Values checked and canonical, nulls kept. */
export function checkChanges(
  name: string,
  changes: ConfigChanges,
): { readonly ok: true; readonly changes: ConfigChanges } | Refusal {
  const unknown = checkConfigNames(Object.keys(changes));
  if (unknown !== null) return unknown;
  const values: Record<string, string> = {};
  const resets: Record<string, null> = {};
  for (const [config, value] of Object.entries(changes)) {
    if (value === null) resets[config] = null;
    else values[config] = value;
  }
  const checked = checkTopicConfigs(name, values);
  return checked.ok ? { ok: true, changes: { ...checked.values, ...resets } } : checked;
}
