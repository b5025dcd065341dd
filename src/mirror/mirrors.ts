// The mirrors of one node: what people and other clusters ask of them, and a supervisor and a puller for each.
//
// Every method throws a Fault where it refuses. Left to others: whether the caller may (the door), but for what source.ts shows.

import { packApart } from "../bytes/pack-apart.ts";
import { isMirrored } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, refusalOf, granted } from "../errors.ts";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import { sleep } from "../world.ts";
import { askClients } from "./clients.ts";
import { checkNoneSkips, groupsIn, moveBack } from "./groups.ts";
import { takeOver, type Link } from "./ownership.ts";
import { bytesOf } from "./pages.ts";
import {
  envelope,
  exchanges,
  positionsMax,
  protocolVersion,
  type Answer,
  type Question,
  type RouteName,
  type Verb,
} from "./protocol.ts";
import { Puller } from "./puller.ts";
import { checkEndpoint, Remote, sealed } from "./remote.ts";
import {
  changeOwner,
  changeRows,
  clusterIdOf,
  mapBounded,
  topicsOf,
  type MirrorParts,
} from "./site.ts";
import {
  clients,
  compare,
  describe,
  fetchPages,
  matcherOf,
  release,
  type Asked,
  type Asker,
} from "./source.ts";
import { stallRemovals } from "./stalls.ts";
import { groupsAheadOf, summaryOf, topicStatuses } from "./status.ts";
import { Supervisor } from "./supervisor.ts";
import { mirrorTable, reportTable, type Endpoint, type Mirror, type NewMirror } from "./tables.ts";

const retryMs = 1_000;
/** For each URL of the other cluster, while a person waits. */
const probeMs = 3_000;

export class Mirrors {
  readonly #parts: MirrorParts;
  readonly #stopped: AbortSignal;
  readonly #running = new Map<string, { readonly link: Link; readonly stop: AbortController }>();

