// What this client has seen of each topic and written to it, so that every node shows it at least that.
//
// Promise: each answer's Rivulet-Session is merged with what other answers told meanwhile, and goes with the next request
// about the topic. One that a node can never fulfil is told to the caller once, as session_ahead_of_log, and forgotten.

import { clientHeaders } from "../contract/names.ts";
import { mergeSessions, parseSession, sessionText, type Session } from "../contract/session.ts";

export class Sessions {
  /** By the topic's name, percent-encoded as in paths. */
  readonly #byTopic = new Map<string, Session>();
  /** The last Rivulet-Online by topic, while some of its partitions are offline. */
  readonly online: Map<string, string>;

  constructor(online: Map<string, string>) {
    this.online = online;
  }

  /** As last told: it changes when the topic is made anew. */
  topicId(topic: string): string | undefined {
    return this.#byTopic.get(topic)?.topicId;
  }

  /** The header of a request. */
  headers(path: string): Readonly<Record<string, string>> {
    const session = this.#byTopic.get(topicOf(path));
    return session === undefined ? {} : { [clientHeaders.session]: sessionText(session) };
  }

  heard(
    ask: { readonly method: string; readonly path: string; readonly topics?: readonly string[] },
    answer: Response,
  ): void {
    // A new topic is named by its answer.
    const topic = topicOf(answer.headers.get("location") ?? ask.path);
    for (const [at, text] of (answer.headers.get(clientHeaders.session) ?? "")
      .split(",")
      .entries()) {
      const name = ask.topics?.[at] ?? topic;
      // Older nodes answer with something else.
      if (name !== "" && /^[\da-f-]{36}/.test(text))
        this.#byTopic.set(name, mergeSessions(this.#byTopic.get(name) ?? null, parseSession(text)));
    }
    const told = answer.headers.get(clientHeaders.online);
    if (told) this.online.set(topic, told);
    // Of other answers, only that to a write would have told.
    else if (answer.ok && ask.topics) this.online.delete(topic);
    // A read has no other condition.
    if (answer.status === 412 && ask.method === "GET") this.#byTopic.delete(topic);
  }
}

/** "" for a path of no topic. A Location may begin with a proxy's prefix. */
function topicOf(path: string): string {
  return /\/v1\/topics\/([^/?]+)/.exec(path)?.[1] ?? "";
}
