// Which schema a key or value is written with, as the REST Proxy lets a request say it, and encoding by it.
//
//   its text: it is registered     an id or a version: it must be the subject's     nothing: the subject's latest
//
// The rights are those that the registry itself asks for (subject-rights.ts).

import { parseKnownNames } from "../../../../src/bytes/numeric-names.ts";
import type { TopicView } from "../../../../src/broker/broker.ts";
import { granted } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import type { RecordPart } from "../../../../src/records/schema-id.ts";
import type { Datum } from "../../../../src/registry/codec-port.ts";
import type { Version } from "../../../../src/registry/content.ts";
import { RegistryError } from "../../../../src/registry/errors.ts";
import type { SchemaSource } from "../../../../src/registry/format.ts";
import { registryLimits } from "../../../../src/registry/limits.ts";
import { inRestProxyForm, type FoundSchema } from "../../../../src/registry/lookup.ts";
import { resolveAlias } from "../../../../src/registry/scopes.ts";
import type { RegistryState } from "../../../../src/registry/state.ts";
import { qualify } from "../../../../src/registry/subject-names.ts";
import { readSubmission } from "../../../../src/registry/submission.ts";
import { subjectOf } from "../../../../src/registry/topic-schemas.ts";
import { endTurn, sentBytesOf } from "../../request-context.ts";
import type { RouteContext } from "../../route-context.ts";
import { countGrowth } from "../../schema-write.ts";
import { isOwnSubject, resourceOf } from "../../subject-rights.ts";
import { fail } from "./errors.ts";

/** The registry's names for the proxy's formats. */
export const schemaTypes = { AVRO: "AVRO", JSONSCHEMA: "JSON", PROTOBUF: "PROTOBUF" } as const;

/** Of a schema whose name is read on this thread. The registry's own API takes no longer one. */
const namedCharsMax = 2 * registryLimits.recordBytesMax;

export interface WantedSchema {
  readonly part: RecordPart;
  readonly source?: Pick<SchemaSource, "type" | "text"> | undefined;
  readonly id?: number | undefined;
  readonly version?: number | undefined;
  readonly subject?: string | undefined;
  readonly strategy?: "TOPIC_NAME" | "RECORD_NAME" | "TOPIC_RECORD_NAME" | undefined;
}

export interface UsedSchema extends FoundSchema {
  readonly subject: string;
  readonly version: number;
}

/** Throws a ProxyError or a Fault. */
export async function resolveSchema(
  http: RouteContext,
  view: TopicView,
  wanted: WantedSchema,
): Promise<UsedSchema> {
  const registry = await http.services.broker.schemas();
  const named = qualify(wanted.subject ?? (await subjectBy(http, view, wanted)));
  const action = wanted.source === undefined ? "describe" : "write";
  const authorize = (subject: string): void => {
    if (isOwnSubject({ topic: view.name }, subject)) return;
    granted(http.forbidden(action, resourceOf(subject)));
  };
  authorize(named);
  const isByNumber = (wanted.id ?? wanted.version) !== undefined;
  const pick = (state: RegistryState) => versionIn(state, resolveAlias(state, named), wanted);
  // Not by a version's number: that is given again after a permanent deletion.
  const state =
    wanted.id === undefined ? await registry.current() : (await registry.find(pick)).state;
  const subject = resolveAlias(state, named);
  if (subject !== named) authorize(subject);
  const version = wanted.source ? await register(http, subject, wanted.source) : pick(state);
  const found = version && (await registry.byId(version.id, subject));
  if (version && found) return { ...inRestProxyForm(found), subject, version: version.version };
  const which = isByNumber ? ` ${wanted.id ?? `of version ${wanted.version}`}` : "";
  return fail("invalid_schema", `Invalid schema: subject ${subject} has no schema${which}`);
}

function versionIn(state: RegistryState, subject: string, wanted: WantedSchema) {
  return state
    .live(subject)
    .findLast(
      ({ id, version }) => id === (wanted.id ?? id) && version === (wanted.version ?? version),
    );
}

