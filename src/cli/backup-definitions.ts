// rivulet backup definitions: the connectors, SQL, apps, subscriptions and webhooks of a backup, as a shell script that makes them.
//
// Promise: whoever can write the location chooses every word of a definition, so none is ever read by the shell or can steer a
// terminal. The script does nothing until every secret is given, and what SQL loses is agreed to.

import type { SavedDefinition } from "../backup/manifest.ts";
import { findBackup } from "../backup/upkeep.ts";
import { Fault } from "../errors.ts";
import { word } from "../shell-word.ts";
import { archiveOf, dateOf, printable, untilOf } from "./backup.ts";
import type { Invocation } from "./commands.ts";

const head = `# Read it first: whoever can write the location could have put anything here, and all gets the rights of who runs it.
# Export RIVULET_URL and the variables below; with --secure also RIVULET_TOKEN, RIVULET_CA, and ca.pem as CURL_CA_BUNDLE.
set -e
put() { curl -sS --fail-with-body -w '\\n' -X PUT "\${RIVULET_URL%%,*}$1" -H 'content-type: application/json' -d "$2" \${RIVULET_TOKEN:+--oauth2-bearer "$RIVULET_TOKEN"}; }`;

const anewGuard = `: "\${SQL_BEGINS_ANEW:?queries would write their results again, and totals would lack expired input. Read SQL begins anew in docs/backup.md, then export SQL_BEGINS_ANEW=yes}"`;

export async function printDefinitions(call: Invocation): Promise<number> {
  const { number, takenAt, definitions } = await findBackup(archiveOf(call), untilOf(call));
  if (definitions === null) {
    const detail = `Backup ${number} has no definitions: version 0.2 kept none`;
    throw new Fault("resource_not_found", detail);
  }
  const lines = call.options.json
    ? definitions.map((one) => JSON.stringify(one))
    : [`# What ran at backup ${number} of ${dateOf(takenAt)}.`, ...scriptOf(definitions)];
  await call.terminal.out(lines.map((line) => `${line}\n`).join(""));
  return 0;
}

function scriptOf(definitions: readonly SavedDefinition[]): string[] {
  if (definitions.length === 0) return ["# No connector, SQL, app, subscription or webhook."];
  const taken = new Set<string>();
  const blocks = definitions.map((one) => {
    const variables = new Map(
      one.secrets.map((secret) => [secret, variableFor(one, secret, taken)]),
    );
    const runs = one.state === "running" && one.settings !== null;
    const command = one.settings === null ? [] : commands[one.kind](one, variables).split("\n");
    const remarks = [
      `${one.kind} ${one.name}, of ${one.owner}`,
      ...(one.state === "running" ? [] : [`It was ${one.state}, so it is commented out`]),
      ...(one.settings === null ? ["The backup's key was not allowed to read its settings"] : []),
      ...(one.remark === null ? [] : [one.remark]),
    ];
    return {
      needs: runs ? [...variables.values()] : [],
      beginsAnew: runs && one.kind === "sql" && one.remark !== null,
      lines: [
        "",
        ...remarks.map((remark) => `# ${printable(remark)}`),
        ...command.map((line) => (runs ? line : `# ${line}`)),
      ],
    };
  });
  const needs = ["RIVULET_URL", ...blocks.flatMap((block) => block.needs)];
  return [
    head,
    ...needs.map((name) => `: "\${${name}:?export it first}"`),
    ...(blocks.some((block) => block.beginsAnew) ? [anewGuard] : []),
    ...blocks.flatMap(({ lines }) => lines),
  ];
}

/** Like CONNECTOR_SHOP_DATABASE_PASSWORD, and not among `taken`, to which it is added. */
function variableFor({ kind, name }: SavedDefinition, secret: string, taken: Set<string>): string {
  let variable = `${kind}_${name}_${secret}`.replaceAll(/\W/g, "_").toUpperCase();
  while (taken.has(variable)) variable += "_";
  taken.add(variable);
  return variable;
}

/** `variables`: by secret. */
type CommandOf = (of: SavedDefinition, variables: ReadonlyMap<string, string>) => string;

const commands: Readonly<Record<SavedDefinition["kind"], CommandOf>> = {
  connector: ({ name, settings }, variables) =>
    [
      "rivulet connect create",
      ...Object.entries(settings!).map(
        ([key, value]) => `--set ${word(`${key}=${String(value)}`)}`,
      ),
      ...Array.from(variables, ([key, variable]) => `--set ${word(`${key}=`)}"$${variable}"`),
      `-- ${word(name)}`,
    ].join(" \\\n  "),
  sql: ({ settings }) => `rivulet sql --execute=${word(String(settings!["sql"]))}`,
  app: (_, variables) => `rivulet apps deploy "$${variables.get("file")}"`,
  subscription: (of, variables) => putOf(of, variables, (value) => value),
  webhook: (of, variables) => putOf(of, variables, (value) => `[${value}]`),
};

function putOf(
  { kind, name, settings }: SavedDefinition,
  variables: ReadonlyMap<string, string>,
  inJson: (secret: string) => string,
): string {
  const secrets = Array.from(
    variables,
    ([key, variable]) => `${word(`,${JSON.stringify(key)}:`)}"${inJson(`\\"$${variable}\\"`)}"`,
  );
  const path = `/v1/${kind}s/${encodeURIComponent(name.toWellFormed())}`;
  return `put ${word(path)} ${word(JSON.stringify(settings).slice(0, -1))}${secrets.join("")}'}'`;
}
