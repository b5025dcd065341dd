// What the HTTP source and sink share: headers, and the ways to say who calls.

import { urlFault, type OutboundAnswer, type OutboundRequest } from "../../../outbound.ts";
import { oneOf, password, text, type ConfigErrors, type ConfigOf } from "../../config.ts";
import type { ConnectorContext } from "../../plugin.ts";
import {
  authoritySetting,
  basicAuthorization,
  isOk,
  Remote,
  timeoutSetting,
} from "../../remote.ts";

export const endpointSettings = {
  headers: text({
    default: "",
    aliases: ["http.request.headers"],
    doc: "Such as Accept:text/csv|X-Team:shop.",
  }),
  "sensitive.headers": password({
    aliases: ["http.request.sensitive.headers"],
    doc: "The same, for those that hold a secret.",
  }),
  "header.separator": text({ default: "|", importance: "LOW", doc: "Between headers." }),
  "auth.type": oneOf(["NONE", "BASIC", "BEARER", "OAUTH2"], {
    default: "NONE",
    doc: "How the caller is known.",
  }),
  "connection.user": text({ doc: "For BASIC." }),
  "connection.password": password({ doc: "For BASIC." }),
  "bearer.token": password({ doc: "For BEARER." }),
  "oauth2.token.url": text({
    check: urlFault,
    doc: "For OAUTH2, by the grant client_credentials.",
  }),
  "oauth2.client.id": text({ doc: "For OAUTH2." }),
  "oauth2.client.secret": password({ doc: "For OAUTH2." }),
  "oauth2.client.scope": text({ doc: "For OAUTH2." }),
  "ssl.ca.location": authoritySetting,
  "http.request.timeout.ms": timeoutSetting(30_000),
};
type Settings = ConfigOf<typeof endpointSettings>;

const needed = {
  NONE: [],
  BASIC: ["connection.user"],
  BEARER: ["bearer.token"],
  OAUTH2: ["oauth2.token.url", "oauth2.client.id", "oauth2.client.secret"],
} as const;

export function endpointErrors(config: Settings): ConfigErrors {
  const type = config["auth.type"];
  const errors = Object.fromEntries(
    needed[type]
      .filter((name) => config[name] === null)
      .map((name) => [name, [`${name} is required for ${type}`]]),
  );
  for (const name of ["headers", "sensitive.headers"] as const)
    if (
      headersIn(config[name], config).some(
        ([key, value]) => !/^[\w-]+$/.test(key) || !/^[ -~]+$/.test(value),
      )
    )
      errors[name] = [`${name} must be pairs such as Accept:text/csv, in ASCII`];
  return errors;
}

/** For a setting's `check`: a URL whose placeholders are among `known`, and cannot choose the host. */
export function templateFault(template: string, known: readonly string[]): string | null {
  if (/^[^/]*\/\/[^/?]*\$\{/.test(template)) return "must not have a ${...} in its host";
  return placeholderFault(template, known) ?? urlFault(template);
}

/** One that is not among `known` would be sent as it stands. */
export function placeholderFault(template: string, known: readonly string[]): string | null {
  const other = template.match(/\$\{[\w.-]+\}/g)?.find((one) => !known.includes(one));
  return other === undefined ? null : `has ${other}, and only ${known.join(" and ")} are filled in`;
}

export const filled = (template: string, values: Readonly<Record<string, string>>): string =>
  template.replaceAll(/\$\{(\w+)\}/g, (all, name: string) =>
    Object.hasOwn(values, name) ? values[name] : all,
  );

export class Endpoint {
  readonly #config: Settings;
  readonly #remote: Remote;
  readonly #headers: Readonly<Record<string, string>>;
  #token: string | null = null;

  constructor(context: ConnectorContext<Settings>) {
    const { config } = context;
    this.#config = config;
    this.#remote = new Remote(context, "http.request.timeout.ms");
    const pairs = [config.headers, config["sensitive.headers"]].flatMap((one) =>
      headersIn(one, config),
    );
    this.#headers = { "user-agent": "rivulet-connect", ...Object.fromEntries(pairs) };
  }

  /** The settings' headers count before the request's. A token that is refused is renewed once. Rejects as Remote does. */
  async send(url: URL, request: OutboundRequest): Promise<OutboundAnswer> {
    const hadToken = this.#token !== null;
    const headers = { ...request.headers, ...this.#headers, ...(await this.#authorization()) };
    const answer = await this.#remote.send(url, { ...request, headers });
    if (answer.status !== 401 || !hadToken) return answer;
    this.#token = null;
    return await this.send(url, request);
  }

  close(): void {
    this.#remote.close();
  }

  async #authorization(): Promise<Record<string, string>> {
    const config = this.#config;
    const type = config["auth.type"];
    if (type === "NONE") return {};
    if (type === "BASIC")
      return {
        authorization: basicAuthorization(
          config["connection.user"]!,
          config["connection.password"],
        ),
      };
    const token =
      type === "BEARER" ? config["bearer.token"] : (this.#token ??= await this.#newToken());
    return { authorization: `Bearer ${token}` };
  }

  /** RFC 6749, 4.4. */
  async #newToken(): Promise<string> {
    const {
      "oauth2.client.id": id,
      "oauth2.client.secret": secret,
      "oauth2.client.scope": scope,
    } = this.#config;
    const url = new URL(this.#config["oauth2.token.url"]!);
    const answer = await this.#remote.send(url, {
      method: "POST",
      headers: {
        authorization: basicAuthorization(encodeURIComponent(id!), encodeURIComponent(secret!)),
        "content-type": "application/x-www-form-urlencoded",
      },
      body: new URLSearchParams({
        grant_type: "client_credentials",
        ...(scope && { scope }),
      }).toString(),
    });
    const token = isOk(answer)
      ? /"access_token"\s*:\s*("[^"]+")/.exec(answer.text)?.[1]
      : undefined;
    if (token !== undefined) return JSON.parse(token) as string;
    throw new Error(
      `${url.host} answers ${answer.status} and gives no token. See to the oauth2.* settings`,
    );
  }
}

function headersIn(given: string | null, config: Settings): [string, string][] {
  return (given ? given.split(config["header.separator"]) : []).map((pair) => {
    const [name, ...value] = pair.split(":");
    return [name.trim().toLowerCase(), value.join(":").trim()];
  });
}
