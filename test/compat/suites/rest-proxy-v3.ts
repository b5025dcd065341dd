// v3 of Confluent's REST Proxy has no suite that can be pointed at a server. So each operation of its published OpenAPI
// document is called by the client that SmartBear's swagger-client makes of it, with the document's own example for a body,
// and the answer is held against the document's schema. Every link in an answer must be a path of the document.
//
// ACLs need auth: their operations go to a node in this process.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Ajv } from "ajv";
import type { SuiteRow } from "../../clients/suite-table.ts";
import { startSecureNode } from "../../security/secure-node.ts";
import { checkOut } from "../sources.ts";
import { npmInstall, type Suite } from "../suite.ts";

interface Media {
  readonly schema: object;
  readonly example?: unknown;
  readonly examples?: Record<string, { readonly value: unknown }>;
}

interface Operation {
  readonly requestBody?: { readonly content: Record<string, Media> };
  readonly responses: Record<string, { readonly content?: Record<string, Media> }>;
}

interface Document {
  readonly paths: Record<string, Record<string, Operation>>;
}

interface Answer {
  readonly status: number;
  readonly body: unknown;
}

interface Swagger {
  resolve(given: { spec: unknown }): Promise<{ spec: Document }>;
  execute(call: object): Promise<Answer>;
}

const methods = ["post", "put", "patch", "get", "delete"];

/** Operations whose true answer is an error, with its status. */
const refused: readonly (readonly [RegExp, number])[] = [
  // Settings of nodes are given at their start.
  [/^(?:post|put|delete) .*\/(?:broker-configs|brokers\/)/, 400],
  [/^get .*broker-configs\/\{name\}/, 404],
  // Nothing is being moved.
  [/\{partition_id\}\/reassignment/, 404],
];

export const suite: Suite = {
  title: "REST Proxy's OpenAPI document of v3, through swagger-client 3.39.0",
  async run({ url, folder, only }) {
    const commit = "985d0e056f841a4136b4fb392cf617ae81878732";
    const text = readFileSync(
      join(checkOut(folder, "confluentinc/kafka-rest", commit), "api/v3/openapi.yaml"),
      "utf8",
    );
    npmInstall(folder, ["swagger-client@3.39.0"]);
    const swagger = createRequire(join(folder, "any.js"))("swagger-client") as Swagger;
    const { spec } = await swagger.resolve({ spec: Bun.YAML.parse(text) });
    await using secure = await startSecureNode();
    const [plain, guarded] = [await prepare(url, ""), await prepare(secure.url, secure.admin)];
    const rows: SuiteRow[] = [];
    // What deletes comes last, and a topic behind its configs.
    for (const method of methods)
      for (const path of Object.keys(spec.paths).toReversed().sort(topicLast)) {
        const test = `${method} ${path}`;
        if (!(method in spec.paths[path]) || !new RegExp(only ?? "").test(test)) continue;
        const node = path.includes("/acls") ? guarded : plain;
        const why = await faultOf({ swagger, spec, node }, { method, path });
        rows.push({ test, outcome: why === "" ? "passed" : "failed", why });
      }
    return rows;
  },
};

const topicLast = (a: string, b: string): number =>
  Number(a.endsWith("{topic_name}")) - Number(b.endsWith("{topic_name}"));

/** A topic with a record, and a group with a member; returns what the paths' parameters are. */
async function prepare(url: string, key: string) {
  const headers = { "content-type": "application/json", authorization: `Bearer ${key}` };
  async function ask<T>(path: string, body?: object): Promise<T> {
    const how = { method: body ? "POST" : "GET", headers, body: JSON.stringify(body) };
    return (await (await fetch(`${url}/v1${path}`, how)).json()) as T;
  }
  await ask("/topics", { name: "orders", partitions: 2 });
  await ask("/topics/orders/records", { records: [{ value: "1" }] });
  await ask("/groups/billing/poll", { topics: ["orders"], sessionTimeoutMs: 600_000 });
  const { members } = await ask<{ members: { id: string }[] }>("/groups/billing");
  const { clusterId, nodeId } = await ask<{ clusterId: string; nodeId: number }>("/cluster");
  const parameters = {
    cluster_id: clusterId,
    broker_id: nodeId,
    topic_name: "orders",
    partition_id: 0,
    consumer_group_id: "billing",
    consumer_id: members[0].id,
    resource_type: "ANY",
    pattern_type: "ANY",
    operation: "ANY",
    permission: "ANY",
  };
  return { mount: `${url}/compat/rest-proxy/v3`, key, parameters };
}

interface Trial {
  readonly swagger: Swagger;
  readonly spec: Document;
  readonly node: Awaited<ReturnType<typeof prepare>>;
}

/** "": the answer is as the document says. */
async function faultOf(trial: Trial, { method, path }: { method: string; path: string }) {
  const { swagger, spec, node } = trial;
  const { requestBody, responses } = spec.paths[path][method];
  const media = requestBody?.content["application/json"];
  const example = media?.example ?? Object.values(media?.examples ?? {}).at(0)?.value;
  const name = path.includes("/topics/") ? "compression.type" : "num.partitions";
  const { status, body } = await swagger
    .execute({
      spec: { ...spec, servers: [{ url: node.mount }] },
      pathName: path,
      method,
      parameters: { ...node.parameters, name },
      // The example wants three replicas, and a test may have one node.
      requestBody:
        example && path.endsWith("/topics") ? { ...example, replication_factor: 1 } : example,
      requestInterceptor(request: { headers: Record<string, string> }) {
        request.headers["authorization"] = `Bearer ${node.key}`;
      },
    })
    .catch((thrown: Error & { response?: Answer }) => thrown.response ?? Promise.reject(thrown));
  const wanted = refused.find(([pattern]) => pattern.test(`${method} ${path}`))?.[1];
  const told = `${status} ${JSON.stringify(body)?.slice(0, 300)}`;
  if (wanted === undefined ? !(status < 300 && status in responses) : status !== wanted)
    return told;
  if (/"failures":\[\{|"data":\[\]/.test(told) && !/reassignment|broker-configs/.test(path))
    return `nothing to hold against the schema: ${told}`;
  if (status === 200 && /"error_code":(?!200)/.test(told)) return told;
  const schema = responses[wanted ?? status]?.content?.["application/json"]?.schema;
  const ajv = new Ajv({ strict: false, validateFormats: false, validateSchema: false });
  if (schema !== undefined && !ajv.validate(withTypes(schema), body)) return ajv.errorsText();
  return strayLink(trial, body) ?? "";
}

/** Ajv refuses `nullable` without a type, which is how the document says "anything", and its type int64. */
function withTypes(schema: object): object {
  return JSON.parse(JSON.stringify(schema), function (this: object, name, value: unknown) {
    if (name === "type" && value === "int64") return "integer";
    return name === "nullable" && !("type" in this) ? undefined : value;
  }) as object;
}

function strayLink({ spec, node }: Trial, body: unknown): string | undefined {
  const paths = Object.keys(spec.paths).map((path) => path.replaceAll(/\{\w+\}/g, "[^/]+"));
  const pattern = new RegExp(`^${node.mount}(?:${paths.join("|")})(?:\\?|$)`);
  const links = (JSON.stringify(body) ?? "").matchAll(/"(?:related|self)":"([^"]*)"/g);
  return Array.from(links, ([, link]) => link).find((link) => !pattern.test(link));
}
