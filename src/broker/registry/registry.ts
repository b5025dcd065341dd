// The schema registry of one node.
//
//   change()  any node --> leader of _schemas-0, one at a time: catch up, decide, append at the expected offset
//   find()    by id or GUID: from memory; what is not there, after catching up
//   current() everything else: after catching up
//
// Promise: a change is written only onto the very log that it was decided on. The expected offset alone ensures that;
// going to the leader only keeps nodes from overtaking each other. It is no machine of src/coordinator, because that
// decides without an await (schemas are compared in a Worker) and cuts its log (other registries must be able to read this one).

import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import { Fault, granted } from "../../errors.ts";
import { confirmRight, forNobody, onBehalfOf, rememberRight } from "../../leaving.ts";
import { deleteConfig, deleteMode, setConfig, setMode } from "../../registry/config.ts";
import type { Version } from "../../registry/content.ts";
import { deleteContext, deleteSubject, deleteVersion } from "../../registry/delete.ts";
import { fail, RegistryError, type ErrorKind } from "../../registry/errors.ts";
import { FormatJobs, type Formats } from "../../registry/format-jobs.ts";
import { registryLimits } from "../../registry/limits.ts";
import type { FoundSchema, SchemaLookup, Shows } from "../../registry/lookup.ts";
import { maxIdRecord, type Decision } from "../../registry/records.ts";
import { sourceOf } from "../../registry/references.ts";
import { recognize, register, retag } from "../../registry/register.ts";
import { resolveAlias } from "../../registry/scopes.ts";
import { FairQueue } from "../../fair-queue.ts";
import type { RegistryState } from "../../registry/state.ts";
import { contextOf, qualify, splitSubject } from "../../registry/subject-names.ts";
import type { Submission } from "../../registry/submission.ts";
import { schemasTopic, writerConfig, type Writer } from "../../registry/topic.ts";
import { versionsWithGuid, versionsWithId } from "../../registry/versions.ts";
import type { CallResult, IncomingCall } from "../../transport/calls.ts";
import { sleep } from "../../world.ts";
import { changeVerb, type RegistryParts } from "./lazy-registry.ts";
import { SchemasLog } from "./schemas-log.ts";

const changes = {
  register,
  retag,
  deleteVersion,
  deleteSubject,
  deleteContext,
  setConfig,
  deleteConfig,
  setMode,
  deleteMode,
  keepMaxIds,
};
type Kind = keyof typeof changes;
type AnswerOf<K extends Kind> = Awaited<ReturnType<(typeof changes)[K]>>["answer"];

/** Both travel between nodes as JSON. */
interface Change {
  readonly kind: Kind;
  readonly request: { readonly subject: string } | undefined;
}
type Outcome =
  { readonly answer: unknown } | { readonly kind: ErrorKind; readonly message: string };

/** Not modes, which only an operator sets, and may need in order to delete. */
const growing: ReadonlySet<Kind> = new Set(["register", "retag", "setConfig"]);
const retryMs = 20;
const ownConfigs = {
  [writerConfig]: "rivulet",
  "cleanup.policy": "compact",
  "max.message.bytes": "1048588",
};

export class Registry implements SchemaLookup {
  readonly formats: FormatJobs;
  readonly #parts: RegistryParts;
  readonly #log: SchemasLog;
  readonly #queue = new FairQueue(registryLimits.waitingMax);

  constructor(parts: RegistryParts) {
    this.#parts = parts;
    this.#log = new SchemasLog(parts);
    this.formats = new FormatJobs(parts.world, parts.openFormats);
  }

  /** Has every change that was answered before the call, at whichever node. Rejects with a Fault without a leader. */
  async current(): Promise<RegistryState> {
    return await this.#log.table();
  }

  /** For what never changes once it is there. Needs no leader if `pick` finds something in memory; if `subject` is
   *  given, an id that this very subject has: any other may have come to it since, for another context's schema. */
  async find(pick: (state: RegistryState) => Version | undefined, subject = "") {
    const known = this.#log.recent();
    const found = pick(known);
    const meant = resolveAlias(known, qualify(subject));
    const isNamed = (one: Version) => one.subject === meant || splitSubject(meant).name === "";
    if (found !== undefined && known.withId(found.id).some(isNamed)) return { state: known, found };
    const state = await this.current();
    return { state, found: pick(state) };
  }

