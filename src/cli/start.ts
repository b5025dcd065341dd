// rivulet start: a node in the foreground, from its first line to its last.

import { existsSync } from "node:fs";
import process from "node:process";
import { join, resolve } from "node:path";
import { assert } from "../assert.ts";
import { parseAddress, type Address } from "../address.ts";
import { labelWarnings } from "../cluster/placement-faults.ts";
import { isThere } from "../file-presence.ts";
import { identityFile } from "../node/data-folder.ts";
import { unexpectedLog } from "../node/limited-logs.ts";
import { createLog, type Log } from "../node/logs.ts";
import { startNode, type NodeOptions, type RunningNode } from "../node/node.ts";
import { watchMemory } from "../node/memory-watch.ts";
import type { FolderHeld } from "../node/storage.ts";
import type { KafkaOptions } from "../node/kafka-options.ts";
import type { PeerOptions } from "../node/peering.ts";
import type { Ending } from "../node/peer-side.ts";
import { stopInOrder, stopWish, type StopWish } from "../node/process.ts";
import { notifyWhenReady } from "../node/systemd.ts";
import { Fault, reportUnexpected } from "../errors.ts";
import type { Option } from "../options/option.ts";
import { optionTable } from "../options/table.ts";
import { nearestName } from "../cluster/nearest-name.ts";
import { version } from "../version.ts";
import { systemWorld } from "../world.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { nameValues } from "./name-value.ts";
import { kafkaOptions, kafkaPortTaken } from "./kafka-options.ts";
import { peerOptions } from "./peer-options.ts";
import { protectionOf, type Protection } from "./safe-defaults.ts";
import { closeMonitoring, monitoringOf, RecentLines } from "./start-monitoring.ts";
import type { startTls, StartTls } from "./start-tls.ts";

export async function start(call: Invocation): Promise<number> {
  const { options, terminal } = call;
  const format = options.logFormat === "auto" ? autoFormat(call) : options.logFormat;
  const recent = new RecentLines();
  const log = createLog({
    level: options.logLevel,
    format,
    world: systemWorld,
    write(line) {
      recent.add(line.slice(0, -1));
      terminal.say(line.slice(0, -1));
    },
  });
  reportUnexpected(unexpectedLog(log, systemWorld));
  if (options.nodes > 1)
    return await (await import("./start-machine.ts")).startMachine({ ...call, log, format });
  if (isThere(identityFile(join(options.data, "1"))) && !isThere(identityFile(options.data)))
    throw new WrongUsage(
      `${options.data} holds the folders of several nodes: start them with --nodes N`,
    );
  const protection = protectionOf(call);
  const { isSecure, auth } = protection;
  const address = addressOf(call);
  const kafka = kafkaOptions(call);
  const peer = peerOptions(call, protection);
  const settings = nameValues(options.config, "--config");
  warnOfUnknownVariables(terminal.env, log);
  warnOfUnreadFile(options.configFile, log);
  const monitoring = await monitoringOf(call, { log, recent });
  const { reload, ...secured } = await tlsOf(call, { isSecure, peer, log });
  warnOfOpenPorts(protection, secured.peer, log);
  const wish = stopWish(systemWorld, log, reload);
  using memory = watchMemory(systemWorld);
  const world = { ...systemWorld, memoryShortage: memory.shortage, isOffender: memory.isOffender };
  const context = { world, address, kafka, settings, log, auth, monitoring, ...secured };
  let lost: Fault | null = null;
  for (;;) {
    const end = await runOnce(call, { ...context, lost }, wish);
    if (!("next" in end)) return await closeMonitoring(monitoring).then(() => 0);
    if (end.next === "stop") throw end.why;
    lost = end.next === "renew" ? end.why : null;
  }
}

/** One life of the node within this process. */
async function runOnce(
  call: Invocation,
  context: StartContext & { readonly lost: Fault | null },
  wish: Promise<StopWish>,
): Promise<StopWish | Ending> {
  const { options } = call;
  const { log, peer } = context;
  const node = await Promise.race([startOrExplain(call, context), wish]);
  if ("why" in node) {
    // The process ends with this call: what a start had done so far is what a crash leaves, and the next one recovers.
    log.write("info", "Stopped before it was ready", { why: node.why });
    return node;
  }
  // Output that is full, closed or stalled must not stop a node, nor keep one from coming back after a recovery.
  call.terminal
    .out(await readyText(call, node, peer))
    .catch((cause: unknown) => log.write("warn", "Cannot print that the node is ready", { cause }));
  const { url, startMs } = node;
  const readyMs = Math.round(startMs);
  log.write("info", "Ready", { url, data: resolve(options.data), readyMs, pid: process.pid });
  using _ = notifyWhenReady(node.broker, { world: systemWorld, log, env: call.terminal.env });
  for (const warning of labelWarnings(node.broker.controller.state)) log.write("warn", warning);
  const end = await Promise.race([wish, node.ended]);
  const why = "next" in end ? end.why.message : end.why;
  await stopInOrder(node, { world: systemWorld, why, log, graceMs: options.stopTimeoutMs });
  return end;
}

