// The Durable Streams project's client for TypeScript, unmodified, while each node in turn is killed with -9.

import { deepStrictEqual, rejects } from "node:assert";
import type { SuiteRow } from "../../clients/suite-table.ts";
import { until } from "../../node/cluster-processes.ts";
import { npmInstall, type Suite, type Target } from "../suite.ts";

const name = "@durable-streams/client";

/** As much of it as is used here. */
interface Client {
  readonly DurableStream: {
    create(options: object): Promise<{ append(text: string): Promise<void> }>;
  };
  readonly IdempotentProducer: new (
    stream: object,
    id: string,
    options: object,
  ) => {
    append(text: string): void;
    flush(): Promise<void>;
    close(last?: string): Promise<unknown>;
  };
  stream(options: object): Promise<{
    jsonStream(): AsyncIterable<unknown>;
    json(): Promise<unknown[]>;
    closed: Promise<void>;
  }>;
  createFetchWithBackoff(inner: Fetch): Fetch;
}
type Fetch = (url: string | URL, init?: RequestInit) => Promise<Response>;

const contentType = "application/json";

export const suite: Suite = {
  title: `${name} 0.2.6`,
  async run(target) {
    npmInstall(target.folder, [`${name}@0.2.6`]);
    const client = (await import(Bun.resolveSync(name, target.folder))) as Client;
    const rows: SuiteRow[] = [];
    for (const [test, run] of Object.entries(tests)) {
      if (!new RegExp(target.only ?? "").test(test)) continue;
      const url = `${target.url}/compat/durable-streams/v1/stream/client/${rows.length}`;
      const why = await run(client, url, target).then(() => "", String);
      rows.push({ test, outcome: why === "" ? "passed" : "failed", why: why.slice(0, 300) });
    }
    return rows;
  },
};

const tests: Record<string, (client: Client, url: string, target: Target) => Promise<void>> = {
  async "appends at once are all read back"(client, url) {
    const stream = await client.DurableStream.create({ url, contentType });
    const numbers = Array.from({ length: 500 }, (_, at) => at);
    await Promise.all(numbers.map((number) => stream.append(String(number))));
    deepStrictEqual(await (await client.stream({ url, live: false })).json(), numbers);
  },

  async "a producer that claims the id fences the one before"(client, url) {
    const stream = await client.DurableStream.create({ url, contentType });
    const [old, fresh] = [{ epoch: 1 }, { autoClaim: true }].map(
      (options) => new client.IdempotentProducer(stream, "p", options),
    );
    for (const [at, producer] of [old, fresh].entries()) {
      producer.append(String(at));
      await producer.flush();
    }
    await rejects(old.close("2"), { name: "StaleEpochError" });
    deepStrictEqual(await (await client.stream({ url, live: false })).json(), [0, 1]);
  },

  async "through each node's death, live readers get each message once, in order"(
    client,
    url,
    target,
  ) {
    const send = balanced(target.urls);
    const stream = await client.DurableStream.create({ url, contentType, fetch: send });
    const readers = ["long-poll", "sse"].map((live) => follow(client, { url, live, fetch: send }));
    const options = { fetch: client.createFetchWithBackoff(send), lingerMs: 0 };
    const producer = new client.IdempotentProducer(stream, "p", options);
    let count = 0;
    const done = new AbortController();
    const writing = (async () => {
      while (!done.signal.aborted) {
        producer.append(String(count++));
        await producer.flush();
      }
      await producer.close();
    })();
    for (const node of target.urls) {
      const enough = count + 50;
      await until("more messages are written", () => Promise.resolve(count > enough), 60_000);
      await target.killAndRestart(node);
    }
    done.abort();
    await writing;
    const numbers = Array.from({ length: count }, (_, at) => at);
    deepStrictEqual(await Promise.all(readers), [numbers, numbers]);
  },
};

/** Each request goes to the next node, as behind a load balancer. */
function balanced(urls: readonly string[]): Fetch {
  let next = 0;
  return (url, init) => {
    const { pathname, search } = new URL(url);
    return fetch(urls[next++ % urls.length] + pathname + search, init);
  };
}

/** All messages until the stream is closed. The client gives up where an answer breaks off, and its user resumes. */
async function follow(client: Client, options: object): Promise<unknown[]> {
  const messages: unknown[] = [];
  for (let tries = 1; ; tries += 1) {
    // Each message is one record.
    const offset = `${"0".repeat(16)}_${String(messages.length).padStart(16, "0")}`;
    try {
      const answer = await client.stream({ ...options, offset });
      // It rejects with what the loop throws.
      answer.closed.catch(() => undefined);
      for await (const message of answer.jsonStream()) messages.push(message);
      return messages;
    } catch (fault) {
      if (tries === 10) throw fault;
    }
  }
}
