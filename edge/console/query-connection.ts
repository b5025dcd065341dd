// The connection of a tab's push query. A browser has six to a node: with as many queries, no tab would get any answer.
//
// Promise: a hidden tab gives its own up once four other tabs have begun a query since. No sooner, because a query that
// aggregates begins anew when it is resumed.

const laterTabsMax = 3;

export class QueryConnection {
  readonly #tab = Math.random();
  readonly #channel = new BroadcastChannel("push-queries");
  readonly #laterTabs = new Set<unknown>();
  #request = new AbortController();

  /** The signal for a request, which also `stop` ends. */
  open(stop: AbortSignal): AbortSignal {
    this.#laterTabs.clear();
    this.#request = new AbortController();
    return AbortSignal.any([stop, this.#request.signal]);
  }

  /** A push query has begun here, or goes on. */
  announce(): void {
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a channel has no target
    this.#channel.postMessage(this.#tab);
  }

  /** Listens to the other tabs, until the function that it returns is called. */
  share(canBreakOff: () => boolean): () => void {
    this.#channel.addEventListener("message", ({ data: tab }) => {
      if (this.#laterTabs.add(tab).size > laterTabsMax && document.hidden && canBreakOff())
        this.#request.abort(new Error("Other tabs needed this query's connection"));
    });
    return () => this.#channel.close();
  }
}