function autoFormat({ terminal }: Invocation): "pretty" | "json" {
  return terminal.watched ? "pretty" : "json";
}

function addressOf({ options }: Invocation): Address {
  const address = parseAddress(options.http);
  assert(address !== null, () => `--http was read as an address, got "${options.http}"`);
  return address;
}

/** A misspelt variable would otherwise be a setting that silently does nothing. */
function warnOfUnknownVariables(env: Invocation["terminal"]["env"], log: Log): void {
  const known = Object.values<Option>(optionTable).flatMap(({ env: name }) => name ?? []);
  for (const name of Object.keys(env)) {
    if (!name.startsWith("RIVULET_") || known.includes(name)) continue;
    if (["RIVULET_LAUNCHER_PIPE", "RIVULET_TOKEN", "RIVULET_SQL_HISTORY"].includes(name)) continue;
    if (/^RIVULET_(?:OIDC_)?SECRET_/.test(name)) continue;
    log.write("warn", "Unknown variable has no effect", {
      name,
      nearest: nearestName(name, known) ?? undefined,
    });
  }
}

/** A file is read only when it is named: a folder that somebody else filled must not change a node. */
function warnOfUnreadFile(configFile: string | null, log: Log): void {
  if (configFile !== null || !existsSync("rivulet.toml")) return;
  const use = "--config-file rivulet.toml";
  log.write("warn", "There is a rivulet.toml here, and it is not read", { use });
}

/** A start without TLS loads none of its code. */
async function tlsOf(call: Invocation, given: Parameters<typeof startTls>[1]): Promise<StartTls> {
  const { tlsCert, peerTlsCert, ca } = call.options;
  if (!given.isSecure && (tlsCert ?? peerTlsCert ?? ca) === null) return { peer: given.peer };
  return await (await import("./start-tls.ts")).startTls(call, given);
}

/** Now and every hour. */
function warnOfOpenPorts(protection: Protection, peer: PeerOptions | null, log: Log): void {
  const open = protection.doors
    .filter(({ row }) => row.needs === "--insecure")
    .map(({ given }) => given);
  if (open.length > 0)
    log.write("warn", "Insecure: whoever reaches this node may read, write and delete everything", {
      open,
      use: "--secure",
    });
  if (protection.auth !== undefined && peer?.tls === null && !peer.listen.loopback)
    log.write("warn", "The nodes talk to each other in plain text", {
      use: "--secure or --peer-tls-cert",
    });
  systemWorld.setTimer(3_600_000, () => warnOfOpenPorts(protection, peer, log));
}

interface StartContext extends Pick<
  NodeOptions,
  "world" | "auth" | "tls" | "clusterTls" | "monitoring"
> {
  readonly peer: PeerOptions | null;
  readonly address: Address;
  readonly kafka: KafkaOptions | null;
  readonly settings: Readonly<Record<string, string>>;
  readonly log: Log;
}

async function startOrExplain(
  call: Invocation,
  {
    address,
    kafka,
    peer,
    settings,
    log,
    lost,
    ...secured
  }: StartContext & { readonly lost: Fault | null },
): Promise<RunningNode> {
  const { data, corsOrigins, durability, acceptLoss, clusterId } = call.options;
  const hosts = call.options.hosts.map((name) => name.toLowerCase());
  try {
    const storage = { dir: data };
    const registry = parseAddress(call.options.registry);
    const given = {
      ...secured,
      proxies: call.options.behindProxy,
      storage,
      http: address,
      kafka,
      registry: registry && { ...registry, isMovable: !call.origins.has("registry") },
      peer,
      version,
      hosts,
      corsOrigins,
      durability,
      acceptLoss,
      clusterId,
      tier: await tierOf(call, log),
      jobs: {
        ...call.options,
        connect: parseAddress(call.options.connect),
        s2: parseAddress(call.options.s2),
        ksql: parseAddress(call.options.ksql),
      },
      settings,
      log,
    };
    const node = await startNode(given, lost);
    if ("heldBy" in node) throw folderHeld(data, node);
    return node;
  } catch (fault) {
    throw (
      (await kafkaPortTaken(kafka, fault)) ??
      (await peerPortTaken(peer, fault)) ??
      (await portTaken(address, fault)) ??
      (fault instanceof Error && "syscall" in fault
        ? new Failure(`Cannot start: ${fault.message}`, { cause: fault })
        : fault)
    );
  }
}

async function tierOf({ options, terminal }: Invocation, log: Log) {
  if (options.tier.length === 0) return undefined;
  const { parseTier } = await import("../tier/tier-option.ts");
  const onFault = (fault: Fault) => log.write("warn", "Tiering will try again", { fault });
  return {
    ...parseTier(
      options.tier.flatMap((one) => one.split(",")),
      terminal.env,
    ),
    onFault,
  };
}

