// Requests to an Elasticsearch or OpenSearch cluster.

import type { OutboundAnswer } from "../../../outbound.ts";
import { RetriableError } from "../../plugin.ts";
import { basicAuthorization, isOk, Remote, toldBy } from "../../remote.ts";
import type { SearchContext } from "./settings.ts";

export interface ClusterRequest {
  readonly method: string;
  /** A text is lines of JSON. */
  readonly body?: object | string;
  /** Statuses beside 2xx that the caller has a use for. */
  readonly expected?: readonly number[];
}

export class Cluster {
  readonly #remote: Remote;
  readonly #urls: string[];
  readonly #authorization: Readonly<Record<string, string>>;

  constructor(context: SearchContext) {
    const { "connection.username": user, "connection.api.key": key } = context.config;
    const basic = user && basicAuthorization(user, context.config["connection.password"]);
    const authorization = key === null ? basic : `ApiKey ${key}`;
    this.#remote = new Remote(context, "read.timeout.ms");
    this.#urls = context.config["connection.url"].map((url) => url.replace(/\/$/, ""));
    this.#authorization = authorization === null ? {} : { authorization };
  }

  /** `path`: "/_bulk". Rejects with RetriableError when every server is away or busy. */
  async send(path: string, request: ClusterRequest): Promise<OutboundAnswer> {
    for (let left = this.#urls.length; ; left--) {
      try {
        return await this.#sendTo(new URL(this.#urls[0] + path), request);
      } catch (thrown) {
        this.#urls.push(this.#urls.shift()!);
        if (!(thrown instanceof RetriableError) || left === 1) throw thrown;
      }
    }
  }

  close(): void {
    this.#remote.close();
  }

  async #sendTo(
    url: URL,
    { method, body, expected = [] }: ClusterRequest,
  ): Promise<OutboundAnswer> {
    const isLines = typeof body === "string";
    const answer = await this.#remote.send(url, {
      method,
      headers: {
        ...this.#authorization,
        "content-type": isLines ? "application/x-ndjson" : "application/json",
      },
      body: isLines ? body : JSON.stringify(body),
    });
    const isJson = method === "HEAD" || /^\s*\{/.test(answer.text);
    if ((isOk(answer) && isJson) || expected.includes(answer.status)) return answer;
    const cure = [401, 403].includes(answer.status)
      ? "See to connection.username and connection.password; the user must be able to create, read and write the indices and generations.index"
      : "See to connection.url";
    throw new Error(`${toldBy(url, answer)} (to ${method} ${url.pathname}). ${cure}`);
  }
}
