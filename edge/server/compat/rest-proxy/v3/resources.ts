// The envelope of v3: each resource has a kind, a link to itself, a name, and links to its neighbours.

import { clipped } from "../../../../../src/clipped.ts";
import { mediaTypes } from "../../../../contract/names.ts";
import type { HttpAnswer } from "../../../../http/message.ts";
import { answerListing } from "../../../listing.ts";
import { respond } from "../../../response-headers.ts";
import type { RouteContext } from "../../../route-context.ts";
import type { Operation } from "../../kafka-rest/operation.ts";
import { fail } from "../errors.ts";
import { linkTo } from "../links.ts";

/** Of a path below the cluster's. */
type Steps = readonly (string | number)[];

export const clusterPath = "/clusters/{cluster}";

/** The operation, for a path that names this cluster or none. */
export function inCluster([line, action, on, handle]: Operation): Operation {
  const checked: Operation[3] = (call) => {
    const own = call.http.services.broker.status().clusterId;
    const { cluster = own } = call.params;
    if (cluster === own) return handle(call);
    return fail("not_found", `Cluster ${clipped(cluster)} cannot be found; this is ${own}`);
  };
  return [line, action, on, checked];
}

/** What a collection of a path is called in a resource's name. */
const singulars: Readonly<Record<string, string>> = {
  "broker-configs": "broker-config",
  "consumer-groups": "consumer-group",
  assignments: "assignment",
  brokers: "broker",
  configs: "config",
  consumers: "consumer",
  lags: "lag",
  partitions: "partition",
  replicas: "replica",
  topics: "topic",
};

/** Makes the resources of one answer. */
export class Resources {
  readonly clusterId: string;
  readonly #http: RouteContext;

  constructor(http: RouteContext) {
    this.#http = http;
    this.clusterId = http.services.broker.status().clusterId;
  }

  link(...steps: Steps): string {
    return linkTo(this.#http.context, ["v3", "clusters", this.clusterId, ...steps]);
  }

  related(...steps: Steps): { readonly related: string } {
    return { related: this.link(...steps) };
  }

  /** The members that every resource has. Its steps are a collection and a member of it, in turn. */
  head(kind: string, ...steps: Steps) {
    const names = steps.map((step, at) =>
      at % 2 === 0 ? `/${singulars[step] ?? step}` : `=${step}`,
    );
    const name = `crn:///kafka=${this.clusterId}${names.join("")}`;
    const metadata = { self: this.link(...steps), resource_name: name };
    return { kind, metadata, cluster_id: this.clusterId };
  }
}

interface Collection<Item> {
  readonly data: readonly Item[];
  /** Makes an item's resource when it is sent: with its links it is many times as large. Left out: the items are resources. */
  readonly json?: (item: Item) => object;
  /** The list goes on behind this name. */
  readonly after?: string | undefined;
}

/** The answer to a request for a collection. */
export function list<Item extends object>(
  http: RouteContext,
  kind: string,
  { data, json = (item) => item, after }: Collection<Item>,
): HttpAnswer {
  const { path, search } = http.context;
  const url = `${linkTo(http.context, [])}${path.slice(path.indexOf("/v3/"))}`;
  const next = after === undefined ? null : `${url}?after=${encodeURIComponent(after)}`;
  const metadata = { self: search === "" ? url : `${url}?${search}`, next };
  function* texts(): Generator<string> {
    yield `{"kind":"${kind}List","metadata":${JSON.stringify(metadata)},"data":[`;
    for (const [at, item] of data.entries())
      yield `${at > 0 ? "," : ""}${JSON.stringify(json(item))}`;
    yield "]}\n";
  }
  return answerListing(http, mediaTypes.json, { texts: texts(), items: data.length });
}

export const empty = ({ context }: RouteContext, status = 204): HttpAnswer =>
  respond(context, { status, type: null }, null);

export function found<T>(one: T | undefined, what: string): T {
  return one ?? fail("not_found", `${clipped(what)} cannot be found`);
}

export function required<T>(value: T | undefined, name: string): T {
  return value ?? fail("bad_request", `${name} is required`);
}
