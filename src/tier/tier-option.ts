// --tier: which bucket serves which region.
//
//   [REGION=]s3://BUCKET[/PREFIX][?endpoint=URL&region=NAME&credentials=NAME&style=virtual]
//
// Promise: credentials come from the environment alone, for others can read a command line. Nothing is asked of the store:
// a node starts while that is down.

import { Fault } from "../errors.ts";
import type { ObjectStore, TierOptions } from "./object-store.ts";
import { S3Store, type S3Place } from "./s3-store.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const form = /^s3:\/\/([a-z\d][\w.-]*)((?:\/\w[\w.-]*)*)\/?(?:\?(.*))?$/;
const parameters = ["endpoint", "region", "credentials", "style"];

/** Throws Fault invalid_config. */
export function parseTier(values: readonly string[], env: Environment): TierOptions {
  const stores = new Map<string, ObjectStore>();
  const byUrl = new Map<string, ObjectStore>();
  for (const value of values) {
    const [, region = "", url] = /^(?:([\w.-]+)=)?(.*)$/s.exec(value)!;
    const place = parsePlace(url, env, "--tier");
    // However it is spelled: with two stores of one bucket a node would take itself for a copy (claim.ts).
    const { href } = new URL(`${place.url}/${place.prefix}`);
    const store = byUrl.get(href) ?? new S3Store(place);
    byUrl.set(href, store);
    if (stores.has(region))
      throw invalid("--tier", `two buckets are given for ${region || "all regions"}`);
    stores.set(region, store);
  }
  return { stores };
}

/** One bucket, without a region before it. `subject` names the value in messages. Throws Fault invalid_config. */
export function parseBucket(url: string, env: Environment, subject: string): S3Store {
  return new S3Store(parsePlace(url, env, subject));
}

function parsePlace(url: string, env: Environment, subject: string): S3Place {
  const found = form.exec(url);
  // The value is not repeated: it may hold a secret.
  if (found === null) throw invalid(subject, "s3://BUCKET[/PREFIX][?endpoint=URL] is wanted");
  const [, bucket, path, query] = found;
  return placeOf({ bucket, path, subject }, new URLSearchParams(query), env);
}

function placeOf(
  { bucket, path, subject }: Readonly<Record<"bucket" | "path" | "subject", string>>,
  query: URLSearchParams,
  env: Environment,
): S3Place {
  const unknown = [...query.keys()].find((name) => !parameters.includes(name));
  if (unknown !== undefined)
    throw invalid(subject, `${unknown} is none of ${parameters.join(", ")}`);
  // Templates leave variables empty, and a secret that was made by echo ends in a newline.
  const variable = (name: string): string | undefined => env[name]?.trim() || undefined;
  const region =
    query.get("region") ?? variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION") ?? "us-east-1";
  const endpoint =
    query.get("endpoint") ??
    variable("AWS_ENDPOINT_URL_S3") ??
    variable("AWS_ENDPOINT_URL") ??
    `https://s3.${region}.amazonaws.com`;
  if (!/^https?:\/\/[^@?#]+$/.test(endpoint) || !URL.canParse(endpoint))
    throw invalid(subject, "the endpoint must be http(s)://HOST[:PORT]");
  const owner = query.get("credentials") ?? "AWS";
  if (!/^[\w.-]*$/.test(owner))
    throw invalid(subject, "credentials must be a name, as EU for the variable EU_ACCESS_KEY_ID");
  const [accessKeyId, secretAccessKey] = ["ACCESS_KEY_ID", "SECRET_ACCESS_KEY"].map((suffix) => {
    const value = variable(`${owner}_${suffix}`) ?? "";
    if (value === "") throw invalid(subject, `${owner}_${suffix} is not set in the environment`);
    return value;
  });
  return {
    name: `s3://${bucket}${path}`,
    url: urlOf(
      { endpoint: endpoint.replace(/\/$/, ""), bucket, subject },
      query.get("style") ?? "path",
    ),
    prefix: `${path}/`.slice(1),
    region,
    accessKeyId,
    secretAccessKey,
    sessionToken: variable(`${owner}_SESSION_TOKEN`),
  };
}

/** Some stores, as Alibaba's and Tencent's, want the bucket in the host's name. */
function urlOf(
  { endpoint, bucket, subject }: Readonly<Record<"endpoint" | "bucket" | "subject", string>>,
  style: string,
): string {
  if (style === "path") return `${endpoint}/${bucket}`;
  if (style !== "virtual") throw invalid(subject, `style must be path or virtual, got ${style}`);
  const url = endpoint.replace("://", `://${bucket}.`);
  if (URL.canParse(url)) return url;
  throw invalid(subject, "style=virtual needs an endpoint with a name, not an address");
}

const invalid = (subject: string, what: string): Fault =>
  new Fault("invalid_config", `Cannot use ${subject}: ${what}`);
