// Share groups, loaded at their first use here or by another node: a node without any does not pay for them.

import { doubted, refusalOf, type Refusal } from "../../errors.ts";
import { loadLate } from "../../late-load.ts";
import { renewGrace } from "../../leaving.ts";
import { groupVerbs, shareStateTopic } from "../coordinators.ts";
import type { AnswerOf, GroupVerbs, RequestKind, RequestOf } from "../groups.ts";
import type { BrokerParts } from "../local-broker.ts";
import type { ShareCounters } from "./led-share.ts";
import { shareVerb, type AnyQuestion } from "./share-calls.ts";
import type { ShareService } from "./share-service.ts";

export class LazyShares {
  /** The verbs of all groups, with what a deletion and new configs mean for a share group. */
  readonly groups: GroupVerbs;
  /** Of the partitions that this node leads, under the names that /metrics shows. */
  readonly counters: ShareCounters = {
    share_deliveries_total: 0,
    share_dead_letters_total: 0,
    share_dead_letter_failures_total: 0,
  };
  /** Rejects with a Fault for a group that is in use though it has no members. */
  checkUnused: (groupId: string) => Promise<void> = () => Promise.resolve();
  readonly #parts: BrokerParts;
  readonly #plain: GroupVerbs;
  #service: Promise<ShareService> | null = null;
  #loaded: ShareService | null = null;

  constructor(parts: BrokerParts) {
    this.#parts = parts;
    this.#plain = groupVerbs(parts);
    const ask: GroupVerbs["ask"] = (request, how) => {
      const plain = () => this.#plain.ask(request, how);
      const asked =
        request.kind === "deleteGroup"
          ? this.checkUnused(request.groupId).then(plain, refusalOf)
          : plain();
      const mayMatter = request.kind === "deleteGroup" || request.kind === "alterConfigs";
      return mayMatter ? asked.then((answer) => this.#follow(request, answer)) : asked;
    };
    this.groups = { ...this.#plain, ask };
    parts.calls.serve(shareVerb, async ({ from, head }) =>
      (await this.open()).serve(from, head as AnyQuestion),
    );
  }

  open(): Promise<ShareService> {
    this.#service ??= loadLate(this.#parts.world, () => import("./share-service.ts")).then(
      (loaded) =>
        (this.#loaded = new loaded.ShareService({
          ...this.#parts,
          groups: this.#plain,
          counters: this.counters,
        })),
    );
    return this.#service;
  }

  warnings(): readonly string[] {
    return this.#loaded?.warnings() ?? [];
  }

  close(): void {
    // Whoever opened it has heard of a load that failed.
    void this.#service?.catch(() => null).then((service) => service?.close());
  }

  /** A group goes before its offsets; where they outlive it, deleting it once more takes them away. */
  async #follow<K extends RequestKind>(
    { kind, groupId }: RequestOf<K>,
    answer: AnswerOf<K>,
  ): Promise<AnswerOf<K> | Refusal> {
    const isShareGroup = "wasShareGroup" in answer;
    if (!isShareGroup && this.#parts.topics.byName(shareStateTopic) === null) return answer;
    const isUnknown = !answer.ok && answer.code === "group_id_not_found";
    if (isShareGroup || isUnknown) {
      const shares = await this.open();
      if (isShareGroup) renewGrace(this.#parts.world.monotonic());
      const gone = await shares.deleteAllOffsets(groupId);
      if (gone.ok) return answer;
      return isShareGroup ? doubted(gone) : gone;
    }
    if (kind === "alterConfigs" && answer.ok)
      await (await this.open()).forgetEverywhere({ groupId, what: "configs" });
    return answer;
  }
}
