// Connectors, SQL, apps, subscriptions and webhooks in a backup: each by name, with what it takes to make it again. A restore
// starts none of them: a trial must not write into production's databases, nor call its URLs.
//
// Promise: no secret and no code leaves the node, and no setting that the caller could not ask for elsewhere. Left to others:
// the commands that make them again (cli/backup-definitions.ts).

import { theCluster, type Action } from "../authorize.ts";
import { FoldedLog } from "../broker/folded-log.ts";
import { table } from "../cluster/security-state.ts";
import { durableStreamsTopic, jobsTopic, subscriptionsTopic } from "../cluster/topic-names.ts";
import type { ConnectorSpec } from "../connect/connector-spec.ts";
import { catalogOf } from "../durable-streams/catalog-table.ts";
import { JobTable } from "../jobs/job-table.ts";
import type { JobSpec } from "../jobs/job.ts";
import type { Asked } from "../mirror/source.ts";
import { mirrorTable } from "../mirror/tables.ts";
import { SubscriptionTable, type Subscription } from "../push/subscription.ts";
import { scriptOf, type PersistentQuery, type Source } from "../sql/catalogue.ts";
import { parseStatements } from "../sql/parser.ts";
import { printName } from "../sql/printer.ts";
import { showsQuery, showsSource } from "../sql/server/rights.ts";
import { aclNameOf } from "../sql/server/stored-catalogue.ts";
import { typeText, type SqlType } from "../sql/types.ts";
import type { SavedDefinition } from "./manifest.ts";

type Webhook = Readonly<Record<"topic" | "scheme" | "principal", string> & { toleranceMs: number }>;

/** In an order in which they can be made. Cost: the logs of jobs and subscriptions are read. */
export async function savedDefinitions(asked: Asked): Promise<SavedDefinition[]> {
  const { security } = asked;
  const jobs = await new FoldedLog(asked, jobsTopic, () => new JobTable()).current();
  const specs = [...jobs.state.specs.values()].sort((a, b) => a.firstRevision - b.firstRevision);
  const ofKind = <Config>(kind: JobSpec["kind"]) =>
    specs.filter((spec) => spec.kind === kind) as JobSpec<Config>[];
  const log = new FoldedLog(asked, subscriptionsTopic, () => new SubscriptionTable());
  const subscriptions = [...(await log.current()).state.byName.values()];
  return [
    ...Array.from(security.rows(table<Webhook>("webhooks")), ofWebhook),
    ...ofKind<ConnectorSpec>("connector").map((spec) => ofConnector(asked, spec)),
    ...ofSql(asked, ofKind("sql")),
    ...ofKind("app").map((spec) => ({ ...ofJob(spec), settings: {}, secrets: ["file"] })),
    ...subscriptions.map((subscription) => ofSubscription(asked, subscription)),
  ];
}

/** For a person: what ran as well, and of which a backup keeps only the names. Cost: the log of Durable Streams is read. */
export async function notesOnLeftOut({ world, broker, security, caller }: Asked) {
  const hasStreams = broker.topics.named(durableStreamsTopic) !== null;
  const catalog = hasStreams ? await catalogOf({ world, broker }).table() : null;
  const subscriptions = Array.from(catalog?.subscriptions.keys() ?? [], (name) =>
    security.allows(caller, "describe", { type: "group", name }) ? name : "(a hidden one)",
  );
  return [
    ...note("Mirrors", [...security.rows(mirrorTable).keys()].sort()),
    ...note("Subscriptions of Durable Streams", subscriptions.sort()),
  ];
}

const note = (what: string, names: readonly string[]) =>
  names.length === 0 ? [] : [`${what} are left out, and must be made again: ${names.join(", ")}`];

function ofJob({ kind, name, principal, target }: JobSpec) {
  return { kind, name, owner: principal, state: target, remark: null, secrets: [] };
}

