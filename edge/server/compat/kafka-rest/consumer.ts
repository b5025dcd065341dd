// A consumer instance for the length of one request: what Kafka's own consumer does, but for polling (consume.ts).
//
// Promise: a position is committed only when somebody says so, never by taking part in the group. The member's id follows
// from the instance's name, so an instance that was made anew takes over the partitions of its former self at once.
// Left to others: the group's rules (the coordinator, through group-member.ts), keeping it (instances.ts).

import { hash } from "node:crypto";
import { catchUpWith } from "../../../../src/broker/late-metadata.ts";
import { ownerOf } from "../../../../src/authorize.ts";
import { Fault, faultOf, granted, refusalOf, stoppingFault } from "../../../../src/errors.ts";
import { givenUp, hasCallerLeft } from "../../../../src/leaving.ts";
import { pause, within } from "../../../../src/world.ts";
import { GroupMember, type Held } from "../../group-member.ts";
import { auditMove } from "../../group-offsets.ts";
import { askGroup, byTopic, fenced, refusedPlace } from "../../group-requests.ts";
import { readToken, tokenText } from "../../group-token.ts";
import { forCaller } from "../../leaving.ts";
import type { RouteContext } from "../../route-context.ts";
import {
  instanceLimits,
  lifeOf,
  placeOf,
  type Instance,
  type InstanceName,
  type Instances,
  type Reads,
  type Settings,
  type StoredInstance,
} from "./instances.ts";
import { existing, keyOf, type KnownPlace } from "./places.ts";

/** How long a request waits for one revision with `isHandingOut`, ms; then it goes on from the positions that are stored. */
const handOutMsMax = 3_000;

export interface PlacedOffset extends KnownPlace {
  readonly offset: number;
  readonly metadata?: string | undefined;
}

/** Where an instance stands. Epoch 0: it is no member. */
export interface Standing {
  readonly epoch: number;
  /** `start` is `next`: a member commits what lies between them by itself. */
  readonly held: readonly Held[];
}

export const nowhere: Standing = { epoch: 0, held: [] };

export async function instancesOf({ services }: RouteContext): Promise<Instances> {
  const { instances } = services.options;
  if (instances !== undefined) return await instances();
  throw new Fault("policy_violation", "This door stands without a node: it has no instances");
}

/** Every method throws a Fault; resource_not_found where the instance is not there, or somebody else's. */
export class Consumer {
  /** About its group. */
  readonly http: RouteContext;
  readonly #name: InstanceName;
  /** Of the revision that this request has read or written last. It orders the instance's commits. */
  #place: number | null = null;
  /** Of the instance that this request got first; undefined: none yet. */
  #life: string | null | undefined;

  constructor(http: RouteContext, api: InstanceName["api"], name: string) {
    const { nameCharsMax } = instanceLimits;
    if (name === "" || Math.max(name.length, http.group.length) > nameCharsMax) {
      const detail = `The names of a group and an instance must have 1 to ${nameCharsMax} characters`;
      throw new Fault("invalid_request", detail);
    }
    this.http = http;
    this.#name = { api, owner: ownerOf(http.caller), group: http.group, name };
  }

