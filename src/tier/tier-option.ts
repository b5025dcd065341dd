// --tier: which bucket serves which region.
//
//   [REGION=]s3://BUCKET[/PREFIX][?endpoint=URL&region=NAME&credentials=NAME]
//
// Promise: credentials come from the environment alone, for others can read a command line. Nothing is asked of the store:
// a node starts while that is down.

import { Fault } from "../errors.ts";
import type { ObjectStore, TierOptions } from "./object-store.ts";
import { S3Store, type S3Place } from "./s3-store.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const form = /^(?:([\w.-]+)=)?s3:\/\/([a-z\d][\w.-]*)((?:\/\w[\w.-]*)*)\/?(?:\?(.*))?$/;
const parameters = ["endpoint", "region", "credentials"];

/** Throws Fault invalid_config. */
export function parseTier(values: readonly string[], env: Environment): TierOptions {
  const stores = new Map<string, ObjectStore>();
  for (const value of values) {
    const found = form.exec(value);
    // The value is not repeated: it may hold a secret.
    if (found === null) throw invalid("[REGION=]s3://BUCKET[/PREFIX][?endpoint=URL] is wanted");
    const [, region = "", bucket, path, query] = found;
    if (stores.has(region)) throw invalid(`two buckets are given for ${region || "all regions"}`);
    stores.set(region, new S3Store(placeOf({ bucket, path }, new URLSearchParams(query), env)));
  }
  return { stores };
}

function placeOf(
  { bucket, path }: { readonly bucket: string; readonly path: string },
  query: URLSearchParams,
  env: Environment,
): S3Place {
  const unknown = [...query.keys()].find((name) => !parameters.includes(name));
  if (unknown !== undefined) throw invalid(`${unknown} is none of ${parameters.join(", ")}`);
  const region = query.get("region") ?? env["AWS_REGION"] ?? "us-east-1";
  const endpoint =
    query.get("endpoint") ??
    env["AWS_ENDPOINT_URL_S3"] ??
    env["AWS_ENDPOINT_URL"] ??
    `https://s3.${region}.amazonaws.com`;
  if (!/^https?:\/\/[^@?#]+$/.test(endpoint) || !URL.canParse(endpoint))
    throw invalid("the endpoint must be http(s)://HOST[:PORT]");
  const owner = query.get("credentials") ?? "AWS";
  const [accessKeyId, secretAccessKey] = ["ACCESS_KEY_ID", "SECRET_ACCESS_KEY"].map((suffix) => {
    const value = env[`${owner}_${suffix}`] ?? "";
    if (value === "") throw invalid(`${owner}_${suffix} is not set in the environment`);
    return value;
  });
  return {
    name: `s3://${bucket}${path}`,
    url: `${endpoint.replace(/\/$/, "")}/${bucket}`,
    prefix: `${path}/`.slice(1),
    region,
    accessKeyId,
    secretAccessKey,
    sessionToken: env[`${owner}_SESSION_TOKEN`],
  };
}

const invalid = (what: string): Fault => new Fault("invalid_config", `Cannot use --tier: ${what}`);
