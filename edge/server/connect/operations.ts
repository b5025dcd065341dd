// The operations of Kafka Connect's REST API, in its shapes. Source: Kafka 4.3, ConnectorsResource and ConnectorPluginsResource.

import type { Action } from "../../../src/authorize.ts";
import { settingsIn, shown } from "../../../src/connect/connector-admin.ts";
import type { ConnectorAdmin, StoredConnector } from "../../../src/connect/connector-admin.ts";
import type { Checked, ConnectorOffset } from "../../../src/connect/connector-spec.ts";
import { Fault } from "../../../src/errors.ts";
import type { Target } from "../../../src/jobs/job.ts";
import { isObject } from "../../../src/parsed-json.ts";
import { version } from "../../../src/version.ts";
import { checkMembers } from "../validate.ts";
import type { Line, Reply, Request } from "./request.ts";

type Call = Request & { readonly connectors: ConnectorAdmin };
type Handler = (call: Call) => Promise<Reply>;

const [read, change] = ["describe_configs", "alter_configs"] as const;
const one = "/connectors/{name}";
const ok = (json: unknown): Reply => ({ status: 200, json });

/** Rights are on the cluster; "public" needs none. */
export const operations: readonly (readonly [line: Line, action: Action | "public", Handler])[] = [
  ["GET /", read, async (call) => ok(serverInfo(call))],
  ["GET /health", "public", async (call) => health(call)],
  ["GET /connectors", read, list],
  ["POST /connectors", change, create],
  [`GET ${one}`, read, about((_, connector) => infoOf(connector))],
  [
    `DELETE ${one}`,
    change,
    ({ connectors, name }) => connectors.delete(name).then(() => ({ status: 204 })),
  ],
  [`GET ${one}/config`, read, about((_, { config }) => shown(config))],
  [`PUT ${one}/config`, change, putConfig],
  [`PATCH ${one}/config`, change, patchConfig],
  [`GET ${one}/status`, read, about(statusOf)],
  [`POST ${one}/restart`, change, restart],
  [`PUT ${one}/pause`, change, setTarget("paused", 202)],
  [`PUT ${one}/resume`, change, setTarget("running", 202)],
  [`PUT ${one}/stop`, change, setTarget("stopped", 204)],
  [`GET ${one}/tasks`, read, about((_, connector) => taskConfigsOf(connector))],
  [`GET ${one}/tasks/{task}/status`, read, about(taskStatusOf)],
  [`POST ${one}/tasks/{task}/restart`, change, restartTask],
  [`GET ${one}/topics`, read, about(topicsOf)],
  [`PUT ${one}/topics/reset`, change, resetTopics],
  [
    `GET ${one}/offsets`,
    read,
    about(async ({ connectors }, of) => ({ offsets: await connectors.offsetsOf(of) })),
  ],
  [
    `PATCH ${one}/offsets`,
    change,
    async (call) => alterOffsets(call, offsetsIn(await call.body())),
  ],
  [`DELETE ${one}/offsets`, change, (call) => alterOffsets(call, null)],
  ["GET /connector-plugins", read, plugins],
  ["GET /connector-plugins/{name}/config", read, definitions],
  // It tells whether a secret is there, and what it is not.
  ["PUT /connector-plugins/{name}/config/validate", change, validate],
];

function about(answer: (call: Call, connector: StoredConnector) => unknown): Handler {
  return async (call) => ok(await answer(call, await call.connectors.get(call.name)));
}

function serverInfo({ http }: Call) {
  const { clusterId } = http.services.broker.status();
  return { version: "4.3.0", commit: `rivulet-${version}`, kafka_cluster_id: clusterId };
}

function health({ http }: Call): Reply {
  if (http.services.broker.status().ready)
    return ok({ status: "healthy", message: "The node is ready to handle requests." });
  return { status: 503, json: { status: "unhealthy", message: "The node is not ready." } };
}

async function list(call: Call): Promise<Reply> {
  const wanted = call.query.getAll("expand");
  if (wanted.length === 0) return ok((await call.connectors.list()).map(({ name }) => name));
  const expanded = await call.connectors.map(async (connector) => {
    const status = wanted.includes("status") ? await statusOf(call, connector) : undefined;
    return [
      connector.name,
      { status, info: wanted.includes("info") ? infoOf(connector) : undefined },
    ];
  });
  return ok(Object.fromEntries(expanded));
}