  /** As find(). Another context's copy may refer to other schemas, so it counts only after catching up. */
  async findGuid(pick: (state: RegistryState) => Version | undefined, subject: string) {
    const first = await this.find(pick);
    const context = contextOf(resolveAlias(first.state, subject));
    if (!first.found?.references || contextOf(first.found.subject) === context) return first;
    const state = await this.current();
    return { state, found: pick(state) };
  }

  /** Resolves once it is committed. Rejects with a RegistryError, or a Fault whose sideEffects say if it may be written. */
  async change<K extends Kind>(
    kind: K,
    request: Parameters<(typeof changes)[K]>[1],
  ): Promise<AnswerOf<K>> {
    const outcome =
      (await this.#forward({ kind, request })) ?? (await this.#run({ kind, request }));
    if ("kind" in outcome) fail(outcome.kind, outcome.message);
    // So that find() here no longer has what was deleted.
    if (kind !== "register") await this.current().catch(() => undefined);
    return outcome.answer as AnswerOf<K>;
  }

  /** Another node's change. */
  async answer({ body, signal }: IncomingCall): Promise<CallResult> {
    const change = parseAnyNames(decodeUtf8(body) ?? "") as Change;
    if (!Object.hasOwn(changes, change.kind))
      throw new Fault("unsupported_version", `This node does not know the change ${change.kind}`);
    const outcome = await onBehalfOf({ signal, graceEnd: 0 }, () => this.#run(change));
    return { head: {}, body: [encodeUtf8(JSON.stringify(outcome))] };
  }

  /** Says who writes to the topic from now on. The other registry must have been stopped. */
  async setWriter(writer: Writer): Promise<void> {
    await this.#createTopic();
    granted(
      await this.#parts.broker.topics.alterConfigs(schemasTopic, {
        ...ownConfigs,
        [writerConfig]: writer,
      }),
    );
    if (writer === "rivulet") await forNobody(() => this.change("keepMaxIds", undefined));
  }

  async byId(id: number, subject = "", shows?: Shows): Promise<FoundSchema | undefined> {
    const { state, found } = await this.find(
      (one) =>
        versionsWithId(one, id, resolveAlias(one, qualify(subject))).find(
          shownIn(one, subject, shows),
        ),
      subject,
    );
    return found && foundSchema(state, found);
  }

  async byGuid(guid: string, subject = "", shows?: Shows): Promise<FoundSchema | undefined> {
    const { state, found } = await this.findGuid(
      (one) =>
        versionsWithGuid(one, guid, resolveAlias(one, qualify(subject))).find(
          shownIn(one, subject, shows),
        ),
      qualify(subject),
    );
    return found && foundSchema(state, found);
  }

  async latest(subject: string): ReturnType<SchemaLookup["latest"]> {
    const state = await this.current();
    const found = state.latest(resolveAlias(state, qualify(subject)));
    return found && foundSchema(state, found);
  }

  async hasId(subject: string, id: number | string): Promise<boolean> {
    const { found } = await this.find((state) =>
      state
        .versions(resolveAlias(state, qualify(subject)))
        .findLast((one) => (one.id === id || one.guid === id) && !one.deleted),
    );
    return found !== undefined;
  }

  close(): void {
    this.formats.close();
  }

