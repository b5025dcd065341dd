// The last step of a start: the HTTP door and the Kafka door, each on its port.

import { resolve } from "node:path";
import type { Served } from "../../edge/serve.ts";
import type { Door } from "../../edge/server/door.ts";
import type { DoorTls } from "../../edge/server/joining.ts";
import { registryPath } from "../../edge/server/registry/path.ts";
import { addressText } from "../address.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import type { Jobs } from "../jobs/job.ts";
import { loadOnRequest } from "../late-load.ts";
import { LogQuota } from "../log-quota.ts";
import { schemasTopic } from "../registry/topic.ts";
import type { Security } from "../security/security.ts";
import { doorConnectionsMax, sidePortConnectionsMax } from "../sockets/connections-max.ts";
import { NodeJobs, type OwnPort } from "./jobs.ts";
import type { KafkaPort } from "./kafka-port.ts";
import { rememberPort } from "./known-kafka-port.ts";
import { lazyParts } from "./lazy-parts.ts";
import { answerLog } from "./limited-logs.ts";
import { silentLog } from "./logs.ts";
import { ownPortsAt } from "./member-ports.ts";
import { NodeMonitoring } from "./monitoring.ts";
import type { Parts } from "./node.ts";

const loadBackups = loadOnRequest(() => import("../backup/answers.ts"));

type DoorParts = Parts & { readonly security: Security };
/** The HTTP door's port and the registry's, which stop together. `registry`: its URL. */
type HttpPorts = Served & {
  readonly registry: string;
  readonly ownUrls: ReadonlyMap<OwnPort, string>;
  readonly jobs: () => Promise<Jobs>;
};

interface DoorNeeds {
  readonly told: DoorTls | undefined;
  /** null also until it is open. */
  readonly kafka: () => KafkaPort | null;
  readonly jobs: NodeJobs;
}

/** If a port does not open, those that did are closed, and so is the security. */
export async function openDoors(parts: DoorParts, broker: LocalBroker) {
  const hasTls = (parts.options.tls ?? parts.options.peer?.tls ?? null) !== null;
  const tls = hasTls ? (await import("./door-tls.ts")).doorTls(parts, broker) : undefined;
  let kafka: KafkaPort | null = null;
  const jobs = new NodeJobs(parts, broker);
  let open: Served | undefined;
  try {
    const needs = { told: tls, kafka: () => kafka, jobs };
    const { door, monitoring, served: http } = await openDoor(parts, broker, needs);
    open = http;
    await monitoring.start(http.url);
    const ports = await withRegistryPort(parts, { broker, door, http });
    open = ports;
    const served = await jobs.start(door, ports);
    open = served;
    kafka = await openKafka(parts, broker, { door, served });
    return { door, served, tls, kafka };
  } catch (fault) {
    await open?.stop({ graceMs: 0 });
    await parts.security.close();
    throw fault;
  }
}

export function reachedAt(
  { url, port, registry, ownUrls, jobs }: HttpPorts,
  kafka: KafkaPort | null,
) {
  return { url, port, registry, ownUrls, jobs, kafka: kafka === null ? null : addressText(kafka) };
}