async function create(call: Call): Promise<Reply> {
  const body = Object(await call.body()) as Record<string, unknown>;
  const given = settingsIn({ ...body, config: null });
  const { name, initial_state: state = "RUNNING" } = given;
  // With a misspelt initial_state it would run before its offsets are set. Who copies a connector sends its type back.
  checkMembers(given, ["name", "config", "initial_state", "type"]);
  const target = (["running", "paused", "stopped"] as const).find(
    (to) => to === state.toLowerCase(),
  );
  if (target === undefined) throw invalid("initial_state must be RUNNING, PAUSED or STOPPED");
  const settings = named(body["config"], (name ?? "").trim());
  if ((await call.connectors.find(settings.name)) !== null)
    throw new Fault("job_already_exists", `Connector ${settings.name} already exists`);
  return created(await call.connectors.save(settings, { before: null, target }));
}

async function putConfig({ connectors, name, body }: Call): Promise<Reply> {
  const settings = named(await body(), name);
  const before = await connectors.find(name);
  const saved = await connectors.save(settings, { before });
  return before === null ? created(saved, "../../") : ok(infoOf(saved));
}

async function patchConfig({ connectors, name, body }: Call): Promise<Reply> {
  const changes = await body();
  settingsIn(changes);
  const before = await connectors.get(name);
  const settings = named({ ...shown(before.config), ...(changes as object) }, name);
  return ok(infoOf(await connectors.save(settings, { before })));
}

function named(config: unknown, name: string) {
  const settings = { name, ...settingsIn(config) };
  if (settings.name === name) return settings;
  throw invalid(
    `Connector name configuration (${settings.name}) doesn't match connector name (${name})`,
  );
}

function created(connector: StoredConnector, up = ""): Reply {
  // Relative, from /connectors or from NAME/config: the API has two roots.
  const location = `${up}connectors/${encodeURIComponent(connector.name)}`;
  return { status: 201, json: infoOf(connector), location };
}

/** A stopped connector has no tasks. */
function taskIdsOf({ name, tasks, target }: StoredConnector) {
  const length = target === "stopped" ? 0 : tasks;
  return Array.from({ length }, (_, task) => ({ connector: name, task }));
}

function infoOf(connector: StoredConnector) {
  const { name, config } = connector;
  return { name, config: shown(config), tasks: taskIdsOf(connector), type: config.type };
}

function taskConfigsOf(connector: StoredConnector) {
  return taskIdsOf(connector).map((id) => ({ id, config: shown(connector.config) }));
}

/** The connector's own state is its target: it has no code that runs beside its tasks. */
async function statusOf({ connectors, http }: Call, connector: StoredConnector) {
  const nodes = http.services.broker.cluster.nodes();
  const workerOf = (id: number | null): string => {
    const url = nodes.find(({ nodeId }) => nodeId === id)?.http ?? null;
    return url === null ? (http.context.headers["host"] ?? "") : new URL(url).host;
  };
  const all = await connectors.tasksOf(connector);
  const tasks = all.map(({ task, state, nodeId, trace }) => {
    return {
      id: task,
      state: state.toUpperCase(),
      worker_id: workerOf(nodeId),
      trace: trace ?? undefined,
    };
  });
  return {
    name: connector.name,
    connector: { state: connector.target.toUpperCase(), worker_id: tasks[0].worker_id },
    tasks: tasks.filter(({ state }) => state !== "STOPPED"),
    type: connector.config.type,
  };
}

async function taskStatusOf(call: Call, connector: StoredConnector) {
  const found = (await statusOf(call, connector)).tasks.find(({ id }) => id === call.task);
  if (found !== undefined) return found;
  throw new Fault("job_not_found", `No status found for task ${connector.name}-${call.task}`);
}

