// How connectors call a service by HTTP: through the node's one way out, with its troubles told as a task understands them.

import { readFileSync } from "node:fs";
import { Outbound, OutboundError, type OutboundAnswer, type OutboundRequest } from "../outbound.ts";
import { int, text, type ConfigErrors, type RawConfig } from "./config.ts";
import { pause, RetriableError, type ConnectorContext } from "./plugin.ts";
import { redactorOf } from "./redact.ts";

export const authoritySetting = text({
  importance: "LOW",
  doc: "A PEM file below the nodes' --files folder: who signs the server's certificate, if no public authority does.",
});

export const timeoutSetting = (defaultMs: number) =>
  int({
    default: defaultMs,
    min: 1,
    max: 3_600_000,
    importance: "LOW",
    doc: "The longest that one request may take.",
  });

const retryAfterMsMax = 300_000;
const plainHeader = /^(accept|content-|user-agent|idempotency-key)/i;

export class Remote {
  readonly #context: ConnectorContext<unknown>;
  readonly #outbound: Outbound;
  readonly #timeoutName: string;

  /** `timeoutName`: the connector's setting that holds the timeout in ms. */
  constructor(
    context: ConnectorContext<{ readonly "ssl.ca.location": string | null }>,
    timeoutName: string,
  ) {
    const path = context.config["ssl.ca.location"];
    const authority = path === null ? undefined : readFileSync(context.file(path), "utf8");
    const timeoutMs = Reflect.get(context.config, timeoutName) as number;
    this.#context = context;
    this.#timeoutName = timeoutName;
    this.#outbound = new Outbound({ ...context, timeoutMs, authority });
  }

  /** Rejects with RetriableError when the service is away, slow or busy, after the wait that it asks for. A refusal
   *  comes without what it repeats of the request's headers, for it ends in a status or a dead letter. */
  async send(url: URL, request: OutboundRequest): Promise<OutboundAnswer> {
    const given = await this.#outbound.send(url, request).catch((cause: unknown) => {
      if (!(cause instanceof OutboundError)) throw cause;
      if (cause.reason === "unreachable") throw new RetriableError(cause.message, { cause });
      if (cause.reason !== "timeout") throw cause;
      const cure = `See that it runs; if it is only slow, raise ${this.#timeoutName}`;
      throw new RetriableError(`${cause.message}. ${cure}`, { cause });
    });
    const answer = isOk(given) ? given : { ...given, text: withoutHeaders(given.text, request) };
    if (!isPassing(answer.status)) return answer;
    const asked = answer.headers["retry-after"] ?? "0";
    const waitMs = /^\d+$/.test(asked)
      ? +asked * 1_000
      : Date.parse(asked) - this.#context.world.now();
    if (waitMs > 0) await pause(this.#context, Math.min(waitMs, retryAfterMsMax));
    throw new RetriableError(toldBy(url, answer));
  }

  close(): void {
    this.#outbound.close();
  }
}

function withoutHeaders(said: string, { headers = {} }: OutboundRequest): string {
  const sent = Object.entries(headers).filter(([name]) => !plainHeader.test(name));
  // "Bearer TOKEN", and the token alone.
  return redactorOf(sent.flatMap(([, value]) => [value, value.split(" ").at(-1)!]))(said);
}

/** The same request may be taken later. */
export const isPassing = (status: number): boolean =>
  [408, 425, 429].includes(status) || (status >= 500 && status !== 501);

export const isOk = ({ status }: { readonly status: number }): boolean =>
  status >= 200 && status < 300;

/** An answer, for a message. */
export function toldBy({ host }: URL, { status, text: said }: OutboundAnswer): string {
  const isRedirect = status >= 300 && status < 400;
  const more = isRedirect ? ". Redirects are not followed: name the place that it leads to" : "";
  return `${host} answers ${status} ${said.slice(0, 300).replaceAll(/\s+/g, " ")}`.trim() + more;
}

export const basicAuthorization = (user: string, secret: string | null): string =>
  `Basic ${new TextEncoder().encode(`${user}:${secret ?? ""}`).toBase64()}`;

/** Errors for settings of the Java connector that would change where data goes or how it is guarded, and so must not be
 *  passed over. `harmless`: by each name, the values that ask for nothing. */
export function unsupported(
  raw: RawConfig,
  harmless: Readonly<Record<string, RegExp>>,
): ConfigErrors {
  const given = Object.keys(harmless).filter(
    (name) => raw[name] && !harmless[name].test(raw[name]),
  );
  return Object.fromEntries(
    given.map((name) => [name, [`${name} is not supported: leave it out`]]),
  );
}
