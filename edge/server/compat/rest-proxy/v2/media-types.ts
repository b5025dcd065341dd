// Media types of v2: application/vnd.kafka[.FORMAT][.v2]+json. The format is that of records' keys and values.

import type { HttpAnswer } from "../../../../http/message.ts";
import type { RequestContext } from "../../../request-context.ts";
import { respond } from "../../../response-headers.ts";
import type { RouteContext } from "../../../route-context.ts";
import type { Operation } from "../../kafka-rest/operation.ts";
import { fail } from "../errors.ts";

export const formats = ["binary", "json", "avro", "jsonschema", "protobuf"] as const;
export type Format = (typeof formats)[number];

/** v1 had the same bodies for writing, and log shippers still name it. */
const ownType = new RegExp(
  `^application/vnd\\.kafka(?:\\.(${formats.join("|")}))?(?:\\.v[12])?\\+json$`,
);
const anyJson = /^(?:application|\*)\/(?:json|\*)$/;
const v2Type = "application/vnd.kafka.v2+json";

/** Of the body. */
export function formatOf({ mediaType }: RouteContext): Format {
  if (mediaType === "application/json" || mediaType === "application/octet-stream") return "binary";
  const own = ownType.exec(mediaType);
  if (own !== null) return (own[1] as Format | undefined) ?? "binary";
  const wanted = `application/vnd.kafka.FORMAT.v2+json, with one of ${formats.join(", ")}`;
  return fail("unsupported_media_type", `Content-Type must be ${wanted}`);
}

function acceptedTypes({ headers }: RequestContext): string[] {
  const all = (headers["accept"] || "*/*").toLowerCase().split(",");
  return all.map((one) => one.split(";")[0].trim());
}

/** The operation, for callers who accept its answer. */
export function accepted([line, action, on, handle]: Operation): Operation {
  const checked: Operation[3] = (call) =>
    acceptedTypes(call.http.context).some((type) => anyJson.test(type) || ownType.test(type))
      ? handle(call)
      : fail("not_acceptable", `Accept must allow ${v2Type} or application/json`);
  return [line, action, on, checked];
}

/** Of an answer without records. */
export function controlType(context: RequestContext): string {
  return acceptedTypes(context)[0] === "application/json" ? "application/json" : v2Type;
}

/** Of an answer with records. Throws where the caller accepts other formats only. */
export function recordsType(context: RequestContext, format: string): string {
  const fits = (type: string): boolean =>
    anyJson.test(type) || (ownType.test(type) && (ownType.exec(type)![1] ?? format) === format);
  const type = `application/vnd.kafka.${format}.v2+json`;
  const first = acceptedTypes(context).find(fits);
  if (first === undefined) fail("format_mismatch", `This instance answers ${type}`);
  return first === "application/json" ? first : type;
}

/** 200 with the value; left out: 204. */
export function reply({ context }: RouteContext, value?: unknown): HttpAnswer {
  if (value === undefined) return respond(context, { status: 204, type: null }, null);
  return respond(context, { status: 200, type: controlType(context) }, JSON.stringify(value));
}