  constructor(parts: MirrorParts, stopped: AbortSignal) {
    this.#parts = parts;
    this.#stopped = stopped;
    parts.security.onChange(() => this.#followTable());
    stopped.addEventListener("abort", () => this.#followTable());
    this.#followTable();
  }

  list() {
    const mirrors = [...this.#parts.security.rows(mirrorTable).values()];
    return mirrors
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map((one) => summaryOf(this.#parts, one));
  }

  /** The source must answer now. */
  async create(wish: NewMirror) {
    if (wish.topics.replaceAll(/\[.*?]|\{.*?}/g, "").includes(","))
      throw new Fault(
        "invalid_regular_expression",
        `Cannot use the pattern of topics ${wish.topics}: no name has a comma. Part several by |, as in orders.*|payments`,
      );
    const mirror = await this.#probe(wish, null).catch(refuseSource);
    if (mirror.clusterId === clusterIdOf(this.#parts))
      throw new Fault("invalid_request", `Cannot mirror ${wish.from.urls[0]}: it is this cluster`);
    await changeRows(this.#parts, [mirrorTable.replace(mirror.name, null, mirror)]);
    return summaryOf(this.#parts, mirror);
  }

  async status(name: string) {
    const { mirror, remote } = await this.#linkOf(name);
    const told = await remote.ask("describe", { topics: mirror.topics }, probeMs).catch(refusalOf);
    const topics = await topicStatuses(this.#parts, name, "ok" in told ? [] : told.topics);
    const summary = summaryOf(this.#parts, mirror);
    return {
      ...summary,
      ...("ok" in told && { problems: [{ topic: null, detail: told.detail }] }),
      topics,
      groupsAhead: groupsAheadOf(this.#parts, name),
    };
  }

  /** Its topics stay as they are: a new mirror goes on with them, and promote() still takes them over. */
  async delete(name: string): Promise<void> {
    await this.#linkOf(name);
    await changeRows(this.#parts, [
      mirrorTable.remove(name),
      reportTable.remove(name),
      ...stallRemovals(this.#parts, name),
    ]);
  }

  /** Begins the switch, which the supervisor ends. Nothing stops unless the source can mirror this cluster at `back`,
   *  nor while members here would make a group skip records: non_empty_group. */
  async switchOver(name: string, back: Endpoint) {
    const { mirror, remote } = await this.#linkOf(name);
    const { topics, acls } = mirror;
    checkEndpoint(back);
    const { state } = this.#parts.broker.controller;
    const { problems } = summaryOf(this.#parts, mirror);
    const told = (await remote.ask("describe", { topics })).topics;
    for (const { name: topic, other } of told)
      if (
        other === null &&
        state.topic(topic) === null &&
        !problems.some((one) => one.topic === topic)
      )
        throw new Fault(
          "precondition_failed",
          `Cannot switch yet: ${topic} is not here. Try again in a moment`,
        );
    // A topic that the source has deleted, or that a third cluster owns, would wait for its release for ever.
    const own = clusterIdOf(this.#parts);
    const offered = told.filter(({ other }) => other === null || other.clusterId === own);
    const originIds = new Map(offered.map((one) => [one.name, one.originId]));
    const isOffered = (one: TopicState) =>
      isMirrored(one) && originIds.get(one.name) === one.owner!.originId;
    const begun = topicsOf(this.#parts, name).filter((one) => isOffered(one) && !one.owner!.wanted);
    const names = new Set(begun.map((topic) => topic.name));
    await checkNoneSkips(
      this.#parts,
      groupsIn(this.#parts, await askClients(remote, { topics }), names),
    );
    await remote.ask("link", {
      clusterId: own,
      mirror: { name, topics, acls, from: back },
      needed: [...names].slice(0, positionsMax),
    });
    return await this.#want(name, "switch", isOffered);
  }

  /** Takes the topics over as they are. The source hears of it, and of `back`, when it answers again. `groupsAhead`: those
   *  that could not be moved back to where the source last had them. */
  async promote(name: string, back: Endpoint) {
    const parts = this.#parts;
    checkEndpoint(back);
    granted(await parts.broker.cluster.catchUp());
    const mirror = parts.security.rows(mirrorTable).get(name);
    if (mirror === undefined && topicsOf(parts, name).length === 0) throw unknownMirror(name);
    // First, for it may refuse.
    const linked = mirror && { ...mirror, back: sealed(parts, back) };
    const groupsAhead = await moveBack(parts, groupsAheadOf(parts, name));
    if (groupsAhead.length > 0)
      parts.warn("Groups may skip records after a promotion", { mirror: name, groupsAhead });
    const begun = await this.#want(name, "promote");
    if (mirror && linked) await changeRows(parts, [mirrorTable.replace(name, mirror, linked)]);
    const promoted = topicsOf(parts, name).filter(({ owner }) => owner!.wanted === "promote");
    await mapBounded(promoted, (topic) =>
      takeOver(parts, topic).catch(async (thrown) => {
        // The supervisor may have been faster.
        await parts.broker.cluster.catchUp();
        if (isMirrored(parts.broker.controller.state.topic(topic.name) ?? topic)) throw thrown;
      }),
    );
    return { ...begun, groupsAhead };
  }

  /** To another cluster's mirror (protocol.ts); owned by the caller. */
  async answer(route: RouteName, body: Uint8Array, by: Asker): Promise<Uint8Array> {
    const read = unpackFromStranger(body);
    const { version, clusterId, verb, question } = envelope(read.ok ? read.value : null, "body");
    const own = clusterIdOf(this.#parts);
    if (version !== protocolVersion)
      throw new Fault(
        "unsupported_version",
        `The mirror protocol must be version ${protocolVersion}, got ${version}`,
      );
    if ((clusterId ?? own) !== own)
      throw new Fault("wrong_cluster", `Another cluster is at this address: ${own}`);
    if (exchanges[verb].route !== route)
      throw new Fault("invalid_request", `${verb} is not one of the ${route}`);
    using held = new DisposableStack();
    const handlers: { [V in Verb]: (asked: Asked, question: Question<V>) => Promise<Answer<V>> } = {
      describe,
      fetch: (asked, wanted) => fetchPages(asked, wanted, held),
      compare,
      clients,
      release,
      link: (asked, wish) => this.#link(asked, wish),
    };
    const answer = await handlers[verb](
      { ...this.#parts, ...by },
      exchanges[verb].question(question, verb) as never,
    );
    return packApart(answer, "pages" in answer ? bytesOf((answer as Answer<"fetch">).pages) : 0);
  }

  async #link(
    { broker, security, caller }: Asked,
    { clusterId, mirror: wish, needed }: Question<"link">,
  ): Promise<object> {
    granted(await broker.cluster.catchUp());
    const there = security.rows(mirrorTable).get(wish.name) ?? null;
    if (there !== null && (there.clusterId !== clusterId || there.topics !== wish.topics))
      throw new Fault(
        "duplicate_resource",
        `It has a mirror ${wish.name} with another source or pattern`,
      );
    if (there !== null && wish.from.token === null) {
      const kept = await this.#reach(there).catch(() => null);
      if (kept !== null) {
        await checkReads(kept.remote, there.topics, needed).catch(refuseLink);
        return {};
      }
    }
    const mirror = await this.#probe(wish, clusterId, needed).catch(refuseLink);
    await changeRows(this.#parts, [mirrorTable.replace(wish.name, there, mirror)]);
    security.audit.changed(caller, "mirror.create", { name: wish.name, from: wish.from.urls });
    return {};
  }

  async #probe(
    { name, from, topics, acls }: NewMirror,
    clusterId: string | null,
    needed?: readonly string[],
  ): Promise<Mirror> {
    if (!/^\w[\w.-]{0,63}$/.test(name))
      throw new Fault(
        "invalid_request",
        "A mirror's name has 1 to 64 letters, digits, '.', '_' or '-'",
      );
    checkEndpoint(from);
    matcherOf(topics);
    const { remote, told } = await this.#reach({ from, clusterId });
    await checkReads(remote, topics, needed);
    const stored = sealed(this.#parts, from);
    return { name, from: stored, topics, acls, clusterId: told.clusterId, back: null };
  }

  async #reach(source: { readonly from: Endpoint; readonly clusterId: string | null }) {
    const remote = new Remote(this.#parts, source, this.#stopped);
    return { remote, told: await remote.ask("describe", { topics: "" }, probeMs) };
  }

  async #want(name: string, wanted: "switch" | "promote", isMeant = isMirrored) {
    const topics = topicsOf(this.#parts, name).filter(isMeant);
    const open = topics.filter(
      ({ owner }) => owner!.wanted !== wanted && owner!.wanted !== "promote",
    );
    await mapBounded(open, (topic) => changeOwner(this.#parts, topic, { wanted }));
    const completeAt = this.#parts.security.rows(reportTable).get(name)?.completeAt ?? null;
    return { topics: topics.map((topic) => topic.name), completeAt };
  }

  async #linkOf(name: string): Promise<Link> {
    granted(await this.#parts.broker.cluster.catchUp());
    const running = this.#running.get(name);
    if (running === undefined) throw unknownMirror(name);
    return running.link;
  }

  #followTable(): void {
    const rows = this.#stopped.aborted
      ? new Map<string, Mirror>()
      : this.#parts.security.rows(mirrorTable);
    for (const [name, { link, stop }] of this.#running) {
      if (JSON.stringify(rows.get(name)) === JSON.stringify(link.mirror)) continue;
      stop.abort();
      this.#running.delete(name);
    }
    for (const [name, mirror] of rows) {
      if (this.#running.has(name)) continue;
      const stop = new AbortController();
      const link = { ...this.#parts, mirror, remote: new Remote(this.#parts, mirror, stop.signal) };
      this.#running.set(name, { link, stop });
      for (const worker of [new Supervisor(link), new Puller(link)])
        void this.#repeat(worker, stop.signal);
    }
  }

  async #repeat(worker: Supervisor | Puller, stopped: AbortSignal): Promise<void> {
    for (let pauseMs = 0; ;) {
      await sleep(this.#parts.world, pauseMs);
      if (stopped.aborted) return;
      pauseMs = await worker.round().catch((thrown) => refusalOf(thrown).retryAfterMs ?? retryMs);
    }
  }
}

/** A source leaves out what a key may not read, and does not say so. */
async function checkReads(remote: Remote, topics: string, needed: readonly string[] = []) {
  if (needed.length === 0) return;
  const told = new Set((await remote.ask("describe", { topics })).topics.map(({ name }) => name));
  const hidden = needed.find((name) => !told.has(name));
  if (hidden !== undefined)
    throw new Fault("topic_authorization_failed", `Its key may not read ${hidden}`);
}

function refuseSource(thrown: unknown): never {
  if (!(thrown instanceof Fault) || thrown.code !== "mirror_source_failed") throw thrown;
  const detail = `Cannot ask the source (see --from, --from-token-file, --from-ca). ${thrown.message}`;
  throw new Fault(thrown.code, detail);
}

function refuseLink(thrown: unknown): never {
  const detail = `It cannot mirror the new owner (see --back-url, --back-token-file, --back-ca). ${refusalOf(thrown).detail}`;
  throw new Fault("mirror_source_failed", detail);
}

const unknownMirror = (name: string): Fault =>
  new Fault("resource_not_found", `There is no mirror ${name}: see rivulet mirror list`);
