// Which shards a process owns: its share of the changelog's partitions in the consumer group of the app's processes.
//
// Promise: a process that is not heard for 6 s loses its shards to the others; one that leaves hands them over at once.
// Two may believe for a moment that they own a shard: the fence decides (changelog.ts), and the loser asks here again.

import type { Client } from "../../../edge/client/client.ts";
import { namesOf } from "../../app-names.ts";
import { hasCode } from "../../jobs/client-errors.ts";

const sessionTimeoutMs = 6_000;
export const heartbeatMs = 1_000;

interface Joined {
  readonly token: string;
  readonly assignment: readonly { readonly partitions: readonly number[] }[];
}

export class Membership {
  readonly #client: Client;
  readonly #app: string;
  #token: string | undefined;
  #asking: Promise<readonly number[]> | null = null;

  constructor(client: Client, app: string) {
    this.#client = client;
    this.#app = app;
  }

  /** Joins, or stays a member. Rejects with RivuletError. */
  shards(signal: AbortSignal): Promise<readonly number[]> {
    return (this.#asking ??= this.#join(signal).finally(() => (this.#asking = null)));
  }

  /** Never rejects: a member that cannot leave is dropped when its session ends. */
  async leave(signal: AbortSignal): Promise<void> {
    await this.#asking?.catch(() => undefined);
    if (this.#token !== undefined) await this.#post("leave", {}, signal).catch(() => undefined);
  }

  async #join(signal: AbortSignal): Promise<readonly number[]> {
    const wants = { topics: [namesOf(this.#app).changelog], sessionTimeoutMs };
    try {
      const { token, assignment } = (await this.#post("join", wants, signal)) as Joined;
      this.#token = token;
      return assignment.flatMap(({ partitions }) => partitions);
    } catch (error) {
      if (!hasCode(error, "fenced_member_epoch")) throw error;
      this.#token = undefined;
      return [];
    }
  }

  async #post(verb: "join" | "leave", wants: object, signal: AbortSignal): Promise<unknown> {
    const path = `/v1/groups/${namesOf(this.#app).owners}/${verb}`;
    const body = {
      ...wants,
      ...(this.#token !== undefined && { token: this.#token, done: false }),
    };
    return await this.#client.ask({ method: "POST", path, body, repeatable: true, signal });
  }
}