async function openDoor(
  parts: DoorParts,
  broker: LocalBroker,
  { told, kafka, jobs }: DoorNeeds,
): Promise<{ readonly door: Door; readonly monitoring: NodeMonitoring; readonly served: Served }> {
  const [{ createDoor }, { serve }] = await Promise.all([
    import("../../edge/server/door.ts"),
    import("../../edge/serve.ts"),
  ]);
  const { options, slabs, world, log, security } = parts;
  const { http, tls, proxies, hosts = [], corsOrigins = [], serve: serveHere = serve } = options;
  const advertised = options.peer?.advertiseHttp ?? null;
  const peer = options.peer?.advertisePeer ?? options.peer?.listen;
  const own = [http, peer ?? http].map(({ host }) => host.toLowerCase());
  const warn = (message: string, more: Record<string, unknown>) => log.write("warn", message, more);
  const { secrets } = options.jobs ?? {};
  const site = { world, broker, security, secrets, warn };
  const lazy = lazyParts(parts, { site, codecs: () => door.codecs });
  const watched = { tls: told, push: lazy.push, jobs, security };
  const monitoring = new NodeMonitoring(parts, broker, watched);
  const door: Door = createDoor({
    broker,
    slabs,
    world,
    options: {
      hosts: [...hosts, ...own, ...[advertised ?? [], corsOrigins].flat().map(hostnameOf)],
      corsOrigins,
      isExposed: !http.loopback,
      security,
      mirrors: lazy.mirrors.open,
      backups: async (...asked) => (await loadBackups()).backupAnswers(site)(...asked),
      jobs: () => jobs.open(),
      views: lazy.views.open,
      instances: lazy.instances.open,
      settings: options.settings,
      s2: lazy.s2.open,
      durableStreams: lazy.durableStreams.open,
      push: lazy.push.open,
      monitor: () => monitoring.open(),
      tracer: options.monitoring?.tracer,
      diagnostics: options.monitoring?.diagnostics,
      allowDeploy: options.jobs?.allowDeploy ?? false,
      secrets,
      tls: told,
      peer: peer && addressText(peer),
      kafka: () => options.kafka?.gateway ?? options.kafka?.advertise ?? kafka(),
      log: log === silentLog ? null : answerLog(log, world),
      logsAll: log.level === "debug",
    },
  });
  const connectionsMax = doorConnectionsMax(options.settings).http;
  const served = await serveHere({
    door,
    host: http.host,
    port: http.port,
    tls,
    proxies,
    connectionsMax,
    world,
    onKafkaClient: wrongPortWarning(parts, kafka),
  });
  for (const part of Object.values(lazy)) part.start();
  const stop: Served["stop"] = async (how) => {
    const closing = Object.values(lazy).map((part) => part.close(how.graceMs));
    await Promise.all([...closing, monitoring.close(), served.stop(how)]);
  };
  return { door, monitoring, served: { ...served, stop } };
}

/** Kafka's protocol has no way to tell the client. It tries again and again, so the log says it once a minute. */
function wrongPortWarning({ world, log }: Parts, kafka: () => KafkaPort | null) {
  const quota = new LogQuota(world, 1);
  return (from: string): void => {
    if (quota.take() === null) return;
    log.write("warn", "A Kafka client connected to the HTTP port: give it the Kafka port", {
      from,
      kafkaPort: kafka()?.port ?? "off",
    });
  };
}

async function withRegistryPort(
  { options, opened: { dir }, world, log }: DoorParts,
  { broker, door, http }: { broker: LocalBroker; door: Door; http: Served },
): Promise<Omit<HttpPorts, "ownUrls" | "jobs">> {
  const { registry = null, tls, proxies, settings } = options;
  if (registry === null) return { ...http, registry: http.url + registryPath };
  const { openRegistryPort } = await import("./registry-port.ts");
  const hasSchemas = broker.topics.named(schemasTopic) !== null;
  const own = await openRegistryPort(registry, {
    door,
    tls,
    proxies,
    connectionsMax: sidePortConnectionsMax(settings),
    dir,
    hasSchemas,
    reserved: ownPortsAt(registry, options),
    world,
    log,
  });
  const stop: Served["stop"] = async (how) =>
    void (await Promise.all([http.stop(how), own.stop(how)]));
  return { ...http, registry: own.url, stop };
}

async function openKafka(
  { options: { kafka = null, settings = {}, tls }, opened, slabs, world, log, security }: DoorParts,
  broker: LocalBroker,
  { door, served }: { readonly door: Door; readonly served: Served },
): Promise<KafkaPort | null> {
  if (kafka === null) return null;
  const { openKafkaPort } = await import("./kafka-port.ts");
  const logDir = opened.dir === null ? "memory" : resolve(opened.dir);
  const given = { broker, security, slabs, world, log, httpUrl: served.url, settings, logDir };
  const port = await openKafkaPort(kafka, { ...given, tls, deferDear: door.precedence.defer });
  if (opened.dir !== null) rememberPort(opened.dir, kafka, port.port);
  closeWhenRemoved(port, broker, world);
  return port;
}

/** A removed node hears no news, and Kafka's clients go on asking a node for as long as it answers. */
function closeWhenRemoved(port: KafkaPort, broker: LocalBroker, world: Parts["world"]): void {
  const { controller } = broker;
  const { nodeId } = broker.status();
  const look = (): void => {
    if (!controller.state.removedNodes.has(nodeId)) return;
    unwatch();
    // Not now: entries are being applied.
    world.defer(() => void port.stop(removedGraceMs));
  };
  const unwatch = controller.onApplied(look);
  look();
}

/** For answers that are under way. */
const removedGraceMs = 1_000;

/** Of a URL; "" for what is none. */
function hostnameOf(url: string): string {
  return URL.canParse(url) ? new URL(url).hostname : "";
}
