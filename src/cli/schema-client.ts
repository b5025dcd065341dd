// A schema registry as the commands see it: Confluent's API, with its refusals as Failures in sentences.

import { reasonsIn, type SchemaVersion } from "../../edge/contract/schema-text.ts";
import { isObject } from "../parsed-json.ts";
import {
  Client,
  describeProblem,
  doubtHint,
  everyRefusal,
  segment,
  type Ask,
  type Target,
} from "./client.ts";
import { Failure } from "./failure.ts";

const pageItems = 500;

export class SchemaClient {
  readonly #client: Client;
  readonly #root: string;

  /** `root`: the path below which the API lies. */
  constructor(target: Target, root = "/compat/registry") {
    this.#client = new Client(target);
    this.#root = root;
  }

  /** The answer's JSON; null for a status in `accept`. */
  async ask<T>(path: string, ask: Ask = {}): Promise<T> {
    const { status, json } = await this.#client.ask(this.#root + path, {
      ...ask,
      accept: everyRefusal,
    });
    if (status < 400) return json as T;
    if (ask.accept?.includes(status)) return null as T;
    if (!isObject(json) || typeof json.message !== "string")
      throw new Failure(describeProblem(status, json, "The registry"));
    if (status === 409) throw new Failure(notCompatible(json.message));
    const problem = { detail: json.message, code: String(json.error_code) };
    // Confluent's refusals do not tell their side effects.
    const hint = status >= 500 && !path.startsWith("/compatibility/") ? doubtHint(ask.method) : "";
    throw new Failure(describeProblem(status, problem, "") + hint);
  }

  version(subject: string, version: number | string | null, query = ""): Promise<SchemaVersion> {
    return this.ask(`${versionsPath(subject)}/${version ?? "latest"}${query}`);
  }

  /** Versions of all subjects in all contexts. */
  async list(query: string): Promise<SchemaVersion[]> {
    const all: SchemaVersion[] = [];
    for (let limit = pageItems; ;) {
      const page = await this.ask<SchemaVersion[] | null>(
        `/schemas?subjectPrefix=:*:&${query}&offset=${all.length}&limit=${limit}`,
        { accept: limit > 1 ? [422] : [] },
      );
      all.push(...(page ?? []));
      // The page would have been too large.
      if (page === null) limit = Math.ceil(limit / 4);
      else if (page.length !== limit) return all;
    }
  }
}

export const versionsPath = (subject: string): string => `${subjectPath(subject)}/versions`;

export const subjectPath = (subject: string): string => `/subjects/${subjectSegment(subject)}`;

/** A URL drops "." and "..", however escaped, and /config/ is the whole registry's. With their context before them they stay. */
const subjectSegment = (subject: string): string => segment(subject.replace(/^\.\.?$/, ":.:$&"));

/** Without a subject: of the whole registry. */
export const settingPath = (
  setting: "config" | "mode",
  subject: string | null | undefined,
): string => (subject ? `/${setting}/${subjectSegment(subject)}` : `/${setting}`);

export const notCompatible = (message: string): string =>
  ["The schema is not compatible:", ...reasonsIn(message)].join("\n  ");
