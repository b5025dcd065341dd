// One request to the registry: its parameters, and what its caller may do.

import type { Action } from "../../../src/authorize.ts";
import type { Registry } from "../../../src/broker/registry/registry.ts";
import { faultOf, granted } from "../../../src/errors.ts";
import type { Version } from "../../../src/registry/content.ts";
import { fail } from "../../../src/registry/errors.ts";
import type { Formats } from "../../../src/registry/format-jobs.ts";
import { int32 } from "../../../src/registry/json-fields.ts";
import { registryLimits } from "../../../src/registry/limits.ts";
import { sourceOf } from "../../../src/registry/references.ts";
import { resolveAlias } from "../../../src/registry/scopes.ts";
import type { RegistryState } from "../../../src/registry/state.ts";
import { contextOf, defaultContext, qualify } from "../../../src/registry/subject-names.ts";
import { decodeUtf8 } from "../../../src/bytes/unicode.ts";
import { tooMuchUnderWay } from "../body.ts";
import { parseInSteps, TooMuch } from "../json-values.ts";
import { takeObjectTurn, weightOfValue } from "../object-turn.ts";
import { endHeavyTurn, endTurn } from "../request-context.ts";
import type { RouteContext } from "../route-context.ts";
import type { Method } from "../route.ts";
import { resourceOf } from "../subject-rights.ts";

/** One row of the API. */
export type Operation = readonly [
  line: `${Method} /${string}`,
  action: Action,
  /** "each": the handler shows only subjects that the caller may describe. */
  on: "subject" | "each" | "cluster" | "public",
  /** A JSON value; a string is sent as it is, and null as 204. */
  handle: (call: RegistryCall) => unknown,
];

/** Escapes make a body longer than its record. */
const bodyBytesMax = 2 * registryLimits.recordBytesMax;
/** Of a large body, in which a schema is one string and a reference four values. */
const valuesMax = 5 * registryLimits.referenceUsesMax;
const mediaTypes = /^(?:application\/(?:(?:vnd\.schemaregistry(?:\.v1)?\+)?json|octet-stream))?$/;

export class RegistryCall {
  readonly http: RouteContext;
  readonly registry: Registry;
  readonly formats: Formats;
  readonly params: Readonly<Record<string, string | undefined>>;
  readonly query: URLSearchParams;
  /** Of the path's /contexts/{context}. */
  readonly context: string;
  /** The subject of the path, or else the context; an alias is not followed. */
  readonly scope: string;
  /** Whether `deleted` and `deletedOnly` let it into a list. They are read once: a query may be long. */
  readonly lists: (one: { readonly deleted: boolean }) => boolean;

  constructor(http: RouteContext, registry: Registry, params: RegistryCall["params"]) {
    this.http = http;
    this.registry = registry;
    this.formats = registry.formats.until(
      http.services.world.monotonic() + registryLimits.requestMsMax,
      http.caller.principal,
    );
    this.params = params;
    this.query = new URLSearchParams(http.context.search);
    this.context = params.context?.replace(/^:?\.?/, ".").replace(/:$/, "") ?? defaultContext;
    if (!/^[\w.-]+$/.test(this.context))
      fail(
        "invalid_context",
        "Invalid context name: it may have letters, digits, '.', '_' and '-'",
      );
    this.scope = qualify(params.subject ?? "", this.context);
    const [only, also] = [this.flag("deletedOnly"), this.flag("deleted")];
    this.lists = ({ deleted }) => (only ? deleted : !deleted || also);
  }

  /** Throws unless the caller may. Audited. */
  authorize(action: Action, subject: string): void {
    granted(this.http.forbidden(action, resourceOf(subject)));
  }

  readonly shows = ({ subject }: { readonly subject: string }): boolean =>
    this.http.may("describe", resourceOf(subject));

  /** The current state, and the subject that the path stands for. An alias gives no right on its target. */
  async resolve() {
    const state = await this.registry.current();
    const subject = resolveAlias(state, this.scope);
    if (subject !== this.scope) this.authorize(this.http.route.action, subject);
    return { state, subject, formats: this.formats };
  }

  flag(name: string): boolean {
    return this.query.get(name)?.toLowerCase() === "true";
  }

  /** What `offset` and `limit` select. */
  page<T>(items: readonly T[]): T[] {
    const offset = Math.max(0, int32(this.query.get("offset") ?? 0, "offset"));
    const limit = int32(this.query.get("limit") ?? -1, "limit");
    return items.slice(offset, limit > 0 ? offset + limit : undefined);
  }

  /** Call it once. It counts until the request is answered. */
  async body(): Promise<unknown> {
    const { http } = this;
    if (!mediaTypes.test(http.mediaType))
      fail(
        "unsupported_media_type",
        "Content-Type must be application/vnd.schemaregistry.v1+json or application/json",
      );
    const bytes = granted(await http.body());
    granted(http.lapsed());
    if (bytes.length === 0) fail("unprocessable", "The request needs a body");
    if (bytes.length > bodyBytesMax)
      fail("too_large", `A body may have ${bodyBytesMax} bytes, got ${bytes.length}`);
    const value = await this.#parse(bytes);
    // Twice, for what is made of it on its way to the Worker.
    const weight = 2 * weightOfValue(value) + bytes.length;
    if (!http.context.place.take(weight)) throw faultOf(tooMuchUnderWay);
    return value;
  }

  async #parse(bytes: Uint8Array): Promise<unknown> {
    const { http } = this;
    granted(await takeObjectTurn(http, bytes));
    try {
      return await parseInSteps(decodeUtf8(bytes) ?? "", { valuesMax }, () => http.step());
    } catch (thrown) {
      if (thrown instanceof TooMuch) fail("too_large", `The body is too large: ${thrown.message}`);
      return fail("bad_request", "The body is not JSON in UTF-8");
    } finally {
      // It may wait for the Worker: large writes and heavy requests must not wait with it, and what it holds is counted.
      endTurn(http.context);
      endHeavyTurn(http.context);
      http.context.request.body?.keep(bytes.length);
    }
  }

  /** As `format` and `referenceFormat` want it. */
  async versionJson(state: RegistryState, found: Version) {
    const json = versionJson(found);
    const format = this.query.get("format") ?? "";
    if (format !== "")
      json.schema = await this.formats.call(
        "formatted",
        sourceOf(state, found),
        format.toLowerCase(),
      );
    if (this.query.get("referenceFormat") === "qualified")
      json.references = found.references?.map((one) => ({
        ...one,
        subject: qualify(one.subject, contextOf(found.subject)),
      }));
    const wanted = this.query.getAll("findTags");
    if (wanted.length === 0) return json;
    const tagged = await this.formats.call("findTags", sourceOf(state, found), wanted);
    return {
      ...json,
      schemaTags: tagged.map(({ entityType, entityPath, tags }) => ({
        schemaEntity: { entityType, entityPath },
        tags,
      })),
    };
  }
}

export function versionJson(found: Version) {
  return { ...found, deleted: found.deleted || undefined };
}