  /** False: it is there already. */
  async create(settings: Settings, reads: Reads): Promise<boolean> {
    const { principal } = this.http.caller;
    const start = { token: this.tokenOf(nowhere), isHandingOut: false };
    const instance = { ...this.#name, principal, settings, reads, ...start };
    return (await (await instancesOf(this.http)).put(instance, null)) !== undefined;
  }

  /** As it is behind the last answer with records. Counts as a use. */
  async find(): Promise<StoredInstance | undefined> {
    const { world, closing } = this.http.services;
    const instances = await instancesOf(this.http);
    let awaited = { revision: "", since: 0 };
    for (;;) {
      const found = await instances.find(this.#name);
      if (found === undefined) return undefined;
      this.#place = placeOf(found);
      if (!found.isHandingOut) return await instances.keepAlive(found).then(() => found);
      if (found.revision !== awaited.revision)
        awaited = { revision: found.revision, since: world.monotonic() };
      const waitedMs = world.monotonic() - awaited.since;
      if (closing.aborted) throw stoppingFault();
      if (waitedMs >= handOutMsMax) await this.replace(found, { isHandingOut: false });
      else await pause(world, 1 + waitedMs / 4, closing);
      // Those that wait keep no order: it could undo what its caller has asked since.
      if (await forCaller(this.http, () => hasCallerLeft(world.monotonic())))
        throw faultOf(givenUp);
    }
  }

  /** Never one that was made anew since this request got it: its caller may be long gone, and would take the new one's records. */
  async get(): Promise<StoredInstance> {
    const found = await this.find();
    if (found !== undefined) {
      const life = lifeOf(found);
      if (this.#life === undefined) this.#life = life;
      if (life === null || life === this.#life) return found;
    }
    const { name, group } = this.#name;
    const detail = `Consumer instance not found: you have no ${name} in group ${group}. One that is not used expires`;
    throw new Fault("resource_not_found", detail);
  }

  /** undefined: another request has changed it meanwhile, and nothing was written. */
  async replace(before: StoredInstance, changes: Partial<Instance>) {
    const instances = await instancesOf(this.http);
    const after = await instances.put({ ...before, ...changes }, before.revision);
    if (after !== undefined) this.#place = placeOf(after);
    return after;
  }

  /** replace() or move(). `decide` is called again if another request came first. */
  async change(decide: (instance: Instance) => Promise<Partial<Instance> | Standing>) {
    for (;;) {
      const before = await this.get();
      const next = await decide(before);
      if (await ("held" in next ? this.move(before, next) : this.replace(before, next))) return;
    }
  }

  /** Of a member in its epoch. Anybody else may commit while the group has no members. One that `yields` fails behind a later one. */
  async commit(
    { epoch }: Standing,
    offsets: readonly PlacedOffset[],
    { yields = false } = {},
  ): Promise<void> {
    if (offsets.length === 0) return;
    const { http } = this;
    const topics = byTopic(offsets, ({ partition, offset, metadata = "" }) => {
      return { partition, offset, metadata, leaderEpoch: -1 };
    });
    granted(http.forbiddenTopics("read", new Set(topics.map(({ topic }) => topic))));
    const who = { memberId: epoch > 0 ? this.#memberId : "", generation: epoch > 0 ? epoch : -1 };
    const request = { groupId: http.group, ...who, instanceId: null, knowsEpochs: true, topics };
    const place = this.#place;
    const order = place !== null && { order: { of: this.#digest, place, yields } };
    const answer = await forCaller(http, () =>
      askGroup(http, { kind: "commitOffsets", ...request, ...order }),
    );
    if (!answer.ok && epoch > 0 && fenced(answer, []) !== answer) {
      const detail = `Cannot commit: the instance has lost partitions to others (${answer.detail}); read on`;
      throw new Fault("fenced_member_epoch", detail);
    }
    granted(refusedPlace(granted(answer).topics));
    if (epoch === 0) auditMove(http, topics);
  }

  /** All that it has read. */
  async commitPositions(standing: Standing, how = { yields: false }): Promise<void> {
    const offsets = standing.held.map((one) => ({ ...one, offset: one.next }));
    await this.commit(standing, offsets, how);
  }

  /** replace() for new positions, with their auto commit. */
  async move(before: StoredInstance, standing: Standing) {
    const isHandingOut = before.settings.autoCommit && standing.held.length > 0;
    const after = await this.replace(before, { token: this.tokenOf(standing), isHandingOut });
    return after?.isHandingOut ? ((await this.settle(after, standing)) ?? after) : after;
  }

  /** Stores the instance, whose token is that of `standing`, and ends `isHandingOut` behind the auto commit: the next request may
   *  commit later positions, or give a partition away. While the commit lasts, new revisions keep that request waiting. */
  async settle(instance: StoredInstance, standing: Standing) {
    const over = this.#commitIfAuto(instance, standing).then(() => true);
    let last: StoredInstance | undefined = instance;
    while (last?.isHandingOut) {
      const isOver = await within(this.http.services.world, handOutMsMax / 3, over);
      last = await this.replace(last, { isHandingOut: !isOver });
    }
    return last;
  }

  /** As with Kafka's consumer nobody hears of a failure: the next commit covers these positions too. */
  async #commitIfAuto({ settings }: Instance, standing: Standing): Promise<void> {
    if (settings.autoCommit)
      await this.commitPositions(standing, { yields: true }).catch(refusalOf);
  }

  /** Its partitions go to the others at once. */
  async unsubscribe(): Promise<void> {
    await this.change(async (instance) => {
      await this.#close(instance);
      return { reads: { kind: "nothing" }, token: this.tokenOf(nowhere) };
    });
  }

  async delete(): Promise<void> {
    const instance = await this.get();
    await this.#close(instance);
    const last = await (await instancesOf(this.http)).remove(this.#name);
    // A request for records may have joined the group meanwhile.
    if (last && last.revision !== instance.revision) await this.#leave(await this.standingOf(last));
  }

  /** For a membership that could not be stored: whoever deleted or unsubscribed the instance meanwhile did not know of it. */
  async leaveIfUnsubscribed(standing: Standing): Promise<void> {
    const kind = (await (await instancesOf(this.http)).find(this.#name))?.reads.kind;
    if (kind !== "topics" && kind !== "pattern") await this.#leave(standing);
  }

  /** Without topics that are gone, or that the caller may not read any more. */
  async standingOf({ token, group, owner }: Instance): Promise<Standing> {
    const { broker } = this.http.services;
    const { epoch, inHand } = readToken(token, { group, principal: owner })!;
    granted(await catchUpWith(broker, inHand));
    const held = inHand.flatMap((one) => {
      const name = broker.topics.withId(one.topicId)?.name;
      const isRead = name !== undefined && this.http.may("read", { type: "topic", name });
      return isRead ? [{ ...one, topic: name }] : [];
    });
    return { epoch, held };
  }

  /** The partitions that it has and that are there. */
  async assignmentOf(instance: Instance): Promise<readonly KnownPlace[]> {
    const [{ http }, { reads, settings }] = [this, instance];
    if (reads.kind === "partitions") return await existing(http, reads.partitions);
    const { epoch, held } = await this.standingOf(instance);
    if (settings.from !== "none" || epoch === 0) return held;
    // The token lacks those that wait for a seek. A deleted topic has no name here.
    const group = granted(await askGroup(http, { kind: "describeGroup", groupId: http.group }));
    const members = group.type === "consumer" ? group.members : [];
    const assigned = members.find(({ memberId }) => memberId === this.#memberId)?.assigned ?? [];
    return assigned
      .filter(({ topic: name }) => name !== "" && http.may("read", { type: "topic", name }))
      .flatMap(({ partitions, ...of }) => partitions.map((partition) => ({ ...of, partition })));
  }

  tokenOf({ epoch, held }: Standing): string {
    const { group, owner: principal } = this.#name;
    const inHand = held
      .map(({ topicId, partition, next }) => ({ topicId, partition, start: next, next }))
      .sort((a, b) => a.topicId.localeCompare(b.topicId) || a.partition - b.partition);
    return tokenText({ memberId: this.#memberId, epoch, inHand }, { group, principal });
  }

  get #memberId(): string {
    return `${this.#name.name.toWellFormed()}-${this.#digest}`;
  }

  get #digest(): string {
    return hash("sha256", JSON.stringify(this.#name)).slice(0, 16);
  }

  async #close(instance: Instance): Promise<void> {
    const standing = await this.standingOf(instance);
    await this.#commitIfAuto(instance, standing);
    await this.#leave(standing);
  }

  async #leave({ epoch }: Standing): Promise<void> {
    if (epoch === 0) return;
    const token = this.tokenOf({ epoch, held: [] });
    const member = granted(await GroupMember.of(this.http, { token }));
    granted(await member.leave());
  }
}

/** With these positions in place of those that it had for their partitions. */
export function moved(held: readonly Held[], offsets: readonly PlacedOffset[]): Held[] {
  const positions = offsets.map(({ topic, topicId, partition, offset }) => {
    return { topic, topicId, partition, start: offset, next: offset };
  });
  return [...new Map([...held, ...positions].map((one) => [keyOf(one), one])).values()];
}