/** The peer port's fault has the runtime's error as its cause. So has the Kafka port's: ask for that one first. */
async function peerPortTaken(peer: PeerOptions | null, fault: unknown): Promise<Failure | null> {
  const cause = fault instanceof Fault ? fault.cause : null;
  const code = cause instanceof Error && "code" in cause ? cause.code : null;
  if (peer === null || code !== "EADDRINUSE") return null;
  const { host, port } = peer.listen;
  const { portOwner } = await import("../node/port-owner.ts");
  const owner = await portOwner(host, port);
  return new Failure(
    `Peer port ${port} of ${host} is taken by ${owner}.\n` +
      `Give this node one of its own: --peer ${host}:PORT`,
    { cause: fault },
  );
}

function folderHeld(data: string, { heldBy }: FolderHeld): Failure {
  const who = heldBy === null ? "Another process" : `A node (pid ${heldBy.pid})`;
  const since = heldBy === null ? "" : ` since ${new Date(heldBy.startedAt).toISOString()}`;
  const lines = [`${who} uses the data folder ${resolve(data)}${since}.`];
  if (heldBy !== null && heldBy.url !== "")
    lines.push(`Ask it:             rivulet status --url ${heldBy.url}`);
  if (heldBy !== null) lines.push(`Or stop it:         kill ${heldBy.pid}`);
  lines.push("Or run another one: rivulet start --data ./rivulet-data-2 --http 127.0.0.1:7481");
  return new Failure(lines.join("\n"));
}

async function portTaken(address: Address, fault: unknown): Promise<Failure | null> {
  const code = fault instanceof Error && "code" in fault ? fault.code : null;
  const { host, port } = address;
  if (code === "EACCES")
    return new Failure(`Cannot listen on ${host}:${port}: not permitted. Try a port above 1023`);
  if (code === "EADDRNOTAVAIL")
    return new Failure(`Cannot listen on ${host}:${port}: no such address on this machine`);
  if (code !== "EADDRINUSE") return null;
  const { portOwner } = await import("../node/port-owner.ts");
  const owner = await portOwner(host, port);
  const { freePortAbove } = await import("../node/free-port.ts");
  const next = await freePortAbove(host, port);
  return new Failure(
    `Port ${port} of ${host} is taken by ${owner}.\n` +
      `Another port: the same command with --http ${host}:${next}\n` +
      `Any free one: the same command with --http ${host}:0`,
    { cause: fault },
  );
}

/** What a person needs next, or one JSON object for a program that waits for it. */
async function readyText(
  call: Invocation,
  node: RunningNode,
  peer: PeerOptions | null,
): Promise<string> {
  const { options } = call;
  const { mode } = node.security;
  const data = resolve(options.data);
  const { durability } = options;
  const { url, kafka, registry } = node;
  const configFile = options.configFile === null ? null : resolve(options.configFile);
  const readyMs = Math.round(node.startMs);
  if (options.json) {
    const { nodeId, clusterId } = node.broker.status();
    const told = {
      url,
      kafka,
      registry,
      data,
      configFile,
      durability,
      readyMs,
      pid: process.pid,
      version,
      nodeId,
      clusterId,
    };
    return `${JSON.stringify(told)}\n`;
  }
  const meaning =
    durability === "full"
      ? "an answer means: on the disk"
      : "an answer means: in the system's hands";
  return [
    `Rivulet ${version} is ready in ${readyMs} ms`,
    `  URL         ${url}`,
    `  Console     ${url}/console/`,
    ...(kafka === null ? [] : [`  Kafka       ${kafka}`]),
    `  Registry    ${registry}`,
    ...[...node.ownUrls].map(([api, at]) => `  ${apiNames[api].padEnd(12)}${at}`),
    `  Data        ${data}`,
    ...(configFile === null ? [] : [`  Config      ${configFile}`]),
    `  Durability  ${durability} (${meaning})`,
    `  Access      ${accessWords[mode]}`,
    ...(peer === null ? [] : clusterLines(node, peer)),
    "",
    ...(mode === "off"
      ? openSteps(url)
      : await (await import("./first-steps.ts")).firstSteps(call, node)),
    "",
    "",
  ].join("\n");
}

const apiNames = { connect: "Connect", ksql: "ksqlDB", s2: "S2" } as const;

const accessWords = {
  off: "whoever reaches it may do everything",
  observe:
    "whoever reaches it may do everything but change the cluster; the audit log says what ACLs would refuse",
  on: "User:admin and local.key may do everything, others what an ACL allows",
} as const;

function openSteps(url: string): readonly string[] {
  return [
    "Write a record:",
    `  curl ${url}/v1/topics/greetings/records -H 'content-type: text/plain' -d 'hello'`,
    "Watch the topic live, in another terminal:",
    `  curl -N '${url}/v1/topics/greetings/tail?from=earliest'`,
  ];
}

/** Where this node stands among the others, and how to add one. */
function clusterLines(
  { broker, url, tls }: RunningNode,
  { listen }: PeerOptions,
): readonly string[] {
  const { nodeId, clusterId, reason } = broker.status();
  return [
    `  Node        ${nodeId} of cluster ${clusterId}`,
    `  Peers       ${listen.host}:${listen.port}`,
    ...(tls?.authority ? [] : [`  Add a node  rivulet cluster add --url ${url}`]),
    ...(reason === null ? [] : [`  NOT SERVING ${reason}`]),
  ];
}