async function register(
  { services: { broker, security }, caller }: RouteContext,
  subject: string,
  { type: schemaType, text: schema }: Pick<SchemaSource, "type" | "text">,
): Promise<Version> {
  const submission = { ...readSubmission({ schemaType, schema }), subject, normalize: false };
  try {
    const { registered, isNew } = await (await broker.schemas()).change("register", submission);
    if (isNew && security.mode !== "off")
      security.audit.changed(caller, "registry", { subject, version: registered.version });
    return registered;
  } catch (thrown) {
    if (!(thrown instanceof RegistryError)) throw thrown;
    if (thrown.kind === "invalid_schema") fail("invalid_schema", thrown.message);
    return fail("registration_failed", `Error when registering schema: ${thrown.message}`);
  }
}

async function subjectBy(http: RouteContext, view: TopicView, wanted: WantedSchema) {
  const { part, id, strategy = "TOPIC_NAME" } = wanted;
  if (strategy === "TOPIC_NAME") return subjectOf(view, part);
  const shows = (subject: string): boolean => http.may("describe", resourceOf(subject));
  const registry = await http.services.broker.schemas();
  const source = id === undefined ? wanted.source : (await registry.byId(id, "", shows))?.source;
  if (source && source.text.length > namedCharsMax)
    fail("invalid_schema", `Invalid schema: it may have ${namedCharsMax} characters`);
  // Each of a batch's records may ask, and what fails is not remembered.
  await http.step();
  const name = source && recordNameOf(source);
  if (!name) fail("invalid_schema", `${strategy} needs a schema, or the id of one, with a name`);
  return strategy === "RECORD_NAME" ? name : `${view.name}-${name}`;
}

/** Of Avro its full name, of JSON Schema its title, of Protobuf the full name of its first message. */
function recordNameOf({ type, text }: Pick<SchemaSource, "type" | "text">): string | undefined {
  if (type === "PROTOBUF") {
    const code = text.replaceAll(/"[^"\n]*"|\/\/.*|\/\*[^]*?(?:\*\/|$)/g, " ");
    const [space, name] = [/\bpackage\s+([\w.]+)/, /\bmessage\s+(\w+)/].map(
      (pattern) => pattern.exec(code)?.[1],
    );
    return space && name ? `${space}.${name}` : name;
  }
  const { name, namespace, title } = membersOf(text);
  if (type === "JSON") return typeof title === "string" ? title : undefined;
  if (typeof name !== "string") return undefined;
  const isBare = typeof namespace === "string" && namespace !== "" && !name.includes(".");
  return isBare ? `${namespace}.${name}` : name;
}

function membersOf(json: string): Readonly<Record<string, unknown>> {
  try {
    return Object(parseKnownNames(json)) as Record<string, unknown>;
  } catch {
    return fail("invalid_schema", "Invalid schema: it is not JSON");
  }
}

/** Each with its schema's id in front. Throws a ProxyError for the first that does not fit, or a Fault. */
export async function encodeAll(http: RouteContext, data: readonly Datum[]): Promise<Uint8Array[]> {
  const dataBytes = data.reduce((sum, { bytes }) => sum + bytes.length, 0);
  const stepAside = (): number => {
    endTurn(http.context);
    return dataBytes;
  };
  const heldBytes = Math.max(dataBytes, sentBytesOf(http.context));
  const asker = { topic: http.topic, heldBytes, stepAside };
  const encoded: Uint8Array[] = [];
  for (let bytes = 0; encoded.length < data.length;) {
    for (const one of await http.services.codecs.encode(asker, data.slice(encoded.length))) {
      if (!(one instanceof Uint8Array)) {
        const { id } = data[encoded.length].schema;
        fail(
          "conversion_failed",
          `The data does not fit schema ${id}: data${one.path} ${one.message}`,
        );
      }
      countGrowth(http.context.place, data[encoded.length], one);
      encoded.push(one);
      bytes += one.length;
    }
    // Defaults can make much of little.
    if (bytes > limits.commitBytesMax)
      fail("conversion_failed", `Encoded, the data may have ${limits.commitBytesMax} bytes`);
  }
  return encoded;
}
