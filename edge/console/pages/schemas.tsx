// The registry's subjects, and one subject: its versions, what each changed, and what it refers to.

import { useMemo } from "preact/hooks";
import {
  diffLines,
  referredSubject,
  schemaLines,
  type SchemaVersion,
} from "../../contract/schema-text.ts";
import {
  ChangeCompatibility,
  DeleteVersion,
  formatNames,
  RegisterSchema,
} from "../actions/schema.tsx";
import { href, integerOf, param, path, withParams } from "../address.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import {
  Breadcrumb,
  Copy,
  Fact,
  Find,
  Missing,
  Pager,
  pageRows,
  Pending,
  Table,
  type Column,
} from "../parts/layout.tsx";
import { Icon } from "../parts/marks.tsx";
import { useAnswer, useDebounced } from "../polling.ts";
import { prefix } from "../prefix.ts";
import { registryPath } from "../request.ts";
import { may, seesPart } from "../session.ts";

export function SchemasPage() {
  const find = useDebounced(param("find"));
  const offset = integerOf(param("after")) ?? 0;
  const query = {
    latestOnly: true,
    subjectPrefix: find.startsWith(":") ? find : `:*:${find}`,
    offset,
    limit: pageRows + 1,
  };
  const latest = useAnswer<readonly SchemaVersion[]>(registryPath(["schemas"], query), 5_000);
  const rows = latest.value ?? [];
  return (
    <div class="page">
      <header class="top">
        <h1>Schemas</h1>
        <Find label="Name prefix" />
        <a class="button primary" href={actionHref("register")}>
          <Icon name="plus" /> Register
        </a>
      </header>
      <Pending answer={latest} />
      <Table
        label="Subjects"
        columns={columns}
        rows={rows.slice(0, pageRows)}
        keyOf={({ subject }) => subject}
      />
      {latest.value?.length === 0 && (
        <p class="empty">
          {find === ""
            ? `${seesPart() ? "There is no schema that you may see" : "No schema yet"}. Register one here, or give your serializers ${location.origin}${prefix}/compat/registry as their registry.`
            : "No subject begins so."}
        </p>
      )}
      <Pager next={rows.length > pageRows ? String(offset + pageRows) : null} />
      {param("do") === "register" && <RegisterSchema model={null} />}
    </div>
  );
}

const columns: readonly Column<SchemaVersion>[] = [
  {
    title: "Subject",
    class: "name",
    cell: ({ subject }) => <a href={href("schemas", subject)}>{subject}</a>,
  },
  { title: "Format", cell: ({ schemaType = "AVRO" }) => formatNames[schemaType] },
  { title: "Version", class: "number", cell: ({ version }) => version },
  { title: "Id", class: "number", cell: ({ id }) => id },
];

export function SubjectPage({ name }: { readonly name: string }) {
  const listed = useAnswer<readonly number[]>(registryPath(["subjects", name, "versions"]), 5_000);
  const versions = listed.value ?? [];
  const version = integerOf(path.value[2]) ?? versions.at(-1) ?? 0;
  const useVersion = (number = 0) =>
    useAnswer<SchemaVersion>(
      number === 0 ? null : registryPath(["subjects", name, "versions", number]),
      Infinity,
    );
  const answer = useVersion(version);
  const before = useVersion(versions.findLast((one) => one < version)).value;
  const config = useAnswer<{ compatibilityLevel: string; alias?: string }>(
    registryPath(["config", name], { defaultToGlobal: true }),
    5_000,
  ).value;
  if (listed.value === null)
    return <Missing title={name}>{listed.problem?.message ?? "Loading"}</Missing>;
  const shown = answer.value;
  // Everything but the config is that of the other subject, whose own level counts.
  const level = config?.alias ? undefined : config?.compatibilityLevel;
  return (
    <div class="page subject">
      <header class="top">
        <Breadcrumb section="Schemas" name={name} />
        <p class="facts">
          <Fact n={versions.length} of="version" />
          {config?.alias && shown && (
            <span>
              an alias of{" "}
              <a class="link" href={href("schemas", shown.subject)}>
                {shown.subject}
              </a>
            </span>
          )}
          {level && <Level level={level} />}
        </p>
        {may("write", "topic") && (
          <a class="button primary" href={versionActionHref("register", version)}>
            <Icon name="plus" /> New version
          </a>
        )}
      </header>
      <nav class="tabs" aria-label="Versions">
        {around(versions, version).map((one) => (
          <a
            key={one}
            href={href("schemas", name, one)}
            aria-current={one === version ? "page" : undefined}
          >
            Version {one}
          </a>
        ))}
      </nav>
      <Pending answer={answer} />
      {shown && <Version shown={shown} before={before} />}
      {shown && param("do") === "register" && <RegisterSchema model={shown} />}
      {shown && param("do") === "delete" && (
        <DeleteVersion of={shown} isLast={versions.length === 1} />
      )}
      {level && param("do") === "level" && <ChangeCompatibility subject={name} level={level} />}
    </div>
  );
}

function Level({ level }: { readonly level: string }) {
  return (
    <span>
      compatibility{" "}
      {may("alter_configs", "topic") ? (
        <a class="link" href={actionHref("level")}>
          {level}
        </a>
      ) : (
        <b>{level}</b>
      )}
    </span>
  );
}

/** It names the version: which one is the latest can change while the form is open. */
const versionActionHref = (action: string, version: number): string =>
  withParams({ do: action }, href("schemas", path.value[1], version));

/** The latest, the first, and the neighbours of one; newest first. */
function around(versions: readonly number[], version: number): readonly number[] {
  const at = versions.indexOf(version);
  return versions
    .filter((_, i) => Math.abs(i - at) < 5 || i === 0 || i === versions.length - 1)
    .toReversed();
}

const linesMax = 5_000;

function Version({
  shown,
  before,
}: {
  readonly shown: SchemaVersion;
  readonly before: SchemaVersion | null;
}) {
  const { id, schemaType = "AVRO", references = [] } = shown;
  const after = useMemo(() => schemaLines(shown), [shown]);
  const diff = useMemo(
    () => diffLines({ before: before ? schemaLines(before) : after, after }),
    [after, before],
  );
  return (
    <>
      <dl class="pairs">
        <dt>Id</dt>
        <dd>{id}</dd>
        <dt>Format</dt>
        <dd>{formatNames[schemaType]}</dd>
        {references.map((one) => (
          <div key={one.name}>
            <dt>Refers to</dt>
            <dd>
              <a class="link" href={href("schemas", referredSubject(shown, one), one.version)}>
                {one.name}
              </a>
            </dd>
          </div>
        ))}
      </dl>
      <div class="tools">
        <h2>{before ? `Schema, with changes since version ${before.version}` : "Schema"}</h2>
        <Copy text={after.join("\n")}>Copy</Copy>
        {may("delete", "topic") && (
          <a class="quiet" href={versionActionHref("delete", shown.version)}>
            <Icon name="close" /> Delete
          </a>
        )}
      </div>
      <pre class="json">
        {diff.slice(0, linesMax).map((line, i) => (
          <div key={i} class={{ "+": "added", "-": "removed" }[line[0]]}>
            {line}
          </div>
        ))}
      </pre>
      {diff.length > linesMax && <p class="cut">The first {linesMax} lines. A copy has all.</p>}
    </>
  );
}
