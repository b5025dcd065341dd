// The shapes of S2's JSON bodies.

import { s2Error } from "../../../../src/s2/errors.ts";
import { batchLimits, headersMax } from "../../../../src/s2/records.ts";
import { listOf, request, type Schema } from "../../../contract/json-schema.ts";

/** 1,000 years. */
const secondsMax = 31_536_000_000;

const text: Schema = { type: ["string", "null"] };
const flag: Schema = { type: ["boolean", "null"] };
const whole: Schema = { type: ["integer", "null"], minimum: 0 };
const oneOf = (...names: string[]): Schema => ({ ...text, enum: names });
const object = (...members: Parameters<typeof request>): Schema => ({
  ...request(...members),
  type: ["object", "null"],
});

export const streamConfigShape = object({
  storage_class: oneOf("standard", "express"),
  retention_policy: object({
    age: { type: "integer", minimum: 1, maximum: secondsMax },
    infinite: request({}),
  }),
  timestamping: object({
    mode: oneOf("client-prefer", "client-require", "arrival"),
    uncapped: flag,
  }),
  delete_on_empty: object({ min_age_secs: { ...whole, maximum: secondsMax } }),
});

export const basinConfigShape = object({
  default_stream_config: streamConfigShape,
  stream_cipher: text,
  create_stream_on_append: flag,
  create_stream_on_read: flag,
});

/** The configuration of a basin or a stream, unless it asks for what its shape cannot refuse. */
export function supported(config: object): object {
  const { stream_cipher, default_stream_config, retention_policy } = config as Record<
    string,
    object | null | undefined
  >;
  if (stream_cipher)
    throw s2Error("invalid", "stream_cipher is not supported: encrypt the bodies yourself");
  if (retention_policy && Object.keys(retention_policy).length !== 1)
    throw s2Error("invalid", "retention_policy is either age or infinite");
  if (default_stream_config) supported(default_stream_config);
  return config;
}

const place = { ...text, maxLength: 64 };
const ofBasin = { config: basinConfigShape, location: place, scope: place };

export const ensureBasinShape = object(ofBasin);
export const newBasinShape = object({ basin: { type: "string" }, ...ofBasin }, ["basin"]);
export const newStreamShape = object({ stream: { type: "string" }, config: streamConfigShape }, [
  "stream",
]);

const header: Schema = { ...listOf({ type: "string" }), minItems: 2, maxItems: 2 };
/** S2's TypeScript SDK sends members of its own beside these. */
const record: Schema = {
  type: "object",
  properties: {
    timestamp: whole,
    headers: { ...listOf(header), maxItems: headersMax },
    body: text,
  },
};

export const appendShape: Schema = {
  type: "object",
  required: ["records"],
  properties: {
    records: { ...listOf(record), maxItems: batchLimits.recordsMax },
    match_seq_num: whole,
    fencing_token: text,
  },
};

export interface AppendJson {
  readonly records: readonly {
    readonly timestamp?: number | null;
    readonly headers?: readonly (readonly [string, string])[];
    readonly body?: string | null;
  }[];
  readonly match_seq_num?: number | null;
  readonly fencing_token?: string | null;
}
