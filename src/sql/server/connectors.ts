// CREATE, DROP, SHOW and DESCRIBE of connectors: handed over to Connect's REST API, with the caller's rights.

import { Fault } from "../../errors.ts";
import type { TaskContext } from "../../jobs/task.ts";
import { fail, SqlError } from "../errors.ts";
import type { Statement } from "../syntax.ts";
import type { ConnectorFacts, Outcome, PluginFacts } from "./events.ts";

export async function connectorStatement(
  context: TaskContext,
  statement: Statement,
): Promise<Outcome> {
  const connectors = await connectorsOf(context);
  if (statement.kind === "show") {
    if (statement.what === "connector plugins")
      return {
        listing: {
          of: "plugins",
          plugins: await ask<PluginFacts[]>(context, "GET /connector-plugins"),
        },
      };
    const shown = connectors.filter(
      ({ info }) => statement.what === "connectors" || statement.what.startsWith(info.type),
    );
    return { listing: { of: "connectors", connectors: shown } };
  }
  const { name } = statement as { name: string };
  const connector = connectors.find(({ info }) => info.name === name);
  const [exists, isMissing] = [
    `The connector ${name} exists`,
    `The connector ${name} does not exist`,
  ];
  if (statement.kind === "createConnector") {
    if (!statement.ifNotExists) return await create(context, statement);
    if (connector !== undefined) return warning(exists);
    return await create(context, statement).catch(async (thrown: unknown) => {
      // A cluster that has no room for another says 409 too.
      if (!hasCode(thrown, "already_exists")) throw thrown;
      if (!(await connectorsOf(context)).some(({ info }) => info.name === name)) throw thrown;
      return warning(exists);
    });
  }
  const mayLack = statement.kind === "dropConnector" && statement.ifExists;
  if (connector === undefined)
    return mayLack ? warning(isMissing) : fail("unknown_source", isMissing);
  if (statement.kind === "describe") return { listing: { of: "connector", connector } };
  return await drop(context, name).catch((thrown: unknown) => {
    if (mayLack && hasCode(thrown, "unknown_source")) return warning(isMissing);
    throw thrown;
  });
}

/** Somebody else may make or drop one right afterwards. */
async function connectorsOf(context: TaskContext): Promise<ConnectorFacts[]> {
  const line = "GET /connectors?expand=info&expand=status";
  return Object.values(await ask<Record<string, ConnectorFacts>>(context, line));
}

async function drop(context: TaskContext, name: string): Promise<Outcome> {
  await ask(context, `DELETE /connectors/${encodeURIComponent(name)}`);
  const entity = { "@type": "drop_connector", connectorName: name };
  return { message: `Dropped the connector ${name}`, listing: { of: "outcome", entity } };
}

async function create(
  context: TaskContext,
  { name, properties }: Statement & { kind: "createConnector" },
): Promise<Outcome> {
  const config = Object.fromEntries(
    Object.entries(properties).flatMap(([key, value]) =>
      value === null ? [] : [[key, String(value)]],
    ),
  );
  const info = await ask<ConnectorFacts["info"]>(context, "POST /connectors", { name, config });
  const connector = { info, status: { connector: { state: "UNASSIGNED" }, tasks: [] } };
  return { message: `Created the connector ${name}`, listing: { of: "new connector", connector } };
}

const warning = (message: string): Outcome => ({
  message,
  listing: { of: "outcome", entity: { "@type": "warning_entity", message } },
});

const hasCode = (thrown: unknown, code: SqlError["code"]): boolean =>
  thrown instanceof SqlError && thrown.code === code;

async function ask<Answer>(
  { client, signal }: TaskContext,
  line: string,
  body?: object,
): Promise<Answer> {
  const [method, path] = line.split(" ") as ["GET" | "POST" | "DELETE", string];
  const headers = { "content-type": "application/json" };
  const answer = await client.fetch(`/compat/connect${path}`, {
    method,
    signal,
    ...(body && { headers, body: JSON.stringify(body) }),
  });
  const json = (await answer.json().catch(() => null)) as Answer & { message?: string };
  if (answer.ok) return json;
  const detail = json?.message ?? `Connect answered ${answer.status}`;
  if (answer.status === 401 || answer.status === 403)
    throw new Fault("cluster_authorization_failed", detail);
  if (answer.status >= 500) throw new Fault("task_unavailable", detail);
  if (answer.status === 404) fail("unknown_source", detail);
  return fail(answer.status === 409 ? "already_exists" : "invalid_property", detail);
}