async function restart(call: Call): Promise<Reply> {
  const connector = await call.connectors.get(call.name);
  const [withTasks, onlyFailed] = ["includeTasks", "onlyFailed"].map(
    (flag) => call.query.get(flag)?.toLowerCase() === "true",
  );
  if (!withTasks && !onlyFailed) return { status: 204 };
  const status = await statusOf(call, connector);
  const tasks = status.tasks.map(async (task) => {
    if (!withTasks || (onlyFailed && task.trace === undefined)) return task;
    await call.connectors.restart(connector, task.id);
    return { id: task.id, state: "RESTARTING", worker_id: task.worker_id };
  });
  const own = onlyFailed ? status.connector : { ...status.connector, state: "RESTARTING" };
  return { status: 202, json: { ...status, connector: own, tasks: await Promise.all(tasks) } };
}

async function restartTask({ connectors, name, task }: Call): Promise<Reply> {
  await connectors.restart(await connectors.get(name), task);
  return { status: 204 };
}

function setTarget(target: Target, status: number): Handler {
  return ({ connectors, name }) => connectors.setTarget(name, target).then(() => ({ status }));
}

async function topicsOf({ connectors }: Call, connector: StoredConnector) {
  return { [connector.name]: { topics: await connectors.topicsOf(connector) } };
}

async function resetTopics({ connectors, name }: Call): Promise<Reply> {
  await connectors.forgetTopics(await connectors.get(name));
  return { status: 202 };
}

async function alterOffsets(call: Call, offsets: readonly ConnectorOffset[] | null) {
  await call.connectors.alterOffsets(await call.connectors.get(call.name), offsets);
  const done = offsets === null ? "reset" : "altered";
  return ok({ message: `The offsets for this connector have been ${done} successfully` });
}

function offsetsIn(body: unknown): ConnectorOffset[] {
  const { offsets } = Object(body) as { readonly offsets?: unknown };
  if (!Array.isArray(offsets) || offsets.length === 0)
    throw invalid("Partitions / offsets need to be provided for an alter offsets request");
  checkMembers(body, ["offsets"]);
  return offsets.map((given) => {
    const { partition, offset = null } = Object(given) as Record<string, unknown>;
    // A misspelt offset would count as null, and be reset.
    checkMembers(given, ["partition", "offset"]);
    if (isFlat(partition) && (offset === null || isFlat(offset)))
      return { partition, offset } as ConnectorOffset;
    throw invalid("A partition must be a flat JSON object, and an offset too, or null");
  });
}

function isFlat(value: unknown): boolean {
  if (!isObject(value)) return false;
  return Object.values(value).every((member) => member === null || typeof member !== "object");
}

async function plugins({ connectors }: Call): Promise<Reply> {
  const all = await connectors.ask("plugins", {});
  return ok(all.map((plugin) => ({ class: plugin.class, type: plugin.type, version })));
}

async function definitions({ connectors, name }: Call): Promise<Reply> {
  const plugin = await connectors.ask("plugin", { class: name }).catch((thrown: unknown) => {
    const isUnknown = thrown instanceof Fault && thrown.code === "invalid_config";
    throw isUnknown ? new Fault("not_found", thrown.message) : thrown;
  });
  return ok(plugin.definitions);
}

async function validate({ connectors, name, body }: Call): Promise<Reply> {
  const settings: Record<string, string> = { "connector.class": name, ...settingsIn(await body()) };
  const checked = await connectors.check(settings, await connectors.find(settings["name"] ?? ""));
  return ok(validationOf(checked));
}

/** A setting that no table has, such as a transform's, comes without a definition. */
function validationOf({ plugin, errors, spec }: Checked) {
  const values = shown(spec);
  const defined = new Map(plugin.definitions.map((row) => [row.name, row]));
  const configs = Array.from(new Set([...defined.keys(), ...Object.keys(errors)]), (name) => {
    const definition = defined.get(name) ?? null;
    const value = values[name] ?? definition?.default_value ?? null;
    const recommended = plugin.choices[name] ?? [];
    const told = { name, value, recommended_values: recommended, errors: errors[name] ?? [] };
    return { definition, value: { ...told, visible: true } };
  });
  const groups = [...new Set(plugin.definitions.map(({ group }) => group))];
  return { name: plugin.class, error_count: Object.keys(errors).length, groups, configs };
}

const invalid = (detail: string): Fault => new Fault("invalid_request", detail);