function ofWebhook([name, webhook]: readonly [string, Webhook]): SavedDefinition {
  const { topic, scheme, toleranceMs, principal: owner } = webhook;
  const about = { kind: "webhook", name, owner, state: "running", remark: null } as const;
  return { ...about, settings: { topic, scheme, toleranceMs }, secrets: ["secrets"] };
}

function ofConnector({ security, caller }: Asked, spec: JobSpec<ConnectorSpec>): SavedDefinition {
  if (!security.authorize(caller, "describe_configs", theCluster))
    return { ...ofJob(spec), settings: null };
  const { settings, hidden } = spec.config;
  const shown = Object.entries(settings).filter(([name]) => !hidden.includes(name));
  return { ...ofJob(spec), settings: Object.fromEntries(shown), secrets: hidden };
}

/** The path of its URL may be a secret. */
function ofSubscription({ security, caller }: Asked, one: Subscription): SavedDefinition {
  const { name, owner, state, settings, origin } = one;
  const isShown = security.allows(caller, "describe", { type: "group", name: settings.group });
  return {
    kind: "subscription",
    name,
    owner: owner.principal,
    state: state === "active" ? "running" : state,
    remark: isShown ? `Its url began with ${origin}` : null,
    settings: isShown ? { ...settings } : null,
    secrets: ["url", "secret"],
  };
}

/** One for each statement: a source and the query that fills it are made together. */
function ofSql({ security, caller }: Asked, specs: readonly JobSpec[]): SavedDefinition[] {
  const rights = {
    may: (action: Action, name: string) => security.allows(caller, action, { type: "topic", name }),
  };
  const queries = specs.filter(({ tasks }) => tasks > 0) as JobSpec<PersistentQuery>[];
  return specs.flatMap((spec): SavedDefinition | [] => {
    const [of, name] = spec.name.split(/\/(.*)/s);
    const told = (sql: string, how: { readonly isShown: boolean }) => ({
      ...ofJob(spec),
      name,
      settings: how.isShown ? { sql } : null,
    });
    const ofQuery = ({ config, target }: JobSpec<PersistentQuery>) => {
      const isShown = showsQuery(rights, config);
      const remark = isShown ? remarkOn(config) : null;
      return { ...told(scriptOf(config), { isShown }), state: target, remark };
    };
    if (of === "types") {
      const sql = `CREATE TYPE ${printName(name)} AS ${typeText(spec.config as SqlType)};`;
      return told(sql, { isShown: rights.may("describe", aclNameOf(name)) });
    }
    if (of === "queries") {
      const query = spec as JobSpec<PersistentQuery>;
      return query.config.role === "insert" ? ofQuery(query) : [];
    }
    const maker = queries.find(
      ({ config }) => config.role !== "insert" && config.sink.name === name,
    );
    if (maker) return ofQuery(maker);
    const source = spec.config as Source;
    const made = told(source.text, { isShown: showsSource(rights, source) });
    const remark = 'It would start its query again: see "SQL begins anew" in docs/backup.md.';
    return wasMadeByQuery(source) ? { ...made, state: "ended", remark } : made;
  });
}

function wasMadeByQuery({ text }: Source): boolean {
  try {
    return parseStatements(text).some(({ statement }) => statement.kind === "createAs");
  } catch {
    // Such a text starts nothing, and must not fail the backup.
    return false;
  }
}

function remarkOn({ role, from, sink: { topic } }: PersistentQuery): string | null {
  if (role === "keep") return null;
  const anew = `It begins anew: totals and joins know only what its inputs ${from === "latest" ? "get from now on" : "still hold"}.`;
  if (topic === undefined) return anew;
  if (from === "latest") return `${anew} Keep the restored topic ${topic.name}.`;
  return `${anew} It writes its results to the restored topic ${topic.name} again. Deleting that first loses its other records and its readers' positions: see "SQL begins anew" in docs/backup.md.`;
}
