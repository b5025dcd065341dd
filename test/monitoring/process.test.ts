import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { targetOf } from "../../src/cli/node-visits.ts";
import { diagnosticsOf, withoutSecrets } from "../../src/monitoring/diagnostics.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { connectAt } from "../connect/rest.ts";
import { startNodeProcess, type NodeProcessOptions } from "../durability/node-process.ts";
import { until } from "../node/cluster-processes.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const root = join(import.meta.dirname, "../..");
const runtimes = {
  bun: [process.execPath, join(root, "src/main.ts")],
  deno: [join(root, "node_modules/.bin/deno"), "run", "-A", join(root, "src/main.ts")],
};

const traceId = "4bf92f3577b34da6a3ce929d0e0e4736";
const sampled = `00-${traceId}-00f067aa0ba902b7-01`;
const unsampled = "00-11111111111111111111111111111111-00f067aa0ba902b7-00";

async function startInFolder(options: Omit<NodeProcessOptions, "data">) {
  const data = mkdtempSync(join(tmpdir(), "rivulet-monitoring-"));
  const node = await startNodeProcess({ data, ...options });
  const end = () => node[Symbol.asyncDispose]().then(() => rmSync(data, { recursive: true }));
  return { ...node, data, [Symbol.asyncDispose]: end };
}

function write(url: string, headers: Record<string, string>, body = "paid"): Promise<Response> {
  const all = { "content-type": "text/plain", ...headers };
  return fetch(`${url}/v1/topics/orders/records`, { method: "POST", headers: all, body });
}

async function headersAt(url: string): Promise<unknown> {
  const told = await (await fetch(`${url}/v1/topics/orders/records`)).json();
  return (told as { records: { headers: unknown }[] }).records.map(({ headers }) => headers);
}

test.each(["bun", "deno"] as const)(
  "a sampled request is traced, on %s",
  async (runtime) => {
    const posts: Buffer[] = [];
    using collector = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        if (request.url.endsWith("/v1/traces"))
          posts.push(Buffer.from(await request.arrayBuffer()));
        return new Response("");
      },
    });
    const env = {
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url.origin,
      OTEL_SERVICE_NAME: "edge-log",
    };
    await using node = await startInFolder({ env, command: runtimes[runtime] });
    await write(node.url, { traceparent: sampled, "rivulet-trace": "header" });
    await write(node.url, { traceparent: unsampled });
    const [, spanId] = JSON.stringify(await headersAt(node.url)).split(`00-${traceId}-`);
    expect(await (await fetch(`${node.url}/metrics`)).text()).toContain(`runtime="${runtime} `);
    expect(await node.stop()).toBe(0);

    const sent = Buffer.concat(posts);
    const countOf = (hex: string) => sent.toString("hex").split(hex).length - 1;
    for (const text of ["POST /v1/topics/{topic}/records", "append orders", "edge-log"])
      expect(sent.toString("latin1")).toContain(text);
    // The record names the request's span, which is also the parent of the append.
    expect([countOf(traceId), countOf(spanId.slice(0, 16)), countOf("1".repeat(32))]).toEqual([
      2, 2, 0,
    ]);
  },
  60_000,
);

test("without a collector a record gets the caller's traceparent, only on request", async () => {
  await using broker = await startBroker();
  const asking = { traceparent: sampled, "rivulet-trace": "header" };
  await write(broker.url, { traceparent: sampled });
  await write(broker.url, asking);
  const lines = '{"value":"a"}\n{"value":"b","headers":[["traceparent","its own"]]}\n';
  await (
    await write(broker.url, { ...asking, "content-type": "application/x-ndjson" }, lines)
  ).text();
  const carried = [["traceparent", sampled]];
  expect(await headersAt(broker.url)).toEqual([[], carried, carried, [["traceparent", "its own"]]]);
  expect((await write(broker.url, { "rivulet-trace": "yes" })).status).toBe(400);
}, 60_000);

test("no planted secret and no record gets into a bundle", async () => {
  const env = {
    RIVULET_CLUSTER_SECRET: "planted-cluster-secret",
    RIVULET_SECRET_DB: "planted-for-a-connector",
    RIVULET_ALERT_WEBHOOK: "http://ann:planted-pass@127.0.0.1:9/planted-path",
  };
  const args = ["--auth", "on", "--peer", `127.0.0.1:${await sparePort()}`, "--log-level", "debug"];
  args.push("--config", "num.partitions=2", "--allow-private", "127.0.0.1");
  await using node = await startInFolder({ env, args });
  const key = readFileSync(join(node.data, "local.key"), "utf8").trim();
  const authorization = `Bearer ${key}`;
  expect((await write(node.url, { authorization }, "planted-record")).status).toBe(200);
  const inPath = `${node.url}/compat/upstash/produce/orders/planted-message`;
  expect((await fetch(inPath, { headers: { authorization } })).status).toBe(200);
  // Somebody has pasted secrets where they do not belong.
  for (const text of [key, env.RIVULET_SECRET_DB]) await fetch(`${node.url}/v1/${text}`);
  await until("the secret in the log", async () => node.output().includes(env.RIVULET_SECRET_DB));
  using target = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => new Response(await request.text(), { status: 400 }),
  });
  await connectAt(node.url, key).put("quoting", {
    "connector.class": "http-sink",
    topics: "orders",
    "http.api.url": target.url.href,
    "value.converter": "StringConverter",
  });
  // The two may lie in different partitions, and the task fails at the first that it reads.
  await until("a record in the log", async () => /planted-(record|message)/.test(node.output()));

  const { out } = await runLine(`bundle --url ${node.url}`, { env: { RIVULET_TOKEN: key } });
  expect(out).not.toContain("planted");
  expect(out).not.toContain(key.slice(-20));
  const [{ diagnostics }] = JSON.parse(out).nodes;
  expect(diagnostics.options).toMatchObject({ "alert-webhook": "(hidden)", "num.partitions": "2" });
  expect(diagnostics.log.join()).toContain("Ready");
  expect((await runLine(`bundle --url ${node.url}`)).err).toContain("RIVULET_TOKEN");

  const other = {
    nodeId: 2,
    state: "up",
    version: "",
    http: "http://n2",
    kafka: null,
    peer: null,
  } as const;
  const visit = targetOf({ url: node.url, token: key }, { nodeId: 1, nodes: [] }, other);
  expect(visit).toEqual({ url: "http://n2", token: undefined });
}, 60_000);

test("a JSON line stays JSON without its trace", () => {
  const lines = [JSON.stringify({ task: 0, trace: "planted trace=planted" })];
  const { log } = diagnosticsOf({ origins: new Map(), env: {}, lines });
  expect(JSON.parse(log[0])).toEqual({ task: 0, trace: "(hidden)" });
});

test.each([
  "postgres://ann:planted@db/shop",
  "https://bucket/x?X-Amz-Signature=planted&a=b",
  "authorization: Bearer planted.1234",
  "eyJhbGciOi.planted.c2ln",
  "host=db password=planted user=ann",
  "-----BEGIN EC PRIVATE KEY-----\nplanted\n-----END EC PRIVATE KEY-----",
])("a credential is known by its looks: %j", (text) => {
  expect(withoutSecrets(`before ${text} after`, [])).toMatch(/^before (?!.*planted).* after$/s);
});
