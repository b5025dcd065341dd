// What the door tells of a cluster, as far as the commands use it; read with the patience of a person who watches.

import type { GroupLag } from "../../edge/client/group-view.ts";
import type { Maintenance } from "../cluster/commands.ts";
import type { MaintenanceStatus } from "../cluster/membership.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { abortAfter, type World } from "../world.ts";
import { isObject } from "../parsed-json.ts";
import { Client, type Ask, type Target } from "./client.ts";
import { Failure, WrongUsage } from "./failure.ts";

export interface NodeRow {
  readonly nodeId: number;
  readonly version: string;
  readonly levels: readonly [oldest: number, newest: number];
  readonly state: "up" | "down";
  readonly http: string | null;
  readonly peer: string | null;
  readonly region: string | null;
  readonly replicas: number;
  readonly leads: number;
  readonly maintenance?: string;
  readonly absent?: boolean;
  readonly removing?: boolean;
  readonly unconfirmedDeletions?: number;
  /** Older nodes do not tell it, not of others either. */
  readonly bootId?: number | null;
  readonly tripMs?: number | null;
  readonly clockAheadMs?: number | null;
}

/** In which level the cluster works, and what the next one waits for. */
export interface LevelRow {
  readonly level: number;
  readonly version: string;
  readonly held: boolean;
  readonly next: number | null;
  /** Node ids. */
  readonly missing: readonly number[];
  /** ms since the epoch. */
  readonly risesAt: number | null;
}

export interface MemberRow {
  readonly nodeId: number;
  readonly voter: boolean;
  readonly inSync: boolean;
  readonly lagEntries: number;
  readonly lagMs: number;
}

export interface GroupRow {
  readonly leader: number | null;
  readonly term: number;
  /** Empty when the leader did not tell. */
  readonly members: readonly MemberRow[];
}

export interface PartitionRow extends GroupRow {
  readonly topic: string;
  readonly partition: number;
  readonly assigned: readonly number[];
  /** Left out by older programs. */
  readonly replicationFactor?: number;
}

export interface ClusterAnswer {
  readonly clusterId: string;
  /** The node that answered. */
  readonly nodeId: number;
  readonly nodes: readonly NodeRow[];
  readonly level: LevelRow;
  readonly controller: GroupRow;
  readonly partitions: number;
}

export interface PartitionsAnswer {
  readonly items: readonly PartitionRow[];
  readonly total: number;
  /** Where the next page begins. */
  readonly next?: string | null;
}

/** A consumer group and what it has left to do. */
export type ConsumerLag = Omit<GroupLag, "topics">;

/** Consumer groups that are looked at. */
const consumersMax = 20;

/** As many partitions as one answer holds. */
const pageSize = 1_000;

/** Asks one node, each time within `patienceMs`. Rejects with Failure: no answer, or none of a Rivulet node. */
export class ClusterClient {
  readonly #client: Client;
  readonly #world: World;
  readonly #patienceMs: number;
  readonly url: string;

  constructor(target: Target, { world, patienceMs }: { world: World; patienceMs: number }) {
    this.url = target.url;
    this.#client = new Client(target);
    this.#world = world;
    this.#patienceMs = patienceMs;
  }

  /** `local`: as the node knows it by itself, at once. */
  async cluster(local: "local" | "leaders"): Promise<ClusterAnswer> {
    const json = await this.#ask("/v1/cluster", local);
    if (isObject(json) && Array.isArray(json.nodes)) return json as unknown as ClusterAnswer;
    throw new Failure(`${this.url} did not tell of a cluster; is a Rivulet node there?`);
  }

  /** One page: the first, or the one that an answer's `next` names. */
  async partitions(local: "local" | "leaders", next?: string): Promise<PartitionsAnswer> {
    const after = next === undefined ? "" : `&after=${encodeURIComponent(next)}`;
    const json = await this.#ask(`/v1/cluster/partitions?limit=${pageSize}${after}`, local);
    if (isObject(json) && Array.isArray(json.items)) return json as unknown as PartitionsAnswer;
    throw new Failure(`${this.url} did not tell of its partitions; is a Rivulet node there?`);
  }

  /** Page after page, as their leaders tell. */
  async *allPartitions(): AsyncGenerator<PartitionRow> {
    let next: string | undefined;
    do {
      const page = await this.partitions("leaders", next);
      yield* page.items;
      next = page.next ?? undefined;
    } while (next !== undefined);
  }

  /** Sets the node's mode first, if one is given. */
  async maintenance(nodeId: number, mode?: Maintenance): Promise<MaintenanceStatus> {
    const request: Ask = mode === undefined ? {} : { method: "PUT", body: { mode } };
    const path = `/v1/cluster/nodes/${nodeId}/maintenance`;
    return (await this.#ask(path, "leaders", request)) as MaintenanceStatus;
  }

  /** What somebody should look after, as /readyz tells it. */
  async warnings(): Promise<readonly string[]> {
    const json = await this.#ask("/readyz", "leaders", { accept: [503] });
    if (!isObject(json)) return [];
    const full = json.storageFull === true ? ["This node's disk is full: it takes no records"] : [];
    return [...full, ...(Array.isArray(json.warnings) ? json.warnings.map(String) : [])];
  }

  /** The first ones by name. */
  async consumers(): Promise<readonly ConsumerLag[]> {
    const json = await this.#ask(`/v1/groups?lag=true&limit=${consumersMax}`, "leaders");
    const rows = isObject(json) && Array.isArray(json.items) ? json.items.filter(isObject) : [];
    return rows.filter((row) => "lag" in row) as unknown as readonly ConsumerLag[];
  }

  async #ask(path: string, of: "local" | "leaders", request: Ask = {}): Promise<unknown> {
    using late = abortAfter(this.#world, this.#patienceMs);
    const headers: Record<string, string> =
      of === "local" ? { "rivulet-consistency": "local" } : {};
    return (await this.#client.ask(path, { ...request, headers, signal: late.signal })).json;
  }
}

/** "orders-0" */
export function partitionName({
  topic,
  partition,
}: Pick<PartitionRow, "topic" | "partition">): string {
  return `${topic}-${partition}`;
}

/** For sorting. By name the node's own topics, with a hundred partitions, would come before those that a person looks for. */
export function internalLast(a: { readonly topic: string }, b: { readonly topic: string }): number {
  return Number(isInternalTopic(a.topic)) - Number(isInternalTopic(b.topic));
}

/** A node as a person names it. Throws WrongUsage. */
export function nodeIdOf(text: string): number {
  if (/^[1-9]\d{0,6}$/.test(text)) return Number(text);
  throw new WrongUsage(`A node is named by its number (rivulet cluster status), got "${text}"`);
}

/** The command that adds a node. HTTPS may be that of --secure, or of one's own certificates. */
export const addingCommand = (url: string): string =>
  `rivulet cluster ${url.startsWith("https:") ? "invite (without --secure: rivulet cluster add)" : "add"}`;

/** A node that joins takes no option from the others. */
export const nextNodeAdvice =
  "Give it the --config and the other options that the members have, such as --auth, --cluster-secret-file,\n" +
  "--peer-tls-*, --region, --tier, --secrets, --plugins, --files, --allow-private and --push-allow. If Kafka's clients\n" +
  "come from other machines, add --kafka 0.0.0.0:9092: else they cannot reach the partitions that it leads.";
