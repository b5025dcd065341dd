// A program: calls a server by one of our ways out. Arguments: the way, the port, the authority's PEM or "".

import { once } from "node:events";
import { get } from "node:https";
import process from "node:process";
import { connect, TLSSocket } from "node:tls";

const [way, port, ca] = process.argv.slice(2);
const url = new URL(`https://localhost:${port}`);

const ways: Record<string, () => Promise<unknown>> = {
  async command() {
    await enterMain();
    await once(get(url, { ca }), "response");
  },
  async "SQL function"() {
    process.argv.length = 2;
    const ready = new Promise((send) => Object.assign(process, { send }));
    await Promise.all([ready, import("../../src/sql/pull/pull-process.ts")]);
    await once(get(url, { ca }), "response");
  },
  async outbound() {
    await enterMain();
    const { Outbound } = await import("../../src/outbound.ts");
    const { systemWorld: world } = await import("../../src/world.ts");
    const { signal } = new AbortController();
    const options = { world, signal, allowPrivate: ["localhost"], timeoutMs: 30_000 };
    await new Outbound({ ...options, authority: ca || undefined }).send(url, { method: "GET" });
  },
  async driver() {
    await import("../../src/jobs/task-worker.ts");
    const { driver } = await import("../../src/connect/plugin.ts");
    const { MongoClient } = await driver("mongodb", () => import("mongodb"));
    const client = new MongoClient(`mongodb://${url.host}`, { tls: true, ca });
    const failed = new Promise((resolve) => client.on("serverHeartbeatFailed", resolve));
    await Promise.race([failed, client.connect()]);
  },
  async plugin() {
    await import("../../src/jobs/task-worker.ts");
    await once(get(url, { ca }), "response");
  },
  /** As a Deno whose private parts have other names. */
  async renamed() {
    const finish = Reflect.get(TLSSocket.prototype, "_finishInit") as () => void;
    (await import("../../src/deno-chains.ts")).verifyChainsOnDeno();
    const socket = connect({ port: Number(port), host: "127.0.0.1", ca });
    Object.assign(Reflect.get(socket, "_handle") as object, {
      onhandshakedone: () => finish.call(socket),
      _secureContext: undefined,
    });
    process.stdout.write(await once(socket, "secureConnect").then(() => "connected", String));
  },
  async tracer() {
    await enterMain();
    process.env.OTEL_EXPORTER_OTLP_ENDPOINT = url.href;
    const { createTracer } = await import("../../src/monitoring/tracer.ts");
    const tracer = createTracer(() => {});
    const parent = `00-${"1".repeat(32)}-${"1".repeat(16)}-01`;
    tracer.begin("span", { parent, kind: "server" }).end({});
    await tracer.close();
  },
};

/** Runs a command, and stays in its process. */
async function enterMain(): Promise<void> {
  const exit = process.exit.bind(process);
  process.argv.splice(2, Infinity, "--version");
  Object.assign(process, { exit() {} });
  await import("../../src/main.ts").finally(() => Object.assign(process, { exit }));
}

await ways[way]().catch(() => {});
process.exit();
