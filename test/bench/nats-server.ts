// NATS with JetStream as processes, one node or three, each write synced before it is acknowledged (sync_interval: always).

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { answers } from "../clients/apache-kafka.ts";
import { until } from "../node/cluster-processes.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import type { Server } from "./kafka-servers.ts";

const local = (port: number): string => `127.0.0.1:${port}`;

/** `address` names all nodes, with commas; a node is called by its place among them. */
export async function natsServer(program: string, count: number): Promise<Server> {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-bench-"));
  const free = () => Promise.all(Array.from({ length: count }, () => sparePort()));
  const [ports, peers] = [await free(), await free()];
  const routes = peers.map((port) => `nats://${local(port)}`);
  const startedAt = performance.now();
  const nodes = ports.map((port, at) => {
    const config = join(folder, `${at}.conf`);
    const settings = {
      server_name: `${at}`,
      listen: local(port),
      jetstream: { store_dir: join(folder, `${at}`), sync_interval: "always" },
      ...(count > 1 && { cluster: { name: "bench", listen: local(peers[at]), routes } }),
    };
    writeFileSync(config, JSON.stringify(settings, null, 2));
    return Bun.spawn([program, "-c", config], { stdout: "ignore", stderr: "ignore" });
  });
  for (const port of ports) await until("the port of NATS", () => answers(port));
  return {
    name: "NATS",
    address: ports.map(local).join(),
    pids: nodes.map(({ pid }) => pid),
    folder,
    startMs: performance.now() - startedAt,
    async [Symbol.asyncDispose]() {
      for (const node of nodes) node.kill("SIGKILL");
      await Promise.all(nodes.map(({ exited }) => exited));
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