  /** null: it is to be decided here. */
  async #forward(change: Change): Promise<Outcome | null> {
    const { broker, calls, nodeId } = this.#parts;
    const to = broker.cluster.leaderIdOf(schemasTopic, 0);
    if (to === null || to === nodeId || !broker.cluster.reaches(to)) return null;
    // The leader does not know the caller. Checking it takes the controller, for which a serializer must not wait.
    if (change.kind === "register" && rememberRight() !== null) {
      const known = await this.#recognize(change.request as Submission);
      if (known !== null) return known;
    }
    granted(await confirmRight(broker.cluster));
    try {
      const body = [encodeUtf8(JSON.stringify(change))];
      const timeoutMs = registryLimits.requestMsMax;
      const answer = await calls.call({
        to,
        verb: changeVerb,
        head: {},
        body,
        timeoutMs,
        expires: true,
      });
      return parseAnyNames(decodeUtf8(answer.body) ?? "") as Outcome;
    } catch (thrown) {
      if (thrown instanceof Fault && thrown.sideEffects === "none" && thrown.code !== "overloaded")
        return null;
      throw thrown;
    }
  }

  /** null: the subject does not have the schema, or the log has moved on meanwhile. */
  async #recognize(submission: Submission): Promise<Outcome | null> {
    const formats = this.formats.until(this.#parts.world.monotonic() + registryLimits.requestMsMax);
    const fold = await this.#log.current();
    return await this.#queue.run(submission.subject, async () => {
      const { state, offset } = fold;
      try {
        const { known } = await recognize({ state, formats }, submission);
        if (known === undefined || fold.offset !== offset) return null;
        return { answer: { registered: known, isNew: false } };
      } catch (thrown) {
        if (!(thrown instanceof RegistryError)) throw thrown;
        return fold.offset === offset ? { kind: thrown.kind, message: thrown.message } : null;
      }
    });
  }

  async #run(change: Change): Promise<Outcome> {
    const { world } = this.#parts;
    const deadline = world.monotonic() + registryLimits.requestMsMax;
    const formats = this.formats.until(deadline);
    return await this.#queue.run(change.request?.subject ?? "", async () => {
      while (world.monotonic() < deadline) {
        const outcome = await this.#attempt(change, formats);
        if (outcome !== null) return outcome;
        await sleep(world, retryMs * world.random());
      }
      throw new Fault(
        "request_timed_out",
        "Other changes of the schema registry took all the time",
      );
    });
  }

  /** null: the log has moved on meanwhile, so the decision counts for nothing. */
  async #attempt({ kind, request }: Change, formats: Formats): Promise<Outcome | null> {
    const fold = await this.#log.current();
    const before = { ...fold };
    try {
      const { records, answer } = await changes[kind](fold.state, request as never, formats);
      if (records.length === 0) return fold.offset === before.offset ? { answer } : null;
      if (growing.has(kind)) this.#checkRoom(fold.state, request!.subject);
      if (fold.topicId === null) return await this.#createTopic().then(() => null);
      await this.#checkWriter();
      return (await this.#log.appendChanges(before, records)) ? { answer } : null;
    } catch (thrown) {
      if (!(thrown instanceof RegistryError)) throw thrown;
      return fold.offset === before.offset ? { kind: thrown.kind, message: thrown.message } : null;
    }
  }

  /** The last change that is let in may pass the bound. */
  #checkRoom(state: RegistryState, subject: string): void {
    const bytesMax = this.#parts.settings.registryBytesMax;
    const share = Math.ceil(bytesMax * registryLimits.subjectShareMax);
    const remedy =
      "delete schemas permanently, or raise the broker setting schema.registry.max.bytes";
    if (state.bytes >= bytesMax)
      fail("not_permitted", `The registry is full at ${bytesMax} bytes: ${remedy}`);
    if (state.bytesOf(subject) >= share)
      fail("not_permitted", `Subject ${subject} is full at ${share} bytes: ${remedy}`);
  }

  async #createTopic(): Promise<void> {
    const made = await this.#parts.broker.topics.create({
      name: schemasTopic,
      partitions: 1,
      configs: ownConfigs,
    });
    if ("ok" in made && made.code !== "topic_already_exists") granted(made);
  }

  async #checkWriter(): Promise<void> {
    const { topics, cluster } = this.#parts.broker;
    granted(await cluster.catchUp());
    const { configs } = granted(topics.describe(schemasTopic));
    if (!configs.some(({ name, value }) => name === writerConfig && value === "rivulet"))
      fail(
        "not_permitted",
        `Another registry writes to ${schemasTopic}, so this one only reads. Stop the other one, then run: rivulet schema take-over`,
      );
  }
}

/** The former writer may have removed its newest schemas without a trace that outlives compaction. */
function keepMaxIds(state: RegistryState): Decision<null> {
  return {
    records: Array.from(state.maxIds, ([context, id]) => maxIdRecord(context, id)),
    answer: null,
  };
}

/** Who is shown `subject` is shown what it is an alias of: whoever set the alias was asked for that right. */
function shownIn(state: RegistryState, subject: string, shows: Shows = () => true) {
  const own = qualify(subject);
  const target = resolveAlias(state, own);
  return (one: Version): boolean => shows(one.subject) || (one.subject === target && shows(own));
}

/** undefined also for a soft-deleted schema whose references were deleted for good. */
function foundSchema(state: RegistryState, found: Version) {
  const { id, guid, version } = found;
  try {
    return { id, guid, version, source: sourceOf(state, found) };
  } catch (thrown) {
    if (thrown instanceof RegistryError) return undefined;
    throw thrown;
  }
}
