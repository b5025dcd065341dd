// CREATE, DROP, SHOW and DESCRIBE of connectors: handed over to Connect's REST API, with the caller's rights.

import { Fault } from "../../errors.ts";
import type { TaskContext } from "../../jobs/task.ts";
import { fail } from "../errors.ts";
import type { Statement } from "../syntax.ts";
import type { ConnectorFacts, Outcome, PluginFacts } from "./events.ts";

export async function connectorStatement(
  context: TaskContext,
  statement: Statement,
): Promise<Outcome> {
  const all = await ask<Record<string, ConnectorFacts>>(
    context,
    "GET /connectors?expand=info&expand=status",
  );
  const connectors = Object.values(all);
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
  if (statement.kind === "createConnector")
    return connector !== undefined && statement.ifNotExists
      ? warning(`The connector ${name} exists`)
      : await create(context, statement);
  if (connector === undefined) {
    const message = `The connector ${name} does not exist`;
    return statement.kind === "dropConnector" && statement.ifExists
      ? warning(message)
      : fail("unknown_source", message);
  }
  if (statement.kind === "describe") return { listing: { of: "connector", connector } };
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
  return fail(answer.status === 409 ? "already_exists" : "invalid_property", detail);
}
