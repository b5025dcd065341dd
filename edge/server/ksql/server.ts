// What ksqlDB's clients ask about the server itself.

import { Fault } from "../../../src/errors.ts";
import { showsSource } from "../../../src/sql/server/rights.ts";
import { checkName } from "../../../src/sql/server/settings.ts";
import { aclNameOf, StoredCatalogue } from "../../../src/sql/server/stored-catalogue.ts";
import type { RouteContext } from "../route-context.ts";
import { ScriptCall } from "../sql/script-call.ts";

/** The ksqlDB whose language and API these are: clients choose what they send by it. */
const version = "8.4.0";
const serviceId = "rivulet";

export function info({ services }: RouteContext): object {
  return {
    KsqlServerInfo: {
      version,
      kafkaClusterId: services.broker.status().clusterId,
      ksqlServiceId: serviceId,
      serverStatus: "RUNNING",
    },
  };
}

export function metadata({ services }: RouteContext): object {
  const clusters = {
    "kafka-cluster": services.broker.status().clusterId,
    "ksql-cluster": serviceId,
  };
  return { version, clusterId: { scope: { path: [], clusters }, id: "" } };
}

/** Anybody may ask, and the reason may name nodes and files. */
export function health({ services }: RouteContext): object {
  const { ready: isHealthy } = services.broker.status();
  if (!isHealthy) throw new Fault("task_unavailable", "The node is not ready: see /readyz");
  const details = { metastore: { isHealthy }, kafka: { isHealthy }, commandRunner: { isHealthy } };
  return { isHealthy, details, serverState: "READY" };
}

/** Every node answers for every table, so a client needs to know of no other. */
export function clusterStatus({ services, context }: RouteContext): object {
  const now = services.world.now();
  const host = {
    hostAlive: true,
    lastStatusUpdateMs: now,
    activeStandbyPerQuery: {},
    hostStoreLags: { stateStoreLags: {}, updateTimeMs: now },
  };
  return { clusterStatus: { [context.headers["host"] ?? "localhost"]: host } };
}

/** A statement is answered when it is done, so the catalogue tells what became of it. */
export async function commandStatus(call: RouteContext): Promise<object> {
  const [, kind, name = "", action] =
    /\/status\/(\w+)\/([^/]+)\/(\w+)\/?$/.exec(call.context.path) ?? [];
  const { jobs, rights } = await new ScriptCall(call).parts();
  const { sources, types } = (await StoredCatalogue.read(jobs)).catalogue;
  const bare = new URLSearchParams(`name=${name}`).get("name")!.replaceAll("`", "");
  const source = sources.get(bare);
  const exists =
    kind === "type"
      ? types.has(bare) && rights.may("describe", aclNameOf(bare))
      : source !== undefined && showsSource(rights, source);
  if (action === "execute" || (action !== undefined && exists === (action !== "drop")))
    return { status: "SUCCESS", message: "Done" };
  throw new Fault("not_found", "Command not found");
}

export function isValidProperty({ context }: RouteContext): true {
  checkName(context.path.split("/").at(-1)!);
  return true;
}
